/** How a read-only directory looks while the service has lifted its mode (mode-overrides.ts), and what it is taken for then. */
import { constants } from "node:fs";

/**
 * The setuid bit means nothing on a directory, and the sticky bit nothing where only the owner writes, so no person sets
 * both there. One chmod sets them with the right to write. So every look, by any replica, can tell the true mode.
 */
export const MARKS = 0o5000;
export const OWNER_WRITES = 0o200;
const LIFTED = MARKS | OWNER_WRITES;
/** `chmod -R 7777` is a person's work. */
const ALL = 0o7777;

/** `mode` has the type, as in stat(2). */
export const isOverridden = (mode: number): boolean =>
  (mode & (constants.S_IFMT | LIFTED)) === (constants.S_IFDIR | LIFTED) && (mode & ALL) !== ALL;

export const trueMode = (mode: number): number => (isOverridden(mode) ? mode & ~LIFTED : mode);
