import assert from "node:assert/strict";
import { eachOf } from "../../model/async/each.js";
import { NO_OPERATION, type OperationId, partsOf } from "../../model/operation.js";
import { type FilePath, isBelow } from "../../model/paths/path.js";
import { changeOf, type OperationRecord, type PathChange } from "../../model/record.js";
import { Warnings } from "../../model/warnings.js";
import { codeOf, type Name, NotPlainError, type Stat, succeeded, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import type { AppendPublisher } from "./append-publisher.js";
import { setThrough } from "./attribute-change.js";
import { type Baton, type Batons, isFinished, isWaiting } from "./batons.js";
import { changeInPlace, locksOwnerOut } from "./directory-change.js";
import type { Expected } from "./expected.js";
import { fencedStateOf, settleFenced } from "./fenced.js";
import { keepFound } from "./found.js";
import { type Head, ignoreDamage, isDamage, MissingRecordError } from "./heads.js";
import { correctLateRights } from "./late-rights.js";
import { dateMoved, followsCopy, movedFilesIn, undated, warnOfAllCopies, warnOfCopies } from "./moved-files.js";
import { attributesLeaf, closedName, committedName, datedLeaf, deleteLeaf, directoryLeaf, writeLeaf } from "./names.js";
import { OutsideFiles } from "./outside-files.js";
import { remedyOf } from "./remedy.js";
import { type IndexedChange, Removals } from "./removals.js";
import { fenceStaged, isStaged } from "./staging.js";
import { UnpublishedError } from "./unpublished.js";

/** How many files of one operation are published (renamed to their user-visible paths) concurrently. */
const PARALLEL = 16;

/**
 * The outcome of another operation. `STOPPED`: it has not committed, and never can. `CLOSED`: its process has ended,
 * and its temporary files have been cleaned up. Those files were the evidence of the outcome, so `CLOSED` is never
 * reported to a client. A writer that finds its path still owned by a `CLOSED` operation treats it as not committed,
 * because the cleanup releases the paths of all committed operations.
 */
export type Resolution = "COMMITTED" | "STOPPED" | "CLOSED";

/**
 * Resolves in-doubt operations, whose replica may be slow, dead or about to wake up.
 *
 * File locks can be lost silently on a network file system, and a stat may be stale by the time of a rename. So the
 * commit protocol relies only on this: a rename fails if its source is gone, and link and O_EXCL fail if their target
 * exists. Each operation has a single-use temporary name, its staged name. The invariants are:
 *
 * - Exactly one outcome. An operation commits by a rename or link of its staged name, and is fenced by a rename of
 *   the same name. Whichever comes first decides. No clock, lease or Redis key takes part. On a network volume the
 *   fence of a file ends only with its unlink, since a link may not look at the name (fenced.ts).
 * - No lost update. Before taking a path's baton (ownership record), an operation resolves the previous owner, which
 *   is then either fenced, or committed and the base of the new change.
 * - No change without a record. The record is durable before the commit point, an abort before the response.
 * - Idempotent requests. The baton's owner searches all earlier commits for its request id.
 * - Readers see whole files. A live path changes by one rename or link of a file that is verified and on the disk.
 *   Only an append in place writes into a live file (`AppendPublisher`).
 * - Other programs' writes survive. A live file is compared with its backup right before the commit point, and is held
 *   while it is replaced or deleted (`Expected`).
 *
 * docs/internals/commit-protocol.md lists the steps.
 */
export class Resolver {
  readonly outside: OutsideFiles;
  private readonly removals: Removals;

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    /** May be left out where no append is made in place. */
    readonly appends?: AppendPublisher,
    /** May be left out where no rights are set in place. */
    private readonly batons?: Pick<Batons, "probe">,
  ) {
    this.outside = new OutsideFiles(volume, journals);
    this.removals = new Removals(volume, journals, this.outside);
  }

  /**
   * Fences `operation` unless it has committed; a committed one is finished, at least at `path`. Any replica may do
   * this at any time, and repeat it.
   */
  async resolve(operation: OperationId, path: FilePath): Promise<Resolution> {
    const resolution = await this.fence(operation);
    if (resolution === "COMMITTED") await this.finish(operation, path);
    return resolution;
  }

  /** Resolves the owner of `baton`, and returns the last committed operation of the path. */
  async lastAfter(baton: Baton, path: FilePath): Promise<OperationId> {
    if (isFinished(baton) || (await this.resolve(baton.owner, path)) !== "COMMITTED") return baton.last;
    const record = await this.journals.find(baton.owner).catch(ignoreDamage);
    // The owner may have held this baton only to check a precondition. It then did not change the path.
    return record && !changeOf(record, path) ? baton.last : baton.owner;
  }

  /** Whether `operation` has committed. This call does not fence it, so it may commit right after a result of false. */
  async hasCommitted(operation: OperationId): Promise<boolean> {
    if (await isStaged(this.volume, operation)) return false;
    const fenced = await fencedStateOf(this.volume, operation);
    if (fenced) return fenced === "COMMITTED";
    if (await this.volume.stat(this.volume.control(closedName(partsOf(operation).incarnation)))) return false;
    return this.mayHaveCommitted(operation);
  }

  /**
   * Whether an operation with neither a staged nor a fenced name may have committed. A commit requires a durable
   * record, so on a local volume a missing record rules it out. On a network volume a cache may hide the record.
   */
  private async mayHaveCommitted(operation: OperationId): Promise<boolean> {
    if (this.volume.kind === "network") return true;
    try {
      return (await this.journals.find(operation)) !== undefined;
    } catch (error) {
      // A damaged record still shows that a record was written.
      if (!isDamage(error)) throw error;
      return true;
    }
  }

  /** Fences `operation` unless it has committed, but finishes nothing. */
  async fence(operation: OperationId): Promise<Resolution> {
    await fenceStaged(this.volume, operation);
    const fenced = await settleFenced(this.volume, operation, () => this.journals.find(operation).catch(ignoreDamage));
    if (fenced) return fenced;
    const { incarnation } = partsOf(operation);
    if (await this.volume.stat(this.volume.control(closedName(incarnation)))) return "CLOSED";
    return (await this.mayHaveCommitted(operation)) ? "COMMITTED" : "STOPPED";
  }

  /**
   * An operation with several files commits by renaming its staged directory into `committed/`. This method publishes
   * the entries that are still in that directory. Each entry can be renamed only once, so any replica may call this at
   * any time. Throws UnpublishedError if a path cannot be published. With `only`, failures at other paths are ignored.
   */
  async finish(operation: OperationId, only?: FilePath): Promise<void> {
    const left = await this.publishAll(operation);
    if (left && (only === undefined || left.paths.includes(only))) throw left;
  }

  /**
   * As `finish`, but returns the error. The operation's own call passes what it has `expected` at its paths. Most likely
   * all of its names are still there, so the existence checks are skipped. It then calls `removeCommitted` itself.
   */
  async publishAll(
    operation: OperationId,
    expected?: readonly Expected[],
    warnings?: Warnings,
  ): Promise<UnpublishedError | undefined> {
    const isFresh = expected !== undefined;
    const expectedAt = new Map(expected?.map((each) => [each.path, each]));
    const failures = new Map<FilePath, unknown>();
    const directory = committedName(operation);
    if (!isFresh && !(await this.volume.stat(this.volume.control(directory)))) return undefined;
    const record = await this.journals.find(operation).catch(ignoreDamage);
    if (!record) return await this.giveUp(operation);
    if (record.changes[0]?.inPlace) {
      assert(this.appends, "an append in place needs its publisher");
      return await this.appends.publish(record, isFresh);
    }
    const steps = await this.stepsOf(record);
    // The moved directories of a finished operation may have changed since, and must not be dated back. A time of 0 in
    // another replica's record may mean that it has none.
    const moved = steps.filter((step) => makesDirectory(step) && step.movedFrom && (isFresh || step.mtimeNs !== 0n));
    const isDating =
      moved.length > 0 && (isFresh || !!(await this.volume.list(this.volume.control(directory)))?.length);
    const goThrough = (
      some: Iterable<IndexedChange>,
      parallel: number,
      take: (step: IndexedChange) => Promise<void>,
    ): Promise<void> =>
      eachOf(some, parallel, (step) => take(step).catch((error: unknown) => failures.set(step.path, error)));
    // Publish new directories before their files. Otherwise publishing a file would create its missing parent with
    // default permissions.
    const directories = Map.groupBy(steps.filter(makesDirectory), locksOwnerOut);
    await goThrough(directories.get(false) ?? [], 1, (step) => this.publishDirectory(directory, step, isFresh));
    const files = steps.filter((step) => !makesDirectory(step) && !removesDirectory(step));
    const written = files.filter(({ content }) => content);
    await goThrough(written, PARALLEL, (step) => this.publishFile(operation, step, expectedAt.get(step.path)));
    // Deletions come after writes, so that a moved file is always at one of its two paths, also after a power cut (I2).
    // For the same reason, all deletions are postponed if a write has failed. Writes do not wait for each other.
    const [obstacle] = failures.values();
    await goThrough(
      files.filter(({ content }) => !content),
      PARALLEL,
      (step) =>
        obstacle ? Promise.reject(obstacle) : this.removals.removeFile(operation, step, expectedAt.get(step.path)),
    );
    // Some moves publish a copy first, and then rename the source over it. While that rename is pending, the target
    // must stay blocked, or the rename could overwrite a later change (I3).
    for (const { path, movedTo } of files.filter(followsCopy))
      if (movedTo && failures.has(path) && !failures.has(movedTo.path)) failures.set(movedTo.path, failures.get(path));
    // Directories are removed last, the deepest first, when what was in them is gone.
    await goThrough(steps.filter(removesDirectory).reverse(), 1, async ({ index, path }) => {
      for (const [below, failure] of failures) if (isBelow(below, path)) throw failure;
      await this.removals.removeDirectory(operation, index, path);
    });
    await goThrough(directories.get(true)?.reverse() ?? [], 1, async (step) => {
      for (const [below, failure] of failures) if (isBelow(below, step.path)) throw failure;
      await this.publishDirectory(directory, step, isFresh);
    });
    if (isDating && failures.size === 0)
      await goThrough(moved, PARALLEL, async ({ path, mtimeNs }) => {
        if (!(await dateMoved(this.volume, path, mtimeNs))) warnings?.add(undated(path));
      });
    // The failures may only mean that another replica has finished the operation. Retry with existence checks.
    if (isFresh && failures.size > 0) return this.publishAll(operation, undefined, warnings);
    const [first, ...others] = failures.keys();
    if (first) {
      const cause = failures.get(first);
      return new UnpublishedError(record, [first, ...others], cause, await remedyOf(this.volume, first, cause));
    }
    if (!isFresh) await this.removeCommitted(operation);
    return undefined;
  }

  /** Removes the empty directory of an operation that is published. */
  async removeCommitted(operation: OperationId): Promise<void> {
    const directory = this.volume.control(committedName(operation));
    await succeeded(this.volume.removeDirectory(directory), ["ENOENT", "ENOTEMPTY", "EEXIST"]);
  }

  /** Warnings for the moved files of a published operation that ended up as copies, with a new inode. */
  async warningsOf(record: OperationRecord, earlier?: Warnings): Promise<Warnings> {
    const warnings = new Warnings(earlier?.stored);
    if (this.volume.keepsOldNames) warnOfAllCopies(record, warnings);
    else await warnOfCopies(this.volume, movedFilesIn(record), warnings);
    return warnings;
  }

  /**
   * Makes a delayed publication durable. Call this before releasing the path's baton. Crash recovery redoes only
   * records after the journal's checkpoint, and the checkpoint may have passed this record during the delay.
   */
  async syncPublished(): Promise<void> {
    if (this.volume.kind === "local") await this.volume.syncAll();
  }

  private async stepsOf({ operation, changes }: OperationRecord): Promise<IndexedChange[]> {
    const steps = changes.flatMap((change, index) => (change.captured ? [] : { ...change, index }));
    if (!this.journals.packed.mayHave(operation)) return steps;
    // Compaction strips details from an operation's record once its request id expires. So reload each unpublished
    // change by path: it is the newest change of that path, which is always kept in full.
    const names = new Set(await this.volume.list(this.volume.control(committedName(operation))));
    const left = steps.filter(({ index }) =>
      [writeLeaf, attributesLeaf, datedLeaf, directoryLeaf, deleteLeaf].some((leaf) => names.has(leaf(index))),
    );
    await eachOf(left, PARALLEL, async (step) => {
      const packed = await this.journals.find(operation, step.path).catch(ignoreDamage);
      Object.assign(step, packed && changeOf(packed, step.path));
    });
    return left;
  }

  /**
   * Moves the files of an operation whose record is lost to `found/`, since only the record has their target paths
   * (I18).
   */
  private async giveUp(operation: OperationId): Promise<undefined> {
    const kept = await keepFound(this.volume, committedName(operation));
    if (!kept) return undefined;
    const rest = `, which has committed; the files that it had not published yet are in .safefile/${kept}`;
    this.journals.onDamage(new MissingRecordError(operation, rest));
    return undefined;
  }

  private async publishFile(
    operation: OperationId,
    step: IndexedChange,
    expected: Expected | undefined,
  ): Promise<void> {
    const directory = committedName(operation);
    if (step.kind === "ATTRIBUTES" && (await this.publishAttributes(directory, step))) return;
    await this.publish(directory, writeLeaf(step.index), step.path, expected && "file", (leaf, live) =>
      this.outside.replace(operation, step, leaf, live, expected),
    );
  }

  /** False unless the attributes of `step` were still to be set in place. */
  private async publishAttributes(
    directory: string,
    { index, path, content, mtimeNs }: IndexedChange,
  ): Promise<boolean> {
    const { volume } = this;
    for (const leafOf of [attributesLeaf, datedLeaf]) {
      const leaf = volume.control(`${directory}/${leafOf(index)}`);
      if (!content || !(await volume.stat(leaf))) continue;
      const attributes = { ...content, mtimeNs: leafOf === datedLeaf ? mtimeNs : undefined };
      if (!(await setThrough(volume, leaf, attributes))) await this.correctLateRights(path, content.mode);
      return true;
    }
    return false;
  }

  /** Call this after rights with `mode` were set in place, and another replica had finished that step already. */
  correctLateRights(path: FilePath, mode: number): Promise<void> {
    return correctLateRights(this.volume, (at) => this.newestOf(at), path, mode);
  }

  /** The newest committed change of `path`. Its owner is not fenced. */
  async newestOf(path: FilePath): Promise<Head | undefined> {
    const baton = await this.batons?.probe(path);
    if (!baton) return undefined;
    const mayBeOwner = !isFinished(baton) && !isWaiting(baton) && (await this.hasCommitted(baton.owner));
    for (const operation of mayBeOwner ? [baton.owner, baton.last] : [baton.last]) {
      const record =
        operation === NO_OPERATION ? undefined : await this.journals.find(operation, path).catch(ignoreDamage);
      const change = record && changeOf(record, path);
      if (record && change) return { record, change };
    }
    return undefined;
  }

  private async publishDirectory(directory: string, step: IndexedChange, isFresh: boolean): Promise<void> {
    const leaf = directoryLeaf(step.index);
    const onLate = () => this.correctLateRights(step.path, step.directoryMode);
    if (!step.directoryBefore || !(await changeInPlace(this.volume, `${directory}/${leaf}`, step, onLate)))
      await this.publish(directory, leaf, step.path, isFresh ? "directory" : undefined);
  }

  /** Renames one committed entry to `path`. `type` is the entry's expected type; without it, a stat comes first. */
  private async publish(
    directory: string,
    name: string,
    path: FilePath,
    type?: Stat["type"],
    rename = (leaf: Name, live: Name) => this.volume.rename(leaf, live),
  ): Promise<void> {
    const leaf = this.volume.control(`${directory}/${name}`);
    const parents: FilePath[] = [];
    const probe = (): Promise<Pick<Stat, "type"> | undefined> => this.volume.stat(leaf);
    for (let stats = type ? { type } : await probe(); stats; stats = await probe()) {
      const { live, made } = await this.volume.locateWithParents(path);
      parents.push(...made);
      await using target = live;
      try {
        await rename(leaf, target);
        return;
      } catch (error) {
        const code = codeOf(error) ?? "";
        if (code === "EISDIR") throw new NotPlainError(path, "directory");
        // Something already exists where the directory was to be created. Keep it, and drop the staged directory.
        if (stats.type === "directory" && ["EEXIST", "ENOTEMPTY", "ENOTDIR"].includes(code)) {
          await succeeded(this.volume.removeDirectory(leaf), ["ENOENT"]);
          return;
        }
        if (code !== "ENOENT") throw error;
      }
    }
    // Another replica has published the entry. Remove the parents created above if they are empty, because a later
    // operation may have deleted them on purpose.
    await this.volume.removeEmpty(parents);
  }
}

const makesDirectory = ({ kind }: PathChange): boolean => kind === "MAKE_DIRECTORY";
const removesDirectory = ({ kind }: PathChange): boolean => kind === "REMOVE_DIRECTORY";
