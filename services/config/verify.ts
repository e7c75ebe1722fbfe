/** The settings of the verification of the store. */
import { DAY_MS, MiB, number } from "./fields.js";

export const verifySettings = {
  verifyMs: number(
    7 * DAY_MS,
    0,
    3650 * DAY_MS,
    "The time from the end of one [verification](troubleshooting.md#a-file-is-reported-as-revision_corrupt) of the whole store until a replica begins the next. A share of the mirror is read back as often. 0 means never.",
  ),
  verifyBytesPerSecond: number(
    64 * MiB,
    0,
    16 * 1024 * MiB,
    "How fast a verification reads, unless its caller gives a rate. 0 means no limit.",
  ),
};
