import { durationMs } from "@bufbuild/protobuf/wkt";
import { ulid } from "ulid";
import { type RestorePoints, VerdictSchema } from "#gen/capture_service_pb.js";
import { unnamedPatterns } from "../../model/patterns/exclude.js";
import { withoutLongLists } from "../../model/patterns/long-excludes.js";
import { KEEP_RULES, type Keep, pointsMaxOf } from "../../model/restore-points.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkVolume, refuse } from "../grpc/fields.js";
import type { Services } from "../grpc/services.js";
import { overview } from "../verdict/overview.js";
import { treeCoverageAt } from "./coverage.js";
import { admitLongLists } from "./long-lists.js";
import { toSchedule } from "./messages.js";
import { schedulePage } from "./schedule-page.js";
import { readTree } from "./tree.js";

const INTERVAL_MS_MIN = 1_000;
/**
 * The longest interval between two captures of a schedule. A capture is a job that records a tree's files in the
 * history. The next one is timed from the job record of the previous one. Job records expire, so the interval must be
 * well below their lifetime.
 */
const INTERVAL_MS_MAX = 7 * 24 * 3_600_000;
/** The limit on the total size of one schedule's exclude globs, because each of its captures and restore points stores them. */
const GLOB_BYTES_MAX = 16 * 1024;
/** How many patterns an error names, and their length. */
const NAMED_MAX = 5;
const NAMED_LENGTH_MAX = 100;

/** The RPCs about the schedules of captures. */
export const scheduleHandlers = (on: ApiDependencies): Services["capture"] => ({
  async setCaptureSchedule(sent, { caller, signal }) {
    const path = (await deploymentOf(on.mutations.files, sent.path))?.served ?? sent.path;
    const { exclude } = await readTree(on, { ...sent, path });
    const scheduled = canonicalDirectory(sent.path);
    const before = sent.replace ? undefined : await on.schedules.toChange(scheduled);
    const tree = { path: scheduled, exclude: excludesAfter(exclude, before?.request.exclude ?? []) };
    const intervalMs = sent.interval ? durationMs(sent.interval) : (before?.intervalMs ?? 0);
    if (intervalMs < INTERVAL_MS_MIN || intervalMs > INTERVAL_MS_MAX)
      refuse("interval", "must be from 1 second to 7 days");
    if (Buffer.byteLength(withoutLongLists(tree.exclude).join("")) > GLOB_BYTES_MAX)
      refuse("exclude", `must have at most ${GLOB_BYTES_MAX} bytes in all`);
    const keep = readKeep(sent.keep, before?.request.keep);
    const excludeWarnings = await on.excludeCheck.warningsOfText(path, tree.exclude);
    on.mutations.enter();
    await admitLongLists(on, tree);
    signal.throwIfAborted();
    const request = {
      ...tree,
      excludeWarnings,
      identity: caller.identity,
      labels: {},
      isScheduled: true,
      scheduleId: ulid(),
      keep,
    };
    const schedule = { request, intervalMs, updateTimeMs: Date.now() };
    await on.schedules.set(schedule, signal);
    return { schedule: toSchedule(schedule) };
  },

  async deleteCaptureSchedule({ volume, path }, { audit }) {
    checkVolume(volume, on.volumeName);
    const deleted = await on.schedules.remove(canonicalDirectory(path));
    if (!deleted) audit?.changesNothing();
    return { deleted };
  },

  async listCaptureSchedules(request, context) {
    const { volume, coveragePath, includeVerdict, comparisonTokens } = request;
    const { rights } = context;
    checkVolume(volume, on.volumeName);
    const judged = includeVerdict ? await overview(on, comparisonTokens, context) : undefined;
    const budget = new AnswerBudget();
    if (judged) budget.takes(VerdictSchema, judged.verdict);
    const path = coveragePath === undefined ? undefined : canonicalDirectory(coveragePath, "coverage_path");
    const coverage = path === undefined ? undefined : { trees: await treeCoverageAt(on, path, rights, budget) };
    return { ...(await schedulePage(on, request, rights, budget)), ...judged, coverage };
  },
});

/**
 * The excludes of a changed schedule. A request that names only some of the `earlier` ones is refused: if the others went,
 * the history could get secrets, and if they stayed, files that the caller now wants would have no history.
 */
function excludesAfter(sent: readonly string[], earlier: readonly string[]): readonly string[] {
  if (sent.length === 0) return earlier;
  const unnamed = unnamedPatterns(earlier, sent);
  if (unnamed.length === 0) return sent;
  const named = unnamed.slice(0, NAMED_MAX).map((each) => JSON.stringify(each.slice(0, NAMED_LENGTH_MAX)));
  const more = unnamed.length > NAMED_MAX ? ` and ${unnamed.length - NAMED_MAX} more` : "";
  return refuse(
    "replace",
    `is needed to drop ${named.join(", ")}${more} from the excludes of the schedule. With it, name the schedule's keep rules again. Or name all of its excludes`,
  );
}

/**
 * Parses the rules for how many restore points a schedule keeps. A rule that is not sent stays as it was `before`.
 * Returns undefined if they keep none.
 */
function readKeep(sent: RestorePoints | undefined, before: Keep | undefined): Keep | undefined {
  const keep = { last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0 };
  for (const rule of KEEP_RULES) {
    keep[rule] = sent?.[rule] || (before?.[rule] ?? 0);
    if (keep[rule] < 0) refuse(`keep.${rule}`, "must not be negative");
  }
  return pointsMaxOf(keep) > 0 ? keep : undefined;
}
