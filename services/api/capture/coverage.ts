import { create } from "@bufbuild/protobuf";
import { coverageOf, toTreeCoverage } from "@safefile/client/internal/coverage";
import type { CaptureSchedule, TreeCoverage } from "#gen/capture_service_pb.js";
import { ListSnapshotsResponseSchema } from "#gen/snapshot_service_pb.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Rights } from "../grpc/rights.js";
import { listedAt } from "../snapshots/snapshots.js";
import { toListedCapture, toSchedule } from "./messages.js";

/** The schedules that the caller may know. */
export async function schedulesFor(on: ApiDependencies, rights: Rights): Promise<CaptureSchedule[]> {
  const found: CaptureSchedule[] = [];
  for (const { name, schedule, runs } of await on.schedules.all()) {
    // A schedule's globs and counts reveal information about its whole tree. A damaged schedule is skipped here, and
    // reported as an incident.
    if (!schedule || !(rights.mayAdminister() || rights.mayReadAll(schedule.request.path))) continue;
    const last = await on.schedules.capture(name, runs.at(-1));
    const isShown = last && (rights.mayAdminister() || rights.mayReadAll(last.job.request.path));
    found.push(toSchedule(schedule, isShown ? toListedCapture(on.volumeName, last, rights) : undefined));
  }
  return found;
}

/** How schedules and captures cover `path`. It uses only data that the caller may list, so it leaks nothing. */
export async function coverageAt(
  on: ApiDependencies,
  path: string,
  schedules: readonly CaptureSchedule[],
  rights: Rights,
): Promise<TreeCoverage[]> {
  const deployment = async (named: string) => {
    const found = await deploymentOf(on.mutations.files, named);
    return found && rights.mayRead(found.link) && rights.mayRead(found.served) ? found : undefined;
  };
  // The schedule of a deployed path covers the served release, and the link.
  const storedOf = new Map<CaptureSchedule, CaptureSchedule>();
  for (const schedule of schedules) {
    const found = await deployment(schedule.path);
    if (found) storedOf.set({ ...schedule, path: found.served }, schedule);
    if (!found?.rest) storedOf.set(schedule, schedule);
  }
  const tree = (await deployment(path))?.served ?? path;
  const listed = create(ListSnapshotsResponseSchema, await listedAt(on, tree, rights));
  return coverageOf(tree, [...storedOf.keys()], listed, Date.now()).map((each) =>
    toTreeCoverage({ ...each, schedule: each.schedule && storedOf.get(each.schedule) }),
  );
}
