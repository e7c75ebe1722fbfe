import { removeTree } from "../storage/protocol/names.js";
import { makeDirectories } from "../storage/recovery/directories.js";
import { succeeded, type Volume } from "../volume/volume.js";

/** The upgrades to formats 2 and 3 gave these directories other names, to keep earlier releases from starting. */
const RENAMED = [
  ["members", "incarnations"],
  ["starts", "generations"],
] as const;

/** Moves the files of renamed directories back, durably. */
export async function restoreDirectories(volume: Volume): Promise<void> {
  for (const [old, current] of RENAMED) {
    const names = await volume.list(volume.control(old));
    if (!names) continue;
    await makeDirectories(volume, [current]);
    for (const name of names)
      await succeeded(volume.rename(volume.control(`${old}/${name}`), volume.control(`${current}/${name}`)), [
        "ENOENT",
      ]);
    await volume.syncDirectory(volume.control(current));
    await removeTree(volume, old);
    await volume.syncDirectory(volume.control("."));
  }
}
