import { setTimeout as sleep } from "node:timers/promises";
import { type AlarmRemains, IncidentKind, RecoveryService, RemainingFileState } from "@safefile/client";
import { type CommandContext, count } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { incidentDocument, nameOf, timeText } from "../shown.js";

const NAMES_MAX = 5;
const FILES_MAX = 20;
const POLL_MS = 1_000;
const ADVICE =
  "Find them with `safefile snapshot list`. Some may be good, so look into each before you restore or delete it.";

interface CloseFlags {
  readonly accept?: boolean;
  readonly dryRun?: boolean;
}

/** `close-incident INCIDENT_ID` */
export async function closeIncident(context: CommandContext, incidentId: string, flags: CloseFlags): Promise<void> {
  const { output } = context;
  const before = await counted(context, incidentId, { dryRun: true });
  const tree = shownName(before.incident.path || ".");
  if (before.remains) noteFiles(context, before.remains);
  if (flags.dryRun) {
    const found = before.remains ? `: ${remainsText(before.remains)}` : "";
    return await output.result(documentOf(before), `dry run, so nothing is closed${found}`);
  }
  const acceptFiles = flags.accept ? before.remains?.filesDamaged : undefined;
  const answer = await counted(context, incidentId, { acceptFiles });
  const { incident, suspects, remains } = answer;
  if (incident.kind === IncidentKind.REPLICA_DEAD)
    return await output.result(incidentDocument(incident), "the dead replica no longer counts as an outage");
  if (incident.kind === IncidentKind.CORRUPTION)
    return await output.result(
      incidentDocument(incident),
      "the damage no longer counts as a problem; a lost file that is put back is still used",
    );
  const { names } = suspects ?? {};
  const line = `closed the alarm of ${tree}${remains ? `; ${remainsText(remains)}` : ""}`;
  await output.result({ ...documentOf(answer), ...(names && { suspectSnapshots: names }) }, line);
  const { snapshot = "", snapshotTime, unsettled } = incident.alarm ?? {};
  if (remains) output.note(`The good state stays as the snapshot ${snapshot} until ${timeText(remains.expireTime)}.`);
  if (remains?.filesDamaged)
    output.note(
      `${output.proposal`restore ${incident.path} --tree --snapshot ${snapshot} --rescue --keep-times`} still goes back.`,
    );
  if (!names)
    output.doubt(
      incident.path,
      `Snapshots from after ${timeText(snapshotTime) ?? "the good state"} may hold the damage. ${ADVICE}`,
    );
  const more = names && names.length > NAMES_MAX ? `, and ${names.length - NAMES_MAX} more` : "";
  if (names?.length)
    output.note(`Snapshots that stay and may hold the damage: ${names.slice(0, NAMES_MAX).join(", ")}${more}.`);
  if (!unsettled) return;
  if (flags.accept)
    throw new CliError(
      "The alarm is closed, but more files were damaged after the first count, so none is accepted. Look at them, and run this again.",
      EXIT.partial,
    );
  const accept = output.proposal`close-incident ${incidentId} --accept`;
  output.doubt(incident.path, `It does not count as safe until those files are mended, or ${accept} accepts them.`);
}

/** Calls CloseIncident, and waits for the end of its count. */
async function counted(
  { client, volume, output, signal }: CommandContext,
  incidentId: string,
  wanted: { dryRun?: boolean; acceptFiles?: bigint | undefined },
) {
  const { method } = RecoveryService;
  let { incident, suspects, remains } = await client.call(
    method.closeIncident,
    { volume, incidentId, ...wanted },
    { signal },
  );
  if (remains?.counting) output.note("Counting the damaged files. The service goes on if you stop this command.");
  while (remains?.counting) {
    await sleep(POLL_MS, undefined, { signal });
    const page = await client.call(method.listIncidents, { volume, alarmId: incidentId }, { signal });
    [incident, remains] = [page.incidents[0] ?? incident, page.remains];
  }
  return { incident: incident!, suspects, remains };
}

const stateText = (state: RemainingFileState): string => nameOf(RemainingFileState, state);

function noteFiles({ output }: CommandContext, { filesDamaged, files }: AlarmRemains): void {
  if (filesDamaged === 0n) return;
  output.note(`Missing, damaged or in doubt: ${count(Number(filesDamaged), "file")}`);
  const shown = files.slice(0, FILES_MAX);
  for (const { path, state } of shown)
    output.note(`  ${stateText(state).replace("_", " ").padEnd(8)}  ${shownName(path)}`);
  const more = Number(filesDamaged) - shown.length;
  if (more > 0) output.note(`  and ${more} more; a dry run of the alarm's command lists all`);
}

const documentOf = ({ incident, remains }: Awaited<ReturnType<typeof counted>>) => ({
  ...incidentDocument(incident),
  ...(remains && {
    remains: {
      filesDiffering: Number(remains.filesDiffering),
      filesDamaged: Number(remains.filesDamaged),
      files: remains.files.map(({ path, state }) => ({ path, state: stateText(state) })),
      complete: remains.complete,
      accepted: remains.accepted,
      countTime: timeText(remains.countTime),
      expireTime: timeText(remains.expireTime),
    },
  }),
});

function remainsText({ filesDiffering, filesDamaged, complete, accepted }: AlarmRemains): string {
  if (filesDiffering === 0n)
    return complete ? "no file differs from its good state" : "the count has failed, and the replica's log says why";
  const files = `${complete ? "" : "at least "}${count(Number(filesDiffering), "file")}`;
  return `${files} still ${filesDiffering === 1n ? "differs" : "differ"} from its good state, ${filesDamaged} of them missing, damaged or in doubt${accepted ? ", and accepted" : ""}`;
}
