import { type Coverage, coverageOf } from "@safefile/client/internal/coverage";
import type { CaptureSchedule } from "#gen/capture_service_pb.js";
import { deploymentOf } from "../../read/query/link-above.js";
import type { ApiDependencies } from "../dependencies.js";
import type { Rights } from "../grpc/rights.js";
import { listedAt } from "../snapshots/list-snapshots.js";
import { toListedCapture, toSchedule } from "./messages.js";

/**
 * Lists the capture schedules that the caller may see. A capture records the current files of a tree in the history.
 */
export async function schedulesFor(on: ApiDependencies, rights: Rights): Promise<CaptureSchedule[]> {
  const found: CaptureSchedule[] = [];
  for (const { name, schedule, runs } of await on.schedules.all()) {
    // Require read access to the whole tree, because a schedule's globs and counts reveal information about all of it.
    // A damaged schedule is skipped here; it is reported elsewhere as an incident.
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
): Promise<Coverage[]> {
  const deployment = async (named: string) => {
    const found = await deploymentOf(on.mutations.files, named);
    return found && rights.mayRead(found.link) && rights.mayRead(found.served) ? found : undefined;
  };
  // A deploy makes `P` a symlink to a release directory `P.releases/N`. A schedule for `P/a` then really captures
  // `P.releases/N/a`, so coverage is computed with a copy of the schedule that has the resolved path. A schedule for
  // `P` itself also covers the symlink, so it is entered twice. `storedOf` maps each entry back to the stored schedule.
  const storedOf = new Map<CaptureSchedule, CaptureSchedule>();
  for (const schedule of schedules) {
    const found = await deployment(schedule.path);
    if (found) storedOf.set({ ...schedule, path: found.served }, schedule);
    if (!found?.rest) storedOf.set(schedule, schedule);
  }
  const tree = (await deployment(path))?.served ?? path;
  const listed = await listedAt(on, tree, rights);
  return coverageOf(tree, [...storedOf.keys()], listed, Date.now()).map((each) => ({
    ...each,
    schedule: each.schedule && storedOf.get(each.schedule),
  }));
}
