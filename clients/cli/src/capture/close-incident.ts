import { IncidentKind, RecoveryService } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { shownName } from "../names.js";
import { incidentDocument, timeText } from "../shown.js";

const NAMES_MAX = 5;
const ADVICE =
  "Find them with `safefile snapshot list`. Some may be good, so look into each before you restore or delete it.";

/** `close-incident INCIDENT_ID` */
export async function closeIncident(
  { client, volume, output, signal }: CommandContext,
  incidentId: string,
): Promise<void> {
  const { incident, suspects } = await client.call(
    RecoveryService.method.closeIncident,
    { volume, incidentId },
    { signal },
  );
  const closed = incident!;
  if (closed.kind === IncidentKind.REPLICA_DEAD)
    return await output.result(incidentDocument(closed), "the dead replica no longer counts as an outage");
  if (closed.kind === IncidentKind.CORRUPTION)
    return await output.result(
      incidentDocument(closed),
      "the damage no longer counts as a problem; a lost file that is put back is still used",
    );
  const line = `closed the alarm of ${shownName(closed.path || ".")}; its snapshot ${closed.alarm?.snapshot} is deleted`;
  if (!suspects) {
    await output.result(incidentDocument(closed), line);
    const since = timeText(closed.alarm?.snapshotTime) ?? "the good state";
    output.doubt(closed.path, `Snapshots from after ${since} may hold the damage. ${ADVICE}`);
    return;
  }
  const { names } = suspects;
  await output.result({ ...incidentDocument(closed), suspectSnapshots: names }, line);
  if (names.length === 0) return;
  const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  output.note(`Snapshots that stay and may hold the damage: ${names.slice(0, NAMES_MAX).join(", ")}${more}.`);
}
