import { type DirectoryAccess, openedText } from "../../model/attributes/directory-access.js";
import { widensMode } from "../../model/attributes/file-metadata.js";
import type { Intent } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Warnings } from "../../model/warnings.js";
import type { Stat } from "../../volume/volume.js";

const SPLIT =
  "has other hard links, which keep the old attributes and the same content, since they may lie outside the volume. Change or delete them, too";

/** What a call has done to the permissions of entries that existed, for its result. */
export class PermissionChanges {
  readonly counts = { modesWidened: 0, hardLinksSplit: 0 };

  constructor(private readonly warnings: Warnings) {}

  /** A moved file is another file than the one that it replaces, and keeps its permissions. */
  noteFile(
    { path, kind }: Pick<Intent, "path" | "kind">,
    before: Stat | undefined,
    after: Pick<Stat, "mode" | "inode">,
  ) {
    if (before?.type !== "file" || kind === "MOVE") return;
    if (widensMode(before.mode, after.mode)) this.counts.modesWidened += 1;
    if (kind !== "ATTRIBUTES" || before.links === 1 || before.inode === after.inode) return;
    this.counts.hardLinksSplit += 1;
    this.warnings.add(`${path} ${SPLIT}`);
  }

  noteDirectory(path: FilePath, before: DirectoryAccess, after: DirectoryAccess): void {
    const text = openedText(before, after);
    if (text) this.warnings.add(`${path} ${text}`);
  }
}
