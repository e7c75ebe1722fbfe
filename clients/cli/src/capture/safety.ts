/**
 * Builds the last sections of `status`: captures, restore points, the mirror and alarms. Each section shows only what
 * the caller is permitted to see.
 */
import {
  AdminService,
  ageText,
  type GetVersionResponse,
  type Incident,
  type Mirror,
  overlaps,
  SafefileError,
  type TreeCoverage,
} from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { alarmLines } from "../incidents.js";
import { shownName } from "../names.js";
import { incidentDocument, msOf, timeText } from "../shown.js";
import { clusterPart } from "./cluster.js";
import { intervalText } from "./schedules.js";
import { treeText } from "./shown.js";

/** The maximum number of trees that the text output lists. `--json` lists all trees. */
const TREES_MAX = 5;
/**
 * The text that a non-administrator gets if no capture or no alarm is found. A plain "none" could be false, because the
 * service hides the captures and alarms of a parent tree that the caller may not read.
 */
const NONE_SEEN = "none that you may see";

interface Part {
  readonly document: { readonly alarms?: readonly object[]; readonly [field: string]: unknown };
  readonly lines: readonly string[];
}

const titled = (title: string, texts: readonly string[]): string[] =>
  texts.map((text, at) => (at === 0 ? title : "").padEnd(16) + text);

/**
 * Fetches all sections. A section that cannot be fetched is shown as "not known" instead of failing the command. The
 * exit code of `status` does not depend on these sections (see status.ts).
 */
export async function safetyOf(context: CommandContext, path: string): Promise<Part> {
  const notKnown: Record<string, string> = {};
  const { client, signal } = context;
  const caller = client.call(AdminService.method.getVersion, {}, { signal });
  const orUnknown = (
    field: string,
    title: string,
    part: (caller: GetVersionResponse) => Promise<Part>,
  ): Promise<Part> =>
    caller.then(part).catch((error: unknown) => {
      if (!(error instanceof SafefileError) || signal.aborted) throw error;
      notKnown[field] = error.message;
      return { document: {}, lines: titled(title, [`not known: ${error.message}`]) };
    });
  const parts = await Promise.all([
    orUnknown("cluster", "cluster", (each) => clusterPart(context, each)),
    orUnknown("trees", "last capture", (each) => treesPart(context, path, each)),
    orUnknown("mirror", "mirror", (each) => mirrorPart(context, each)),
    orUnknown("alarms", "alarms", (each) => alarmsPart(context, path, each)),
  ]);
  return {
    document: Object.assign({}, ...parts.map(({ document }) => document), { notKnown }),
    lines: parts.flatMap(({ lines }) => lines),
  };
}

/** Rethrows `error`. After PERMISSION_DENIED it first prints the paths that the caller may read. */
export async function withHint(
  { client, output, signal }: CommandContext,
  path: string,
  error: unknown,
): Promise<never> {
  if (error instanceof SafefileError && error.status === "PERMISSION_DENIED") {
    const caller = await client.call(AdminService.method.getVersion, {}, { signal }).catch(() => undefined);
    const [first, ...more] = caller?.readablePaths.filter((each) => each !== "" && each !== path) ?? [];
    if (first)
      output.note(
        `You may read ${[first, ...more].map((each) => shownName(each)).join(", ")}. Try ${output.proposal`status ${first}`}.`,
      );
  }
  throw error;
}

async function treesPart(
  { client, output, signal }: CommandContext,
  path: string,
  { mayAdminister }: GetVersionResponse,
): Promise<Part> {
  const trees = await client.captures.coverage(path, { signal });
  const shown = trees.slice(0, TREES_MAX);
  const of = (text: (tree: TreeCoverage) => string): string[] => [
    ...shown.map((tree) => (trees.length > 1 || tree.path !== path ? `${treeText(tree.path)}: ` : "") + text(tree)),
    ...(trees.length > shown.length ? [`and ${trees.length - shown.length} more, which --json lists`] : []),
  ];
  const hasScheduleAbove = (tree: TreeCoverage): boolean =>
    trees.some((each) => each.schedule && overlaps(each.path, tree.path) && each.path.length < tree.path.length);
  const advice = `${output.proposal`capture ${path} --every 10min --keep-daily 7`} stores a schedule`;
  return {
    document: { trees: trees.map(treeDocument) },
    lines: [
      ...titled(
        "last capture",
        trees.length > 0
          ? of((tree) => captureText(tree, mayAdminister && !hasScheduleAbove(tree)))
          : [mayAdminister ? `none is recorded; ${advice}` : NONE_SEEN],
      ),
      ...titled("restore points", trees.length > 0 ? of(pointsText) : ["none"]),
    ],
  };
}

const treeDocument = ({ path, schedule, captureTime, problem, ...points }: TreeCoverage) => ({
  path,
  intervalMs: schedule?.interval ? msOf(schedule.interval) : null,
  captureTime: timeText(captureTime),
  problem,
  restorePoints: points.restorePointCount,
  oldestRestorePointTime: timeText(points.oldestRestorePointTime),
  newestRestorePointTime: timeText(points.newestRestorePointTime),
});

function captureText({ schedule, captureTime, problem }: TreeCoverage, needsOwn: boolean): string {
  const age = captureTime ? ageText(Date.now() - msOf(captureTime)) : "none is recorded";
  return `${age}${schedule ? `, every ${intervalText(schedule)}` : needsOwn ? ", no schedule" : ""}${problem && `; ${problem}`}`;
}

function pointsText({ schedule, restorePointCount: points, ...tree }: TreeCoverage): string {
  const [oldest, newest] = [tree.oldestRestorePointTime, tree.newestRestorePointTime].map(
    (time) => time && ageText(Date.now() - msOf(time)),
  );
  const found = points > 1 ? `${points}, the oldest ${oldest}, the newest ${newest}` : oldest && `1, made ${oldest}`;
  return `${found ?? "none"}${schedule && !schedule.keep ? "; the schedule has no --keep-daily or the like" : ""}`;
}

async function mirrorPart(
  { client, signal }: CommandContext,
  { mayAdminister, hasMirror }: GetVersionResponse,
): Promise<Part> {
  if (!mayAdminister) return { document: {}, lines: [] };
  if (!hasMirror)
    return { document: { mirror: null }, lines: titled("mirror", ["none: the history has no second copy"]) };
  const mirror = await client.getMirror({ signal });
  const lagMs = mirror.lag ? msOf(mirror.lag) : 0;
  const problem = mirrorProblem(mirror);
  const state = mirror.completeTime ? `last complete ${ageText(lagMs)}` : "nothing has arrived yet";
  return {
    document: { mirror: { completeTime: timeText(mirror.completeTime), lagMs, problem } },
    lines: titled("mirror", [`${state}${problem && `; ${problem}`}`]),
  };
}

function mirrorProblem({ problem, refused, lag, lagMax }: Mirror): string {
  if (problem || refused) return problem || "it does not take the history of this volume";
  return lag && lagMax && msOf(lag) > msOf(lagMax) ? "it lags by more than mirrorMs" : "";
}

async function alarmsPart(
  { client, output, signal }: CommandContext,
  path: string,
  { mayAdminister }: GetVersionResponse,
): Promise<Part> {
  const alarms: Incident[] = [];
  for await (const incident of client.incidents({ unresolvedOnly: true, signal }))
    if (incident.alarm && overlaps(incident.path, path)) alarms.push(incident);
  const lines = alarms.flatMap((each) => {
    const [finding = "", ...commands] = alarmLines(output, each);
    return [...titled("ALARM", [finding]), ...commands];
  });
  return {
    document: { alarms: alarms.map(incidentDocument) },
    lines: lines.length > 0 ? lines : titled("alarms", [mayAdminister ? "none is open" : NONE_SEEN]),
  };
}
