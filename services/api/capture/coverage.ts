import { create } from "@bufbuild/protobuf";
import { coverageOf, toTreeCoverage } from "@safefile/client/internal/coverage";
import type { CaptureSchedule, TreeCoverage } from "#gen/capture_service_pb.js";
import { ListSnapshotsResponseSchema } from "#gen/snapshot_service_pb.js";
import type { ApiDependencies } from "../dependencies.js";
import { linkAbove } from "../deployed/resolution.js";
import type { Rights } from "../grpc/rights.js";
import { listedAt } from "../snapshots/snapshots.js";
import { toListed, toSchedule } from "./messages.js";

/** The schedules that the caller may know. */
export async function schedulesFor(on: ApiDependencies, rights: Rights): Promise<CaptureSchedule[]> {
  const found: CaptureSchedule[] = [];
  for (const { name, schedule, runs } of await on.schedules.all()) {
    // Its globs and counts tell of the whole tree. A damaged schedule has no path, and is an incident.
    if (!schedule || !(rights.mayAdminister() || rights.mayReadAll(schedule.request.path))) continue;
    const last = await on.schedules.capture(name, runs.at(-1));
    found.push(toSchedule(schedule, last && toListed(on.volumeName, last, rights)));
  }
  return found;
}

/** It is computed from what the caller may list, so it tells nothing more. */
export async function coverageAt(
  on: ApiDependencies,
  path: string,
  schedules: readonly CaptureSchedule[],
  rights: Rights,
): Promise<TreeCoverage[]> {
  const listed = create(ListSnapshotsResponseSchema, await listedAt(on, path, rights));
  const trees = coverageOf(path, schedules, listed, Date.now()).map(toTreeCoverage);
  for (const tree of trees) {
    // A schedule may be older than the first deploy of its path. Its captures report a path that cannot be read.
    const above = tree.schedule && (await linkAbove(on, tree.path).catch(() => undefined));
    if (above?.current) tree.problem = `it stores only a link; give the schedule to ${above.link}.releases`;
  }
  return trees.sort((left, right) => Number(left.problem === "") - Number(right.problem === ""));
}
