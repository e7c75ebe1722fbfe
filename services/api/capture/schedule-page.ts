import { type CaptureSchedule, CaptureScheduleSchema } from "#gen/capture_service_pb.js";
import { LimitExceededError } from "../../errors/index.js";
import { READS_PARALLEL } from "../../jobs/schedule-catalog.js";
import type { ScheduleOutline } from "../../jobs/schedule-outline.js";
import { allOf } from "../../model/async/each.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import { byBytes } from "../../model/paths/path.js";
import type { ApiDependencies } from "../dependencies.js";
import { ANSWER_BYTES_MAX, type AnswerBudget } from "../grpc/answer-size.js";
import { canonicalDirectory, checkPageSize } from "../grpc/fields.js";
import { fromPageToken, refuseToken, toPageToken } from "../grpc/page-token.js";
import type { Rights } from "../grpc/rights.js";
import { mayKnowSchedule, toListedCapture, toSchedule } from "./messages.js";

/** Begins each token, because the path of a schedule may be empty. */
const AFTER = ">";

/** One page of the schedules that the caller may see, or all if it asks for no page. It reads only their files. */
export async function schedulePage(
  on: ApiDependencies,
  request: { readonly path: string; readonly pageSize: number; readonly pageToken: string },
  rights: Rights,
  budget: AnswerBudget,
): Promise<{ schedules: CaptureSchedule[]; nextPageToken: string }> {
  const { pageSize, pageToken } = request;
  const size = pageSize === 0 ? Number.POSITIVE_INFINITY : checkPageSize(pageSize);
  const token = fromPageToken(pageToken);
  if (token !== "" && !token.startsWith(AFTER)) refuseToken();
  const tree = canonicalDirectory(request.path);
  const wanted: ScheduleOutline[] = [];
  // A damaged schedule is not among them. It is reported as an incident.
  for (const outline of (await on.schedules.catalog.refresh()).overlapping(tree)) {
    if (wanted.length > size) break;
    const isLater = token === "" || byBytes(outline.path, token.slice(AFTER.length)) > 0;
    if (isLater && mayKnowSchedule(outline.path, rights)) wanted.push(outline);
    await yieldIfDue();
  }
  const hasMore = wanted.splice(size).length > 0;
  const runs = await on.schedules.runs.ofAll(wanted.map(({ name }) => name));
  const read = async ({ name }: ScheduleOutline): Promise<CaptureSchedule | undefined> => {
    const schedule = await on.schedules.named(name);
    const last = await on.schedules.runs.capture(runs.get(name)?.at(-1));
    const isShown = last && mayKnowSchedule(last.job.request.path, rights);
    return schedule && toSchedule(schedule, isShown ? toListedCapture(on.volumeName, last, rights) : undefined);
  };
  const schedules: CaptureSchedule[] = [];
  const after = ({ path }: { path: string }) => ({ schedules, nextPageToken: toPageToken(AFTER + path) });
  for (let at = 0; at < wanted.length; at += READS_PARALLEL)
    for (const message of await allOf(wanted.slice(at, at + READS_PARALLEL).map(read))) {
      if (!message) continue;
      if (budget.takes(CaptureScheduleSchema, message)) schedules.push(message);
      else if (pageSize > 0 && schedules.length > 0) return after(schedules.at(-1)!);
      else throw tooLarge("page_size", "set page_size, and ask for one page after the other");
    }
  return hasMore ? after(wanted.at(-1)!) : { schedules, nextPageToken: "" };
}

export const tooLarge = (field: string, advice: string): LimitExceededError =>
  new LimitExceededError({ field, limit: `${ANSWER_BYTES_MAX} bytes for one answer`, advice });
