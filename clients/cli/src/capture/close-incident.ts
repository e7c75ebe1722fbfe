import { type AlarmRemains, IncidentKind, RecoveryService } from "@safefile/client";
import { type CommandContext, count } from "../command-context.js";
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
  const { incident, suspects, remains } = await client.call(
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
  const line = `closed the alarm of ${shownName(closed.path || ".")}${remains ? `; ${remainsText(remains)}` : ""}`;
  const document = { ...incidentDocument(closed), ...(remains && { remains: remainsDocument(remains) }) };
  const noteKept = (): void => {
    const snapshot = closed.alarm?.snapshot ?? "";
    if (remains) output.note(`The good state stays as the snapshot ${snapshot} until ${timeText(remains.expireTime)}.`);
    if (remains?.filesDamaged)
      output.note(
        `${output.proposal`restore ${closed.path} --tree --snapshot ${snapshot} --rescue --keep-times`} still goes back.`,
      );
  };
  if (!suspects) {
    await output.result(document, line);
    const since = timeText(closed.alarm?.snapshotTime) ?? "the good state";
    output.doubt(closed.path, `Snapshots from after ${since} may hold the damage. ${ADVICE}`);
    return;
  }
  const { names } = suspects;
  await output.result({ ...document, suspectSnapshots: names }, line);
  noteKept();
  if (names.length === 0) return;
  const more = names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  output.note(`Snapshots that stay and may hold the damage: ${names.slice(0, NAMES_MAX).join(", ")}${more}.`);
}

const remainsDocument = ({ filesDiffering, filesDamaged, complete, expireTime }: AlarmRemains) => ({
  filesDiffering: Number(filesDiffering),
  filesDamaged: Number(filesDamaged),
  complete,
  expireTime: timeText(expireTime),
});

function remainsText({ filesDiffering, filesDamaged, complete }: AlarmRemains): string {
  if (filesDiffering === 0n)
    return complete ? "no file differs from its good state" : "the comparison with its good state did not end";
  const files = `${complete ? "" : "at least "}${count(Number(filesDiffering), "file")}`;
  return `${files} still ${filesDiffering === 1n ? "differs" : "differ"} from its good state, ${filesDamaged} of them missing, damaged or in doubt`;
}
