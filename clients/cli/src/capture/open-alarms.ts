import { type Incident, overlaps, SafefileError } from "@safefile/client";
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

/** Tells the caller that has just captured `path` of its open alarms. */
export async function noteAlarms(context: CommandContext, path: string): Promise<void> {
  const { output } = context;
  for (const incident of await openAlarms(context, path))
    for (const [at, line] of alarmLines(output, incident).entries()) output.note(at === 0 ? `ALARM: ${line}` : line);
}

/** For the `catch` of a call that captures `path`. On a full volume it fails, but may have opened an alarm. */
export const notingAlarms =
  (context: CommandContext, path: string) =>
  async (error: unknown): Promise<never> => {
    if (error instanceof SafefileError && error.reason === "VOLUME_FULL") await noteAlarms(context, path);
    throw error;
  };
