/**
 * A tree job moves, copies or deletes a directory tree. This file splits the steps of its depth-first walk into
 * batches, each of which commits as one transaction.
 */

import { ChangedMeanwhileError } from "../../errors/index.js";
import { allOf, batchesOf, eachOf } from "../../model/async/each.js";
import { modeWithoutGroup } from "../../model/attributes/acl-text.js";
import { type SpecialFile, TREE_NAMES_MAX, type TreeIntent } from "../../model/large-change.js";
import { ancestorsOf, type FilePath, isWithin, parentOf } from "../../model/paths/path.js";
import { peekAnew } from "../../read/query/tree.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { VolumeFiller } from "../../volume/fill/filler.js";
import { type Stat, unless } from "../../volume/volume.js";
import { ANYTHING, arrivalOf, removalOf, specialIn } from "../expansion.js";
import type { TreeJobDependencies } from "./dependencies.js";
import type { TreeWork } from "./job.js";
import { isCounted, type TreeJobStep, targetOf } from "./remainder.js";

/**
 * The total file size at which a batch ends. It bounds the work that a crash or shutdown loses. A single file may
 * exceed it.
 */
const BYTES_MAX = 1024 ** 3;
/**
 * The total length of paths at which a batch ends. All transactions of a replica share a memory quota for paths, so a
 * batch takes only a fraction of it.
 */
const CHARACTERS_MAX = TREE_NAMES_MAX / 8;
const STATS_PARALLEL = 32;
/** How many entries one job of the filler stats. */
const PROBES_MAX = 256;
/** The owner's rwx bits. A new directory keeps them for as long as later batches must create entries in it. */
const OWN_BITS = 0o700;

type BatchParts = Pick<TreeJobDependencies, "volume" | "revisions">;

/** The steps that one large transaction carries out. */
export class TreeJobBatch {
  readonly intents: TreeIntent[] = [];
  readonly specials: SpecialFile[] = [];
  readonly directoryTimesNs = new Map<FilePath, bigint>();
  /** How many entries the batch adds to the job's progress. */
  entries = 0;
  isLast = false;
  private sizeBytes = 0;
  private characters = 0;
  /**
   * The directories that this batch creates and that the walk has not left yet. Maps each source path to the index of
   * the creating intent in `intents`.
   */
  private readonly entered = new Map<FilePath, number>();
  /** The target directories that no move of this source has made. Their times must show that entries have arrived. */
  private readonly mergedInto = new Set<FilePath>();

  private constructor(
    private readonly parts: BatchParts,
    private readonly work: TreeWork,
    private readonly sourceTimesNs: Map<FilePath, bigint>,
  ) {}

  /**
   * Splits `steps` into batches. The last one may have no intent. `sourceTimesNs` has the times that source directories
   * had before a batch took entries out of them. Pass the same map to each attempt.
   */
  static async *split(
    parts: BatchParts,
    work: TreeWork,
    steps: AsyncIterable<TreeJobStep>,
    entriesMax: number,
    sourceTimesNs: Map<FilePath, bigint>,
  ): AsyncGenerator<TreeJobBatch> {
    const { volume } = parts;
    // A file's stat only serves to size the batch, so it may come from a cache. Other entries need a fresh stat.
    const probe = ({ kind, path }: TreeJobStep) =>
      kind === "file" ? unless(["ENOENT"], volume.peek(path)) : peekAnew(volume, path);
    let batch = new TreeJobBatch(parts, work, sourceTimesNs);
    const filler = VolumeFiller.of(volume);
    for await (const some of batchesOf(steps, filler ? PROBES_MAX : STATS_PARALLEL)) {
      const probes = (await filler?.probe(some.map(({ path }) => [path, undefined, -1, 0n]))) ?? [];
      const stats = some.map((_, at) => probes[at]?.stat);
      const others = [...some.keys()].filter((at) => !probes[at]);
      await eachOf(others, STATS_PARALLEL, async (at) => {
        stats[at] = await probe(some[at]!);
      });
      for (const [at, step] of some.entries()) {
        const { entries, entered, sizeBytes, characters } = batch;
        const begun = entries + (work.action === "move" ? entered.size : 0);
        if (begun >= entriesMax || sizeBytes >= BYTES_MAX || characters >= CHARACTERS_MAX) {
          const open = await batch.noteSourceTimes(step);
          yield batch.leftOpen();
          // The batch has committed, so the directories that it has left are gone.
          for (const path of sourceTimesNs.keys()) if (!open.includes(path)) sourceTimesNs.delete(path);
          batch = new TreeJobBatch(parts, work, sourceTimesNs);
        }
        await batch.add(step, stats[at]);
      }
    }
    batch.isLast = true;
    yield batch;
  }

  private async add(step: TreeJobStep, stat: Stat | undefined): Promise<void> {
    const { work, entered } = this;
    const { kind, path } = step;
    this.entries += Number(isCounted(work, step));
    if (kind === "narrow") {
      const source = { from: "base" } as const;
      return this.push({
        path,
        kind: "ATTRIBUTES",
        source,
        mode: step.narrowing?.mode,
        mtimeNs: "keep",
        precondition: ANYTHING,
      });
    }
    const parent = parentOf(path) as FilePath;
    if (work.action === "move" && path !== work.path && !entered.has(parent)) await this.keepTime(parent);
    if (kind === "special") return void (work.action !== "copy" && this.specials.push(specialIn(work, path)));
    if (kind === "file") {
      // A moved file keeps its inode, so the job has narrowed each before. This one has come since.
      if (step.narrowing && work.action === "move") throw new ChangedMeanwhileError({ path });
      this.sizeBytes += stat?.sizeBytes ?? 0;
      if (work.action !== "copy") this.push(removalOf(step, ANYTHING, work.action === "move"));
      return this.arrive(step, undefined);
    }
    if (stat?.type !== "directory") throw new ChangedMeanwhileError({ path });
    if (kind === "enter") {
      entered.set(path, this.intents.length);
      return this.arrive(step, stat);
    }
    const isWhole = entered.delete(path);
    const targetTimeNs = work.action === "move" && !isWhole ? await this.keepTime(path) : undefined;
    // An undo takes the directory's time from the record of its removal. A target that the job has made has that time
    // even after a takeover.
    const directoryTimeNs = targetTimeNs ?? this.sourceTimesNs.get(path);
    // `isListed` would tell the transaction that all entries of the directory are known, so that it need not list them.
    // Clear it, because the walk may have listed the directory many batches ago.
    if (work.action !== "copy")
      this.push({
        ...removalOf(step, ANYTHING, isWhole && work.action === "move"),
        isListed: undefined,
        directoryTimeNs,
      });
    if (work.target && !isWhole) await this.close(targetOf(work, path), stat.mode);
  }

  /** Returns the source directories that stay after this batch, and notes their times. `next` follows the batch. */
  private async noteSourceTimes(next: TreeJobStep): Promise<FilePath[]> {
    const { parts, work, sourceTimesNs } = this;
    if (work.action === "copy") return [];
    const open = [...(next.kind === "leave" ? [next.path] : []), ...ancestorsOf(next.path)];
    for (const path of open) {
      const found = isWithin(path, work.path) && !sourceTimesNs.has(path) && (await peekAnew(parts.volume, path));
      if (found) sourceTimesNs.set(path, found.mtimeNs);
    }
    return open;
  }

  /** Keeps and returns the time of the target of a directory that an earlier batch has moved in part. */
  private async keepTime(source: FilePath): Promise<bigint | undefined> {
    const target = targetOf(this.work, source);
    if (this.directoryTimesNs.has(target) || this.mergedInto.has(target)) return this.directoryTimesNs.get(target);
    const isKept = !this.work.merge || (await this.isMovedInPart(source, target));
    const found = isKept ? await peekAnew(this.parts.volume, target) : undefined;
    if (found) this.directoryTimesNs.set(target, found.mtimeNs);
    else this.mergedInto.add(target);
    return found?.mtimeNs;
  }

  /** Whether a move has made `target`, and has not yet removed `source`. */
  private async isMovedInPart(source: FilePath, target: FilePath): Promise<boolean> {
    const [left, made] = await allOf(
      [source, target].map((path) => this.parts.revisions.head(path).catch(ignoreDamage)),
    );
    return made?.change.movedFrom?.path === source && (left?.record.timeMs ?? 0) < made.record.timeMs;
  }

  private arrive(step: TreeJobStep, found: Stat | undefined): void {
    const { work } = this;
    if (work.action === "delete") return;
    const whole = { ...work, overwrite: false, precondition: ANYTHING, targetPrecondition: ANYTHING };
    const intent = arrivalOf(whole, step, found);
    this.push(step.narrowing ? { ...intent, mode: step.narrowing.mode, keepRights: true } : intent);
  }

  private push(intent: TreeIntent): void {
    this.intents.push(intent);
    this.characters += intent.path.length;
  }

  /**
   * Ends the batch. Adds `OWN_BITS` to each directory that is not complete yet, so that later batches can write into
   * it.
   */
  private leftOpen(): this {
    for (const at of this.entered.values()) {
      const intent = this.intents[at] as TreeIntent;
      this.intents[at] = { ...intent, mode: (intent.mode ?? 0) | OWN_BITS };
    }
    return this;
  }

  /** Sets the final mode of a completed target directory, which removes the bits that `leftOpen` added. */
  private async close(path: FilePath, wanted: number): Promise<void> {
    if ((wanted & OWN_BITS) === OWN_BITS) return;
    const found = await peekAnew(this.parts.volume, path);
    const mode = [wanted, modeWithoutGroup(wanted)].find((each) => found?.mode === (each | OWN_BITS));
    if (mode !== undefined) this.setMode(path, mode);
  }

  private setMode(path: FilePath, mode: number | undefined): void {
    this.push({ path, kind: "MAKE_DIRECTORY", source: undefined, mode, precondition: ANYTHING });
  }
}
