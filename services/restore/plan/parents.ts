import { type Items, mapped } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PastTree } from "../../past/past-tree.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import type { Spill, SpillSet } from "../../volume/spill/spill.js";
import type { RestoreRequest } from "../request.js";
import { blank, type RestoreStep } from "../step.js";
import { type Parent, UNKNOWN_PARENT } from "./layout.js";

const UNREAD =
  "Its history at that point cannot be read, so this directory may not get the rights or the time that it had. See `safefile verify`, and set them by hand.";

/**
 * Finds the attributes that the ancestors of restored entries had at the point, even if the restore does not select
 * them.
 */
export class Parents {
  private readonly unread: SpillSet<FilePath>;

  constructor(
    private readonly past: PastTree,
    private readonly madeAgainAt: (directory: FilePath) => Promise<Parent | undefined>,
    private readonly request: Pick<RestoreRequest, "path" | "target">,
    spill: Spill,
  ) {
    this.unread = spill.set();
  }

  /** The past attributes for `directory`, which is a path at the restore's destination. Undefined for a new one. */
  async at(directory: FilePath): Promise<Parent | undefined> {
    const { path, target = path } = this.request;
    if (this.isAboveTarget(directory)) return await this.madeAgainAt(directory).catch(ignoreDamage);
    const source = (target === path ? directory : `${path}${directory.slice(target.length)}`) as FilePath;
    let isUnread = false;
    const found = await this.past.parentAt(source, () => {
      isUnread = true;
    });
    if (isUnread) await this.unread.add(directory);
    return found ?? UNKNOWN_PARENT;
  }

  /** In a restore to another path, the ancestors of the target correspond to no source directory. */
  private isAboveTarget(directory: FilePath): boolean {
    const { target } = this.request;
    return target !== undefined && directory.length < target.length;
  }

  /** The directory's mtime at the point. An error is noted for `leftBeside`, and does not fail the restore. */
  async timeOf(directory: FilePath): Promise<bigint | undefined> {
    if (this.isAboveTarget(directory)) return undefined;
    return (await this.at(directory).catch(async () => void (await this.unread.add(directory))))?.mtimeNs;
  }

  /**
   * Returns a step with the action LEFT (not restored) for each directory whose history was unreadable, to warn the
   * user. Directories that `steps` already reports are skipped.
   */
  async leftBeside(steps: Items<RestoreStep>): Promise<Items<RestoreStep>> {
    if (this.unread.size === 0) return [];
    for await (const { path, action } of steps)
      if (action === "FAILED" || action === "LEFT") await this.unread.delete(path);
    return mapped(
      this.unread,
      ([path]): RestoreStep => ({ ...blank, path, type: "directory", action: "LEFT", note: UNREAD }),
    );
  }
}
