import { ulid } from "ulid";
import { sameBytes } from "../../model/content.js";
import { hasContent, sameTarget } from "../../model/link.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { pathHash } from "../../model/paths/path.js";
import { changeOf, type PathChange } from "../../model/record.js";
import { ignoreNotPlain, type Name, type Stat, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { digestOf } from "../objects/store.js";
import { DoubtError, FOUND, keepFound, makeFound } from "./found.js";
import { ignoreDamage } from "./heads.js";

/**
 * Protects other programs' data when a committed change is applied to its live path late, for example after a crash.
 * Whatever they wrote to the path in between is not in the history. So it is saved in `.safefile/found/`, and an
 * incident is reported (I4).
 */
export class OutsideFiles {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
  ) {}

  /**
   * Renames `staged` to `live`. A file that another program wrote there is first hard-linked into `found/`. The file is
   * not moved there, because this replica could stall before the move, and then remove a newer revision from the path
   * (I3). If the kernel refuses the link, publication fails until an operator changes the file's owner.
   */
  async replace(operation: OperationId, change: PathChange, staged: Name, live: Name): Promise<void> {
    const { volume } = this;
    await volume.refresh(change.path);
    // If the staged file is gone, another replica has already published it, and the live file need not be saved.
    if (!(await this.isOutside(change, live)) || !(await volume.isThere(staged)))
      return await volume.rename(staged, live);
    await makeFound(volume);
    // Use a unique name. A failed attempt unlinks its name below, and must not remove the link of a concurrent attempt.
    const kept = `${FOUND}/${ulid()}.${pathHash(change.path)}`;
    if (!(await succeeded(volume.link(live, volume.control(kept)), ["ENOENT"])))
      return await volume.rename(staged, live);
    const inode = (await volume.stat(volume.control(kept)))?.inode;
    try {
      await volume.syncDirectory(volume.control(FOUND));
      await volume.rename(staged, live);
    } catch (error) {
      // The rename may have succeeded despite the error. Drop the saved link only if its file is still at the live
      // path.
      if ((await volume.stat(live))?.inode === inode) await volume.unlink(volume.control(kept));
      else this.report(operation, change, kept);
      throw error;
    }
    this.report(operation, change, kept);
  }

  /**
   * Moves a deleted file from its internal name `gone` to `found/` if another program had changed it. Call this before
   * unlinking it.
   */
  async keepDeleted(operation: OperationId, change: PathChange, gone: string): Promise<void> {
    if (!(await this.isOutside(change, this.volume.control(gone)))) return;
    const kept = await keepFound(this.volume, gone);
    if (kept) this.report(operation, change, kept);
  }

  /** Whether the content at `name` differs from the revision that `change` replaces. True when in doubt. */
  private async isOutside(change: PathChange, name: Name): Promise<boolean> {
    const { volume } = this;
    const stat = await volume.stat(name);
    if (!stat || !hasContent(stat.type)) return false;
    const { content, mtimeNs } = (await this.replacedBy(change)) ?? {};
    if (!content) return true;
    if (stat.type === "symlink") return !sameTarget(await volume.readLink(name), content.link);
    if (content.link || stat.sizeBytes !== content.sizeBytes) return true;
    // Treat a file with the expected size and mtime as unchanged, without hashing it. A blocked change is retried
    // often, and would otherwise read the whole file each time.
    return stat.mtimeNs !== mtimeNs && !(await this.hasDigest(name, stat, content.sha256));
  }

  private async replacedBy({ path, external, baseOperation, baseRevision }: PathChange) {
    if (external) return external.deleted ? undefined : external;
    if (baseOperation === NO_OPERATION) return undefined;
    const record = await this.journals.find(baseOperation, path, baseRevision).catch(ignoreDamage);
    return record && changeOf(record, path);
  }

  private async hasDigest(name: Name, { sizeBytes }: Stat, sha256: Uint8Array): Promise<boolean> {
    await using handle = await unless(["ENOENT", "EACCES"], this.volume.openRead(name)).catch(ignoreNotPlain);
    return handle !== undefined && sameBytes(await digestOf(handle, sizeBytes), sha256);
  }

  private report(operation: OperationId, { path }: PathChange, kept: string): void {
    const message = `Another program wrote ${JSON.stringify(path)} while the change ${operation} waited to be published there. What it wrote is no revision, and is kept in .safefile/${kept}.`;
    this.journals.onDamage(new DoubtError(message));
  }
}
