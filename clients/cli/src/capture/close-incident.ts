import { SafefileError, SnapshotRole } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shownName } from "../names.js";
import { incidentDocument, timeText } from "../shown.js";
import { snapshotsAfter } from "./open-alarms.js";

const NAMES_MAX = 5;
const NO_GOOD_STATE = "the alarm was already closed, or you lack the right to list its snapshot.";
const ADVICE =
  "Find them with `safefile snapshot list`. Some may be good, so look into each before you restore or delete it.";

/** `close-incident INCIDENT_ID`. It names the snapshots that `snapshot list` has marked, because their marks end here. */
export async function closeIncident({ client, output, signal }: CommandContext, incidentId: string): Promise<void> {
  // They only add to the output, so a refusal must not keep the alarm open.
  const snapshots = await client.snapshots.list("", { signal }).catch((error: unknown) => {
    if (error instanceof SafefileError) return error;
    throw error;
  });
  const closed = await client.closeIncident(incidentId, { signal });
  const line = `closed the alarm of ${shownName(closed.path || ".")}; its snapshot ${closed.alarm?.snapshot} is deleted`;
  if (snapshots instanceof SafefileError || !snapshots.some(({ name }) => name === closed.alarm?.snapshot)) {
    await output.result(incidentDocument(closed), line);
    const since = timeText(closed.alarm?.snapshotTime) ?? "the good state";
    const cause = snapshots instanceof SafefileError ? snapshots.message : NO_GOOD_STATE;
    output.doubt(
      closed.path,
      `Snapshots from after ${since} may hold the damage. ${ADVICE} They could not be listed here: ${cause}`,
    );
    return;
  }
  const names = snapshotsAfter(closed, snapshots)
    .filter(({ role }) => role !== SnapshotRole.GOOD_STATE && role !== SnapshotRole.PRECAUTION)
    .map(({ name }) => name);
  await output.result({ ...incidentDocument(closed), suspectSnapshots: names }, line);
  if (names.length === 0) return;
  const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  output.note(`Snapshots that stay and may hold the damage: ${names.slice(0, NAMES_MAX).join(", ")}${more}.`);
}
