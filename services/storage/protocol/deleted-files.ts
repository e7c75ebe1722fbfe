import { ulid } from "ulid";
import type { OperationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { DELETED, deletedName, fencedName, removeTree } from "./names.js";

const verdicts = new WeakMap<Volume, Promise<boolean>>();

/**
 * The name under which to unlink a deleted file, which was renamed to `taken`.
 *
 * The directory of `taken` must be removed afterwards, because only that keeps a delayed replica from deleting a newer
 * file (I3). Some file systems keep an unlinked file under a hidden name in its directory while a program has it open.
 * There the file must first move to `fenced/`. Elsewhere that rename is saved: Linux locks the whole mount for it.
 */
export async function lastNameOf(
  volume: Volume,
  operation: OperationId,
  index: number,
  taken: string,
): Promise<string> {
  return (await hidesOpenFiles(volume, operation)) ? deletedName(operation, index) : taken;
}

/** Whether the file system gives an open file a hidden name when it is removed or replaced. */
export function hidesOpenFiles(volume: Volume, operation: OperationId): Promise<boolean> | boolean {
  if (volume.kind === "local" || volume.hasSillyRenames) return volume.kind !== "local";
  const verdict = verdicts.get(volume) ?? tryHiding(volume, `${fencedName(operation)}.${ulid()}`);
  verdicts.set(volume, verdict);
  return verdict;
}

/** Tries it in the new directory `trial`. After any failure, such as a full volume, the answer is the safe one. */
async function tryHiding(volume: Volume, trial: string): Promise<boolean> {
  const name = volume.control(`${trial}/${DELETED}`);
  try {
    await volume.makeDirectory(volume.control(trial));
    await volume.createWith(name, "", false);
    await using _open = await volume.openRead(name);
    await volume.unlink(name);
    await volume.removeDirectory(volume.control(trial));
    return false;
  } catch {
    await removeTree(volume, trial).catch(() => undefined);
    return true;
  }
}
