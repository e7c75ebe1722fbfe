/** Recognizes a read-only directory that is temporarily writable (mode-overrides.ts), and derives its true mode. */
import { constants } from "node:fs";

/**
 * The marker of an override: the setuid and sticky bits. Setuid means nothing on a directory, and sticky nothing where
 * only the owner writes, so users do not set both. One chmod sets them with the write bit, so any replica can derive
 * the true mode from a single stat.
 */
export const MARKS = 0o5000;
export const OWNER_WRITES = 0o200;
const LIFTED = MARKS | OWNER_WRITES;
/** This mode has the marker bits, but comes from a user's `chmod -R 7777`. */
const ALL = 0o7777;

/** `mode` includes the file type, as in stat(2). */
export const isOverridden = (mode: number): boolean =>
  (mode & (constants.S_IFMT | LIFTED)) === (constants.S_IFDIR | LIFTED) && (mode & ALL) !== ALL;

export const trueMode = (mode: number): number => (isOverridden(mode) ? mode & ~LIFTED : mode);
