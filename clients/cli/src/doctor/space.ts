import { sizeText } from "../shown.js";
import { type Check, fail, ok, warn } from "./check.js";

const GIB = 1024 ** 3;
const FREE_BYTES_MIN = GIB;
const FREE_INODES_MIN = 10_000;

/** Checks for free space and free inodes. */
export const space: Check = {
  name: "space",
  async run({ disk, volume }) {
    const { bavail, blocks, bsize, files, ffree } = await disk.statfs(volume);
    if (blocks === 0)
      return warn(
        "the file system reports no size",
        "A capture cannot stop before the volume is full. Watch its space by other means.",
      );
    const freeBytes = bavail * bsize;
    // File systems that create inodes as needed report no count.
    const counted = files > 0;
    const inodes = counted ? `${ffree} of ${files} inodes` : "inodes made as needed";
    const seen = `${sizeText(freeBytes)} of ${sizeText(blocks * bsize)} free, ${inodes}`;
    if (freeBytes === 0 || (counted && ffree === 0)) return fail(seen, "Every change is refused with VOLUME_FULL.");
    return freeBytes < FREE_BYTES_MIN || (counted && ffree < FREE_INODES_MIN)
      ? warn(
          seen,
          "Each change needs free space for the new content beside the old; free some before changes are refused with VOLUME_FULL.",
        )
      : ok(seen, "Each change needs free space for the new content beside the old, and there is some.");
  },
};
