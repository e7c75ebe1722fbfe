import type { GetReportResponse } from "#gen/admin_service_pb.js";
import { VerdictLevel } from "#gen/capture_service_pb.js";
import { admin } from "../data/api.js";
import { useQuery } from "../data/query.js";
import { linkTo } from "../data/route.js";
import { count } from "../parts/format.js";
import { type Finding, findingsOf } from "./finding.js";

const EVERY_MS = 10_000;
const WINDOW_MINUTES = 15;
/** The threshold of the alert SafefileCallsFailing. */
const SUCCESS_RATE_MIN = 0.99;

/** The rows about changes and locks. Only administrators may ask for them. */
export function useActivity(): Record<string, Finding[]> {
  const request = { window: { seconds: BigInt(60 * WINDOW_MINUTES) } };
  const query = useQuery("", (signal) => admin.getReport(request, { signal }), EVERY_MS);
  return {
    Changes: findingsOf(query, (report) => [changesIn(report)]),
    Calls: query.data && !query.error ? lateCallsIn(query.data) : [],
    Locks: findingsOf(query, (report) => [locksIn(report)]),
  };
}

function changesIn({ activity }: GetReportResponse): Finding {
  const { succeeded = 0n, rejected = 0n, failed = 0n, successRate = 1 } = activity?.operations ?? {};
  return {
    level: successRate < SUCCESS_RATE_MIN ? VerdictLevel.ATTENTION : VerdictLevel.SAFE,
    text: `${count(succeeded)} made, ${count(rejected)} rejected and ${count(failed)} failed in ${WINDOW_MINUTES} minutes.`,
  };
}

/** Reads are no changes, so only this row shows that the service was too slow for them. */
function lateCallsIn({ activity }: GetReportResponse): Finding[] {
  const { succeeded = 0n, failed = 0n, reasons } = activity?.calls ?? {};
  const late = reasons?.TOO_SLOW;
  if (!late) return [];
  return [
    {
      level:
        Number(late) > (1 - SUCCESS_RATE_MIN) * Number(succeeded + failed) ? VerdictLevel.ATTENTION : VerdictLevel.NOTE,
      text: <a href={linkTo("cluster")}>{`${count(late)} got no answer in time in ${WINDOW_MINUTES} minutes.`}</a>,
    },
  ];
}

function locksIn({ locksHeld, locksWaiting, redis }: GetReportResponse): Finding {
  const servers = redis.filter(({ role }) => role.includes("lock"));
  if (2 * servers.filter(({ reachable }) => reachable).length <= servers.length)
    return { level: VerdictLevel.ATTENTION, text: "No majority of the lock servers works." };
  return {
    level: VerdictLevel.SAFE,
    text: <a href={linkTo("locks")}>{`${count(locksHeld)} held, ${count(locksWaiting)} waiting`}</a>,
  };
}
