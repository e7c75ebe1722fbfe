import { create } from "@bufbuild/protobuf";
import { durationFromMs, timestampFromMs } from "@bufbuild/protobuf/wkt";
import { type Coverage, coverageOf, toTreeCoverage } from "@safefile/client/internal/coverage";
import {
  type CaptureSchedule,
  CaptureScheduleSchema,
  CaptureState,
  type TreeCoverage,
  TreeCoverageSchema,
} from "#gen/capture_service_pb.js";
import type { RunResult } from "../../capture/schedule-runs.js";
import type { ScheduleOutline } from "../../jobs/schedule-outline.js";
import { filterInSlices, inSlices } from "../../model/async/event-loop.js";
import { isBelow } from "../../model/paths/path.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import type { AnswerBudget } from "../grpc/answer-size.js";
import type { Rights } from "../grpc/rights.js";
import { toShownError } from "../jobs.js";
import { listedAt } from "../snapshots/list-snapshots.js";
import { mayKnowSchedule, toSchedule } from "./messages.js";
import { tooLarge } from "./schedule-page.js";

/**
 * How schedules and captures cover `path`. It uses only data that the caller may list, so it leaks nothing. Its
 * schedules have only the fields that a verdict needs, so that a dashboard's call reads none of their files.
 */
export async function coverageAt(on: ApiDependencies, path: string, rights: Rights): Promise<Coverage[]> {
  const deployment = async (named: string) => {
    const found = await deploymentOf(on.mutations.files, named);
    return found && rights.mayRead(found.link) && rights.mayRead(found.served) ? found : undefined;
  };
  const tree = (await deployment(path))?.served ?? path;
  const outlines = await filterInSlices(await on.schedules.near(tree), (each) => mayKnowSchedule(each.path, rights));
  const results = await on.schedules.runs.results(outlines.map(({ name }) => name));
  // A deploy makes `P` a symlink to a release directory `P.releases/N`. A schedule for `P/a` then really captures
  // `P.releases/N/a`, so coverage is computed with a copy of the schedule that has the resolved path. A schedule for
  // `P` itself also covers the symlink, so it is entered twice. `storedOf` maps each entry back to the stored schedule.
  const storedOf = new Map<CaptureSchedule, CaptureSchedule>();
  for await (const outline of inSlices(outlines)) {
    const last = results.get(outline.name);
    const schedule = toOutlined(outline, last, rights);
    // Thousands of schedules may lie below the tree. Each of those counts as plain if its last run has found it so.
    const isPlain = last?.isDeployed === false && isBelow(outline.path, tree);
    const found = isPlain ? undefined : await deployment(outline.path);
    if (found) storedOf.set({ ...schedule, path: found.served }, schedule);
    if (!found?.rest) storedOf.set(schedule, schedule);
  }
  const listed = await listedAt(on, tree, rights);
  return coverageOf(tree, [...storedOf.keys()], listed, Date.now()).map((each) => ({
    ...each,
    schedule: each.schedule && storedOf.get(each.schedule),
  }));
}

/** As `coverageAt`, for an answer. Throws LIMIT_EXCEEDED if it does not fit. */
export async function treeCoverageAt(on: ApiDependencies, path: string, rights: Rights, budget: AnswerBudget) {
  const trees: TreeCoverage[] = [];
  for await (const each of inSlices(await coverageAt(on, path, rights))) {
    const stored = each.schedule && (await on.schedules.of(each.schedule.path));
    const tree = toTreeCoverage({ ...each, schedule: stored ? toSchedule(stored) : each.schedule });
    if (!budget.takes(TreeCoverageSchema, tree))
      throw tooLarge("coverage_path", "ask for the trees below it one by one");
    trees.push(tree);
  }
  return trees;
}

function toOutlined(outline: ScheduleOutline, last: RunResult | undefined, rights: Rights): CaptureSchedule {
  const { path, intervalMs, updateTimeMs, keep } = outline;
  const lastCapture = last && {
    progress: { state: CaptureState[last.state] },
    endTime: last.endTimeMs === undefined ? undefined : timestampFromMs(last.endTimeMs),
    error: last.error && toShownError(last.error, rights),
  };
  return create(CaptureScheduleSchema, {
    ...{ path, keep, interval: durationFromMs(intervalMs), updateTime: timestampFromMs(updateTimeMs) },
    lastCapture: last && mayKnowSchedule(last.path, rights) ? lastCapture : undefined,
  });
}
