/** Keeps the steps of a job from showing files that only a directory keeps private (open-directories.ts). */
import { SHOWING_BITS } from "../../model/attributes/directory-access.js";
import { unless } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreStep } from "../step.js";
import { STAYS_CLOSED, staysClosed } from "../undo/closed-directories.js";

/** Why `step` must not run now; undefined if it may. */
export async function exposureBy(
  on: RestoreDependencies,
  step: RestoreStep,
  signal: AbortSignal,
): Promise<string | undefined> {
  for (const { path, mode, isNew } of step.closedAbove ?? []) {
    const stat = await unless(["ENOENT"], on.volume.peek(path));
    const isOpen = stat?.type === "directory" ? (stat.mode & ~mode & SHOWING_BITS) !== 0 : !isNew;
    if (isOpen) return `${path} is not as closed as its source. Close it, and run the first command again.`;
  }
  return (await staysClosed(on, step, signal)) ? STAYS_CLOSED : undefined;
}
