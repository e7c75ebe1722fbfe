import { ChangedMeanwhileError, LockFencedError, OutcomeUnknownError } from "../../errors/index.js";
import { allOf } from "../../model/async/each.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { changeOf, type OperationRecord } from "../../model/record.js";
import { Warnings } from "../../model/warnings.js";
import {
  codeOf,
  DurabilityError,
  guarded,
  type Handle,
  type HeldFile,
  type LiveName,
  type Name,
  NO_VACANT_RENAME,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { type Baton, type Batons, batonName, type Hints } from "./batons.js";
import { type CommitCall, passCommitPoint } from "./commit-point.js";
import type { Expected } from "./expected.js";
import { fastPathCounts } from "./fast-path/counts.js";
import { fastPathOf } from "./fast-path/fast-path.js";
import { type CommitTarget, FAST_PATH_PATHS_MAX, NOT_LOCATED, type Prefill } from "./fast-path/jobs.js";
import { LastCheck } from "./last-check.js";
import { followsCopy } from "./moved-files.js";
import { committedName, fencedName, removeTree, stagedName } from "./names.js";
import { type Abortable, OwnedBatons, passedBack } from "./owned-batons.js";
import { leafOf, type Part } from "./part.js";
import { directoryTarget } from "./publication.js";
import { keepIfWritten } from "./replacement.js";
import type { Resolver } from "./resolver.js";
import { stageParts, unlinkLinks, unstageUpload, vacate, writePrefills } from "./staged-parts.js";
import { notStaged, stagedStateOf } from "./staging.js";
import type { Takeover } from "./takeover.js";

const DIRECTORY_ATTEMPTS_MAX = 16;
const gone = (message: string): Error => Object.assign(new Error(message), { code: "ENOENT" });

/** What all attempts of a replica share. */
export interface AttemptDependencies {
  readonly volume: Volume;
  readonly journals: Journals;
  readonly batons: Batons;
  readonly resolver: Resolver;
  readonly takeover: Takeover;
}

/**
 * One operation's state in the commit protocol, on the replica that runs it. `Resolver` explains the invariants.
 *
 *     new ──enter()──▶ staged ──journal()──▶ journaled ──commit()──▶ committed ──finish()──▶ finished
 *                        └────────stop()────────┴──▶ stopped
 *
 *   staged      Its staged name (a single-use temporary file or directory) exists, and it owns each path's baton
 *               (ownership record). A competitor must first fence it, by renaming that name into `fenced/`.
 *   journaled   `record` may be durable. From here on, "not committed" needs an abort record.
 *   committed   The staged name was renamed or linked: the commit point (I2). Nothing undoes the operation any more.
 *   finished    Every file has its new content, and the batons name this operation as the last one.
 *   stopped     The staged name is fenced, and the batons name the operation before this one. No file has changed.
 *
 * The fast path batches the calls of `enter()`, and those of `commit()` and `finish()`, into one job each. Any replica
 * may finish or stop this operation concurrently, and every step tolerates that.
 */
export class Attempt implements AsyncDisposable {
  /** Parent directories created for the new files. They are removed if the operation does not commit. */
  readonly madeDirectories: FilePath[] = [];
  /** What the answer must tell the caller if the attempt commits. */
  readonly warnings = new Warnings();
  /** The backup copies (objects) that the operation has added to the history. Removed if it does not commit. */
  readonly objects: string[] = [];
  /** Progress on the volume. `published`: every live path is changed, and no temporary name is left. */
  private reached: "new" | "staged" | "committed" | "published" = "new";
  private journaled: OperationRecord | undefined;
  /** The records of the other members of its group commit. They commit with this operation or not at all. */
  followers: readonly OperationRecord[] = [];
  /** The open staged files, indexed like `parts`. Undefined for a part that creates no file. */
  private readonly files: (Handle | undefined)[] = [];
  /** The stats of `files` right after publication. Undefined where no stat has been taken. */
  private readonly published: (Stat | undefined)[] = [];
  private readonly owned: OwnedBatons;
  /** Whether the mode of a read-only parent directory may be overridden to publish a single file. */
  private overridesMode = false;
  private lastCheck: LastCheck | undefined;
  private log: AsyncDisposable | undefined;
  private pass: Disposable | undefined;
  private readonly volume: Volume;
  /** Whether the parts are staged in a directory, whose rename commits them all. A single file needs none. */
  private readonly asDirectory: boolean;
  private readonly name: Name;

  constructor(
    private readonly shared: AttemptDependencies,
    readonly operation: OperationId,
    /** The changes, sorted by path. */
    readonly parts: readonly Part[],
    /** Paths that are only read, sorted. Their batons are held so that they cannot change before the commit. */
    readonly checks: readonly FilePath[],
    /** Its staged name, below `.safefile/`. */
    readonly stagedAt = stagedName(operation),
  ) {
    this.asDirectory = parts.length !== 1 || parts.some((part) => part.makes !== "file" || part.needsDirectory);
    this.volume = shared.volume;
    this.owned = new OwnedBatons(shared, operation);
    this.name = this.volume.control(stagedAt);
  }

  /** The record, from the moment it is handed to the journal. */
  get record(): OperationRecord | undefined {
    return this.journaled;
  }

  /** Whether this replica saw the operation pass the commit point. */
  get hasCommitted(): boolean {
    return this.reached === "committed" || this.reached === "published";
  }

  /**
   * Creates the staged name and takes the batons. If the fast path gets all batons, it also stats the live paths and
   * writes `prefills` (predicted contents) into the staged files. The caller disposes of each probe's `live`.
   */
  async enter(signal: Abortable, prefills: readonly (Prefill | undefined)[] = [], indexed: Hints = () => undefined) {
    const { paths } = this;
    const pass = this.shared.batons.gate.enter(signal);
    this.pass = pass instanceof Promise ? await pass : pass;
    const hintOf = this.shared.batons.hintsFor(paths, indexed);
    const isPlain = this.parts.every(({ makes, uploadId }) => makes !== "directory" && !uploadId);
    if (this.volume.kind === "network") return await this.enterConcurrently(signal, prefills, hintOf);
    const isFast = isPlain && paths.length <= FAST_PATH_PATHS_MAX;
    const entered = isFast ? await this.enterFastPath(paths, prefills, hintOf) : undefined;
    if (!entered) await this.stage();
    const missing = paths.filter((path) => !this.owned.has(path));
    if (missing.length > 0) await this.owned.takeAll(missing, signal, hintOf);
    const files: readonly (Handle | undefined)[] = this.files;
    return { files, probes: entered?.probes ?? [], isStillStaged: entered?.isStillStaged === true, written: [] };
  }

  /**
   * On a network volume each call waits for the server, so independent ones overlap. The batons are looked up or made
   * while the parts are staged, and are taken while the prefills are written.
   */
  private async enterConcurrently(signal: Abortable, prefills: readonly (Prefill | undefined)[], hintOf: Hints) {
    const staged = this.stage();
    const [written] = await allOf([
      staged.then(() => writePrefills(this.files, prefills)),
      this.owned.takeAll(this.paths, signal, hintOf, staged),
    ]);
    const files: readonly (Handle | undefined)[] = this.files;
    return { files, probes: [], isStillStaged: false, written };
  }

  private async enterFastPath(paths: readonly FilePath[], prefills: readonly (Prefill | undefined)[], hintOf: Hints) {
    const known = await this.shared.batons.forFastPath(paths, hintOf);
    this.reached = "staged";
    const entered = await fastPathOf(this.volume).enter({
      operation: this.operation,
      directory: this.asDirectory ? this.stagedAt : undefined,
      parts: this.parts.map((part, at) => [this.nameOf(part, at), part.path, part.makes === "file", prefills[at]]),
      batons: known,
    });
    const { files, batons, error } = entered;
    this.files.push(...files);
    for (const [at, baton] of batons.entries()) {
      this.shared.batons.note(baton);
      this.owned.set(paths[at] as FilePath, baton);
    }
    if (error !== undefined) throw files.length < this.parts.length ? notStaged(error) : error;
    return entered;
  }

  /** Creates the staged name. This precedes taking a baton, as competitors fence the operation by renaming it (I3). */
  private async stage(): Promise<void> {
    try {
      if (this.asDirectory) await this.volume.makeDirectory(this.name);
      this.reached = "staged";
      await stageParts(this.volume, this.parts, (part, index) => this.nameOf(part, index), this.files);
    } catch (error) {
      throw notStaged(error);
    }
  }

  /** Removes a part's staged file, and returns its name for use by a link. Undefined without a staged directory. */
  async vacate(index: number): Promise<Name | undefined> {
    return this.asDirectory ? await vacate(this.volume, this.stagedAt, index, this.files) : undefined;
  }

  /** The staged name of the part at `index`. */
  nameAt(index: number): string {
    return this.nameOf(this.parts[index] as Part, index);
  }

  private nameOf(part: Part, index: number): string {
    return this.asDirectory ? `${this.stagedAt}/${leafOf(part, index)}` : this.stagedAt;
  }

  private get paths(): FilePath[] {
    return [...this.parts.map(({ path }) => path), ...this.checks].sort();
  }

  batonOf(path: FilePath): Baton {
    return this.owned.of(path);
  }

  /** Whether the operation is still staged: neither stopped by a competitor nor committed. */
  async stillStaged(): Promise<boolean> {
    return this.volume.isThere(this.name);
  }

  /** The error that says this operation was stopped by a competitor. */
  fencedError(): LockFencedError {
    return new LockFencedError({ path: this.path ?? "", operationId: this.operation });
  }

  /** Says what `commit` must find at the live paths. `live` is that of a single file. Call this before `journal`. */
  expect(expected: readonly Expected[], live: LiveName | undefined): void {
    this.lastCheck = new LastCheck(this.volume, this.operation, expected, this.stagedAt);
    this.lastCheck.begin(this.asDirectory ? undefined : live);
  }

  /** Makes the record durable (I1), after those of the followers in its group commit. */
  async journal(record: OperationRecord, followers: readonly OperationRecord[] = []): ReturnType<Journals["append"]> {
    [this.journaled, this.followers] = [record, followers];
    try {
      return await this.shared.journals.append(...followers, record);
    } catch (error) {
      // Only a failed flush may leave the record on the disk. After any other failure, such as a full volume, nothing
      // of it is there, so the operation needs no abort record.
      if (!(error instanceof DurabilityError)) this.journaled = undefined;
      throw error;
    }
  }

  /**
   * Passes the commit point by one rename or link of the staged name. The record must be durable. Throws
   * LockFencedError if the operation was fenced, EEXIST if a create found a file, ChangedMeanwhileError if another path
   * is not as expected, and OutcomeUnknownError if this incarnation was declared dead. With `isNew`, a single file replaces nothing. With
   * `keepsBaton`, the fast path does not release the baton (see `keepBaton`).
   */
  async commit(
    live: LiveName | undefined,
    { isNew = false, keepsBaton = false, overridesMode = false } = {},
  ): Promise<void> {
    this.overridesMode = overridesMode;
    await this.lastCheck?.compareYoung();
    let createOnly = !this.asDirectory && (this.parts[0]?.createOnly || (isNew && this.volume.kind === "network"));
    const publish = async (at: LiveName): Promise<void> => {
      if (!createOnly && !isNew) return await this.publish("rename", at, keepsBaton);
      createOnly ||= !(await succeeded(this.publish("vacant rename", at, keepsBaton), NO_VACANT_RENAME));
      if (createOnly) await this.create(at, keepsBaton);
    };
    await (this.asDirectory || !live ? this.commitBy(() => this.commitDirectory()) : this.commitAt(live, publish));
    const replaced = this.lastCheck?.takeHeld();
    if (replaced) await this.examineSoon(replaced);
    if (this.reached === "published") return;
    // A create commits by hard link, so other replicas treat a link count of two as proof of the commit. If another
    // program deleted the new file at once, a competitor may have seen a count of one, and fenced this operation.
    const isGone = createOnly && !(await succeeded(this.volume.unlink(this.name), ["ENOENT"]));
    if (isGone && (await this.stagedState()) === "STOPPED") throw this.fencedError();
    this.reached = "committed";
  }

  /** On a network volume the examination takes a round trip, which the answer need not wait for. */
  private async examineSoon(replaced: HeldFile): Promise<void> {
    const examine = () => this.examine(this.path, replaced);
    const key = pathHash(`${this.path}/${this.operation}` as FilePath);
    if (this.volume.kind === "local" || !this.shared.batons.kept.late.begin([key], examine)) await examine();
  }

  private async examine(path: FilePath, replaced: HeldFile): Promise<void> {
    await using held = replaced;
    const before = this.lastCheck?.expected.find((each) => each.path === path)?.stat;
    if (before) await keepIfWritten(this.shared.resolver.outside.replacementOf(this.operation, path), held, before);
  }

  /** Makes the uploads again that this operation has consumed, so that another one can repeat it. */
  async unstageUploads(): Promise<void> {
    for (const [at, { uploadId }] of this.parts.entries())
      if (uploadId) await unstageUpload(this.volume, uploadId, this.files[at] as Handle);
  }

  /** Commits at the live path. If another process has removed the empty parent directory, recreates it and retries. */
  private async commitAt(live: LiveName, change: (target: LiveName) => Promise<void>): Promise<void> {
    if (await this.commitBy(() => change(live))) return;
    for (let attempt = 0; attempt < DIRECTORY_ATTEMPTS_MAX; attempt++) {
      const again = await this.volume.locateWithParents(live.path, !this.overridesMode);
      this.madeDirectories.push(...again.made);
      await using target = again.live;
      if (await this.commitBy(() => change(target))) return;
    }
    throw gone("the directory of the live file vanishes again and again");
  }

  private commitDirectory(): Promise<void> {
    const target = this.volume.kind === "local" && this.record && directoryTarget(this.record);
    const committed = this.volume.control(committedName(this.operation));
    if (!target) return this.commitAlone("rename", committed);
    return this.publishOnFastPath(target, false).catch((error) =>
      codeOf(error) === NOT_LOCATED ? this.commitAlone("rename", committed) : Promise.reject(error),
    );
  }

  private publish(by: CommitCall, live: LiveName, keepsBaton: boolean): Promise<void> {
    // Skip the serial fast path on a network volume: `finish` is faster there, as it makes its calls in parallel.
    if (this.volume.kind === "network") return this.commitAlone(by, this.overridesMode ? live : guarded(live), live);
    const published = this.publishOnFastPath({ by, live }, keepsBaton);
    if (!this.overridesMode) return published;
    return published.catch((error) =>
      ["EACCES", "EXDEV"].includes(codeOf(error) ?? "") ? this.commitAlone(by, live, live) : Promise.reject(error),
    );
  }

  private commitAlone(by: CommitCall, target: Name, live?: LiveName): Promise<void> {
    const check = async () => await this.lastCheck?.run(live);
    return passCommitPoint(this.volume, this.openFiles, this.name, by, target, check);
  }

  private get openFiles(): Handle[] {
    return this.files.filter((file) => file !== undefined);
  }

  /** Commits and finishes in one job. If the job stops after the commit point, `finish` does the rest. */
  private async publishOnFastPath(target: CommitTarget<LiveName>, keepsBaton: boolean): Promise<void> {
    const moves = keepsBaton ? [] : [...this.owned].map(([path, baton]) => [baton, this.passedOn(path)] as const);
    const { reached, stats, written, changed, error } = await fastPathOf(this.volume).publish({
      staged: this.stagedAt,
      files: this.openFiles,
      target,
      expected: this.lastCheck?.expected ?? [],
      batons: moves.map(([taken, finished]) => [batonName(taken), batonName(finished)]),
    });
    for (const [path, replaced] of written) await this.examine(path, replaced);
    if (reached === "staged") throw changed === undefined ? error : new ChangedMeanwhileError({ path: changed });
    if (reached !== "committed") this.reached = "published";
    for (const file of this.files) this.published.push(file && stats.shift());
    if (reached !== "finished") return;
    if (!keepsBaton) this.owned.clear();
    fastPathCounts.finished += 1;
    for (const [, finished] of moves) this.shared.batons.note(finished);
  }

  private async create(live: LiveName, keepsBaton: boolean): Promise<void> {
    try {
      await this.publish("link", live, keepsBaton);
    } catch (error) {
      if (codeOf(error) !== "EEXIST") throw error;
      const [mine, found] = await Promise.all([this.files[0]?.stat(), this.volume.stat(live)]);
      if (mine?.inode !== found?.inode) throw error; // The same file: the link was made, and its reply was lost.
    }
  }

  /** Runs the committing call. Returns false if nothing was committed because the parent directory has vanished. */
  private async commitBy(change: () => Promise<void>): Promise<boolean> {
    try {
      await change();
      return true;
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
      const found = await this.stagedState();
      if (found === "STOPPED") throw this.fencedError();
      if (found === "UNKNOWN") throw new OutcomeUnknownError({ path: this.path, operationId: this.operation }, error);
      return found !== "STAGED";
    }
  }

  private stagedState(isSelfFenced = false): ReturnType<typeof stagedStateOf> {
    return stagedStateOf(this.volume, this.operation, this.stagedAt, this.record, isSelfFenced);
  }

  /** Whether `keepBaton` is worthwhile. `periodMs` is the time since the path's previous change. */
  mayKeepBaton(periodMs?: number): boolean {
    if (this.asDirectory || this.checks.length > 0 || !this.shared.batons.kept.isWorthKeeping(periodMs)) return false;
    return this.batonOf(this.path).last.startsWith(partsOf(this.operation).incarnation);
  }

  /** After the commit point: holds the baton for the path's next change. False if `finish` must release it. */
  keepBaton(onMoved: () => void): boolean {
    if (!this.shared.batons.kept.keep(this.batonOf(this.path), onMoved)) return false;
    this.owned.clear();
    fastPathCounts.kept += Number(this.reached === "published");
    return true;
  }

  /**
   * After the commit point: publishes what is left and releases the batons. Competitors may have done either already.
   * Returns the attributes of the published files, by index of the part; undefined where they could not be read.
   *
   * With `onReleased`, it may return as soon as all is published, and calls that function when the batons are released.
   */
  async finish(onReleased?: () => void): Promise<readonly (Stat | undefined)[]> {
    if (this.reached === "published" && this.owned.size === 0 && !onReleased) return this.published;
    const { resolver, batons } = this.shared;
    const isLeft = this.asDirectory && this.reached !== "published";
    // A moved file will be renamed over its staged copy. Close the copy: NFS cannot replace an open file atomically.
    if (isLeft && this.record?.changes.some(followsCopy)) await this.closeFiles();
    const left = isLeft
      ? await resolver.publishAll(this.operation, this.lastCheck?.expected ?? [], this.warnings)
      : undefined;
    const paths = this.paths.filter((path) => this.owned.has(path) && !left?.paths.includes(path));
    const release = async (): Promise<void> => {
      // The publisher of an append in place has removed its directory already.
      if (isLeft && !left && !this.record?.changes[0]?.inPlace) await resolver.removeCommitted(this.operation);
      await Promise.all(paths.map((path) => batons.move(this.batonOf(path), this.passedOn(path))));
      if (!left) onReleased?.();
    };
    const isLate = onReleased && !left && batons.kept.late.begin(paths.map(pathHash), release);
    await Promise.all([this.statAll(), isLate || release()]);
    // The path's next change would take this replica for a program that has the file open.
    if (this.volume.kind === "local") await this.closeFiles();
    if (left) throw left;
    return this.published;
  }

  /** Stats the published files. Errors are ignored: the stats only spare the next operation a byte comparison. */
  private async statAll(): Promise<void> {
    const probes = this.files.map((file, part) => this.published[part] ?? file?.stat());
    for (const [part, result] of (await Promise.allSettled(probes)).entries())
      if (result.status === "fulfilled") this.published[part] = result.value;
  }

  /** The baton of `path` as this operation leaves it when it has committed. */
  private passedOn(path: FilePath): Baton {
    const baton = this.batonOf(path);
    // A capture (a backup of existing files) adds revisions to paths in `checks`, so consult the record, too.
    const isOnlyChecked = this.checks.includes(path) && !(this.record && changeOf(this.record, path));
    return isOnlyChecked ? passedBack(baton) : { ...baton, last: this.operation };
  }

  /**
   * Stops this operation, unless it has committed: fences the staged name, then makes an abort record durable if a
   * record may exist. Only then may a caller be told NOT_COMMITTED. Returns the outcome; `FENCED` if a competitor had
   * stopped it before.
   */
  async stop(reason: string): Promise<"NOT_COMMITTED" | "FENCED" | "COMMITTED" | "UNKNOWN"> {
    if (this.reached === "new") return "NOT_COMMITTED";
    const fenced = this.volume.control(fencedName(this.operation));
    const isOurs = await succeeded(this.volume.rename(this.name, fenced), ["ENOENT"]);
    // A create commits by link, so the rename can succeed after the commit.
    const found = await this.stagedState(isOurs);
    if (this.record && found !== "STOPPED") return found === "COMMITTED" ? "COMMITTED" : "UNKNOWN";
    const followers = this.followers.map(({ operation }) => operation);
    if (this.record) await this.shared.journals.abort(this.operation, reason, followers);
    // Truncate to free the space. The fenced name itself must stay, as proof that the operation did not commit.
    // A competitor unlinks a single file on a network volume (fenced.ts), also one that this replica has fenced.
    const isRevoked = !isOurs && !this.asDirectory && this.volume.kind === "network";
    for (const file of isRevoked ? [] : this.files) if (file) await unless(["ESTALE", "ENOENT"], file.truncate(0));
    if (this.asDirectory) await unlinkLinks(this.volume, fencedName(this.operation), this.files);
    for (const baton of this.owned.values()) await this.shared.batons.move(baton, passedBack(baton));
    // The proof is needed only if a record exists, since no operation commits without one. Otherwise remove it.
    if (!this.record && isOurs && this.volume.kind === "local")
      await removeTree(this.volume, fencedName(this.operation));
    return !isOurs && found === "STOPPED" ? "FENCED" : "NOT_COMMITTED";
  }

  private get path(): FilePath {
    return (this.parts[0]?.path ?? this.checks[0]) as FilePath;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.pass?.[Symbol.dispose]();
    this.pass = undefined;
    await this.closeFiles();
    await this.lastCheck?.[Symbol.asyncDispose]();
    if (this.log) await this.log[Symbol.asyncDispose]();
  }

  /** Stages the bytes of an append in place. */
  async stageAppend(bytes: Uint8Array): Promise<void> {
    this.log = await this.shared.resolver.appends?.stage(this.operation, this.stagedAt, bytes);
  }

  private async closeFiles(): Promise<void> {
    // Clear the list, so that a later retry of `stop` or `finish` does not use closed handles.
    await Promise.all(this.files.splice(0).map((file) => file?.[Symbol.asyncDispose]()));
  }
}
