/**
 * A capture is a scan that records the live files in the history. It opens an alarm if it finds mass deletion or
 * damage. This file reports the alarms that are open after a rebuild from the mirror, and keeps the rebuild from
 * causing one.
 */

import { detailsNameOf, differenceKeyOf, LossFiles, REBUILT } from "../../capture/engine/loss-files.js";
import type { Archive } from "../../history/store/archive.js";
import { Fingerprints } from "../../model/fingerprints.js";
import { isWithin } from "../../model/paths/path.js";
import { type OpenAlarm, restoreCommandOf } from "../../model/snapshot.js";
import { ignoreDamagedPack } from "../../storage/journal/packed.js";
import type { Volume } from "../../volume/volume.js";
import type { MirrorState } from "../state.js";
import type { RebuildPlan, RebuildSelection } from "./plan.js";
import { timeText } from "./report.js";

/**
 * A rebuild of a snapshot or subtree leaves some live files different from their newest revisions. This records those
 * differences, so that the next capture does not count them as damage.
 */
export async function noteOwnDifferences(
  archive: Archive,
  { tree }: RebuildSelection,
  plan: RebuildPlan,
): Promise<void> {
  if (tree === "" && plan.behindHeads === 0) return;
  const table = new Fingerprints();
  const collect = async (): Promise<void> => {
    for await (const head of archive.headsIn("")) {
      const wanted = plan.entries.get(head.path);
      if (head.sha256.length > 0 && wanted?.revision !== head.revision) table.set(differenceKeyOf(head, wanted));
    }
  };
  // The scan covers the whole volume. Ignore damage, so that a problem in another tree does not fail this rebuild.
  await collect().catch(ignoreDamagedPack);
  await new LossFiles(archive.packs.volume).write(REBUILT, {}, table);
}

/** Without its details, the command of an alarm would take back each edit in the captured tree. */
export async function writeAlarmDetails(volume: Volume, { alarms = [] }: MirrorState): Promise<void> {
  for (const { incident, details } of alarms) await new LossFiles(volume).write(detailsNameOf(incident), details);
}

/** One line for each open alarm of the rebuilt state. */
export const alarmLinesOf = ({
  alarms,
  snapshot,
}: RebuildSelection & { readonly alarms: readonly OpenAlarm[] }): string[] =>
  alarms.map(({ good, incident, finding }) => {
    const isBefore = snapshot && snapshot.id <= good.id && isWithin(good.path, snapshot.path);
    const next = isBefore
      ? `The written snapshot is from before the damage. \`safefile close-incident ${incident}\` ends the alarm.`
      : `The live files may hold the damage. To take it back, start a replica and run \`${restoreCommandOf(good)}\`.`;
    const what = `${JSON.stringify(good.path || ".")} has an open alarm of ${timeText(finding.timeMs)}`;
    return `ALARM: ${what}, whose good state is the snapshot ${good.name}. ${next}`;
  });
