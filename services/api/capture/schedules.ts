import { durationMs } from "@bufbuild/protobuf/wkt";
import { toTreeCoverage } from "@safefile/client/internal/coverage";
import { ulid } from "ulid";
import type { RestorePoints } from "#gen/capture_service_pb.js";
import { withoutLongLists } from "../../model/patterns/long-excludes.js";
import { KEEP_RULES, type Keep, pointsMaxOf } from "../../model/restore-points.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import { canonicalDirectory, checkVolume, refuse } from "../grpc/fields.js";
import type { Services } from "../grpc/services.js";
import { overview } from "../verdict/overview.js";
import { coverageAt, schedulesFor } from "./coverage.js";
import { admitLongLists } from "./long-lists.js";
import { toSchedule } from "./messages.js";
import { readTree } from "./tree.js";

const INTERVAL_MS_MIN = 1_000;
/**
 * The longest interval between two captures of a schedule. A capture is a job that records a tree's files in the
 * history. The next one is timed from the job record of the previous one. Job records expire, so the interval must be
 * well below their lifetime.
 */
const INTERVAL_MS_MAX = 7 * 24 * 3_600_000;
/** The limit on the total size of one schedule's exclude globs, so that all schedules fit into one response. */
const GLOB_BYTES_MAX = 16 * 1024;

/** The RPCs about the schedules of captures. */
export const scheduleHandlers = (on: ApiDependencies): Services["capture"] => ({
  async setCaptureSchedule(sent, { caller, signal }) {
    const path = (await deploymentOf(on.mutations.files, sent.path))?.served ?? sent.path;
    const tree = { ...(await readTree(on, { ...sent, path })), path: canonicalDirectory(sent.path) };
    const intervalMs = sent.interval ? durationMs(sent.interval) : 0;
    if (intervalMs < INTERVAL_MS_MIN || intervalMs > INTERVAL_MS_MAX)
      refuse("interval", "must be from 1 second to 7 days");
    if (Buffer.byteLength(withoutLongLists(tree.exclude).join("")) > GLOB_BYTES_MAX)
      refuse("exclude", `must have at most ${GLOB_BYTES_MAX} bytes in all`);
    const keep = readKeep(sent.keep);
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
    await on.schedules.set(schedule);
    return { schedule: toSchedule(schedule) };
  },

  async deleteCaptureSchedule({ volume, path }, { audit }) {
    checkVolume(volume, on.volumeName);
    const deleted = await on.schedules.remove(canonicalDirectory(path));
    if (!deleted) audit?.changesNothing();
    return { deleted };
  },

  async listCaptureSchedules({ volume, coveragePath, includeVerdict, comparisonTokens }, context) {
    const { rights } = context;
    checkVolume(volume, on.volumeName);
    const schedules = await schedulesFor(on, rights);
    const answer = { schedules, ...(includeVerdict && (await overview(on, comparisonTokens, context))) };
    if (coveragePath === undefined) return answer;
    const path = canonicalDirectory(coveragePath, "coverage_path");
    return { ...answer, coverage: { trees: (await coverageAt(on, path, schedules, rights)).map(toTreeCoverage) } };
  },
});

/** Parses the rules for how many restore points a schedule keeps. Returns undefined if they keep none. */
function readKeep(sent: RestorePoints | undefined): Keep | undefined {
  if (!sent) return undefined;
  for (const rule of KEEP_RULES) if (sent[rule] < 0) refuse(`keep.${rule}`, "must not be negative");
  const { last, hourly, daily, weekly, monthly } = sent;
  return pointsMaxOf(sent) > 0 ? { last, hourly, daily, weekly, monthly } : undefined;
}
