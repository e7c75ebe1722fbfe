import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient } from "@safefile/client";
import type { Rng } from "../../test/locks/leases/rng.js";
import type { Account, Seen } from "./account.js";
import type { Caller } from "./caller.js";
import { piecesIn, sha256Of } from "./content.js";
import type { Meter } from "./meter.js";
import { type OwnPaths, PAGE } from "./own-paths.js";
import { describe, hasExpired, reportedBy } from "./reported.js";
import { Violation } from "./violation.js";

/** The share of reads that read an uploaded file of several megabytes. */
const UPLOADED_ODDS = 0.02;
/** The share of reads that take any file, which may be deleted. */
const ABSENT_ODDS = 0.1;
/** How often a file that an open change may have changed is read until it must agree. */
const READS_MAX = 50;
const POLL_MS = 200;

/** Reads one worker's paths in every possible way and compares the answers with what the worker knows. */
export class Auditor {
  constructor(
    private readonly own: OwnPaths,
    private readonly caller: Caller,
    private readonly rng: Rng,
    private readonly meter: Meter,
    private readonly retentionMs: number,
  ) {}

  async read(): Promise<void> {
    const account = this.rng.chance(UPLOADED_ODDS) ? this.rng.of(this.own.uploaded) : this.some();
    await this.compare("read", account, async (client) => {
      const { bytes, file } = await client.read(account.path);
      piecesIn(account.path, bytes);
      return { revision: Number(file.revision), sha256: sha256Of(bytes) };
    });
  }

  async stat(): Promise<void> {
    const account = this.some();
    await this.compare("stat", account, async (client) => seenOf(await client.stat(account.path)));
  }

  async list(): Promise<void> {
    const files = await this.caller.read(async (client) => {
      const found = new Map<string, Seen>();
      for await (const file of client.list(this.own.directory)) found.set(file.path, seenOf(file));
      return found;
    });
    for (const account of this.own.accounts) {
      const seen = files.get(account.path);
      files.delete(account.path);
      if (!account.isInDoubt && !account.is(seen)) differs(account, seen);
    }
    for (const path of files.keys()) throw Violation.at(path, "nothing was ever asked for here", "a file");
    this.meter.ended("list", "answered");
  }

  /** Compares the newest revisions with the last acknowledged ones. */
  async history(): Promise<void> {
    const account = this.rng.of(this.own.accounts);
    if (account.isInDoubt) await this.own.look(account);
    const newest = await this.own.newest(account, (_, count) => count < PAGE);
    for (const due of account.recent) {
      const reported = newest.find(({ revision }) => revision === due.revision);
      if (!reported && this.mayBeGone(account, due.revision)) continue;
      if (!reported || reported.id !== due.id || reported.sha256 !== due.sha256)
        throw Violation.at(account.path, describe(due), reported ? describe(reported) : "no such revision");
    }
    this.meter.ended("revisions", "answered");
  }

  /** Reads any earlier revision. It must be complete and have the bytes that the list promises. */
  async past(): Promise<void> {
    const account = this.rng.of(this.own.files);
    if (account.revision === 0) return;
    const revision = 1 + this.rng.below(account.revision);
    const due = account.recent.find((each) => each.revision === revision);
    if (due?.sha256 === "") return;
    try {
      const found = await this.caller.read((client) => client.readRevision(account.path, revision));
      piecesIn(account.path, found.bytes);
      const listed = reportedBy(found.revision);
      const reported = { ...listed, sha256: sha256Of(found.bytes) };
      if (reported.sha256 !== listed.sha256 || (due && (due.id !== reported.id || due.sha256 !== reported.sha256)))
        throw Violation.at(account.path, describe(due ?? listed), describe(reported));
    } catch (error) {
      if (isReason(error, "BACKUP_VERSION") && this.mayBeGone(account, revision))
        return this.meter.ended("read of a revision", "removed");
      // The revision of a delete has no content.
      if (!isReason(error, "ARGUMENT_INVALID") || due) throw error;
    }
    this.meter.ended("read of a revision", "answered");
  }

  /** The verdict checks the age of revisions that are too far back for the account to know. */
  private mayBeGone(account: Account, revision: number): boolean {
    if (!Number.isFinite(this.retentionMs) || revision >= account.revision - 1) return false;
    const next = account.recent.find((each) => each.revision === revision + 1);
    return !next || hasExpired(next, this.retentionMs);
  }

  /** Any file, but mostly one that exists. */
  private some(): Account {
    const present = this.own.one(({ content }) => content !== undefined);
    return present && !this.rng.chance(ABSENT_ODDS) ? present : this.rng.of(this.own.files);
  }

  /** Compares a live file with what is known. If they differ, an open change may turn out to be committed. */
  private async compare(
    operation: string,
    account: Account,
    see: (client: SafefileClient) => Promise<Seen>,
  ): Promise<void> {
    for (let looks = 1; ; looks++) {
      const seen = await this.caller.read(see).catch((error: unknown) => {
        if (isReason(error, "PATH_NOT_FOUND")) return undefined;
        throw error;
      });
      if (account.is(seen)) break;
      if (!account.isInDoubt || looks === READS_MAX) differs(account, seen);
      await this.own.look(account);
      await sleep(POLL_MS);
    }
    account.giveUp();
    this.meter.ended(operation, "answered");
  }
}

function differs(account: Account, seen: Seen | undefined): never {
  const found = seen ? `revision ${seen.revision}, SHA-256 ${seen.sha256}` : "nothing";
  throw Violation.at(account.path, account.describe(), found);
}

const seenOf = ({ revision, sha256 }: { readonly revision: bigint; readonly sha256: Uint8Array }): Seen => ({
  revision: Number(revision),
  sha256: Buffer.from(sha256).toString("hex"),
});
