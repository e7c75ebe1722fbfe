import type { Incidents } from "../monitoring/incidents/incidents.js";
import type { ClockReport } from "../storage/protocol/clock.js";

/** Records an incident for a wrong clock, and for each revision that such a clock dated in the future. */
export const clockNotices = (incidents: Incidents): ClockReport => ({
  differs: (aheadMs) => {
    const message = `The clock of this replica is ${lengthOf(aheadMs)} ${aheadMs > 0 ? "ahead of" : "behind"} the volume's. Set the clocks of both hosts by NTP.`;
    incidents.open("clock", { kind: "CLOCK", message });
  },
  agrees: () => incidents.close("clock"),
  // Called when a change finds that the path's previous revision is dated in the future. The change adds a correctly
  // dated revision, so the problem does not last. Hence `report`, which records an already resolved incident.
  ahead: ({ operation, path, revision, aheadMs }) =>
    incidents.report(
      {
        kind: "CLOCK",
        message: `Revision ${revision} of ${path} is dated ${lengthOf(aheadMs)} in the future: the clock of the replica that made it was wrong. Restores go by the order of revisions.`,
        ...{ operation, path, revision },
      },
      `${path}@${revision}`,
    ),
});

/**
 * Keeps an incident open while `heldMs` is above 0. After the clock jumps ahead, the service postpones all expiry by
 * `heldMs`, so that a wrong clock cannot delete history early.
 */
export function noticeHeld(incidents: Incidents, heldMs: number): void {
  incidents.close("jump");
  if (heldMs === 0) return;
  const message = `The clock has jumped ${lengthOf(heldMs)} ahead, or the volume was not served for that long. Revisions, audit entries, jobs and uploads are kept that much longer. Correct the clock, or if it is right, run \`safefile prune --trust-clock\`.`;
  incidents.open("jump", { kind: "CLOCK", message });
}

const UNITS = [
  ["days", 86_400_000],
  ["hours", 3_600_000],
  ["minutes", 60_000],
] as const;

/** Formats a duration, such as "36 hours" or "3 days". It uses the largest unit that gives a number of at least 2. */
function lengthOf(differenceMs: number): string {
  const ms = Math.abs(differenceMs);
  const [unit, unitMs] = UNITS.find(([, each]) => ms >= 2 * each) ?? ["seconds", 1_000];
  return `${Math.round(ms / unitMs)} ${unit}`;
}
