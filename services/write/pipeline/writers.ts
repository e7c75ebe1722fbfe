/**
 * A replacement cuts off a program that has the file open: its later writes go to a file without a name. Only a write,
 * copy, move or deletion that names the path may do that. Any other change goes in place, or is refused.
 */
import { LRUCache } from "lru-cache";
import { OpenForWritingError } from "../../errors/index.js";
import { type Intent, isForced, type Operation } from "../../model/operation-request.js";
import type { FilePath } from "../../model/paths/path.js";
import { hasSideEnding } from "../../model/sqlite-files.js";
import type { Head } from "../../storage/protocol/heads.js";
import { hasGrown } from "../../volume/unchanged.js";
import { isWritten, type Stat, unless, type Volume } from "../../volume/volume.js";
import { filesInUse, lastingWritersOf } from "./files-in-use.js";
import { MAY_NOT_WRITE, RestartAppend } from "./in-place/restart-append.js";

/** Whether the change must leave a file to a program that writes it, and has no way to change it in place. */
export const yieldsToWriters = ({ kind }: Pick<Intent, "kind">, { isRestore }: Pick<Operation, "isRestore">): boolean =>
  (isRestore === true && kind !== "ATTRIBUTES") || kind === "RESTORE" || kind === "ROLLBACK" || kind === "PATCH";

/** Whether the change needs `checkWriters`. A change of attributes learns only later whether it needs a new file. */
export const mindsWriters = (intent: Intent, operation: Operation): boolean =>
  intent.kind === "APPEND"
    ? !intent.inPlace
    : yieldsToWriters(intent, operation) && !intent.kind.endsWith("_DIRECTORY");

/** Whether an append may be made in place. */
export const isLoneAppend = ({
  intents,
  checks = [],
}: Pick<Operation, "intents"> & Partial<Pick<Operation, "checks">>) =>
  intents.length + checks.length === 1 && intents[0]?.source?.from === "append";

/** Throws unless the kernel says that no program writes the file. `reason` says why it cannot be changed in place. */
export async function assertClosed(volume: Volume, path: FilePath, reason: string): Promise<void> {
  await using live = await unless(["ENOENT"], volume.locate(path));
  const writers = live ? await lastingWritersOf(volume, live) : "none";
  if (writers !== "none") throw new OpenForWritingError([{ path, written: path, writers }], reason);
}

/** What the stage `backup` has found at a path. */
interface Found {
  readonly head: Head | undefined;
  readonly isHead: boolean;
  readonly stat: Stat | undefined;
}

/** Throws OpenForWritingError if the change would take a file from a program, and RestartAppend if it can go in place. */
export async function checkWriters(volume: Volume, operation: Operation, intent: Intent, found: Found): Promise<void> {
  const { path, kind } = intent;
  const { head, stat } = found;
  if (kind === "APPEND") return stat && (await checkAppend(volume, operation, intent, found));
  // A database that was deleted may still have side files in use. A path without a history had no database.
  if (stat ? stat.type !== "file" : !head && !hasSideEnding(path)) return;
  await assertUnused(volume, path, stat !== undefined);
}

async function assertUnused(volume: Volume, path: FilePath, exists: boolean, reason?: string): Promise<void> {
  const [use] = await filesInUse(volume, [{ path, exists }]);
  if (use) throw new OpenForWritingError([use], reason);
}

/** Whether the service has made the live file anew, and nothing has written to it since. */
const isOwnFile = ({ change: { kind, captured, inPlace } }: Head): boolean =>
  !captured && !inPlace && kind !== "MOVE" && kind !== "ATTRIBUTES";

/** For an append that is about to replace the file. */
async function checkAppend(volume: Volume, operation: Operation, intent: Intent, found: Found): Promise<void> {
  const { path, obstacle, replacesOnly, disturbances } = intent;
  const { head, isHead, stat } = found;
  // The obstacle was that of another file, as after a rotation.
  if (replacesOnly !== undefined && replacesOnly !== stat?.inode) throw new RestartAppend();
  if (obstacle === MAY_NOT_WRITE) return await assertClosed(volume, path, obstacle);
  const isOwn = isHead && head !== undefined && isOwnFile(head);
  // On a local volume the last check asks anyway, without a round trip of its own.
  if (isOwn && volume.kind === "local" && !disturbances) return;
  if (obstacle || !isLoneAppend(operation))
    return await assertUnused(volume, path, true, obstacle ?? "the append is part of a transaction");
  if (isForced(intent) || (await mayBeShared(volume, path, found, isOwn))) throw new RestartAppend();
}

const SHARED_LOGS_MAX = 1_000;
/** The inodes in which this replica has met another writer. They get no further lease, which could make its open fail. */
const sharedLogs = new WeakMap<Volume, LRUCache<FilePath, bigint>>();

async function mayBeShared(volume: Volume, path: FilePath, { head, stat }: Found, isOwn: boolean): Promise<boolean> {
  const known = sharedLogs.get(volume) ?? new LRUCache<FilePath, bigint>({ max: SHARED_LOGS_MAX });
  sharedLogs.set(volume, known);
  // A file that the service has made may have the number of an earlier one.
  if (isOwn) known.delete(path);
  if (known.get(path) === stat?.inode) return true;
  if (!hasGrown({ inode: head?.change.inode, sizeBytes: head?.change.content?.sizeBytes }, stat)) {
    await using live = await volume.locate(path);
    const writers = await (isOwn ? lastingWritersOf(volume, live) : volume.writersOf(live));
    if (!isWritten(writers)) return writers === "unknown";
  }
  known.set(path, stat?.inode);
  return true;
}
