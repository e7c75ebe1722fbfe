import { isRedo, NO_OPERATION, type OperationId, partsOf } from "../../model/operation.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import type { Left } from "../../model/record.js";
import { isUnwritten } from "../../volume/unchanged.js";
import { codeOf, type LiveName, type Name, type Stat, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Store } from "../objects/store.js";
import { addedBytes } from "../protocol/append-publisher.js";
import { absentBaton } from "../protocol/baton.js";
import type { Claim } from "../protocol/baton-files.js";
import { type Baton, type Batons, isFinished, isWaiting } from "../protocol/batons.js";
import { type Extension, extendFile, isInPlace } from "../protocol/extend-file.js";
import type { Head, Heads } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import { DELETED, directoryLeaf, removeTree, stagedName } from "../protocol/names.js";
import { addPayload } from "../protocol/payloads.js";
import { type Replacement, replaceHeld } from "../protocol/replacement.js";
import { fenceStaged } from "../protocol/staging.js";
import type { Boots } from "./boots.js";
import type { PathHistory } from "./history.js";
import { Live } from "./live.js";
import { logStateOf } from "./log-state.js";
import { copyRevision } from "./revision-copy.js";
import { SharedSync } from "./shared-sync.js";

const REDO_ATTEMPTS_MAX = 1000;

/** One attempt to restore a path to its head, the newest committed revision. */
interface PathRedo {
  readonly path: FilePath;
  readonly known: PathHistory;
  /** What the head left at the path. */
  readonly left: Left;
  readonly seen: Baton;
  /** Set if the head is an append in place, and the file lacks at most its bytes. */
  readonly append?: Pick<Extension, "change" | "bytes"> | undefined;
}

/**
 * Redoes single paths after a power cut: makes the live file match the head. Each redo holds the path's baton
 * (ownership record), so several replicas may run it at once (I7).
 *
 * A redo's operation id ends in `r`. While a redo owns the baton, the baton's `last` (the last committed operation) may
 * be stale. So an operation that finds such an owner must repeat the redo before it builds on `last`.
 *
 * The power cut may also have rolled back the baton's epoch (fencing token). To avoid reusing an epoch, a redo raises
 * it to at least the highest in any record, aborted ones included. A path that has been changed since the power cut is
 * already recovered, and is left alone.
 */
export class Redoer {
  private readonly synced: SharedSync;
  private readonly live: Live;
  /**
   * Set to the volume's error once it turns out to be full or read-only. `run` then only compares paths, and changes
   * nothing.
   */
  obstacle: unknown;

  constructor(
    private readonly volume: Volume,
    private readonly batons: Batons,
    private readonly heads: Heads,
    private readonly store: Store,
    private readonly incarnation: Incarnation,
    private readonly boots: Boots,
    private readonly report: Extension["report"],
  ) {
    this.synced = new SharedSync(volume);
    this.live = new Live(volume, heads);
  }

  /**
   * Defers the redo: marks the baton as owned by an unfinished redo, which the next operation on the path must repeat
   * first. Meanwhile the baton names the head, so that reads find that revision.
   */
  async putOff(path: FilePath, { epoch, head: last }: PathHistory): Promise<void> {
    for (let attempt = 0; attempt < REDO_ATTEMPTS_MAX; attempt++) {
      const seen = await this.see(path);
      if (!seen || (await this.isFromAfterPowerCut(seen))) return;
      const isDone =
        isRedo(seen.owner) && !isFinished(seen) && !isWaiting(seen)
          ? seen.last === last || (await this.batons.move(seen, { ...seen, last }))
          : await this.take(path, seen, { owner: this.incarnation.nextRedo(), last, aboveEpoch: epoch });
      if (isDone) return;
    }
  }

  /**
   * Makes the live file and baton of `path` match its head. Returns true if the live file had to change. `leftOf`
   * returns the head's state, or undefined if there is no head. If `obstacle` is set, throws it instead of changing
   * anything.
   */
  async run(path: FilePath, known: PathHistory, leftOf: () => Promise<Left | undefined>): Promise<boolean> {
    for (let attempt = 0; attempt < REDO_ATTEMPTS_MAX; attempt++) {
      const seen = await this.see(path);
      if (await this.isFromAfterPowerCut(seen)) return false;
      const operation = known.head;
      const left = await leftOf();
      // `wasLive` means that the file needs no rewrite. That includes a head made by a capture, which only backs up
      // another program's file: the service never wrote that file, so it has no write to redo.
      const wasLive =
        !left ||
        left.captured !== undefined ||
        (await this.live.holds(path, left)) ||
        (await this.live.hasGrown(path, known, left));
      const log = wasLive ? undefined : await this.logAt({ path, known, left, seen });
      const isLive = wasLive || log?.state === "published";
      const isBatonRight = isFinished(seen) && seen.last === operation && seen.epoch >= known.epoch;
      if (isLive && isBatonRight) return false;
      if (this.obstacle) throw this.obstacle;
      // The baton's owner may be another replica's redo. Fence it by renaming its temporary (staged) file away.
      // Otherwise it could still rename that file to the live path, over a later change.
      if (!isFinished(seen)) await fenceStaged(this.volume, seen.owner);
      const isDone = isLive
        ? this.take(path, seen, { owner: operation, last: operation, aboveEpoch: known.epoch })
        : this.redoUnder({ path, known, left, seen, append: log?.state === "interrupted" ? log : undefined });
      if (await isDone) return !isLive;
    }
    throw new Error(`the ownership record of ${pathHash(path)} moved away ${REDO_ATTEMPTS_MAX} times during its redo`);
  }

  /** Undefined unless the head is an append in place. */
  private async logAt({ path, known, left, seen }: PathRedo) {
    const { volume, heads } = this;
    const change = left.kind === "APPEND" ? (await heads.headAt(path, known.head))?.change : undefined;
    if (!isInPlace(change)) return undefined;
    const append = { change, bytes: await addedBytes(this.store, change) };
    const isReleased = seen.last === known.head && !isRedo(seen.owner);
    return { ...append, state: await logStateOf({ volume, heads }, append, known, isReleased) };
  }

  /** Completes an append in place, from a payload in the redo's staged directory. */
  private async extendBy(operation: OperationId, redo: PathRedo, append: NonNullable<PathRedo["append"]>) {
    const { volume, report } = this;
    const { path, known, left, seen } = redo;
    const directory = stagedName(operation);
    await this.stage(operation, left);
    await using payload = await addPayload(volume, directory, append.bytes);
    const taken = await this.take(path, seen, { owner: operation, last: seen.last, aboveEpoch: known.epoch });
    const extension = { ...append, directory, payload, isFirst: false, report };
    const isDone = taken !== undefined && (await extendFile(volume, extension));
    await removeTree(volume, directory);
    return isDone && (await this.batons.move(taken, { ...taken, owner: known.head, last: known.head }));
  }

  /** One attempt; false if another replica has moved the baton or fenced this redo. */
  private async redoUnder(redo: PathRedo): Promise<boolean> {
    const operation = this.incarnation.nextRedo();
    try {
      return await (redo.append ? this.extendBy(operation, redo, redo.append) : this.redoBy(operation, redo));
    } catch (error) {
      await this.discard(operation).catch(() => undefined);
      throw error;
    }
  }

  /**
   * Removes the staged files of a failed redo. They stay if the redo has already moved a live entry in among them,
   * because that entry may hold data that exists nowhere else.
   */
  private async discard(operation: OperationId): Promise<void> {
    const staged = stagedName(operation);
    const taken = await this.volume.stat(this.volume.control(`${staged}/${DELETED}`)).catch(() => undefined);
    if (!taken) await removeTree(this.volume, staged);
  }

  private async redoBy(operation: OperationId, redo: PathRedo): Promise<boolean> {
    const { path, known, left, seen } = redo;
    if (left.content) {
      const head = (await this.heads.headAt(path, known.head)) as Head;
      await copyRevision(this.volume, this.store, head, this.volume.control(stagedName(operation)));
      await this.synced.sync();
    } else await this.stage(operation, left);
    const taken = await this.take(path, seen, { owner: operation, last: seen.last, aboveEpoch: known.epoch });
    if (!taken) {
      await removeTree(this.volume, stagedName(operation));
      return false;
    }
    const step = left.content ? this.publish : left.kind === "MAKE_DIRECTORY" ? this.make : this.remove;
    if (!(await step.call(this, redo, operation))) return false;
    return await this.batons.move(taken, { ...taken, owner: known.head, last: known.head });
  }

  /** Publishes the staged copy of the head's content, which is durable. False if a competitor has fenced this redo. */
  private async publish({ path, known }: PathRedo, operation: OperationId): Promise<boolean> {
    const { live, stat } = await this.findWithParents(path);
    await using target = live;
    const replacement = this.replacementOf(path, known);
    await this.live.keepUnknown(replacement, known, target, stat);
    // A directory that was removed before the power cut may have come back, empty, in place of the file.
    if (stat?.type === "directory")
      await succeeded(this.volume.removeDirectory(target), ["ENOENT", "ENOTDIR", "ENOTEMPTY", "EEXIST"]);
    const staged = this.volume.control(stagedName(operation));
    return await succeeded(replaceHeld(replacement, staged, target, stat), ["ENOENT"]);
  }

  private replacementOf(path: FilePath, { head: operation }: PathHistory): Replacement {
    return { volume: this.volume, operation, path, report: this.report };
  }

  /**
   * Creates the redo's staged directory. It holds the new directory, if any, and receives the entry that is removed
   * from the live path.
   */
  private async stage(operation: OperationId, left: Left): Promise<void> {
    await this.volume.makeDirectory(this.volume.control(stagedName(operation)));
    if (left.kind !== "MAKE_DIRECTORY") return;
    const made = this.volume.control(`${stagedName(operation)}/${directoryLeaf(0)}`);
    await this.volume.makeDirectory(made, left.directoryMode);
    if (left.directoryRights) await this.volume.setRights(made, left.directoryMode, left.directoryRights);
  }

  /** Stats `path` and opens its parent directory, which the caller must close. Creates missing parents. */
  private async findWithParents(path: FilePath): Promise<{ live: LiveName; stat: Stat | undefined }> {
    const found = await unless(["ENOENT"], this.volume.find(path));
    if (found) return found;
    const { live } = await this.volume.locateWithParents(path);
    return { live, stat: await this.volume.stat(live) };
  }

  private async make({ path, known, left }: PathRedo, operation: OperationId): Promise<boolean> {
    const { live, stat } = await this.findWithParents(path);
    await using target = live;
    await this.live.keepUnknown(this.replacementOf(path, known), known, target, stat);
    const staged = stagedName(operation);
    // An existing directory may have entries, so only its permissions are set.
    if (stat?.type === "directory") {
      if (!(await this.volume.isThere(this.volume.control(staged)))) return false;
      if (left.directoryRights) await this.volume.giveRights(path, left.directoryMode, left.directoryRights);
      await removeTree(this.volume, staged);
      return true;
    }
    const gone = this.volume.control(`${staged}/${DELETED}`);
    if (!(await succeeded(this.volume.rename(target, gone), ["ENOENT"])) && (await this.volume.stat(target)))
      return false;
    const made = await succeeded(this.volume.rename(this.volume.control(`${staged}/${directoryLeaf(0)}`), target), [
      "ENOENT",
    ]);
    await removeTree(this.volume, staged);
    return made;
  }

  private async remove({ path, known, left }: PathRedo, operation: OperationId): Promise<boolean> {
    const found = await unless(["ENOENT"], this.volume.find(path));
    if (found) {
      await using held = found.live;
      const replacement = this.replacementOf(path, known);
      await this.live.keepUnknown(replacement, known, held, found.stat);
      const gone = this.volume.control(`${stagedName(operation)}/${DELETED}`);
      if (!(await this.takeAway(held, gone))) return false;
      if (left.kind === "REMOVE_DIRECTORY")
        await succeeded(this.volume.removeDirectory(gone), ["ENOENT", "ENOTEMPTY", "EEXIST", "ENOTDIR"]);
      // Another program has added entries to the directory since the check. A redo must not delete them.
      const taken = await this.volume.stat(gone);
      if (taken?.type === "directory") await this.live.keepFound(operation, gone);
      else if (taken && !(found.stat && isUnwritten(found.stat, taken)))
        await this.live.keepUnknown(replacement, known, gone, taken);
    }
    await removeTree(this.volume, stagedName(operation));
    return true;
  }

  /** Moves the live entry to `gone`. False if the entry is still there, which means that this redo was fenced. */
  private async takeAway(held: Name, gone: Name): Promise<boolean> {
    try {
      return (await succeeded(this.volume.rename(held, gone), ["ENOENT"])) || !(await this.volume.stat(held));
    } catch (error) {
      if (!["EXDEV", "EACCES"].includes(codeOf(error) ?? "")) throw error;
      // A directory of another user, or of a lower layer of overlayfs, can only be removed in place. One that is not
      // empty stays.
      const removed = succeeded(this.volume.removeDirectory(held), ["ENOENT", "ENOTEMPTY", "EEXIST"]);
      return await removed.then(
        () => true,
        () => Promise.reject(error),
      );
    }
  }

  /**
   * Whether the baton names an ordinary operation of the current boot. Such an operation starts only after the path has
   * been redone.
   */
  private async isFromAfterPowerCut({ owner, last }: Baton): Promise<boolean> {
    for (const operation of [owner, last]) {
      if (operation === NO_OPERATION || isRedo(operation)) continue;
      if (await this.boots.isCurrent(partsOf(operation).incarnation)) return true;
    }
    return false;
  }

  /** The path's baton, or a stand-in (`isCold`) if it has no baton file. */
  private async see(path: FilePath): Promise<Baton> {
    return (await this.batons.see(path)) ?? absentBaton(pathHash(path));
  }

  /**
   * Takes the baton. If the path has no baton file, the file is created directly in the state `claim`. It must not
   * first be created from the compacted history, which may lack the newest changes. A concurrent recovery would trust
   * that baton's `last`, and conclude that the newer journal records had not committed.
   */
  private take(path: FilePath, seen: Baton, claim: Claim): Promise<Baton | undefined> {
    if (!seen.isCold) return this.batons.takeSeen(seen, claim);
    const ifSame = ({ isCold, last }: Baton) => (isCold && last === seen.last ? claim : undefined);
    return this.batons.take(path, () => this.incarnation.nextOperation(), ifSame);
  }
}
