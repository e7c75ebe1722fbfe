import assert from "node:assert/strict";
import { chown, mkdir, open, readdir, readFile, rename, writeFile } from "node:fs/promises";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { CaptureState, RevisionKind, type SafefileClient, SafefileError } from "@safefile/client";
import { eachOf } from "../../services/model/async/each.js";
import { unless } from "../../services/volume/volume.js";
import { giveToOrdinaryUser, ORDINARY_USER } from "../support/ordinary-user.js";
import type { Cluster } from "./cluster.js";
import { contentOf, nameIn } from "./content.js";
import { Caller, Ledger } from "./ledger.js";

const TREE = "tree";
/** The last size is that of an object, and below what a network file system writes with one request. */
const SIZES = [200, 5_000, 100_000];
const names = (kind: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${TREE}/${kind}/${at}`);
/** Only the service writes the first kind, only another program the second, and both write the third in turn. */
const OWN = names("own", 4);
const OUTSIDE = names("outside", 12);
const MIXED = names("mixed", 3);
/** The paths above are hot most of the time. These begin cold, and change once more a few rounds later. */
const freshOf = (round: number): string => `${TREE}/fresh/${round}`;
const FRESH_ROUNDS = 4;
const sizeOf = (file: string): number => SIZES[Number(path.basename(file)) % SIZES.length] as number;

async function overwrite(name: string, bytes: Buffer): Promise<true> {
  const handle = await open(name, "r+");
  try {
    await handle.write(bytes, 0, bytes.length, 0);
    // Otherwise a power cut could tear the live file itself.
    await handle.datasync();
    return true;
  } finally {
    await handle.close();
  }
}

/** Captures a tree again and again, while callers write through the service and a program writes past it. */
export class Capturing {
  readonly ledger = new Ledger();
  captures = 0;
  /** While it is set, nobody begins anything. */
  pause: Promise<unknown> | undefined;
  /** Each content has a higher number than all before it. */
  private writes = 0;

  constructor(
    private readonly cluster: Cluster,
    /** The volume as the other program sees it. */
    private readonly root: string,
    /** The longest pause of the two busy writers. Where they leave a slow volume no rest, each capture takes long. */
    private readonly writerPauseMs = 50,
  ) {}

  async prepare(): Promise<void> {
    await mkdir(path.dirname(path.join(this.root, freshOf(0))), { recursive: true });
    for (const file of [...OUTSIDE, ...MIXED]) {
      await mkdir(path.dirname(path.join(this.root, file)), { recursive: true });
      await this.writeOutside(file, false);
    }
    giveToOrdinaryUser(path.join(this.root, TREE));
  }

  /** Rejects when a promise is broken. */
  async run(signal: AbortSignal): Promise<void> {
    const caller = (at: number): Caller => new Caller(() => this.cluster.clients, at);
    const repeat = async (pauseMs: number, act: (round: number) => Promise<unknown>): Promise<void> => {
      for (let round = 0; !signal.aborted; round++, await sleep(Math.random() * pauseMs)) {
        await this.pause;
        await act(round);
      }
    };
    const write = (by: Caller, file: string) =>
      this.ledger.write(by, { path: file, name: this.next(), sizeBytes: sizeOf(file) });
    const first = caller(0);
    const second = caller(1);
    await Promise.all([
      repeat(this.writerPauseMs, (round) => write(first, OWN[round % OWN.length]!)),
      repeat(this.writerPauseMs / 2, (round) => this.writeOutside(OUTSIDE[round % OUTSIDE.length]!, round % 5 < 3)),
      // Long pauses let these paths go cold.
      repeat(400, (round) => {
        const file = MIXED[round % MIXED.length]!;
        return round % 2 ? write(second, file) : this.writeOutside(file, false);
      }),
      repeat(1500, async (round) => {
        await this.writeOutside(freshOf(round), false);
        if (round < FRESH_ROUNDS) return;
        const file = freshOf(round - FRESH_ROUNDS);
        await (round % 2 ? write(second, file) : this.writeOutside(file, false));
      }),
      ...[0, 1].map((at) => repeat(100, () => this.capture(caller(at).client, signal))),
    ]);
  }

  private next(): string {
    return `w${++this.writes}`;
  }

  private async writeOutside(file: string, isInPlace: boolean): Promise<void> {
    const name = path.join(this.root, file);
    const bytes = contentOf(this.next(), sizeOf(file));
    // A GlusterFS client may open the file that the last rename has replaced, and tells so only at the write.
    if (isInPlace && (await unless(["ESTALE", "ENOENT"], overwrite(name, bytes)))) return;
    const draft = path.join(this.root, `draft-${nameIn(bytes)}`);
    await writeFile(draft, bytes, { flush: true });
    await chown(draft, ORDINARY_USER.uid, ORDINARY_USER.gid);
    await rename(draft, name);
  }

  /** A replica may die meanwhile, and a job then waits for a survivor. */
  private async capture(client: SafefileClient, signal: AbortSignal): Promise<void> {
    const ended = await client.captures.run(TREE, { signal }).catch((error: unknown) => {
      if (!signal.aborted && !(error instanceof SafefileError)) throw error;
    });
    assert(ended?.error?.code !== 13, `a capture has failed: ${ended?.error?.message}`);
    if (ended && !ended.error) this.captures += 1;
  }

  /**
   * After a last capture, each path has whole contents in the order in which they were written, with every acknowledged
   * one at its number, and the live file is the newest. Returns how many revisions came from outside.
   */
  static async check(client: SafefileClient, root: string, { entries }: Ledger, wasCut = false): Promise<number> {
    const { progress, problems } = await client.captures.run(TREE);
    assert.equal(progress?.state, CaptureState.SUCCEEDED, JSON.stringify(problems));
    let external = 0;
    const fresh = (await readdir(path.dirname(path.join(root, freshOf(0))))).map((name) => freshOf(Number(name)));
    const written = entries.filter(({ outcome }) => outcome === "COMMITTED").map((entry) => entry.path);
    await eachOf([...new Set([...OWN, ...OUTSIDE, ...MIXED, ...fresh, ...written])], 8, async (file) => {
      const acknowledged = entries.filter((entry) => entry.path === file && entry.outcome === "COMMITTED");
      if (OWN.includes(file) && acknowledged.length === 0) return;
      const history: string[] = [];
      for await (const { revision, kind, minor, unsteady } of client.revisions(file)) {
        assert(
          kind === RevisionKind.WRITE || !OWN.includes(file),
          `${file} has a change from outside that nobody made`,
        );
        external += Number(kind !== RevisionKind.WRITE);
        // These may repeat the revision before them, or mix several.
        if (minor || unsteady) continue;
        history[Number(revision) - 1] = nameIn((await client.readRevision(file, Number(revision))).bytes);
      }
      const numbers = history.flatMap((name) => Number(name.slice(1)));
      // A power cut takes back what the other program had not made durable, and a capture may have seen that.
      const isOrdered = (wasCut && !OWN.includes(file)) || numbers.every((each, at) => each > (numbers[at - 1] ?? 0));
      assert(isOrdered, `the revisions of ${file} are out of order: ${history}`);
      for (const { name, revision } of acknowledged) assert.equal(history[revision - 1], name, `${name} in ${file}`);
      await client.stat(file);
      assert.equal(nameIn(await readFile(path.join(root, file))), history.at(-1), `the live file ${file}`);
    });
    return external;
  }
}
