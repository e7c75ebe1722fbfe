import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import { succeeded, unless, type Volume } from "../../volume/volume.js";
import { memberName } from "../journal/members.js";
import type { Batons } from "../protocol/batons.js";
import { isBirthShard } from "../protocol/birth.js";
import { closedName, namesIn, removeTree, stagingOf } from "../protocol/names.js";
import { isInnerDirectory } from "../protocol/staging.js";

/**
 * Marks an incarnation (one run of a replica process) as closed and removes its temporary files, once each of its
 * operations is either applied or aborted.
 */
export class Closing {
  constructor(
    private readonly volume: Volume,
    /** The per-path ownership records. May be undefined in a process that has owned no path and closes only itself. */
    private readonly batons: Batons | undefined,
  ) {}

  /**
   * Closes this process's own incarnation at shutdown, so that other replicas need not wait for a heartbeat timeout.
   * All its operations must have ended, and no new one may begin. Returns false if an operation is neither published
   * nor aborted. Other replicas then recover the incarnation as after a crash.
   */
  async closeOwn(id: IncarnationId, isWaiting?: (operation: OperationId) => Promise<boolean>): Promise<boolean> {
    await this.batons?.kept.passAllOn();
    for (const name of await namesIn(this.volume, "committed"))
      if (isOperationId(name) && partsOf(name).incarnation === id && !(await isWaiting?.(name))) return false;
    const staging = stagingOf(id);
    const inner = (await this.volume.list(this.volume.control(staging)))?.filter(isInnerDirectory) ?? [];
    // rmdir fails if an operation still has a temporary file here. Once the staging directory is gone, this incarnation
    // cannot commit anything.
    for (const directory of [...inner.map((name) => `${staging}/${name}`), staging])
      if (!(await succeeded(this.volume.removeDirectory(this.volume.control(directory)), ["ENOTEMPTY", "EEXIST"])))
        return false;
    await this.close(id);
    return true;
  }

  /** Closes an incarnation. The caller must have released all batons that its operations owned. */
  async close(incarnation: IncarnationId): Promise<void> {
    // The permanent marker `closed/<id>` says that the incarnation has ended. It is a hard link to the incarnation's
    // member file (its identity and heartbeat), so it preserves the boot id. Unlike a copy, a link is atomic and needs
    // no data block on a full volume.
    const closed = this.volume.control(closedName(incarnation));
    const own = this.volume.control(memberName(incarnation));
    if (!(await succeeded(unless(["EEXIST"], this.volume.link(own, closed)), ["ENOENT"])))
      await succeeded(this.volume.createWith(closed, "", true), ["EEXIST"]);
    await this.volume.syncDirectory(this.volume.control("closed"));
    await this.forget(incarnation);
    // Remove the member file last, so that another replica repeats these steps after a crash.
    await succeeded(this.volume.unlink(own), ["ENOENT"]);
  }

  private async forget(incarnation: IncarnationId): Promise<void> {
    for (const directory of ["fenced", "uploads", "births"] as const)
      for (const name of await namesIn(this.volume, directory))
        if (name.startsWith(`${incarnation}.`)) await removeTree(this.volume, `${directory}/${name}`);
    for (const shard of (await namesIn(this.volume, "births")).filter(isBirthShard))
      await removeNamesOf(incarnation, this.volume, `births/${shard}`);
    const history = this.volume.roots?.history;
    if (history) await removeNamesOf(incarnation, history, "fenced");
  }
}

async function removeNamesOf(incarnation: IncarnationId, volume: Volume, directory: string): Promise<void> {
  for (const name of (await volume.list(volume.control(directory))) ?? [])
    if (name.startsWith(`${incarnation}.`)) await removeTree(volume, `${directory}/${name}`);
}
