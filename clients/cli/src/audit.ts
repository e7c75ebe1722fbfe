import { AdminService, type AuditEvent, ErrorReason, Outcome } from "@safefile/client";
import { type CommandContext, count } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { literalPath } from "./known-path.js";
import { shellWord } from "./names.js";
import { nameOf, timeText } from "./shown.js";

export interface AuditFlags {
  readonly path?: string;
  readonly identity?: string;
  readonly method?: string;
  readonly since?: Date;
  readonly until?: Date;
  readonly limit?: number;
  readonly resumeToken?: string;
  readonly anchor?: readonly string[];
}

const PAGE_SIZE = 1_000;
/** The default deadline of `audit verify`. It is long, because a verification reads the whole audit trail. */
const VERIFY_MS = 4 * 3_600_000;
/** The maximum number of paths that the text output shows for one event. */
const PATHS_SHOWN = 3;

export const AUDIT_ACTIONS = {
  list: { run: list, flags: ["path", "identity", "method", "since", "until", "limit"] },
  follow: { run: follow, flags: ["resumeToken"] },
  verify: { run: verify, flags: ["anchor"] },
};
export type AuditAction = keyof typeof AUDIT_ACTIONS;

/** `audit` */
export async function audit(
  context: CommandContext,
  action: AuditAction,
  flags: AuditFlags,
  volume = "",
): Promise<void> {
  const other = Object.keys(flags).find((flag) => !AUDIT_ACTIONS[action].flags.includes(flag));
  const option = other?.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (option) throw new CliError(`--${option} does not go with \`safefile audit ${action}\`.`, EXIT.usage);
  await AUDIT_ACTIONS[action].run(context, flags, volume);
}

async function list(context: CommandContext, flags: AuditFlags, volume: string): Promise<void> {
  const { client, output, signal } = context;
  const { identity, method, since, until } = flags;
  // A malformed identity would match no event, which would wrongly suggest that the caller did nothing.
  if (identity !== undefined && identity !== "anonymous" && !identity.includes(":"))
    throw new CliError(`${shellWord(identity)} is no identity: one is written as cn:alice or token:backup`, EXIT.usage);
  const path = await literalPath(context, flags.path ?? "");
  output.onlyPrints();
  const filter = { volume, path, identity, method, startTime: toTime(since), endTime: toTime(until) };
  const damaged = new Set<string>();
  let left = flags.limit ?? Number.POSITIVE_INFINITY;
  let pageToken = "";
  do {
    const request = { ...filter, pageSize: Math.min(left, PAGE_SIZE), pageToken };
    const page = await client.call(AdminService.method.listAuditEvents, request, { signal });
    if (!page.recording && pageToken === "") output.note("This replica records no calls: see its setting `audit`.");
    if (page.recording && !page.recordingReads && filter.path && pageToken === "")
      output.note("Reads that were allowed are not recorded: see the setting `auditReads`.");
    for (const event of page.events) await output.item(documentOf(event), lineOf(event));
    for (const file of page.damagedFiles) damaged.add(file);
    left -= page.events.length;
    pageToken = page.nextPageToken;
  } while (pageToken !== "" && left > 0);
  if (damaged.size === 0) return;
  const files = [...damaged].join(", ");
  throw new CliError(
    `Events may be missing, because of damage in ${files}. Run ${output.proposal`audit verify`}.`,
    EXIT.partial,
  );
}

function toTime(date: Date | undefined) {
  const ms = Math.max(0, date?.getTime() ?? 0);
  return date && { seconds: BigInt(Math.floor(ms / 1_000)), nanos: (ms % 1_000) * 1_000_000 };
}

/** Runs until Ctrl-C, which counts as success. */
async function follow({ client, output, signal }: CommandContext, flags: AuditFlags): Promise<void> {
  output.onlyPrints();
  try {
    const reported = client.watchEvents({ includeAudit: true, resumeToken: flags.resumeToken, signal });
    for await (const { event, eventTime, message, resumeToken } of reported) {
      const about = { event: event.case, eventTime: timeText(eventTime), resumeToken };
      if (event.case === "audit") await output.item({ ...about, ...documentOf(event.value) }, lineOf(event.value));
      else if (event.case === "auditAnchor")
        await output.item({ ...about, anchor: event.value }, `${about.eventTime}  anchor ${event.value}`);
      else if (event.case === "gap") await output.item(about, `${about.eventTime}  ${message}`);
      else if (event.case === "heartbeat") await output.item(about);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

async function verify(context: CommandContext, { anchor = [] }: AuditFlags, volume: string): Promise<void> {
  const { client, output, signal, timeoutMs: deadlineMs = VERIFY_MS } = context;
  const request = { volume, anchors: anchor.map((each) => each.trim()) };
  const found = await client.call(AdminService.method.verifyAudit, request, { signal, deadlineMs });
  const { problems } = found;
  const problemCount = Number(found.problemCount);
  const chains = Number(found.chainCount);
  const events = Number(found.eventCount);
  // If the whole trail was deleted, the service finds no problem in it. That must not be reported as "intact".
  if (chains === 0 && problemCount === 0)
    throw new CliError("The volume has no audit trail: see the setting `audit` of its replicas.", EXIT.notFound);
  const startTime = timeText(found.startTime);
  const removedTime = timeText(found.removedTime);
  const intact = problemCount === 0;
  await output.result(
    { intact, problems, problemCount, chains, events, startTime, removedTime, anchor: found.anchor || null },
    ...problems,
    ...(intact ? [`intact: ${count(events, "event")} in ${count(chains, "chain")} since ${startTime}`] : []),
    ...(removedTime ? [`retention has removed entries up to ${removedTime}`] : []),
    ...(found.anchor ? [`anchor: ${found.anchor}`] : []),
  );
  if (!intact)
    throw new CliError(
      `The audit trail is not intact: ${count(problemCount, "problem")}. Copy .safefile/audit, and compare it with a backup.`,
    );
}

function documentOf({ $typeName: _type, $unknown: _unknown, ...event }: AuditEvent) {
  return {
    ...event,
    eventTime: timeText(event.eventTime),
    reason: event.reason ? (ErrorReason[event.reason] ?? String(event.reason)) : null,
    outcome: event.outcome ? (Outcome[event.outcome] ?? String(event.outcome)) : null,
    callCount: Number(event.callCount),
  };
}

/**
 * Formats an event as one line. The audited caller chose most of these strings, so they are shell-quoted. Otherwise
 * spaces or line breaks in them could forge a column or a line.
 */
function lineOf(event: AuditEvent): string {
  const { identity, method, paths, pathCount, lockId, rule, peer, note, callCount } = event;
  const shown = paths.slice(0, PATHS_SHOWN).map((path) => shellWord(path || "/"));
  const parts = [
    timeText(event.eventTime),
    shellWord(identity || "-"),
    shellWord(method.slice(method.indexOf("/") + 1) || "-"),
    resultOf(event),
    event.dryRun && "dry run",
    event.possibleRead && "possible read",
    shown.join(" "),
    pathCount > shown.length && `and ${pathCount - shown.length} more`,
    callCount > 1n && `${callCount} times`,
    lockId && `lock ${shellWord(lockId)}`,
    rule && `by ${shellWord(rule)}`,
    peer && `from ${shellWord(peer)}`,
    event.recovered && "from the journal",
    note && `note ${shellWord(note)}`,
  ];
  return parts.filter(Boolean).join("  ");
}

function resultOf({ begun, replayed, code, reason, outcome, dryRun }: AuditEvent): string {
  if (begun) return "begun";
  if (code !== 0) return reason ? nameOf(ErrorReason, reason) : "unknown";
  if (outcome === Outcome.UNKNOWN) return "outcome_unknown";
  if (replayed) return "replayed";
  return outcome !== Outcome.NOT_COMMITTED ? "ok" : dryRun ? "validated" : "unchanged";
}
