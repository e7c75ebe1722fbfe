/** Decides which scheduled captures (backups of a tree) are kept as snapshots, by the rules of restic's `forget`. */

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

/**
 * For each rule, a function that numbers the period (hour, day and so on) in which a capture lies. A rule with the
 * count N keeps the newest capture in each of the last N periods that have one. Periods are in UTC, so that replicas in
 * different time zones agree.
 */
const PERIODS = {
  last: (_timeMs: number, at: number) => at,
  hourly: (timeMs: number) => Math.floor(timeMs / HOUR_MS),
  daily: (timeMs: number) => Math.floor(timeMs / DAY_MS),
  // Adding 3 days makes weeks begin on Monday, because 1 January 1970 was a Thursday.
  weekly: (timeMs: number) => Math.floor((timeMs / DAY_MS + 3) / 7),
  monthly: (timeMs: number) => 12 * new Date(timeMs).getUTCFullYear() + new Date(timeMs).getUTCMonth(),
};

export type Keep = Readonly<Record<keyof typeof PERIODS, number>>;
export const KEEP_RULES = Object.keys(PERIODS) as readonly (keyof Keep)[];

/** The maximum number of snapshots that `keep` retains. */
export const pointsMaxOf = (keep: Keep | undefined): number =>
  KEEP_RULES.reduce((sum, rule) => sum + (keep?.[rule] ?? 0), 0);

/**
 * Returns the restore points (snapshots) to keep. `points` must be in creation order, not sorted by `timeMs`. That way
 * the latest point is kept even if a wrong clock gave it an old time.
 */
export function keptBy<Point extends { readonly timeMs: number }>(keep: Keep, points: readonly Point[]): Set<Point> {
  const kept = new Set<Point>();
  for (const rule of KEEP_RULES) {
    let left = keep[rule];
    let period = Number.NaN;
    for (let at = points.length - 1; at >= 0 && left > 0; at--) {
      const point = points[at] as Point;
      const own = PERIODS[rule](point.timeMs, at);
      // Skip a point if a newer one of the same period is kept. As in restic, the oldest point (index 0) is an
      // exception: it is kept whenever the rule has not yet reached its count.
      if (own === period && at > 0) continue;
      kept.add(point);
      [left, period] = [left - 1, own];
    }
  }
  return kept;
}
