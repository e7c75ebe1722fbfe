import { type Incident, overlaps, SafefileError } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { alarmLines } from "../incidents.js";

/**
 * Returns the open alarms for `path`, its ancestors and its descendants. An alarm is an incident that a capture opens
 * when it finds signs of an accident, such as a mass deletion. Errors of the service, such as a denied permission, are
 * ignored, because the alarms only supplement other output.
 */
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

/** Prints the open alarms of `path`, after a capture of it. */
export async function noteAlarms(context: CommandContext, path: string): Promise<void> {
  const { output } = context;
  for (const incident of await openAlarms(context, path))
    for (const [at, line] of alarmLines(output, incident).entries()) output.note(at === 0 ? `ALARM: ${line}` : line);
}

/**
 * A `catch` handler for a call that captures `path`. A capture that fails on a full volume may still have opened an
 * alarm, so the alarms are printed before the error is rethrown.
 */
export const notingAlarms =
  (context: CommandContext, path: string) =>
  async (error: unknown): Promise<never> => {
    if (error instanceof SafefileError && error.reason === "VOLUME_FULL") await noteAlarms(context, path);
    throw error;
  };
