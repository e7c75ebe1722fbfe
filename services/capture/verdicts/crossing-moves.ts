import type { Archive } from "../../history/store/archive.js";
import { memory } from "../../memory/budget.js";
import { inBatches } from "../../model/async/batches.js";
import { batchesOf } from "../../model/async/each.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { flattened, type Items, repeatable } from "../../model/async/sequences.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { baseNameOf, type FilePath, isWithin } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import { ignoreAbsentRevision, RevisionLostError } from "../../read/query/lost.js";
import type { Revisions } from "../../read/query/revisions.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { OldNames } from "../../volume/scan/old-names.js";
import { looksAlike } from "../../volume/unchanged.js";
import { ignoreNotPlain, type Stat, unless, type Volume } from "../../volume/volume.js";
import { holdsFile, type MoveCandidate, type Original, storedFileOf } from "./move-candidates.js";
import { ContentProbe, type ProbeDependencies } from "./probe.js";

/** How many departures are held in memory. Each such batch costs one pass over the arrivals. */
const DEPARTURES_MAX = 20_000;
/** A head that is older than a snapshot by this much is its revision, even if the clocks of two hosts differ. */
const SKEW_MS = 60_000;

export interface MoveDependencies extends ProbeDependencies {
  readonly archive: Archive;
  readonly revisions: Pick<Revisions, "numberIn" | "find">;
}

export interface Move {
  readonly from: FilePath;
  readonly to: FilePath;
}

/** The attributes of a live file or link. Undefined if there is none that the service can reach. */
export async function liveFileAt(volume: Volume, path: FilePath): Promise<Stat | undefined> {
  const stat = await unless(["ENOENT", "ENOTDIR", "EACCES"], volume.peek(path)).catch(ignoreNotPlain);
  return stat?.type === "file" || stat?.type === "symlink" ? stat : undefined;
}

/**
 * The keys that an arrival may share with its departure. A name counts only if the arrival's path is new and the
 * departure's path is gone. For an inward move it then suffices, because overlooking that move would lose a file.
 */
function keysOf(file: Omit<MoveCandidate, "isNew">, isInward: boolean, { isNew = true, isGone = true }): string[] {
  const { inode, sizeBytes, mtimeNs } = file;
  const name = baseNameOf(file.path);
  return [
    `identity ${inode} ${sizeBytes} ${mtimeNs}`,
    isNew && `time ${sizeBytes} ${mtimeNs}`,
    isNew && isGone && (isInward ? `name ${name}` : sizeBytes > 0 && `copy ${sizeBytes} ${name}`),
    inode > 0n && `inode ${inode}`,
  ].flatMap((key) => (key ? `${key} ${isInward}` : []));
}

/**
 * Finds the files of a snapshot that have since been moved into or out of one of its subtrees. A restore of only that
 * subtree would take back half of such a move: it would delete a file that came in, and duplicate one that went out.
 *
 * An *arrival* is a file that is new or changed since the snapshot. A *departure* is a file of the snapshot that is no
 * longer at its path. The search compares states, so it does not matter who made a move, in how many steps, or whether
 * a capture saw it. It takes one pass over the head tables, and stats only the files that resemble an arrival.
 */
export class CrossingMoves {
  constructor(
    private readonly dependencies: MoveDependencies,
    private readonly snapshot: Snapshot,
    private readonly signal: AbortSignal | undefined,
  ) {}

  /** The arrivals that the history has, each as it was first stored. So they include files that were lost since. */
  readonly storedArrivals: Items<MoveCandidate> = repeatable(() =>
    this.ofHeads(async (head) => {
      const then = await this.numberOf(head);
      const arrival = then < head.revision && (await this.fileAt(head, then + 1));
      return arrival ? { ...arrival, isNew: !(await this.fileAt(head, then)) } : undefined;
    }),
  );

  /** Yields the moves that have one end in `tree`. It may iterate `arrivals` several times. */
  async *across(tree: string, arrivals: Items<MoveCandidate>): AsyncGenerator<Move> {
    const wanted = new Fingerprints();
    const directions = new Set<boolean>();
    using drawn = memory.draw("judgement", 0);
    for await (const arrival of arrivals) {
      await this.pause();
      const isInward = isWithin(arrival.path, tree);
      directions.add(isInward);
      for (const key of keysOf(arrival, isInward, arrival)) wanted.set(fingerprintOf(key));
      drawn.resize(wanted.size);
    }
    if (wanted.size === 0) return;
    const { volume } = this.dependencies;
    const oldNames = new OldNames(volume);
    const isWanted = (key: string): boolean => wanted.isFull || wanted.has(fingerprintOf(key));
    const departures = this.ofHeads(async (head) => {
      const isInward = !isWithin(head.path, tree);
      const file = directions.has(isInward) && (await this.fileAt(head, await this.numberOf(head)));
      if (!file || !keysOf(file, isInward, {}).some(isWanted)) return undefined;
      const live = await liveFileAt(volume, file.path);
      const isGone = !live || (await oldNames.has(file.path));
      if (!isGone && (looksAlike(file, live) || live.inode === file.inode)) return undefined;
      return keysOf(file, isInward, { isGone }).map((key) => [key, file] as const);
    });
    for await (const batch of batchesOf(departures, DEPARTURES_MAX)) {
      const byKey = new Map(batch.flat());
      for await (const arrival of arrivals) {
        await this.pause();
        const from = await this.sourceOf(arrival, isWithin(arrival.path, tree), byKey);
        if (from) yield { from, to: arrival.path };
      }
    }
  }

  private async sourceOf(arrival: MoveCandidate, isInward: boolean, departures: ReadonlyMap<string, Original>) {
    const key = keysOf(arrival, isInward, arrival).find((each) => departures.has(each)) ?? "";
    const file = departures.get(key);
    if (!file || !key.startsWith("inode")) return file?.path;
    // File systems reuse the inodes of deleted files, so the content must agree, too.
    if (file.type !== "file" || file.sizeBytes === 0) return undefined;
    const probe = new ContentProbe(this.dependencies, file);
    if (await probe.isAt(arrival.path)) return file.path;
    const mayBeEdited = arrival.isNew && (isInward || baseNameOf(arrival.path) === baseNameOf(file.path));
    return mayBeEdited && (await probe.resembles(arrival.path)) ? file.path : undefined;
  }

  private async *ofHeads<Result>(map: (head: HeadEntry) => Promise<Result | undefined>): AsyncGenerator<Result> {
    const { archive } = this.dependencies;
    const globs = globsOf(this.snapshot);
    await archive.refresh();
    yield* flattened(
      inBatches(archive.headsIn(this.snapshot.path), async (head) => {
        this.signal?.throwIfAborted();
        return (await globs.selects(head.path)) ? await map(head) : undefined;
      }),
    );
  }

  /** The revision that the head's path has in the snapshot, or 0. */
  private async numberOf({ path, revision, timeMs }: HeadEntry): Promise<number> {
    const { snapshot } = this;
    // A first revision needs no margin, because it cannot hide a departure.
    const isOlder = timeMs < snapshot.timeMs - (revision > 1 ? SKEW_MS : 0);
    if (isOlder) return revision;
    return await this.dependencies.revisions.numberIn(snapshot, path).catch((error: unknown) => {
      if (error instanceof RevisionLostError) return Number(error.metadata.revision);
      throw error;
    });
  }

  /** The file or link of a revision. If the revision is damaged or removed, only the name can match. */
  private async fileAt(head: HeadEntry, revision: number): Promise<Original | undefined> {
    if (revision === 0) return undefined;
    if (revision === head.revision) return holdsFile(head) ? head : undefined;
    const info = await this.dependencies.revisions.find(head.path, revision).catch(ignoreAbsentRevision);
    return info ? storedFileOf(info) : { ...head, inode: 0n, sizeBytes: 0, mtimeNs: 0n };
  }

  private async pause(): Promise<void> {
    await yieldIfDue();
    this.signal?.throwIfAborted();
  }
}
