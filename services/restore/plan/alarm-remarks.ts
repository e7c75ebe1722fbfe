import type { AlarmScope } from "../../model/alarm-scope.js";
import { allOf, batchesOf } from "../../model/async/each.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import { isWithin } from "../../model/paths/path.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import type { Point } from "../../read/query/timeline.js";
import type { RestoreRequest } from "../request.js";
import { FileFate } from "../rescue/file-fate.js";
import { alarmAt, isBefore, JUDGED_MAX } from "../rescue/survey.js";
import type { RestoreStep } from "../step.js";

/**
 * What the alarms of a tree say about a plan. `alarm` counts a content that the plan writes as ruined, which makes the
 * job incomplete. Any other loss at the point is only worth a `note`: the caller has got what it asked for.
 */
export async function alarmRemarksOn(
  parts: PastDependencies,
  request: RestoreRequest,
  point: Point,
  steps: Items<RestoreStep>,
  stop: AbortSignal,
): Promise<{ alarm?: string; note?: string }> {
  const alarms = (request.alarms ?? []).filter(({ good }) => !isBefore(point, good));
  const ruining = await alarmOfRuinIn(parts, alarms, steps, stop);
  if (ruining) return { alarm: ruining };
  const found = await alarmAt(parts, alarms, stop, request, point);
  if (!found) return {};
  const { alarm, loss } = found;
  const state = loss === "missing" ? "missing" : "already changed";
  const advice = `The snapshot ${alarm.good.name} has them as they were before.`;
  return { note: `Files that the alarm ${alarm.incident} counts as lost were ${state} at that point. ${advice}` };
}

/** The incident of the first of `alarms` that counts a content which `steps` write as ruined. */
export async function alarmOfRuinIn(
  parts: PastDependencies,
  alarms: readonly AlarmScope[],
  steps: Items<RestoreStep>,
  stop: AbortSignal,
): Promise<string | undefined> {
  for (const alarm of alarms)
    if (alarm.isRuinous && (await writesRuin(parts, alarm, steps, stop))) return alarm.incident;
  return undefined;
}

async function writesRuin(parts: PastDependencies, alarm: AlarmScope, steps: Items<RestoreStep>, stop: AbortSignal) {
  const sources = mapped(steps, ({ action, type, path, change, sourceRevision: revision }) =>
    action === "RESTORED" && type !== "directory" && change?.kind === "RESTORE" && revision > 0
      ? { path: change.from ?? path, revision }
      : undefined,
  );
  for await (const batch of batchesOf(sources, JUDGED_MAX)) {
    stop.throwIfAborted();
    const judged = batch.map(async ({ path, revision }) => {
      if (!isWithin(path, alarm.good.path)) return false;
      const good = await parts.revisions.numberIn(alarm.good, path);
      return revision > good && (await FileFate.of(parts, alarm, path, good)).ruined.has(revision);
    });
    if ((await allOf(judged.map((each) => each.catch(ignoreUnknown)))).includes(true)) return true;
  }
  return false;
}
