import { type CaptureSchedule, CaptureService, CaptureState, type ScheduleOptions } from "@safefile/client";
import { durationText } from "#services/model/when.js";
import { type CommandContext, volumePath } from "../command-context.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { msOf, nameOf, timeText } from "../shown.js";
import { excludeText } from "../tree-excludes.js";
import { captureDocument, treeText } from "./shown.js";

const RULES = ["last", "hourly", "daily", "weekly", "monthly"] as const;

export type KeepFlags = Readonly<Partial<Record<`keep${Capitalize<(typeof RULES)[number]>}`, number>>>;

/** The retention rules from the `--keep-*` options. Undefined if none is given. */
export function keepOf({ keepLast, keepHourly, keepDaily, keepWeekly, keepMonthly }: KeepFlags) {
  const keep = { last: keepLast, hourly: keepHourly, daily: keepDaily, weekly: keepWeekly, monthly: keepMonthly };
  // Clamp each count so that it fits the request's int32 field. This hides no mistake: the service's own limit is far
  // lower, so it still rejects the clamped count, with an error that states the limit.
  const given = Object.entries(keep).flatMap(([rule, count]) => (count ? [[rule, Math.min(count, 2 ** 31 - 1)]] : []));
  return given.length > 0 ? (Object.fromEntries(given) as ScheduleOptions["keep"]) : undefined;
}

/** `capture [PATH] --every DURATION` */
export async function schedule(
  { client, volume, output, signal }: CommandContext,
  path: string,
  intervalMs: number,
  options: Pick<ScheduleOptions, "exclude" | "keep" | "replace">,
): Promise<void> {
  // The schedules above the path come first. Thousands may lie below it.
  const request = { volume, path, pageSize: path.split("/").length + 1 };
  const near = await client.call(CaptureService.method.listCaptureSchedules, request, { signal });
  const before = near.schedules.find((each) => each.path === path);
  const stored = await client.captures.schedule(path, intervalMs, { ...options, signal });
  const earlier = before?.exclude.map(excludeText).join(", ");
  if (earlier && options.replace) output.note(`The schedule replaces one with these excludes: ${earlier}.`);
  if (stored.exclude.length > 0 && !options.exclude?.length)
    output.note("The schedule keeps its earlier excludes. --replace drops them.");
  if (before?.keep && !stored.keep)
    output.note(`The schedule replaces one with${keepWords(before)}. Its snapshots stay, and no new ones are made.`);
  const keeps = stored.keep ? `, with restore points by${keepWords(stored)}` : "";
  const advice = `${output.proposal`schedules`} shows the last result, and ${output.proposal`unschedule ${path}`} ends it`;
  await output.result(
    documentOf(stored),
    `${treeText(path)} is captured every ${intervalText(stored)}${keeps}${excludesText(stored)}; ${advice}`,
  );
}

/** `schedules` */
export async function schedules({ client, output, signal }: CommandContext): Promise<void> {
  const found = await client.captures.schedules({ signal });
  await output.items(found, documentOf, lineOf);
  if (found.length === 0) output.note(`There is no schedule. ${output.proposal`capture --every 10min`} stores one.`);
}

/** `unschedule [PATH]` */
export async function unschedule({ client, output, signal }: CommandContext, typed: string | undefined): Promise<void> {
  const path = volumePath(typed ?? "");
  if (!(await client.captures.unschedule(path, { signal })))
    throw new CliError(
      `There is no schedule for ${treeText(path)}; ${output.proposal`schedules`} lists all.`,
      EXIT.notFound,
    );
  await output.result(
    { path, deleted: true },
    `removed the schedule of ${treeText(path)}; its revisions and snapshots stay`,
  );
}

const intervalText = ({ interval }: CaptureSchedule): string => durationText(interval ? msOf(interval) : 0);

const keepWords = ({ keep }: CaptureSchedule): string =>
  RULES.map((rule) => (keep?.[rule] ? ` --keep-${rule} ${keep[rule]}` : "")).join("");

const excludesText = ({ exclude }: CaptureSchedule): string =>
  exclude.length > 0 ? `, without ${exclude.map(excludeText).join(", ")}` : "";

const documentOf = ({ path, exclude, keep, interval, identity, updateTime, lastCapture }: CaptureSchedule) => ({
  path,
  exclude,
  keep: keep ? Object.fromEntries(RULES.map((rule) => [rule, keep[rule]])) : null,
  intervalMs: interval ? msOf(interval) : 0,
  identity,
  updateTime: timeText(updateTime),
  lastCapture: lastCapture ? captureDocument(lastCapture) : null,
});

function lineOf(each: CaptureSchedule): string {
  const { path, lastCapture: last } = each;
  const result = last
    ? `last ${timeText(last.createTime)} ${nameOf(CaptureState, last.progress?.state ?? 0)} ${last.captureId}`
    : "no capture yet";
  return `every ${intervalText(each).padEnd(5)}  ${result}  ${shownName(path || ".")}${keepWords(each)}${excludesText(each)}`;
}
