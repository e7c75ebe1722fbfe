import { toJson } from "@bufbuild/protobuf";
import { durationFromMs } from "@bufbuild/protobuf/wkt";
import { AdminService, type GetReportResponse, GetReportResponseSchema } from "@safefile/client";
import type { CommandContext } from "../command-context.js";
import { parseDuration, withUnit } from "../when.js";
import { activityLines, callerLines, replicaLines, resultLines, stateLines, taskLines } from "./sections.js";

const NAMED_WINDOWS = new Map(Object.entries({ hour: "1h", day: "1d", week: "7d" }));
const WINDOWS = "hour, day, week, or a duration from 1min to 7d, as 15min, 6h";

/** Parses a window into milliseconds. */
export const parseWindow = (text: string): number =>
  parseDuration(NAMED_WINDOWS.get(text) ?? withUnit(text), 60_000, 7 * 86_400_000, WINDOWS);

export const fetchReport = ({ client, volume, signal }: CommandContext, windowMs: number, includeSeries: boolean) =>
  client.call(AdminService.method.getReport, { volume, window: durationFromMs(windowMs), includeSeries }, { signal });

/** The answer in protobuf's JSON form, with its 64-bit counts as numbers, as in the other commands. */
export function reportDocument(answer: GetReportResponse): object {
  const json = JSON.stringify(toJson(GetReportResponseSchema, answer, { alwaysEmitImplicit: true }));
  return JSON.parse(json, (key, value) => {
    if (typeof value !== "string" || ["host", "volume", "caller"].includes(key)) return value;
    if (key === "kind") return value.replace("OUTAGE_KIND_", "").toLowerCase();
    if (key === "state") return value.replace("REPLICA_STATE_", "").toLowerCase();
    return /^\d{1,19}$/.test(value) ? Number(value) : value;
  });
}

/** `report` */
export async function report(context: CommandContext, flags: { window: number; series?: boolean }): Promise<void> {
  const { output } = context;
  const answer = await fetchReport(context, flags.window, flags.series ?? !output.json);
  const lines = [stateLines, activityLines, resultLines, callerLines, replicaLines, taskLines]
    .map((section) => section(answer))
    .flatMap((section) => (section.length > 0 ? ["", ...section] : []));
  await output.result(reportDocument(answer), ...lines.slice(1));
}
