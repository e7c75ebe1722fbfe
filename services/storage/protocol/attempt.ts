import { DrainingError, LockFencedError, OutcomeUnknownError } from "../../errors/index.js";
import { eachOf } from "../../model/each.js";
import { isRepair, type OperationId, partsOf } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import {
  codeOf,
  type Handle,
  type LiveName,
  type Name,
  type Stat,
  succeeded,
  type Volume,
} from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { type Baton, type Batons, batonName, isFinished } from "./batons.js";
import { laneCounts } from "./lane/counts.js";
import { LIKELY_MODE } from "./lane/enter.js";
import { type Draft, LANE_PATHS_MAX, type Look, type Target } from "./lane/jobs.js";
import { laneOf } from "./lane/lane.js";
import { committedName, fencedName, removeTree, stagedName, uploadName } from "./names.js";
import { leafOf, type Part } from "./part.js";
import { directoryTarget } from "./publication.js";
import type { Resolver } from "./resolver.js";
import { fateOf } from "./staging.js";

/** Paths of one operation that are prepared at once. */
const PARALLEL = 16;
const TAKE_ATTEMPTS_MAX = 1000;
const DIRECTORY_ATTEMPTS_MAX = 16;

/** Throws when the operation must not go on: its lease is lost, or its caller has gone. */
type Going = Pick<AbortSignal, "throwIfAborted">;

/** The baton as it was before its owner took it, with the higher epoch. */
const passedBack = (baton: Baton): Baton => ({ ...baton, owner: baton.last });

/**
 * One operation's way through the commit protocol, walked by the replica that runs it:
 *
 *     new ──stage()──▶ staged ──take()──▶ owning ──append()──▶ journaled ──commit()──▶ committed ──finish()──▶ finished
 *                        │                  │                      │
 *                        └──────────────────┴────────stop()────────┴──▶ stopped
 *
 *   new         Nothing of it is on the volume.
 *   staged      Its staged name exists. A rival stops the operation by renaming that name to its fenced name.
 *   owning      The batons of all its paths name it. No other operation publishes there before it has stopped this one.
 *   journaled   `record` was handed to the journal and may be durable. From here on "not committed" needs an abort record.
 *   committed   The staged name has moved on: the commit point (I2). Nothing undoes the operation any more.
 *   finished    Every file has its new content, and the batons name this operation as the last one.
 *   stopped     The staged name is fenced, and the batons name the operation before this one. No file has changed.
 *
 * `enter()` does `stage()` and `take()`, on the lane where it can. Any replica that meets a baton of this operation may
 * finish or stop it, too (see `Resolver`), so every step here expects that a rival was first.
 */
export class Attempt implements AsyncDisposable {
  /** Open staged files, by index of the part; none where no file is made. */
  readonly files: (Handle | undefined)[] = [];
  readonly batons = new Map<FilePath, Baton>();
  /** Directories made for the new files, to be removed again when nothing comes of it. */
  readonly madeDirectories: FilePath[] = [];
  /** Contents that it put into the store. They are removed when the operation does not commit: no record names them then. */
  readonly objects: string[] = [];
  /** The record, from the moment it is handed to the journal. */
  record: OperationRecord | undefined;
  /** Whether another operation had stopped this one before `stop()` was called. */
  fencedByRival = false;
  /** Whether this replica saw the operation pass the commit point. */
  hasCommitted = false;
  /** Attributes of the files right after they were published, by index of the part; undefined where they were not read. */
  readonly published: (Stat | undefined)[] = [];
  /** What the lane saw and wrote right after the batons were taken, by index of the part. */
  looks: readonly Omit<Look, "live">[] = [];
  /** Whether the lane found the operation still staged after those looks. */
  wasStagedAtLooks = false;
  /** The looks whose live names were not handed over yet. */
  private found: (Look | undefined)[] = [];
  private isPublished = false;
  private isPassedOn = false;
  private willKeep = false;
  private staged = false;
  /** A single file commits by its own rename. Several changes are staged in one directory, and commit by the rename of that. */
  private readonly asDirectory: boolean;
  private readonly name: Name;

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly allBatons: Batons,
    private readonly resolver: Resolver,
    readonly operation: OperationId,
    /** Sorted by path: what it changes. */
    readonly parts: readonly Part[],
    /** Paths that it only reads, sorted. It takes their batons and passes them back, so that they cannot change before it commits. */
    readonly checks: readonly FilePath[],
    /** Repeats the repair of a path after a power cut, which the replica that owned it may have left unfinished. */
    private readonly repair: (path: FilePath) => Promise<unknown>,
    /** Its staged name, below `.safefile/`. */
    readonly stagedAt = stagedName(operation),
  ) {
    this.asDirectory = parts.length > 1 || parts.some((part) => part.makes !== "file");
    this.name = volume.control(stagedAt);
  }

  /** `stage`, then `take`. The lane does as much of it as it can, and may write `drafts` into the staged files. */
  async enter(going: Going, drafts: readonly (Draft | undefined)[] = []): Promise<void> {
    const { paths } = this;
    const isPlain = this.parts.every(({ makes, uploadId }) => makes !== "directory" && !uploadId);
    // The lane makes one call after the other, and a network volume answers several at once in the time of one.
    const pathsMax = this.volume.kind === "local" ? LANE_PATHS_MAX : 1;
    going.throwIfAborted();
    await (isPlain && paths.length <= pathsMax ? this.enterLane(paths, drafts) : this.stage());
    if (this.batons.size < paths.length) await this.take(going);
  }

  private async enterLane(paths: readonly FilePath[], drafts: readonly (Draft | undefined)[]): Promise<void> {
    this.staged = true;
    const known = paths.map(pathHash).map((hash) => this.allBatons.takeGuess(hash) ?? hash);
    const { files, batons, looks, isStillStaged, error } = await laneOf(this.volume).enter({
      operation: this.operation,
      directory: this.asDirectory ? this.stagedAt : undefined,
      parts: this.parts.map((part, at) => [this.nameOf(part, at), part.path, part.makes === "file", drafts[at]]),
      batons: known,
    });
    this.files.push(...files);
    this.looks = looks;
    this.wasStagedAtLooks = isStillStaged === true;
    this.found = [...looks];
    for (const [at, baton] of batons.entries()) {
      this.allBatons.note(baton);
      this.batons.set(paths[at] as FilePath, baton);
    }
    if (error !== undefined) throw files.length < this.parts.length ? notStaged(error) : error;
  }

  /** The live file that `enter` found. It is handed over once; the caller disposes of it. */
  takeFound(part = 0): Look | undefined {
    const found = this.found[part];
    this.found[part] = undefined;
    return found;
  }

  /** Creates the staged name. It must exist before a baton is taken: a rival stops this operation by renaming it (I3). */
  async stage(): Promise<void> {
    try {
      await this.makeNames();
    } catch (error) {
      throw notStaged(error);
    }
  }

  private async makeNames(): Promise<void> {
    if (this.asDirectory) await this.volume.makeDirectory(this.name);
    this.staged = true;
    await eachOf(this.parts, PARALLEL, async (part, index) => {
      const leaf = this.volume.control(this.nameOf(part, index));
      if (part.makes !== "file") await this.volume.makeDirectory(leaf, part.mode);
      else if (part.uploadId) this.files[index] = await this.stageUpload(part.uploadId, leaf);
      else this.files[index] = await this.volume.create(leaf, LIKELY_MODE);
    });
  }

  private nameOf(part: Part, index: number): string {
    return this.asDirectory ? `${this.stagedAt}/${leafOf(part, index)}` : this.stagedAt;
  }

  private async stageUpload(uploadId: string, leaf: Name): Promise<Handle> {
    const upload = this.volume.control(uploadName(uploadId));
    // Only this operation uses the name. If it exists, the link was made and its reply was lost.
    await succeeded(this.volume.link(upload, leaf), ["EEXIST"]);
    // Unlinked before a baton is taken: from then on a second link tells a replica that resolves this operation "published".
    await this.volume.unlink(upload);
    return this.volume.openWrite(leaf);
  }

  /** Takes the batons of all paths, in sorted order. Resolves earlier operations that have not finished. */
  async take(going: Going): Promise<void> {
    const paths = this.paths.filter((path) => !this.batons.has(path));
    await eachOf(paths, PARALLEL, async (path) =>
      this.batons.set(path, await this.takeOne(path, pathHash(path), going)),
    );
  }

  private get paths(): FilePath[] {
    return [...this.parts.map(({ path }) => path), ...this.checks].sort();
  }

  private async takeOne(path: FilePath, hash: PathHash, going: Going): Promise<Baton> {
    for (let attempt = 0; attempt < TAKE_ATTEMPTS_MAX; attempt++) {
      going.throwIfAborted();
      const guessed = attempt === 0 && this.allBatons.guess(hash);
      const seen = guessed || (await this.allBatons.look(hash));
      if (!seen) {
        await this.allBatons.createFirst(this.operation, hash);
        continue;
      }
      if (seen.owner === this.operation) return seen; // The rename was made, and its reply was lost.
      if (isRepair(seen.owner) && !isFinished(seen)) {
        await this.repair(path);
        continue;
      }
      const last = guessed ? guessed.owner : await this.resolver.lastAfter(seen, path);
      const next = { hash, epoch: seen.epoch + 1, owner: this.operation, last };
      if (await this.allBatons.move(seen, next)) return next;
    }
    throw new Error(`the baton of ${hash} moved away ${TAKE_ATTEMPTS_MAX} times`);
  }

  batonOf(path: FilePath): Baton {
    const baton = this.batons.get(path);
    if (!baton) throw new Error(`the baton of ${pathHash(path)} is not held`);
    return baton;
  }

  /** Whether the operation is still staged: neither stopped by a rival nor committed. */
  async stillStaged(): Promise<boolean> {
    return this.volume.isThere(this.name);
  }

  /** The error that says this operation was stopped by a rival. */
  fencedError(): LockFencedError {
    return new LockFencedError({ path: this.parts[0]?.path ?? "", operationId: this.operation });
  }

  /**
   * Passes the commit point, by one rename or link whose source is the staged name. The record must be durable. Throws
   * LockFencedError when a rival has stopped the operation, EEXIST when a create found a file, and OutcomeUnknownError when this
   * incarnation was declared dead meanwhile. `isNew` has a single file published so that it replaces nothing.
   */
  async commit(live: LiveName | undefined, isNew = false): Promise<void> {
    const createOnly = !this.asDirectory && (isNew || this.parts[0]?.createOnly);
    if (this.asDirectory || !live) await this.commitBy(() => this.commitDirectory());
    else await this.commitAt(live, (target) => (createOnly ? this.create(target) : this.publish(target)));
    // Another process may have removed the created file at once. A rival then found it unpublished, and stopped the operation.
    if (
      createOnly &&
      !this.isPublished &&
      !(await succeeded(this.volume.unlink(this.name), ["ENOENT"])) &&
      (await this.whatBecame()) === "STOPPED"
    )
      throw this.fencedError();
    this.hasCommitted = true;
  }

  /** Commits at the live name. Other processes may remove its empty directory meanwhile: then it is made again. */
  private async commitAt(live: LiveName, change: (target: LiveName) => Promise<void>): Promise<void> {
    if (await this.commitBy(() => change(live))) return;
    for (let attempt = 0; attempt < DIRECTORY_ATTEMPTS_MAX; attempt++) {
      const again = await this.volume.locateWithParents(live.path);
      this.madeDirectories.push(...again.made);
      await using target = again.live;
      if (await this.commitBy(() => change(target))) return;
    }
    throw Object.assign(new Error("the directory of the live file vanishes again and again"), { code: "ENOENT" });
  }

  private commitDirectory(): Promise<void> {
    const target = this.volume.kind === "local" && this.record && directoryTarget(this.record);
    const committed = this.volume.control(committedName(this.operation));
    return target ? this.publishOnLane(target) : this.afterWriteBack(() => this.volume.rename(this.name, committed));
  }

  private publish(live: LiveName, by: "rename" | "link" = "rename"): Promise<void> {
    // On a network volume each call is a trip, and `finish` makes those after the commit point at the same time.
    if (this.volume.kind === "network") return this.afterWriteBack(() => this.volume[by](this.name, live));
    return this.publishOnLane({ by, live });
  }

  /** Commits and finishes in one trip. Where the lane ends after the commit point, `finish` does the rest. */
  private async publishOnLane(target: Target<LiveName>): Promise<void> {
    const moves = this.willKeep ? [] : [...this.batons].map(([path, baton]) => [baton, this.passedOn(path)] as const);
    const { reached, stats, error } = await laneOf(this.volume).publish({
      staged: this.stagedAt,
      files: this.files.filter((file) => file !== undefined),
      target,
      batons: moves.map(([taken, finished]) => [batonName(taken), batonName(finished)]),
    });
    if (reached === "staged") throw error;
    this.isPublished = reached !== "committed";
    for (const file of this.files) this.published.push(file && stats.shift());
    if (reached !== "finished") return;
    this.isPassedOn = !this.willKeep;
    laneCounts.finished += 1;
    for (const [, finished] of moves) this.allBatons.note(finished);
  }

  private async create(live: LiveName): Promise<void> {
    try {
      await this.publish(live, "link");
    } catch (error) {
      if (codeOf(error) !== "EEXIST") throw error;
      const [mine, found] = await Promise.all([this.files[0]?.stat(), this.volume.stat(live)]);
      if (mine?.inode !== found?.inode) throw error; // The same file: the link was made, and its reply was lost.
    }
  }

  /**
   * Renames the staged files once their bytes have been written to the disk. So after a power cut a published name never leads to
   * a file that is torn or empty, also before a replica has recovered the volume (I2).
   */
  private async afterWriteBack(change: () => Promise<void>): Promise<void> {
    const files = this.files.filter((file) => file !== undefined);
    const ended = await this.volume.inOrder([...files.map((file) => () => file.writeBack()), change]);
    for (const each of ended) if (each.status === "rejected") throw each.reason;
  }

  /** False when the directory of the live file has vanished, so that the operation has not committed. */
  private async commitBy(change: () => Promise<void>): Promise<boolean> {
    try {
      await change();
      return true;
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
      const found = await this.whatBecame();
      if (found === "STOPPED") throw this.fencedError();
      if (found === "UNKNOWN") throw new OutcomeUnknownError({ path: this.path, operationId: this.operation }, error);
      return found !== "STAGED";
    }
  }

  private whatBecame(): ReturnType<typeof fateOf> {
    return fateOf(this.volume, this.operation, this.stagedAt);
  }

  /** Before the commit point: plans to keep the baton of a single file, if this replica also made the change before. */
  planToKeep(periodMs?: number): void {
    if (this.asDirectory || this.checks.length > 0 || !this.allBatons.kept.pays(periodMs)) return;
    this.willKeep = this.batonOf(this.path).last.startsWith(partsOf(this.operation).incarnation);
  }

  /** After the commit point: leaves the baton to the path's next change. False when `finish` passes it on. */
  keepBaton(onMoved: () => void): boolean {
    if (!this.willKeep) return false;
    this.isPassedOn = this.allBatons.kept.keep(this.batonOf(this.path), onMoved);
    laneCounts.kept += Number(this.isPassedOn && this.isPublished);
    return this.isPassedOn;
  }

  /** After the commit point: publishes what is left and passes the batons on. Rivals may have done either already. */
  async finish(): Promise<void> {
    if (this.isPublished && this.isPassedOn) return;
    const isLeft = this.asDirectory && !this.isPublished;
    const failures = isLeft ? await this.resolver.publishAll(this.operation, true) : new Map<FilePath, unknown>();
    const paths = this.isPassedOn ? [] : this.paths.filter((path) => !failures.has(path));
    await Promise.all([
      this.look(),
      ...paths.map((path) => this.allBatons.move(this.batonOf(path), this.passedOn(path))),
    ]);
    for (const failure of failures.values()) throw failure;
  }

  /** Reads the attributes of the published files. Where that fails, the next operation on the path compares the contents. */
  private async look(): Promise<void> {
    const looks = this.files.map((file, part) => this.published[part] ?? file?.stat());
    for (const [part, look] of (await Promise.allSettled(looks)).entries())
      if (look.status === "fulfilled") this.published[part] = look.value;
  }

  /** The baton of `path` as this operation leaves it when it has committed. */
  private passedOn(path: FilePath): Baton {
    const baton = this.batonOf(path);
    return this.checks.includes(path) ? passedBack(baton) : { ...baton, last: this.operation };
  }

  /**
   * Stops this operation, unless it has committed: fences the staged name, then makes an abort record durable if a record may exist.
   * Only then may a caller be told NOT_COMMITTED. Returns what the operation came to.
   */
  async stop(reason: string): Promise<"NOT_COMMITTED" | "COMMITTED" | "UNKNOWN"> {
    if (!this.staged) return "NOT_COMMITTED";
    const fenced = this.volume.control(fencedName(this.operation));
    const isOurs = await succeeded(this.volume.rename(this.name, fenced), ["ENOENT"]);
    const found = await this.whatBecame();
    this.fencedByRival = !isOurs && found === "STOPPED";
    // It committed by link before it was fenced. The fenced name would later make it look like a stopped operation.
    if (found === "COMMITTED") await succeeded(this.volume.unlink(fenced), ["ENOENT"]);
    if (this.record && found !== "STOPPED") return found === "COMMITTED" ? "COMMITTED" : "UNKNOWN";
    if (this.record) await this.journals.abort(this.operation, reason);
    // The fenced name must stay until this incarnation is closed. Its content need not.
    for (const file of this.files) await file?.truncate(0);
    for (const baton of this.batons.values()) await this.allBatons.move(baton, passedBack(baton));
    // Without a record no replica can take the missing name for a commit, so the name need not stay.
    if (!this.record && isOurs && this.volume.kind === "local")
      await removeTree(this.volume, fencedName(this.operation));
    return "NOT_COMMITTED";
  }

  private get path(): FilePath {
    return this.parts[0]?.path as FilePath;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      [...this.found.splice(0).map((look) => look?.live), ...this.files].map((held) => held?.[Symbol.asyncDispose]()),
    );
  }
}

/** Without its staging directory this incarnation was declared dead, and its process is about to end. */
const notStaged = (error: unknown): unknown => (codeOf(error) === "ENOENT" ? new DrainingError(error) : error);
