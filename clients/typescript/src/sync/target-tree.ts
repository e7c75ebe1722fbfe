import { createHash } from "node:crypto";
import { type FileInfo, FileType } from "../gen/safefile/v1/common_pb.js";
import type { LeftOutEntry } from "../gen/safefile/v1/file_ops_service_pb.js";
import { isReason } from "../safefile-error.js";
import type { SyncContext } from "./context.js";
import type { DigestedFile } from "./digests.js";
import { eachParallel } from "./pool.js";
import { SyncError } from "./sync-error.js";

const DOWNLOADS_PARALLEL = 16;
/** The default deadline of a call with `verify`. It is long, because the service may have to read large files. */
const VERIFY_MS = 3_600_000;

/**
 * Call options that make the service check its stored digests against the files on disk. If another program has changed
 * a file, a stale digest could match the local file, and the sync would wrongly skip it.
 */
export const verifying = ({ timeoutMs = VERIFY_MS }: SyncContext) => ({ verify: true, deadlineMs: timeoutMs });

/** A tree of the volume as it was listed. */
export class TargetTree {
  /** By relative path. The root is "", and each directory comes before all that is in it. Empty if nothing is there. */
  readonly entries = new Map<string, FileInfo>();
  readonly leftOut: LeftOutEntry[] = [];

  constructor(readonly root: string) {}

  /**
   * Lists the tree at `root`. If `root` is not a directory, it is the only entry. If `isCompared` is false, the digests
   * are not verified and may be out of date.
   */
  static async list(context: SyncContext, root: string, signal: AbortSignal, isCompared = true): Promise<TargetTree> {
    const { client } = context;
    const tree = new TargetTree(root);
    const found = await client.stat(root, { signal }).catch(unlessNotFound);
    if (found) tree.entries.set("", found);
    if (found?.type !== FileType.DIRECTORY) return tree;
    const onLeftOut = (entry: LeftOutEntry): void => void tree.leftOut.push(entry);
    for await (const file of client.list(root, {
      recursive: true,
      signal,
      onLeftOut,
      ...(isCompared && verifying(context)),
    }))
      tree.entries.set(tree.relativeOf(file.path), file);
    return tree;
  }

  /** Returns the same tree with its paths below another `root`. Sockets, pipes and devices are omitted. */
  renamed(root: string): TargetTree {
    const tree = new TargetTree(root);
    for (const [relative, entry] of this.entries)
      if (entry.type !== FileType.OTHER) tree.entries.set(relative, { ...entry, path: tree.pathOf(relative) });
    return tree;
  }

  pathOf(relative: string): string {
    return this.root && relative ? `${this.root}/${relative}` : this.root || relative;
  }

  relativeOf(path: string): string {
    return this.root ? path.slice(this.root.length + 1) : path;
  }

  /**
   * Fills in missing digests; the service has none for a file that another program wrote. Such a file is downloaded and
   * hashed if it has the same size as the local file, since only then can the two be equal.
   */
  async learnDigests({ client, signal }: SyncContext, files: Iterable<DigestedFile>): Promise<void> {
    const unknown: FileInfo[] = [];
    for (const { relative, sizeBytes } of files) {
      const there = this.entries.get(relative);
      if (there?.type === FileType.FILE && there.sha256.length === 0 && Number(there.sizeBytes) === sizeBytes)
        unknown.push(there);
    }
    await eachParallel(unknown, DOWNLOADS_PARALLEL, async (there) => {
      const download = await client.download(there.path, { signal }).catch(unlessGone);
      const digest = createHash("sha256");
      for await (const data of download ?? []) digest.update(data);
      if (download?.file?.etag !== there.etag)
        throw new SyncError(
          "target-changed",
          `${there.path} changed while it was compared.`,
          "Nothing was changed; try again.",
        );
      there.sha256 = digest.digest();
    });
  }

  /** Whether `path`, or a directory of this tree above it, is no longer of the type that was listed. */
  async hasChangedType({ client, signal }: SyncContext, path: string): Promise<boolean> {
    if (this.root !== "" && !`${path}/`.startsWith(`${this.root}/`)) return false;
    const names = this.relativeOf(path).split("/");
    for (let depth = 0; depth <= names.length; depth++) {
      const relative = names.slice(0, depth).join("/");
      const listed = this.entries.get(relative)?.type;
      // The service rejects a stat of a special file with PATH_INVALID.
      const now = await client.stat(this.pathOf(relative), { signal }).then(
        ({ type }) => type,
        (error: unknown) => (isReason(error, "PATH_INVALID") ? FileType.OTHER : unlessNotFound(error)),
      );
      if (now !== listed || now !== FileType.DIRECTORY) return now !== listed;
    }
    return false;
  }

  /** The file at the same relative path, if it has the same bytes. */
  identicalTo({ relative, sha256 }: DigestedFile): FileInfo | undefined {
    const there = this.entries.get(relative);
    return there?.type === FileType.FILE && sha256.equals(there.sha256) ? there : undefined;
  }
}

/** Ignores errors that mean a listed file is gone, or that it or a parent directory has changed its type. */
const unlessGone = (error: unknown): undefined => (isReason(error, "PATH_INVALID") ? undefined : unlessNotFound(error));

export function unlessNotFound(error: unknown): undefined {
  if (!isReason(error, "PATH_NOT_FOUND")) throw error;
  return undefined;
}
