import { type Incident, overlaps, SafefileError, type Snapshot } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { alarmLines } from "../incidents.js";

/** The open alarms at, above and below `path`. None if the caller may not list them: they only add to other output. */
export async function openAlarms({ client, signal }: CommandContext, path: string): Promise<Incident[]> {
  const alarms: Incident[] = [];
  try {
    for await (const incident of client.incidents({ unresolvedOnly: true, signal }))
      if (incident.alarm && overlaps(incident.path, path)) alarms.push(incident);
  } catch (error) {
    if (!(error instanceof SafefileError)) throw error;
  }
  return alarms;
}

/** The snapshots that may hold the damage of an alarm: those of its tree that follow its good state in the list. */
export function snapshotsAfter({ alarm }: Incident, oldestFirst: readonly Snapshot[]): Snapshot[] {
  const at = oldestFirst.findIndex(({ name }) => name === alarm?.snapshot);
  const good = oldestFirst[at];
  return good ? oldestFirst.slice(at + 1).filter(({ path }) => overlaps(path, good.path)) : [];
}

/** Tells the caller that has just captured `path` of its open alarms. */
export async function noteAlarms(context: CommandContext, path: string): Promise<void> {
  const { output } = context;
  for (const incident of await openAlarms(context, path))
    for (const [at, line] of alarmLines(output, incident).entries()) output.note(at === 0 ? `ALARM: ${line}` : line);
}
