import type { Incident } from "#gen/common_pb.js";
import { recovery } from "../data/api.js";

async function readIncidents(unresolvedOnly: boolean, signal: AbortSignal | undefined): Promise<Incident[]> {
  const found: Incident[] = [];
  let pageToken = "";
  do {
    const page = await recovery.listIncidents({ unresolvedOnly, pageSize: 1_000, pageToken }, { signal });
    found.push(...page.incidents);
    pageToken = page.nextPageToken;
  } while (pageToken);
  return found;
}

/** All that the caller may see, newest first. */
export const readOpenIncidents = (signal: AbortSignal): Promise<Incident[]> => readIncidents(true, signal);

/** The open alarms, and the closed ones that have left damaged files, newest first. */
export const readUnsettledAlarms = async (signal?: AbortSignal): Promise<Incident[]> =>
  (await readIncidents(false, signal)).filter(({ alarm, resolveTime }) => alarm && (!resolveTime || alarm.unsettled));
