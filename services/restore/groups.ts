import { LANE_PATHS_MAX } from "../storage/protocol/lane/jobs.js";
import type { Step } from "./step.js";
import { SMALL_BYTES_MAX } from "./waves.js";

/** The most steps of a group: what the lane takes as one operation. */
export const GROUP_STEPS_MAX = LANE_PATHS_MAX;
/** The files of a group share a record, and a look at one of them reads all of it: at most about 256 KiB. */
const GROUP_BYTES_MAX = 240 * 1024;

/** A step with its place in the plan. */
export type Placed = readonly [place: number, step: Step];

/** An undo labels each of its changes differently, and labels belong to a whole operation. The lane copies no live file. */
const mayJoin = ({ change, sizeBytes }: Step): boolean =>
  change?.kind === "RESTORE" && change.undoTo === undefined && !change.stamp && sizeBytes <= SMALL_BYTES_MAX;

/** Puts small files that follow each other in a plan into groups. All of them are in the same wave. */
export function withGroups(steps: readonly Step[]): Step[] {
  let group: number | undefined;
  let bytes = 0;
  return steps.map((step, place) => {
    if (!mayJoin(step)) {
      group = undefined;
      return step;
    }
    bytes += step.sizeBytes;
    const isOtherWave = step.makesParent !== steps[place - 1]?.makesParent;
    if (group === undefined || place - group === GROUP_STEPS_MAX || bytes > GROUP_BYTES_MAX || isOtherWave)
      [group, bytes] = [place, step.sizeBytes];
    return { ...step, group };
  });
}

/** Whether `open` is a whole group of `steps`. The operation of a group must be the same for every runner (I5). */
export function isWholeGroup(open: readonly Placed[], steps: readonly Step[]): boolean {
  const group = open[0]?.[1].group;
  return group !== undefined && open.length > 1 && steps[group + open.length]?.group !== group;
}
