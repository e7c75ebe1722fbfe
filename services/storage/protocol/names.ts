/**
 * Every name that the commit protocol uses, below `.safefile/` (docs/internals/storage-format.md has the table).
 *
 * An operation prepares its files in `staging/`. If it is aborted, they are renamed into `fenced/`. An operation with
 * several files commits by renaming their directory into `committed/`. An incarnation is one run of a replica process.
 */
import assert from "node:assert/strict";
import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import { succeeded, unless, type Volume } from "../../volume/volume.js";

/** Created when a volume is first used. */
export const TOP_DIRECTORIES = [
  "staging",
  "fenced",
  "committed",
  "batons",
  "births",
  "closed",
  "journal",
  "checkpoints",
  "objects",
  "uploads",
  "incarnations",
  "generations",
] as const;

/**
 * Lists one of the directories that every volume has. Throws if it is missing. Treating it as empty would make the
 * operations that had files in it look finished (I9).
 */
export async function namesIn(volume: Volume, directory: (typeof TOP_DIRECTORIES)[number]): Promise<string[]> {
  const names = await volume.list(volume.control(directory));
  assert(names, `.safefile/${directory} is missing, so the volume is damaged; a replica that starts makes it again`);
  return names;
}

export const stagingOf = (incarnation: IncarnationId): string => `staging/${incarnation}`;
/**
 * An operation's temporary name directly in its incarnation's staging directory. Crash recovery always uses this form.
 * Other operations may use subdirectories instead (staging.ts).
 */
export const stagedName = (operation: OperationId): string => `staging/${partsOf(operation).incarnation}/${operation}`;
/** The number of subdirectories in the layout "spread". It is part of the storage format, and must not change. */
export const SPREAD = 16;
export function spreadDirectoryOf(operation: OperationId): string {
  const { incarnation, sequence } = partsOf(operation);
  return `${stagingOf(incarnation)}/${sequence % SPREAD}`;
}
export const fencedName = (operation: OperationId): string => `fenced/${operation}`;
/** On a network volume, the trace of a fenced file that is being unlinked, and the outcome of its operation (fenced.ts). */
export const revokedName = (operation: OperationId): string => `${fencedName(operation)}.revoked`;
export const verdictName = (operation: OperationId): string => `${fencedName(operation)}.verdict`;
/** The operation that an entry of `fenced/` shows to be fenced, if any. */
export function operationFencedBy(leaf: string): OperationId | undefined {
  const operation = leaf.replace(/\.revoked$/, "");
  return isOperationId(operation) ? operation : undefined;
}
export const committedName = (operation: OperationId): string => `committed/${operation}`;
/** A hard link to `format`, which an incarnation creates and removes to probe whether the volume accepts writes. */
export const probeName = (incarnation: IncarnationId): string => `fenced/${incarnation}.probe`;
/**
 * An incarnation's heartbeat file in a separate history directory. `inode` is that of the volume's `.safefile`, and
 * tells copies of a volume apart.
 */
export const historyBeatName = (incarnation: IncarnationId, inode: bigint): string =>
  `fenced/${incarnation}.${inode}.beat`;
/** Where a deleted file is moved just before it is unlinked, on a volume that hides open files. */
export const deletedName = (operation: OperationId, index: number): string => `fenced/${operation}.d${index}`;
export const closedName = (incarnation: IncarnationId): string => `closed/${incarnation}`;
/** The checkpoint file, which names the journal position up to which all operations are published or aborted. */
export const checkpointName = (incarnation: IncarnationId): string => `checkpoints/${incarnation}`;
/** A checkpoint that `incarnation` is writing: a name that is used once, and is removed with the staging directory. */
export const checkpointDraftName = (incarnation: IncarnationId, number: number): string =>
  `${stagingOf(incarnation)}/checkpoint.${number}`;

/**
 * The entries of an operation's staged directory, by the index of the change. `writeLeaf` is a new file, and
 * `directoryLeaf` a new directory. `deleteLeaf` is an empty directory into which the entry to delete is renamed.
 */
export const writeLeaf = (index: number): string => `w${index}`;
export const directoryLeaf = (index: number): string => `m${index}`;
export const deleteLeaf = (index: number): string => `d${index}`;
/** A hard link to the live file whose attributes are set in place. `datedLeaf` says that its time is set, too. */
export const attributesLeaf = (index: number): string => `a${index}`;
export const datedLeaf = (index: number): string => `t${index}`;
/** The temporary name of a hard link to a live file, before it is renamed to `writeLeaf`. */
export const linkLeaf = (index: number): string => `h${index}`;
/** The name of a deleted file or directory inside its `deleteLeaf`, until it is unlinked. */
export const DELETED = "x";

export const uploadName = (uploadId: string): string => `uploads/${uploadId}`;

/** Recursively removes a path below `.safefile/`. Tolerates a concurrent removal by another replica. */
export async function removeTree(volume: Volume, name: string): Promise<void> {
  const stats = await volume.stat(volume.control(name));
  if (stats?.type !== "directory") {
    await succeeded(volume.unlink(volume.control(name)), ["ENOENT"]);
    return;
  }
  // Tried first, because an empty directory can be removed without the right to list it.
  if (await succeeded(unless(["ENOENT"], volume.removeDirectory(volume.control(name))), ["ENOTEMPTY", "EEXIST"]))
    return;
  for (const leaf of (await volume.list(volume.control(name))) ?? []) await removeTree(volume, `${name}/${leaf}`);
  await succeeded(volume.removeDirectory(volume.control(name)), ["ENOENT", "ENOTEMPTY"]);
}
