/** Writes the files of schedules directly, since storing thousands through the API takes minutes. */
import * as fs from "node:fs";
import path from "node:path";
import { ulid } from "ulid";
import { CAPTURES, type CaptureJob } from "../../services/capture/job.js";
import { jobKeyOf } from "../../services/capture/schedule-runs.js";
import type { Schedule } from "../../services/capture/schedule-store.js";
import { nameOf } from "../../services/jobs/schedule-catalog.js";
import { withChecksum } from "../../services/model/checksummed.js";
import type { FilePath } from "../../services/model/paths/path.js";

export const WEEK_MS = 7 * 86_400_000;

export const scheduleOf = (tree: string, intervalMs = WEEK_MS, exclude = ["secret"]): Schedule => ({
  request: {
    ...{ path: tree as FilePath, exclude, identity: "", labels: {}, isScheduled: true, scheduleId: ulid() },
    keep: { last: 10, hourly: 0, daily: 0, weekly: 0, monthly: 0 },
  },
  intervalMs,
  updateTimeMs: Date.now(),
});

export const scheduleFileOf = (root: string, tree: string): string =>
  `${root}/.safefile/captures/schedules/${nameOf(tree)}`;

function write(file: string, value: object): void {
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, withChecksum(JSON.stringify(value)));
}

export function writeSchedule(root: string, schedule: Schedule): void {
  write(scheduleFileOf(root, schedule.request.path), schedule);
}

/** Gives a schedule a run that has just succeeded. */
export function writeRun(root: string, { request }: Schedule, key = jobKeyOf(nameOf(request.path), 1)): void {
  const top = `${root}/.safefile/captures`;
  const creator = ulid() as CaptureJob["creator"];
  const order = { request, asked: {}, requestId: "", traceId: "", groups: [] };
  const job: CaptureJob = { ...order, id: ulid(), createTimeMs: Date.now(), creator, key };
  const { status } = CAPTURES.firstEntry(job);
  const progress = { ...status.progress, state: "SUCCEEDED" };
  write(`${top}/jobs/${job.id}/job`, job);
  write(`${top}/jobs/${job.id}/1`, { status: { ...status, entry: 1, progress, endTimeMs: Date.now() } });
  fs.mkdirSync(path.dirname(`${top}/${key}`), { recursive: true });
  fs.linkSync(`${top}/jobs/${job.id}/job`, `${top}/${key}`);
}
