/** A copy of a tree has its symbolic links as they are. So it lacks what a link leads to outside the tree. */
import { posix } from "node:path";
import { spelled } from "./spelling.js";

const SLASH = 0x2f;

/** Whether a relative link climbs above the root of its tree. `relative` is the link's path in the tree. */
export const climbsOut = (relative: string, target: Uint8Array): boolean =>
  target[0] !== SLASH && /^\.\.(\/|$)/.test(posix.join(relative, "..", Buffer.from(target).toString("latin1")));

/** What every copy says after the path of a link that leads out of its tree. Undefined for any other link. */
export const outwardWarning = (relative: string, target: Uint8Array): string | undefined =>
  target[0] === SLASH || climbsOut(relative, target)
    ? `is a link to ${spelled(target)}, which leads out of the tree, so the copy has only the link`
    : undefined;
