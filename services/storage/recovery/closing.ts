import { type IncarnationId, isOperationId, partsOf } from "../../model/operation.js";
import type { PathHash } from "../../model/path.js";
import { codeOf, type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Batons } from "../protocol/batons.js";
import { bornName, closedName, incarnationName, namesIn, removeTree, stagingOf } from "../protocol/names.js";
import { isInnerDirectory } from "../protocol/staging.js";

/** The last step in the end of an incarnation, when all its operations are resolved: it removes the names it had. */
export class Closing {
  constructor(
    private readonly volume: Volume,
    private readonly batons: Batons,
  ) {}

  /**
   * Closes the incarnation of this process, so that no other replica has to wait until it counts as dead. All its
   * operations must have ended, and no new one may begin. False if one is not resolved: survivors do the rest.
   */
  async closeOwn(id: IncarnationId): Promise<boolean> {
    for (const name of await namesIn(this.volume, "committed"))
      if (isOperationId(name) && partsOf(name).incarnation === id) return false;
    await this.batons.kept.passAllOn();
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
    // `closed/<inc>` stays for ever: it says that the incarnation's names are gone for good, and in which start of the
    // host it ran. A hard link is complete at once, even if this survivor is killed or the volume is full.
    const own = this.volume.control(incarnationName(incarnation));
    const closed = this.volume.control(closedName(incarnation));
    if (!(await succeeded(this.volume.link(own, closed).catch(ignoreExisting), ["ENOENT"])))
      await succeeded(this.volume.createWith(closed, "", true), ["EEXIST"]);
    await this.volume.syncDirectory(this.volume.control("closed"));
    await this.forget(incarnation);
    // Last, so that the next survivor repeats what a killed one has left.
    await succeeded(this.volume.unlink(own), ["ENOENT"]);
  }

  private async forget(incarnation: IncarnationId): Promise<void> {
    for (const directory of ["fenced", "uploads", "births"] as const) {
      for (const name of await namesIn(this.volume, directory)) {
        if (!name.startsWith(`${incarnation}.`)) continue;
        if (directory === "births") await this.helpBirth(name);
        else await removeTree(this.volume, `${directory}/${name}`);
      }
    }
  }

  /** Completes the creation of a path's first baton from this file, or removes it if another one became the baton. */
  private async helpBirth(name: string): Promise<void> {
    const hash = name.slice(name.lastIndexOf(".") + 1);
    const operation = name.slice(0, name.lastIndexOf("."));
    if (!isOperationId(operation) || !/^[0-9a-f]{40}$/.test(hash)) return;
    // Linked before anything is removed: a paused maker may be about to link it, and `.born` must not name nothing.
    const single = this.volume.control(`births/${name}`);
    await this.completeBirth(single, `births/${name}`);
    const born = this.volume.control(bornName(hash as PathHash));
    await succeeded(this.volume.link(single, born), ["EEXIST", "ENOENT"]);
    // Where a file system does not keep the order of names, a power cut may bring back the file of a baton that exists.
    if (await this.batons.look(hash as PathHash)) return void (await succeeded(this.volume.unlink(single), ["ENOENT"]));
    await this.batons.createFirst(operation, hash as PathHash);
    if ((await this.volume.readSmall(born)) !== `births/${name}`)
      await succeeded(this.volume.unlink(single), ["ENOENT"]);
  }

  /** Writes the file's name into it, if its maker died before that. Otherwise `.born` would name nothing for ever. */
  private async completeBirth(single: Name, content: string): Promise<void> {
    const known = await this.volume.readSmall(single);
    if (known === undefined || known === content) return;
    const handle = await unless(["ENOENT"], this.volume.openWrite(single));
    if (!handle) return;
    await using open = handle;
    await open.write(Buffer.from(content), 0);
    await open.sync();
  }
}

function ignoreExisting(error: unknown): void {
  if (codeOf(error) !== "EEXIST") throw error;
}
