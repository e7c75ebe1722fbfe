import { SafefileError, SnapshotRole } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shownName } from "../names.js";
import { incidentDocument } from "../shown.js";
import { snapshotsAfter } from "./open-alarms.js";

const NAMES_MAX = 5;

/** `close-incident INCIDENT_ID`. It names the snapshots that `snapshot list` has marked, because their marks end here. */
export async function closeIncident({ client, output, signal }: CommandContext, incidentId: string): Promise<void> {
  // They only add to the output, so a refusal must not keep the alarm open.
  const snapshots = await client.snapshots.list("", { signal }).catch((error: unknown) => {
    if (error instanceof SafefileError) return error;
    throw error;
  });
  const closed = await client.closeIncident(incidentId, { signal });
  const line = `closed the alarm of ${shownName(closed.path || ".")}; its snapshot ${closed.alarm?.snapshot} is deleted`;
  if (snapshots instanceof SafefileError) {
    await output.result(incidentDocument(closed), line);
    output.doubt(closed.path, `Later snapshots may hold the damage, and could not be listed: ${snapshots.message}`);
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
