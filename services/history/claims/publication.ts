/**
 * Runs the plan of a committed large transaction (work-dir.ts). A replica that does so is a "publisher". The plan has
 * five phases: `clear` deletes entries that are in the way, `put` moves staged entries to their live paths, `gone` does
 * the other deletions, `times` dates moved directories, and `rights` sets the permissions of directories. In a step,
 * `seen` is the state that the live path had at planning time.
 */

import { ulid } from "ulid";
import { eachOf } from "../../model/async/each.js";
import { admitsMore, interimOf, sameAccess } from "../../model/attributes/directory-access.js";
import { hasContent } from "../../model/link.js";
import type { OperationId } from "../../model/operation.js";
import { baseNameOf, type FilePath, pathHash } from "../../model/paths/path.js";
import { setThrough } from "../../storage/protocol/attribute-change.js";
import { lastNameOf } from "../../storage/protocol/deleted-files.js";
import { type DoubtError, keepFound, SetAsideError } from "../../storage/protocol/found.js";
import { dateMoved } from "../../storage/protocol/moved-files.js";
import { removeTree } from "../../storage/protocol/names.js";
import { busyError, placeNew, replaceHeld } from "../../storage/protocol/replacement.js";
import { VolumeFiller } from "../../volume/fill/filler.js";
import {
  codeOf,
  ignoreNotPlain,
  type LiveName,
  type Name,
  type Stat,
  succeeded,
  unless,
  type Volume,
} from "../../volume/volume.js";
import type { Pages } from "../manifest/tree-claim.js";
import {
  fromPlanned,
  isAsSeen,
  type MoveTarget,
  type ObservedEntry,
  PlanLostError,
  type PlanPhase,
  type PlanSteps,
  type Rename,
  type RightsStep,
  readPlanPage,
  seenOf,
  wasOf,
  workDirOf,
} from "./work-dir.js";

const PARALLEL = 32;
/** How often a step is tried. Other programs or publishers may change a name between the stat and the rename. */
const ATTEMPTS_MAX = 16;
const FAILURES_MAX = 100;
/** Error codes for an entry that no longer exists. ESTALE occurs when another host has removed an open directory. */
const GONE = ["ENOENT", "ESTALE"];
const UNREACHABLE = [...GONE, "ENOTDIR", "EACCES"];
const TAKEN = ["ENOTEMPTY", "EEXIST"];

/** The file system has rejected the change of these live paths. `cause` is the error for the first one. */
export class ObstacleError extends Error {
  constructor(
    readonly paths: readonly [FilePath, ...FilePath[]],
    cause: unknown,
  ) {
    super(`${paths[0]} cannot be published`, { cause });
  }
}

export interface PublicationListener {
  onDoubt(error: DoubtError): void;
  /** Rights with `mode` were set in place, perhaps after a later change of the path. */
  onLate(path: FilePath, mode: number): Promise<unknown>;
  /** The service may not give this moved directory the time of its source. */
  readonly onUndated?: ((path: FilePath) => void) | undefined;
  readonly onSteps?: ((count: number) => void) | undefined;
}

/**
 * Applies a committed large transaction to the live tree, durably. Publication is idempotent: any number of replicas
 * may run it concurrently, crash and restart it. Each step is a rename into or out of a per-phase directory, which is
 * removed when the phase ends. That fences late publishers: their renames fail.
 */
export class TreePublication {
  private readonly home: string;
  private readonly failures = new Map<FilePath, unknown>();

  constructor(
    private readonly volume: Volume,
    private readonly operation: OperationId,
    private readonly pages: Pages,
    private readonly listener: PublicationListener,
  ) {
    this.home = workDirOf(operation);
  }

  /** Throws ObstacleError or PlanLostError. */
  async run(): Promise<void> {
    const { volume, pages } = this;
    if (!(await volume.isThere(volume.control(this.home))))
      throw new PlanLostError(`.safefile/${this.home} is missing`);
    if (await this.has("clear")) {
      await this.removeAll("clear");
      if (pages.clear > 0) await this.sync();
      await this.close("clear");
      // Make the removal of `clear/` durable. If a power cut brought that directory back, the phase would run again and
      // delete what `put` has published.
      if (pages.clear > 0) await volume.syncDirectory(volume.control(this.home));
    }
    if (await this.has("put")) {
      const closed = await this.closeDirectories();
      await this.eachStep("put", PARALLEL, (step) => this.put(step));
      // Deletions come second, so that a moved file is always at one of its paths (I2).
      if (await this.has("gone")) await this.removeAll("gone");
      await this.eachStep("times", PARALLEL, async ([path, mtimeNs]) => {
        if ((await this.has("put")) && !(await dateMoved(volume, path, BigInt(mtimeNs))))
          this.listener.onUndated?.(path);
      });
      await this.eachStep("rights", 1, async (step) => {
        // A staged directory may have replaced an empty one that another program had made.
        const inode = closed.get(step[0]);
        if (inode === undefined || inode !== (await this.directoryInodeAt(step[0]))) await this.giveRights(step);
      });
    }
    await this.sync();
    await this.close("gone");
    await this.close("put");
    await this.keepAside();
  }

  /**
   * Shuts out of each live directory the users whom its `rights` step will. That comes before `put`, or private files would
   * be open until the last phase, and after a crash until recovery. Returns the inodes of those that need nothing more.
   */
  private async closeDirectories(): Promise<Map<FilePath, bigint>> {
    const closed = new Map<FilePath, bigint>();
    const close = async (step: RightsStep): Promise<void> => {
      const [path, mode, rights] = step;
      const inode = await this.directoryInodeAt(path);
      if (inode === undefined) return;
      const live = await unless(UNREACHABLE, this.volume.accessOf(path)).catch(ignoreNotPlain);
      if (!live || !admitsMore({ mode, rights }, live)) return;
      const interim = interimOf(live, { mode, rights });
      await this.giveRights([path, interim.mode, interim.rights]);
      if (sameAccess(interim, { mode, rights })) closed.set(path, inode);
    };
    await this.eachStep("rights", PARALLEL, close, { isProgress: false });
    return closed;
  }

  private async directoryInodeAt(path: FilePath): Promise<bigint | undefined> {
    const stat = await unless(UNREACHABLE, this.volume.peek(path)).catch(ignoreNotPlain);
    return stat?.type === "directory" ? stat.inode : undefined;
  }

  private async giveRights([path, mode, rights]: RightsStep): Promise<void> {
    if (!(await this.has("put"))) return;
    await unless(GONE, this.volume.giveRights(path, mode, rights)).catch(ignoreNotPlain);
    if (!(await this.has("put"))) await this.listener.onLate(path, mode);
  }

  private has(directory: string): Promise<boolean> {
    return this.volume.isThere(this.volume.control(`${this.home}/${directory}`));
  }

  /**
   * Whether the staged entry still exists. On a network volume, a stat may wrongly find it in a stale cache, so
   * `isThere` confirms that by listing the directory. The listing may have 250,000 entries, so it is skipped if the
   * stat finds nothing.
   */
  private async isStaged(source: Name): Promise<boolean> {
    return (await this.volume.stat(source)) !== undefined && (await this.volume.isThere(source));
  }

  /** A network volume needs no sync: its server makes directory changes durable before acknowledging them. */
  private async sync(): Promise<void> {
    if (this.volume.kind === "local") await this.volume.syncAll();
  }

  /** Runs the steps of a phase. A failed path does not stop the others, but ObstacleError is thrown at the end. */
  private async eachStep<Each extends PlanPhase>(
    phase: Each,
    parallel: number,
    take: (step: PlanSteps[Each]) => Promise<void>,
    /** `rest` runs as many of the steps as possible in bulk, and returns the remaining steps for `take`. */
    { rest = async (steps: PlanSteps[Each][]) => steps, isProgress = true } = {},
  ) {
    for (let page = 0; page < this.pages[phase]; page++) {
      const steps = await readPlanPage(this.volume, this.operation, phase, page);
      // Directories are removed last and in order, after their entries.
      const { first = [], last = [] } = Object.groupBy(steps, ([, , seen]) =>
        seen === "directory" && phase !== "put" ? "last" : "first",
      );
      await eachOf(await rest(first), parallel, (step) =>
        take(step).catch((error: unknown) => this.note(step[0], error)),
      );
      if (this.failures.size === 0)
        await eachOf(await rest(last), 1, (step) => take(step).catch((error) => this.note(step[0], error)));
      if (isProgress) this.listener.onSteps?.(steps.length);
    }
    const [first, ...others] = this.failures.keys();
    if (first) throw new ObstacleError([first, ...others], this.failures.get(first));
  }

  private note(path: FilePath, error: unknown): void {
    if (this.failures.size < FAILURES_MAX) this.failures.set(path, error);
  }

  private async removeAll(phase: "clear" | "gone"): Promise<void> {
    const left = new Set(await this.volume.list(this.volume.control(`${this.home}/${phase}`)));
    const rest = async (steps: Rename[]): Promise<Rename[]> => {
      const usual = steps.filter(([, name, seen, arrival]) => seen !== "" && !arrival && !left.has(String(name)));
      const removed = await VolumeFiller.of(this.volume)?.remove(
        usual.map(([path, name, seen]) => ({ path, through: `${this.home}/${phase}/${name}`, was: wasOf(seen) })),
      );
      for (const [at, [, name]] of usual.entries()) if (removed?.[at] === "taken") left.add(String(name));
      const gone = new Set(usual.filter((_, at) => removed?.[at] === "gone"));
      return steps.filter((step) => !gone.has(step));
    };
    const take = async (step: Rename): Promise<void> => {
      // The entry is already in the phase directory. After a power cut it may also still have its live name, and
      // rename(2) between two links to one file does nothing. So first dispose of the name in the phase directory, and
      // then repeat the step.
      if (left.has(String(step[1]))) await this.dispose(phase, step);
      await this.remove(phase, step);
    };
    await this.eachStep(phase, PARALLEL, take, { rest });
  }

  /**
   * Removes the directory of a phase. Entries still in it belong to steps that a killed or slow publisher has not
   * finished, so those steps are finished first.
   */
  private async close(phase: "clear" | "put" | "gone"): Promise<void> {
    const { volume } = this;
    const name = volume.control(`${this.home}/${phase}`);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (await succeeded(succeeded(volume.removeDirectory(name), GONE), TAKEN)) return;
      const left = new Set(await volume.list(name));
      await this.eachStep(phase, PARALLEL, async (step) => {
        if (!left.has(String(step[1]))) return;
        await (phase === "put" ? this.put(step) : this.dispose(phase, step));
      });
    }
    throw new Error(`.safefile/${this.home}/${phase} does not become empty`);
  }

  /**
   * Looks `path` up. On a network volume, a result that differs from `seen` may come from a stale cache, so the lookup
   * is repeated after a refresh. Throws as `Volume.find` does.
   */
  private async find(path: FilePath, seen: ObservedEntry) {
    const found = await unless(["ENOENT"], this.volume.find(path));
    if (this.volume.kind === "local" || (found?.stat ? isAsSeen(found.stat, seen) : found && seen === "")) return found;
    await found?.live[Symbol.asyncDispose]();
    await this.volume.refresh(path);
    return await unless(["ENOENT"], this.volume.find(path));
  }

  private async put([path, name, seen, , attributes]: Rename): Promise<void> {
    const { volume } = this;
    const staged = `${this.home}/put/${name}`;
    if (!attributes) return await this.moveIntoTree(staged, path, seen);
    const link = volume.control(staged);
    if ((await volume.stat(link)) && !(await setThrough(volume, link, fromPlanned(attributes))))
      await this.listener.onLate(path, attributes.mode);
  }

  /** Moves a staged entry to its live path. A staged directory is moved with everything in it. */
  private async moveIntoTree(staged: string, path: FilePath, seen: ObservedEntry): Promise<void> {
    const { volume } = this;
    const source = volume.control(staged);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const own = await volume.stat(source);
      if (!own) return;
      const found = await this.find(path, seen);
      // The parent directory is missing. If the entry is no longer staged, another publisher has done this step, and a
      // later change may have removed the parent. Stop, so as not to recreate the parent (I3).
      if (!found && !(await this.isStaged(source))) return;
      const located = found ? { live: found.live, made: [] } : await volume.locateWithParents(path);
      await using live = located.live;
      const there = found?.stat;
      // The live path is already a hard link to the staged file. rename(2) would do nothing, so unlink the staged name.
      if (there?.inode === own.inode && own.type !== "directory")
        return void (await succeeded(volume.unlink(source), GONE));
      const isMerge = there?.type === "directory" && own.type === "directory";
      if (seen === "free" && !isMerge && (there || own.type !== "directory")) {
        // "free" forbids overwriting, so use link(2), which fails if the name exists. In that case the existing entry
        // stays, as if it had been written after the transaction. The staged content remains available as a revision.
        const isOver = there || (await succeeded(succeeded(volume.link(source, live), ["EEXIST"]), GONE));
        if (isOver) return await removeTree(volume, staged);
        continue;
      }
      const areFiles = own.type !== "directory" && there?.type !== "directory";
      const isInTheWay = there !== undefined && !isMerge && (!areFiles || !isAsSeen(there, seen));
      if (isInTheWay) {
        // Another publisher may have moved the staged entry into place since the first stat.
        if (!(await this.isStaged(source))) return;
        await this.setAside(live, there, own);
      }
      const moving = areFiles ? this.moveFile(source, live, there) : volume.rename(source, live).then(() => true);
      if (await unless([...GONE, ...TAKEN, "EISDIR", "ENOTDIR"], moving)) return;
      await volume.removeEmpty(located.made);
      // The rename has failed, perhaps because another publisher has done it. Rule that out before merging: a stale NFS
      // cache may still resolve the staged name, to the directory that is now live.
      if (!(await this.isStaged(source))) return;
      if (!isMerge) continue;
      await this.merge(staged, path, seen === "free" ? seen : "");
      if (!(await this.isStaged(source))) return;
    }
    throw busyError();
  }

  /** Moves a file or link to `live`, where `there` was found. False if another program has taken a free path. */
  private async moveFile(source: Name, live: LiveName, there: Stat | undefined): Promise<boolean> {
    const { volume, operation } = this;
    if (!there) return await placeNew(volume, source, live);
    await replaceHeld({ volume, operation, path: live.path, report: this.listener.onDoubt }, source, live, there);
    return true;
  }

  /** Moves the entries of a staged directory one by one, because another writer has created the live directory. */
  private async merge(staged: string, path: FilePath, seen: ObservedEntry): Promise<void> {
    const { volume } = this;
    for (const name of (await volume.list(volume.control(staged))) ?? [])
      await this.moveIntoTree(`${staged}/${name}`, `${path}/${name}` as FilePath, seen);
    await succeeded(volume.removeDirectory(volume.control(staged)), [...GONE, ...TAKEN]);
  }

  /**
   * Saves in `aside/` what an external program has written since the path was planned. The history has no copy of it
   * (I4).
   */
  private async setAside(live: LiveName, there: Stat, own: Stat): Promise<void> {
    const { volume } = this;
    const aside = this.asideOf(live.path, there);
    // One of the two entries is a directory, so the live entry must be renamed out of the way. That is safe even if a
    // faster publisher has already replaced it by the staged entry. The old entry is then at the name `aside`, and this
    // rename fails, because a file and a directory cannot replace each other.
    if (there.type === "directory" || own.type === "directory")
      return void (await succeeded(volume.rename(live, aside), [...GONE, "EISDIR", "ENOTDIR"]));
    if (await succeeded(succeeded(volume.link(live, aside), [...GONE, "EEXIST"]), ["EPERM", "EMLINK"])) return;
    // The file system has refused the hard link, so rename the live file instead. A faster publisher may have just put
    // the new file there. So use a unique target name, which overwrites nothing that is saved already, and move the
    // file back if its inode shows that it is the new one.
    const alone = this.asideOf(live.path, there, `${ulid().slice(-8)}.`);
    if ((await succeeded(volume.rename(live, alone), GONE)) && (await volume.stat(alone))?.inode === own.inode)
      await succeeded(volume.rename(alone, live), GONE);
  }

  private asideOf(path: FilePath, { inode }: Stat, prefix = ""): Name {
    const leaf = `${pathHash(path).slice(0, 12)}.${inode}.${[...baseNameOf(path)].slice(0, 48).join("")}`;
    return this.volume.control(`${this.home}/aside/${prefix}${leaf}`);
  }

  private async keepAside(): Promise<void> {
    const { volume } = this;
    const aside = `${this.home}/aside`;
    if (await succeeded(succeeded(volume.removeDirectory(volume.control(aside)), GONE), TAKEN)) return;
    const kept = await keepFound(volume, aside);
    const message = `Other programs changed files while the transaction ${this.operation} replaced them. What they wrote is no revision, and is kept in .safefile/${kept}.`;
    if (kept) this.listener.onDoubt(new SetAsideError(message));
  }

  /** Deletes a live entry. One that has changed since planning stays, as if written after the transaction. */
  private async remove(phase: "clear" | "gone", step: Rename): Promise<void> {
    const { volume } = this;
    const [path, name, seen] = step;
    const found = await this.find(path, seen).catch(ignoreNotPlain);
    await using live = found?.live;
    if (!live || !found?.stat || !isAsSeen(found.stat, seen)) return;
    if (seen === "directory" && (await unless([...GONE, "ENOTDIR"], volume.list(live)))?.length !== 0) return;
    try {
      await volume.rename(live, volume.control(`${this.home}/${phase}/${name}`));
    } catch (error) {
      const code = codeOf(error) ?? "";
      if ([...GONE, ...TAKEN].includes(code)) return;
      // The rename of a directory can fail for lack of permission, or because the directory belongs to a lower layer of
      // overlayfs. In those cases, remove the empty directory in place.
      if (seen !== "directory" || !["EACCES", "EPERM", "EXDEV"].includes(code)) throw error;
      if (await this.has(phase)) await succeeded(volume.removeDirectory(live), [...GONE, ...TAKEN, "ENOTDIR"]);
      return;
    }
    await this.dispose(phase, step);
  }

  /**
   * Completes a move. `taken` is the move's source, which is now in the phase directory, and `seen` is its state at
   * planning time. It replaces the copy that `put` has published at `path`, so that the moved file keeps its inode
   * (storage/protocol/moved-files.ts).
   */
  private async deliver(taken: Name, seen: ObservedEntry, [path, copy]: MoveTarget): Promise<void> {
    const { volume } = this;
    const own = await volume.stat(taken);
    if (!own || own.type === "directory") return;
    const found = await this.find(path, copy).catch(ignoreNotPlain);
    await using live = found?.live;
    if (live && seenOf(found?.stat, true) === copy) {
      const moving = found?.stat ? this.moveFile(taken, live, found.stat) : volume.rename(taken, live);
      if (await succeeded(moving, GONE)) return;
    }
    // An external program has changed the target. If the source has changed since planning too, save it in `aside/`:
    // the history has no copy of it (I4).
    if (own.type !== "file" || own.inode === found?.stat?.inode || seenOf(own, true) === seen) return;
    await succeeded(volume.rename(taken, this.asideOf(path, own)), GONE);
  }

  /**
   * Deletes an entry that was renamed out of the live tree, or delivers it to its move target. A directory that an
   * external program has filled or created at the last moment is moved back.
   */
  private async dispose(phase: "clear" | "gone", [path, number, seen, arrival]: Rename): Promise<void> {
    const { volume } = this;
    const taken = `${this.home}/${phase}/${number}`;
    if (seen === "directory") {
      if (!(await succeeded(succeeded(volume.removeDirectory(volume.control(taken)), GONE), [...TAKEN, "ENOTDIR"])))
        await this.moveIntoTree(taken, path, "");
      return;
    }
    if (arrival) await this.deliver(volume.control(taken), seen, arrival);
    // Another program may have written the file just before it was taken (I4).
    const found = await volume.stat(volume.control(taken));
    if (found && hasContent(found.type) && !isAsSeen(found, seen))
      await succeeded(volume.rename(volume.control(taken), this.asideOf(path, found)), GONE);
    const last = await lastNameOf(volume, this.operation, number, taken);
    if (last !== taken) await succeeded(volume.rename(volume.control(taken), volume.control(last)), GONE);
    if (!(await succeeded(succeeded(volume.unlink(volume.control(last)), GONE), ["EISDIR"])))
      await this.moveIntoTree(last, path, "");
  }
}
