/**
 * Decides how long a lost (deleted or overwritten) file counts towards an alarm about mass damage. Losses are grouped
 * in rounds: a round has the losses that one capture has found.
 */
import { LOSS_KINDS, type LossKind } from "../../model/damage.js";
import type { Snapshot } from "../../model/snapshot.js";

const DAY_MS = 24 * 3_600_000;
/**
 * The minimum time for which a loss counts towards an alarm. If captures are rarer than this, a loss can count longer:
 * see `plainEndOf`. Without this window, frequent captures would split one accident into parts that each stay below the
 * alarm threshold.
 */
export const WINDOW_MS = 10 * 60_000;
/**
 * Losses with evidence of damage (emptied or corrupted files) are called lasting. They count until no further lasting
 * loss has occurred for PAUSE_MS_MAX, but no longer than LASTING_MS_MAX.
 */
const PAUSE_MS_MAX = 7 * DAY_MS;
export const LASTING_MS_MAX = 30 * DAY_MS;
/** How long losses are kept for the next capture of an unscheduled tree. Long enough for a nightly cron job. */
export const UNSCHEDULED_MS = 1.5 * DAY_MS;
export const ROUNDS_MAX = 8;
/** The largest number of lost files that are treated as stray losses, unrelated to a later accident. */
export const STRAY_MAX = 2;

export type LossCounts = Record<LossKind, number>;

/** The losses that one capture has found. The rounds of consecutive captures may be merged into one. */
export interface Round {
  /**
   * The snapshot from before these losses. It is provisional at first. When an alarm reports the losses, the snapshot
   * gets the role "good state", which marks it as the state to restore.
   */
  readonly snapshot: Snapshot;
  readonly counts: LossCounts;
  /** The sizes of the lost files, added up. */
  lostBytes: number;
  /** The file name suffix that the damaged files have gained most often, such as `.locked`. */
  suffix: string;
  lastMs: number;
  /** How many captures of the whole tree have ended since `lastMs`, up to 2. */
  captures: number;
  /** The `lastMs` of the oldest round whose damaged files this round has hit again. */
  continuesMs?: number | undefined;
  /** How many of the losses were never restored, and have passed to a later round. */
  hitAgain?: number;
}

export interface RoundTiming {
  readonly nowMs: number;
  /** The interval of the tree's capture schedule, or 0. */
  readonly intervalMs: number;
  readonly alarmFilesMin: number;
}

export const noCounts = (): LossCounts => ({ edited: 0, deleted: 0, replaced: 0, emptied: 0, ruined: 0 });
export const totalOf = (counts: LossCounts): number => LOSS_KINDS.reduce((sum, kind) => sum + counts[kind], 0);
export const isLasting = (kind: LossKind): boolean => kind === "emptied" || kind === "ruined";
export const hasLasting = (counts: LossCounts): boolean => counts.emptied + counts.ruined > 0;
export const isReported = ({ snapshot }: Round): boolean => snapshot.role?.is === "good state";

/** Whether `count` losses in one capture are few enough to be everyday work. */
export const isFew = (count: number, { alarmFilesMin }: RoundTiming): boolean => count < alarmFilesMin / 10;
/** Whether `count` losses in one capture suggest ongoing mass damage. */
export const isMany = (count: number, { alarmFilesMin }: RoundTiming): boolean => count >= alarmFilesMin / 2;

/** Whether the losses of `later` may continue those of `round`. */
export const isSoonAfter = (round: Round, later: Round, { intervalMs }: RoundTiming): boolean =>
  later.lastMs - round.lastMs < 2 * Math.max(WINDOW_MS, intervalMs);

/** The kinds that each account for at least a tenth of the losses. Other kinds are taken for unrelated work. */
export const mainKindsOf = (counts: LossCounts): LossKind[] =>
  LOSS_KINDS.filter((kind) => counts[kind] > 0 && counts[kind] >= totalOf(counts) / 10);

/**
 * Whether an alarm about these losses counts contents as ruined. A clean-up, a checkout or a build deletes and edits,
 * and replaces fewer files than it edits.
 */
export const isRuinous = (counts: LossCounts): boolean =>
  counts.ruined > STRAY_MAX ||
  mainKindsOf(counts).some((kind) => isLasting(kind) || (kind === "replaced" && counts.replaced > counts.edited));

/** Returns when the losses of `rounds[at]` expire: `plainMs` for ordinary losses, and `lastingMs` for lasting ones. */
export function endsOf(
  rounds: readonly Round[],
  at: number,
  timing: RoundTiming,
): { plainMs: number; lastingMs: number } {
  const { counts, snapshot } = rounds[at]!;
  const plainMs = plainEndOf(rounds, at, timing);
  if (!hasLasting(counts)) return { plainMs, lastingMs: plainMs };
  const newestMs = Math.max(...rounds.flatMap((each) => (hasLasting(each.counts) ? each.lastMs : [])));
  const pausedMs = newestMs + PAUSE_MS_MAX + 2 * timing.intervalMs;
  return { plainMs, lastingMs: Math.max(plainMs, Math.min(pausedMs, snapshot.timeMs + LASTING_MS_MAX)) };
}

function plainEndOf(rounds: readonly Round[], at: number, timing: RoundTiming): number {
  const round = rounds[at]!;
  const { counts, captures, lastMs } = round;
  // While reported damage continues, `LossTally.addRound` resets `captures` to 0. So a value of 2 means that a later
  // capture has found that the damage has stopped, and the round can expire now.
  if (isReported(round) && captures > 1) return 0;
  const next = rounds[at + 1];
  // If losses rise sharply in the next round, this round was the start of the same accident. Both expire together.
  const rises = (kind: LossKind): boolean =>
    counts[kind] > 0 && next!.counts[kind] > 2 * counts[kind] && isMany(next!.counts[kind], timing);
  if (next && isSoonAfter(round, next, timing) && LOSS_KINDS.some(rises)) return plainEndOf(rounds, at + 1, timing);
  if (captures > 1) return lastMs + WINDOW_MS;
  return lastMs + (isFew(totalOf(counts), timing) ? 2 * WINDOW_MS : UNSCHEDULED_MS + 2 * timing.intervalMs);
}

/**
 * The index of the round to merge into its predecessor, chosen so that the merged round spans the least time. Only
 * unreported rounds are merged, and never the newest. Undefined if there is no such pair.
 */
export function closestOf(rounds: readonly Round[], timing: RoundTiming): number | undefined {
  const costOf = (at: number): number => {
    const spanMs = rounds[at]!.lastMs - rounds[at - 1]!.snapshot.timeMs;
    // A merged round keeps only the older of the two snapshots. If the later round's losses can still open an alarm,
    // that alarm would offer the older snapshot, and restoring it would discard more work. So such a merge is a last
    // resort.
    const isRecent = plainEndOf(rounds, at, timing) > timing.nowMs;
    return isRecent && spanMs > WINDOW_MS / 2 ? spanMs + LASTING_MS_MAX : spanMs;
  };
  return [...rounds.keys()]
    .slice(1, -1)
    .filter((at) => !isReported(rounds[at]!) && !isReported(rounds[at - 1]!))
    .sort((left, right) => costOf(left) - costOf(right))[0];
}

export function join(round: Round, later: Omit<Round, "snapshot">): void {
  if (later.suffix && (!round.suffix || later.counts.ruined > round.counts.ruined)) round.suffix = later.suffix;
  for (const kind of LOSS_KINDS) round.counts[kind] += later.counts[kind];
  round.lostBytes += later.lostBytes;
  round.lastMs = later.lastMs;
  round.captures = later.captures;
  round.hitAgain = (round.hitAgain ?? 0) + (later.hitAgain ?? 0);
  if (later.continuesMs) round.continuesMs = Math.min(round.continuesMs ?? Infinity, later.continuesMs);
}
