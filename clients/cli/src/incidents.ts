import { EventSeverity, type Incident, IncidentKind, type WatchEventsResponse } from "@safefile/client";
import type { CommandContext } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { incidentDocument, nameOf, timeText } from "./shown.js";

export interface IncidentsFlags {
  readonly unresolved?: boolean;
}

export interface EventsFlags {
  readonly follow?: boolean;
  readonly severity?: "info" | "warning" | "error";
  readonly resumeToken?: string;
}

/** `incidents` */
export async function incidents({ client, output, signal }: CommandContext, flags: IncidentsFlags): Promise<void> {
  output.onlyPrints();
  for await (const incident of client.incidents({ unresolvedOnly: flags.unresolved ?? false, signal }))
    await output.item(incidentDocument(incident), ...incidentLines(output, incident));
}

/** `events --follow`: runs until Ctrl-C, which counts as success. */
export async function events({ client, output, signal }: CommandContext, flags: EventsFlags): Promise<void> {
  if (!flags.follow)
    throw new CliError("Add --follow to see events as they happen; `safefile incidents` lists past ones.", EXIT.usage);
  output.onlyPrints();
  const severityMin = SEVERITIES[flags.severity ?? "info"];
  const { resumeToken } = flags;
  try {
    for await (const event of client.watchEvents({
      severityMin,
      signal,
      ...(resumeToken === undefined ? {} : { resumeToken }),
    }))
      await output.item(eventDocument(event), eventLine(event));
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

const SEVERITIES = { info: EventSeverity.INFO, warning: EventSeverity.WARNING, error: EventSeverity.ERROR };

function eventDocument({ event, eventTime, severity, message, resumeToken }: WatchEventsResponse) {
  return {
    event: event.case ?? "unknown",
    eventTime: timeText(eventTime),
    severity: nameOf(EventSeverity, severity),
    message,
    resumeToken,
    ...(event.case === "incident" ? { incident: incidentDocument(event.value) } : {}),
  };
}

/** Formats an event as text. A heartbeat gets no line: it only carries a resume token for readers of --json. */
function eventLine({ event, eventTime, severity, message }: WatchEventsResponse): string | undefined {
  if (event.case === "heartbeat") return undefined;
  return `${timeText(eventTime)}  ${nameOf(EventSeverity, severity).padEnd(7)}  ${message}`;
}

/** Formats one incident. For an open alarm, it also suggests the commands that restore the tree and close the alarm. */
function incidentLines(output: CommandContext["output"], incident: Incident): string[] {
  if (!incident.alarm) return [incidentLine(incident, incident.message)];
  const [finding = "", ...commands] = alarmLines(output, incident);
  const rest = `  damaged files remain, which ${output.proposal`close-incident ${incident.incidentId} --dry-run`} names`;
  const advice = incident.alarm.unsettled ? [...commands.slice(0, 1), rest] : incident.resolveTime ? [] : commands;
  return [incidentLine(incident, finding), ...advice];
}

/** Three lines: what an alarm has found, the restore command, and the command that closes the alarm. */
export function alarmLines(output: CommandContext["output"], { alarm, path, incidentId, message }: Incident): string[] {
  if (!alarm) return [message];
  return [
    message.slice(0, message.lastIndexOf(" Its state before that is kept")),
    `  to go back to ${timeText(alarm.snapshotTime)}: ${output.proposal`restore ${path} --tree --snapshot ${alarm.snapshot} --rescue --keep-times`}`,
    `  that state is kept until 30 days after ${output.proposal`close-incident ${incidentId}`}`,
  ];
}

function incidentLine(incident: Incident, message: string): string {
  const state = incident.resolveTime === undefined ? "open" : "over";
  const kind = nameOf(IncidentKind, incident.kind);
  return `${timeText(incident.createTime)}  ${state}  ${kind.padEnd(16)}  ${message}`;
}
