/** Recognizes a read-only directory that is temporarily writable (mode-overrides.ts), and derives its true mode. */
import { constants } from "node:fs";

/**
 * The marker bits of a temporary mode: setuid and sticky. Users have no reason to set both. Setuid has no effect on a
 * directory, and sticky has none if only the owner can write. One chmod sets the marker together with the write bit, so
 * any replica can derive the true mode from a single stat.
 */
export const MARKS = 0o5000;
export const OWNER_WRITES = 0o200;
const LIFTED = MARKS | OWNER_WRITES;
/** The mode that a user's `chmod -R 7777` leaves. It includes the marker bits, but does not count as an override. */
const ALL = 0o7777;

/** Whether `mode` is the temporary mode of a directory. It must include the file type bits, as in stat(2). */
export const isOverridden = (mode: number): boolean =>
  (mode & (constants.S_IFMT | LIFTED)) === (constants.S_IFDIR | LIFTED) && (mode & ALL) !== ALL;

export const trueMode = (mode: number): number => (isOverridden(mode) ? mode & ~LIFTED : mode);
