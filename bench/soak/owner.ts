import { type Revision, type SafefileClient, Transaction } from "@safefile/client";
import { contentOf } from "../../test/crash/content.js";
import type { Rng } from "../../test/locks/leases/rng.js";
import { type Account, Change, type Effect } from "./account.js";
import type { AnswerLog } from "./answer-log.js";
import { ABOUT_THE_FILE, type Caller, type Options } from "./caller.js";
import { Content } from "./content.js";
import type { Kind, Meter } from "./meter.js";
import type { OwnPaths } from "./own-paths.js";
import { describe, type Reported, reportedBy } from "./reported.js";
import { Violation } from "./violation.js";

const KiB = 1024;
const MiB = 1024 * KiB;

const FILE_BYTES_MAX = 64 * KiB;
const PIECE_BYTES_MIN = 256;
const PIECE_BYTES_MAX = 4 * KiB;
/** Keeps all contents of a transaction far below the limit of 1 MiB. */
const TRANSACTION_PATHS_MAX = 4;
const TRANSACTION_BYTES_MAX = 16 * KiB;
const UPLOAD_BYTES_MIN = 2 * MiB;
const UPLOAD_BYTES_MAX = 6 * MiB;
/** The share of changes with a precondition. */
const CONDITION_ODDS = 0.3;

type Answered = Promise<readonly (Revision | undefined)[]>;

/** Changes the paths of one worker, and compares each answer with what is known about them. */
export class Owner {
  private changes = 0;
  /** Those of the pieces for the next change. */
  private pieceBytes = 0;

  constructor(
    private readonly worker: string,
    private readonly own: OwnPaths,
    private readonly caller: Caller,
    private readonly rng: Rng,
    private readonly meter: Meter,
    private readonly book: AnswerLog,
  ) {}

  async write(): Promise<void> {
    const account = this.rng.of(this.own.files);
    const { path, content } = account;
    // Small sizes are as frequent as large ones: there are as many files of 1 to 2 KiB as of 32 to 64 KiB.
    const piece = this.piece(KiB * (FILE_BYTES_MAX / KiB) ** (this.rng.below(1_000) / 1_000));
    const condition = this.condition(account);
    await this.change(content ? "overwrite" : "create", new Map([[account, to(piece)]]), async (client, options) => [
      (await client.write(path, piece, { ...options, ...condition })).revision,
    ]);
  }

  async append(): Promise<void> {
    const account = this.own.one(({ content }) => (content?.sizeBytes ?? 0) < FILE_BYTES_MAX);
    if (!account) return;
    const piece = this.piece(PIECE_BYTES_MIN + this.rng.below(PIECE_BYTES_MAX));
    const inPlace = this.rng.chance(0.5);
    await this.change(
      inPlace ? "append in place" : "append",
      new Map([[account, behind(piece)]]),
      async (client, options) => [(await client.append(account.path, piece, { ...options, inPlace })).result.revision],
    );
  }

  async remove(): Promise<void> {
    const account = this.own.one(({ content }) => content !== undefined);
    if (!account) return;
    await this.change("delete", new Map([[account, nothing]]), async (client, options) => [
      (await client.remove(account.path, options)).revision,
    ]);
  }

  async move(): Promise<void> {
    const source = this.own.one(({ content, isInDoubt }) => content !== undefined && !isInDoubt);
    const target = this.own.one((each) => each !== source && !each.isInDoubt);
    if (!source || !target) return;
    const { content } = source;
    const effects = new Map<Account, Effect>([
      [source, nothing],
      [target, () => content],
    ]);
    const overwrite = target.content !== undefined;
    await this.change("move", effects, async (client, options) => {
      const { result, sourceRevision } = await client.move(source.path, target.path, { ...options, overwrite });
      return [result.revision, sourceRevision];
    });
  }

  async transact(): Promise<void> {
    const steps = new Transaction();
    const effects = new Map<Account, Effect>();
    const count = 2 + this.rng.below(TRANSACTION_PATHS_MAX - 1);
    for (let at = 0; at < count; at++) {
      const account = this.own.one((each) => !each.isInDoubt && !effects.has(each));
      if (!account) break;
      const { path, content } = account;
      const piece = this.piece(PIECE_BYTES_MIN + this.rng.below(TRANSACTION_BYTES_MAX), `.${at}`);
      const condition = this.condition(account);
      const draw = this.rng.below(4);
      if (draw === 0 && content) {
        this.pieceBytes -= piece.length;
        steps.remove(path, condition);
        effects.set(account, nothing);
      } else if (draw === 1) {
        steps.append(path, piece, condition);
        effects.set(account, behind(piece));
      } else {
        steps.write(path, piece, condition);
        effects.set(account, to(piece));
      }
    }
    if (effects.size === 0) return;
    await this.change("transaction", effects, async (client, options) =>
      (await client.transaction(steps, options)).items.map(({ revision }) => revision),
    );
  }

  async upload(): Promise<void> {
    const account = this.rng.of(this.own.uploaded);
    const piece = this.piece(UPLOAD_BYTES_MIN + this.rng.below(UPLOAD_BYTES_MAX - UPLOAD_BYTES_MIN));
    const effects = new Map([[account, to(piece)]]);
    const call = async (client: SafefileClient, options: Options) => [
      (await client.upload(account.path, piece, options)).revision,
    ];
    await this.change("upload", effects, call, "upload");
  }

  private piece(sizeBytes: number, suffix = ""): Buffer {
    this.pieceBytes += Math.floor(sizeBytes);
    return contentOf(`${this.worker}.${this.changes + 1}${suffix}`, Math.floor(sizeBytes));
  }

  /** A precondition that must hold. There is none while a change of the path is open. */
  private condition({ content, revision, isInDoubt }: Account): { ifRevision?: number } {
    if (isInDoubt || !this.rng.chance(CONDITION_ODDS)) return {};
    return { ifRevision: content ? revision : 0 };
  }

  private async change(
    operation: string,
    effects: ReadonlyMap<Account, Effect>,
    call: (client: SafefileClient, options: Options) => Answered,
    kind: Kind = "write",
  ): Promise<void> {
    this.changes += 1;
    const change = new Change(`${this.worker}.${this.changes}`, effects);
    const answer = await this.caller.change(change.id, kind, call);
    this.meter.ended(operation, answer.outcome);
    if (answer.outcome === "COMMITTED") this.meter.wrote(this.pieceBytes);
    this.pieceBytes = 0;
    if (answer.outcome === "COMMITTED") {
      for (const revision of answer.result) if (revision) await this.enter(reportedBy(revision), change);
      return;
    }
    const { outcome, reason } = answer;
    const accounts = [...effects.keys()];
    const isKnown = !accounts.some(({ isInDoubt }) => isInDoubt);
    for (const account of accounts) {
      this.book.note(account.path, `${outcome} ${reason} ${change.id}`);
      if (isKnown && ABOUT_THE_FILE.has(reason))
        throw Violation.at(account.path, account.describe(), `${operation} ${change.id} is answered ${reason}`);
      if (outcome === "UNKNOWN") account.leaveOpen(change);
    }
  }

  private async enter(reported: Reported, change: Change): Promise<void> {
    this.book.note(reported.path, `COMMITTED ${describe(reported)}`);
    const account = [...change.effects.keys()].find(({ path }) => path === reported.path);
    if (!account) throw Violation.at(reported.path, `${change.id} did not ask for anything here`, describe(reported));
    // An open change may have made a revision before this one.
    if (reported.revision > account.revision + 1 && account.isInDoubt) await this.own.look(account, reported.revision);
    account.enter(reported, change);
  }
}

const to =
  (bytes: Uint8Array): Effect =>
  () =>
    Content.of(bytes);

const behind =
  (bytes: Uint8Array): Effect =>
  (before) =>
    before ? before.with(bytes) : Content.of(bytes);

const nothing: Effect = () => undefined;
