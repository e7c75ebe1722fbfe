import { ulid } from "ulid";
import { inRootOf, withinRoot } from "../../volume/history-root.js";
import { succeeded, type Volume } from "../../volume/volume.js";

/** Files that may be the only copy of something. The service never removes them (I19). */
export const FOUND = "found";

/** Something is missing or older than expected, so the service has kept what it would have removed. An incident. */
export class DoubtError extends Error {
  override readonly name = "DoubtError";
}

/** What another program wrote to a file at the moment of its replacement lies in `found/`. Nothing stored is damaged. */
export class SetAsideError extends DoubtError {}

/** Moves a control name to `found/` of its root, durably. Returns its name there; undefined if it is gone. */
export async function keepFound(volume: Volume, name: string): Promise<string | undefined> {
  const found = inRootOf(volume, name, FOUND);
  await makeFound(volume, found);
  // The same name may come twice, and a rename would replace the first.
  const kept = `${found}/${ulid()}.${withinRoot(name).replaceAll("/", ".")}`;
  if (!(await succeeded(volume.rename(volume.control(name), volume.control(kept)), ["ENOENT"]))) return undefined;
  await volume.syncDirectory(volume.control(found));
  return kept;
}

/** Gives files of one root that are in use a second name in `found/`, durably. Returns those that had none. */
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

/** Durably, also if it is there: other code makes it without a flush, and so may a replica that dies. */
export async function makeFound(volume: Volume, found = FOUND): Promise<void> {
  await succeeded(volume.makeDirectory(volume.control(found)), ["EEXIST"]);
  await volume.syncDirectory(volume.control("."));
}
