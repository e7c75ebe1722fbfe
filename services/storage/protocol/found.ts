import { ulid } from "ulid";
import { linkOnce } from "../../volume/network/repeats.js";
import { inRootOf, withinRoot } from "../../volume/store/history-root.js";
import { succeeded, type Volume } from "../../volume/volume.js";

/**
 * The quarantine directory, like lost+found, for files that may be the only copy of some data. The service never
 * removes them (I19).
 */
export const FOUND = "found";

/** Where a repair puts a manifest that it has fetched from the mirror. */
export const fetchedManifestName = (name: string): string => `${FOUND}/history.manifests.${name}`;

/**
 * Reported as an incident when stored state is missing or older than expected, so that the service has kept files that
 * it would normally remove.
 */
export class DoubtError extends Error {
  override readonly name = "DoubtError";
}

/** Reports that another program's change has met one of the service. The stored history is not damaged. */
export class OutsideChangeError extends DoubtError {}

/**
 * Reports that another program wrote to a file just as the service replaced it. That program's data was saved in
 * `found/`.
 */
export class SetAsideError extends OutsideChangeError {}

/** Reports that the NFS client has deleted a live file which another program had open. */
export class DroppedFileError extends OutsideChangeError {}

/**
 * Durably moves an internal file into `found/`. If the history is stored in a separate root directory, each root has
 * its own `found/`, and the file stays within its root. Returns the new name; undefined if the file is gone. With
 * "link", the file also keeps its old name.
 */
export async function keepFound(
  volume: Volume,
  name: string,
  how: "move" | "link" = "move",
): Promise<string | undefined> {
  const found = inRootOf(volume, name, FOUND);
  await makeFound(volume, found);
  // Add a unique prefix, so that the rename cannot replace an earlier file of the same name.
  const kept = `${found}/${ulid()}.${withinRoot(name).replaceAll("/", ".")}`;
  const names = [volume.control(name), volume.control(kept)] as const;
  if (!(await succeeded(how === "link" ? linkOnce(volume, ...names) : volume.rename(...names), ["ENOENT"])))
    return undefined;
  await volume.syncDirectory(volume.control(found));
  return kept;
}

/**
 * Durably hard-links files that are still in use into `found/`. All must be in the same root. Returns those that were
 * newly linked.
 */
export async function linkFound(volume: Volume, names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  const found = inRootOf(volume, names[0]!, FOUND);
  await makeFound(volume, found);
  const added: string[] = [];
  for (const name of names) {
    const linked = volume.link(volume.control(name), volume.control(`${found}/${name.replaceAll("/", ".")}`));
    if (await succeeded(linked, ["EEXIST", "ENOENT"])) added.push(name);
  }
  await volume.syncDirectory(volume.control(found));
  return added;
}

/** Makes an empty file in `found/`, durably, unless it is there. */
export async function noteFound(volume: Volume, name: string): Promise<void> {
  await makeFound(volume);
  await succeeded(volume.createWith(volume.control(`${FOUND}/${name}`), "", true), ["EEXIST"]);
  await volume.syncDirectory(volume.control(FOUND));
}

/**
 * Creates `found/`, and fsyncs its parent even if it exists: other code, or a replica that crashed, may have created it
 * without an fsync.
 */
export async function makeFound(volume: Volume, found = FOUND): Promise<void> {
  await succeeded(volume.makeDirectory(volume.control(found)), ["EEXIST"]);
  await volume.syncDirectory(volume.control("."));
}
