import { asHint } from "../../model/async/hint.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { codeOf, succeeded, unless, type Volume } from "../../volume/volume.js";
import type { Store } from "../objects/store.js";
import { DroppedFileError } from "../protocol/found.js";
import type { Head } from "../protocol/heads.js";
import { committedName, fencedName, writeLeaf } from "../protocol/names.js";
import { copyRevision } from "./revision-copy.js";

/** How many further changes of the path one repair follows. */
const ROUNDS_MAX = 16;

export interface DroppedFileDependencies {
  readonly volume: Volume;
  readonly store: Store;
  newestOf(path: FilePath): Promise<Head | undefined>;
  nextOperation(): OperationId;
  report(error: DroppedFileError): void;
}

/**
 * Gives `path` its newest revision again, after the NFS client has deleted its file in a failed rename (I2,
 * silly-renames.ts). A link publishes the copy, so it replaces nothing and needs no lease. Never throws.
 */
export async function restoreDropped(on: DroppedFileDependencies, path: FilePath): Promise<void> {
  const event = `NFS deleted ${JSON.stringify(path)} in a failed rename, because a program on the replica's mount had it open.`;
  const advice = "Give the replica a mount of its own with nosharecache.";
  try {
    const revision = await restore(on, path);
    if (revision !== undefined)
      on.report(new DroppedFileError(`${event} Its revision ${revision} is back in place. ${advice}`));
  } catch (cause) {
    const result = `Putting it back failed (${codeOf(cause) ?? "no error code"}): run safefile restore for that path.`;
    on.report(new DroppedFileError(`${event} ${result} ${advice}`, { cause }));
  }
}

/** Returns the revision that it has put at the path; undefined if that was not needed. */
async function restore(on: DroppedFileDependencies, path: FilePath): Promise<number | undefined> {
  const { volume } = on;
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const head = await on.newestOf(path);
    if (!head?.change.content || (await isUnpublished(volume, head))) return undefined;
    const copy = volume.control(`${fencedName(on.nextOperation())}.copy`);
    await using _removed = { [Symbol.asyncDispose]: () => asHint(volume.unlink(copy)) };
    await copyRevision(volume, on.store, head, copy);
    await volume.syncAll();
    // The copy may have taken long, and a deletion must not be undone.
    if ((await on.newestOf(path))?.record.operation !== head.record.operation) continue;
    await using live = await unless(["ENOENT"], volume.locate(path));
    return live && (await succeeded(volume.link(copy, live), ["EEXIST"])) ? head.change.revision : undefined;
  }
  return undefined;
}

const isUnpublished = (volume: Volume, { record, change }: Head): Promise<boolean> =>
  volume.isThere(volume.control(`${committedName(record.operation)}/${writeLeaf(record.changes.indexOf(change))}`));
