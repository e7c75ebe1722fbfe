import { hasEntries } from "../model/attributes/acl.js";
import { isLabel } from "../model/attributes/xattrs.js";
import { DIRECTORY_MODE } from "../model/operation-request.js";
import { type FilePath, isBelow, parentOf } from "../model/paths/path.js";
import type { PastParts } from "../past/dependencies.js";
import { volumeUser } from "../volume/user.js";
import type { PathDifference } from "./engine/difference.js";

/**
 * Recognizes the directories that Safefile has created implicitly, as parents of a path that it wrote. They have no
 * revision, but should not be shown as new: a restore would create them implicitly again.
 */
export class MadeParents {
  private pager: ReturnType<PastParts["managed"]["pager"]> | undefined;
  /** The most recent directory found to have no history below it. Its subdirectories need no lookup. */
  private untouched: string | undefined;

  constructor(
    private readonly parts: Pick<PastParts, "managed" | "volume" | "revisions">,
    private readonly tree: FilePath | "",
  ) {}

  /**
   * Whether Safefile has created this directory implicitly. Call this for directories without a revision, in walk
   * order. Returns false if the lookup fails, as when the index is unavailable.
   */
  async has({ path, stat }: PathDifference): Promise<boolean> {
    if (!stat || stat.owner.uid !== volumeUser().uid) return false;
    if (this.untouched !== undefined && isBelow(path, this.untouched)) return false;
    try {
      return (await this.hasChangeBelow(path)) && (await this.hasDefaultRights(path, stat.mode));
    } catch {
      return false;
    }
  }

  private async hasChangeBelow(path: FilePath): Promise<boolean> {
    this.pager ??= this.parts.managed.pager(this.tree);
    const [first] = await (await this.pager)(`${path}/`, 1);
    if (!first || !isBelow(first, path)) {
      this.untouched = path;
      return false;
    }
    const head = await this.parts.revisions.head(first);
    return head !== undefined && !head.change.captured;
  }

  /** Whether the permissions are those of a plain `mkdir`. A restore would not reproduce a custom mode or ACL. */
  private async hasDefaultRights(path: FilePath, mode: number): Promise<boolean> {
    const { volume } = this.parts;
    const own = await volume.rights(path);
    const above = await volume.rights(parentOf(path) as FilePath | "");
    if (!own || !above || own.sticky || own.xattrs || own.setgid !== above.setgid) return false;
    if (own.owner.gid !== (above.setgid ? above.owner.gid : process.getegid?.())) return false;
    if (!Object.keys(own.systemXattrs ?? {}).every(isLabel)) return false;
    if (Buffer.compare(own.defaultAcl, above.defaultAcl) !== 0) return false;
    if (!hasEntries(above.defaultAcl)) return mode === DIRECTORY_MODE && !hasEntries(own.acl);
    return Buffer.compare(own.acl, above.defaultAcl) === 0;
  }
}
