import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import { type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import { atMember } from "../journal/members.js";
import type { Batons } from "../protocol/batons.js";
import { closedName, namesIn, removeTree, stagingOf } from "../protocol/names.js";
import { isInnerDirectory } from "../protocol/staging.js";

/**
 * Marks an incarnation (one run of a replica process) as closed and removes its temporary files, once all its
 * operations are resolved.
 */
export class Closing {
  constructor(
    private readonly volume: Volume,
    /** May be undefined in a process that has taken no baton and closes only itself. */
    private readonly batons: Batons | undefined,
  ) {}

  /**
   * Closes the incarnation of this process, so that no other replica has to wait until it counts as dead. All its
   * operations must have ended, and no new one may begin. False if one is not resolved: other replicas then recover it.
   */
  async closeOwn(id: IncarnationId, isWaiting?: (operation: OperationId) => Promise<boolean>): Promise<boolean> {
    for (const name of await namesIn(this.volume, "committed"))
      if (isOperationId(name) && partsOf(name).incarnation === id && !(await isWaiting?.(name))) return false;
    await this.batons?.kept.passAllOn();
    const staging = stagingOf(id);
    const inner = (await this.volume.list(this.volume.control(staging)))?.filter(isInnerDirectory) ?? [];
    // This fails if a staged name is left. Without the directory, this incarnation can publish nothing any more.
    for (const directory of [...inner.map((name) => `${staging}/${name}`), staging])
      if (!(await succeeded(this.volume.removeDirectory(this.volume.control(directory)), ["ENOTEMPTY", "EEXIST"])))
        return false;
    await this.close(id);
    return true;
  }

  /** Closes an incarnation when no baton names an unfinished operation of it any more. */
  async close(incarnation: IncarnationId): Promise<void> {
    // `closed/<inc>` stays for ever: it says that the incarnation's names are gone for good, and in which boot of the
    // host it ran. A hard link is complete at once, even if this survivor is killed or the volume is full.
    const closed = this.volume.control(closedName(incarnation));
    const link = (own: Name) => succeeded(unless(["EEXIST"], this.volume.link(own, closed)), ["ENOENT"]);
    if (!(await atMember(this.volume, incarnation, link)))
      await succeeded(this.volume.createWith(closed, "", true), ["EEXIST"]);
    await this.volume.syncDirectory(this.volume.control("closed"));
    await this.forget(incarnation);
    // Remove the member file last, so that another replica repeats these steps after a crash.
    await atMember(this.volume, incarnation, (own) => succeeded(this.volume.unlink(own), ["ENOENT"]));
  }

  private async forget(incarnation: IncarnationId): Promise<void> {
    for (const directory of ["fenced", "uploads", "births"] as const) {
      for (const name of await namesIn(this.volume, directory)) {
        if (!name.startsWith(`${incarnation}.`)) continue;
        if (directory === "births") await this.batons?.format2.helpBirth(name);
        else await removeTree(this.volume, `${directory}/${name}`);
      }
    }
    const history = this.volume.roots?.history;
    if (!history) return;
    for (const name of (await history.list(history.control("fenced"))) ?? [])
      if (name.startsWith(`${incarnation}.`)) await removeTree(history, `fenced/${name}`);
  }
}
