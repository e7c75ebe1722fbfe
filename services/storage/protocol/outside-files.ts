import { LRUCache } from "lru-cache";
import { sameBytes } from "../../model/content.js";
import { hasContent, sameTarget } from "../../model/link.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, type PathChange } from "../../model/record.js";
import { isUnwritten } from "../../volume/unchanged.js";
import { ignoreNotPlain, type Name, type Stat, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { digestOf } from "../objects/store.js";
import { type Expected, isAsExpected } from "./expected.js";
import { keepFound } from "./found.js";
import { ignoreDamage } from "./heads.js";
import {
  ATTEMPTS_MAX,
  busyError,
  placeNew,
  type Replacement,
  replaceHeld,
  replaceUnknown,
  reportKept,
} from "./replacement.js";

const COMPARED_MAX = 1_000;

/**
 * Protects other programs' data when a change is applied to its live path after its commit point, perhaps long after.
 * Whatever they wrote to the path in between is not in the history. So it is saved in `.safefile/found/`, and an
 * incident is reported (I4).
 */
export class OutsideFiles {
  /** Files that had the bytes of their revision. A blocked change is retried often, and must not read them each time. */
  private readonly compared = new LRUCache<string, true>({ max: COMPARED_MAX });

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
  ) {}

  replacementOf(operation: OperationId, path: FilePath): Replacement {
    return { volume: this.volume, operation, path, report: (error) => this.journals.onDamage(error) };
  }

  /** Moves `staged` to `live`. Only the operation's own call has `expected`. Throws as a rename does. */
  async replace(operation: OperationId, change: PathChange, staged: Name, live: Name, expected?: Expected) {
    const { volume } = this;
    const replacement = this.replacementOf(operation, change.path);
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      if (!expected || attempt > 0) await volume.refresh(change.path);
      const before = await volume.stat(live);
      if (!before) {
        if (await placeNew(volume, staged, live)) return;
        continue;
      }
      if (!hasContent(before.type)) return await volume.rename(staged, live);
      if (expected && isAsExpected(expected, before) && before.inode !== change.inode)
        return await replaceHeld(replacement, staged, live, before);
      const own = await volume.stat(staged);
      // Both names are hard links to one file, as after a publisher has stopped within `placeNew`. rename(2) would do
      // nothing, and a delayed replica could publish the staged name again over a later change (I3).
      if (own?.inode === before.inode) return void (await succeeded(volume.unlink(staged), ["ENOENT"]));
      const isOutside = own !== undefined && (await this.isOutside(change, live, before));
      // Without the staged name, another replica has published the file, and the rename only reports that.
      if (isOutside && !(await volume.isThere(staged))) return await volume.rename(staged, live);
      // The comparison may have taken long.
      const now = isOutside ? undefined : await volume.stat(live);
      if (now && isUnwritten(before, now)) return await replaceHeld(replacement, staged, live, before);
      if (isOutside) return await replaceUnknown(replacement, staged, live, before);
    }
    throw busyError();
  }

  /**
   * Moves a deleted file from its internal name `gone` to `found/` if another program had changed it. Call this before
   * unlinking it.
   */
  async keepDeleted(operation: OperationId, change: PathChange, gone: string): Promise<void> {
    const name = this.volume.control(gone);
    const stat = await this.volume.stat(name);
    if (!stat || !hasContent(stat.type) || !(await this.isOutside(change, name, stat))) return;
    const kept = await keepFound(this.volume, gone);
    if (kept) reportKept(this.replacementOf(operation, change.path), kept);
  }

  /** Whether the file or link at `name` differs from the revision that `change` replaces. True when in doubt. */
  private async isOutside(change: PathChange, name: Name, stat: Stat): Promise<boolean> {
    const { volume } = this;
    const { content, mtimeNs } = (await this.replacedBy(change)) ?? {};
    if (!content) return true;
    if (stat.type === "symlink") return !sameTarget(await volume.readLink(name), content.link);
    if (content.link || stat.sizeBytes !== content.sizeBytes) return true;
    const key = `${change.revision} ${stat.inode} ${stat.mtimeNs} ${stat.ctimeNs} ${change.path}`;
    if (this.compared.has(key)) return false;
    await using handle = await unless(["ENOENT", "EACCES"], volume.openFollowed(name)).catch(ignoreNotPlain);
    if (!handle) return stat.mtimeNs !== mtimeNs;
    if (!sameBytes(await digestOf(handle, stat.sizeBytes), content.sha256)) return true;
    this.compared.set(key, true);
    return false;
  }

  private async replacedBy({ path, external, baseOperation, baseRevision }: PathChange) {
    if (external) return external.deleted ? undefined : external;
    if (baseOperation === NO_OPERATION) return undefined;
    const record = await this.journals.find(baseOperation, path, baseRevision).catch(ignoreDamage);
    return record && changeOf(record, path);
  }
}
