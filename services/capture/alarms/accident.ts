/**
 * Decides whether a tree's recent file losses are an "accident": mass deletion or damage that opens an alarm. It also
 * picks the "good state", the snapshot from before the accident. A "round" is the losses that one capture has found.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import type { Evidence } from "../../model/damage.js";
import type { Losses, Snapshot } from "../../model/snapshot.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import { type AlarmLimits, LossCounter } from "./loss-counter.js";
import { holdsFile } from "./move-candidates.js";
import { isReported, mainKindsOf, totalOf } from "./rounds.js";
import { isCreatedAfter, type LossTally } from "./tally.js";

/** Emptying a tree opens an alarm only if the tree had at least this many files. */
export const EMPTIED_FILES_MIN = 10;
/**
 * The largest number of lost files that are treated as stray losses, unrelated to an accident that comes much later.
 */
export const STRAY_MAX = 2;
/**
 * The good state is moved back to an earlier snapshot only if that snapshot has at least this fraction of the files
 * that the accident has lost. A snapshot that predates most of those files could not restore them.
 */
const HELD_SHARE_MIN = 0.9;

export interface Accident {
  readonly good: Snapshot;
  /** The snapshot from before the last capture that found losses. It may be the same as `good`. */
  readonly latest: Snapshot;
  readonly losses: Losses;
  readonly details: AlarmDetails;
}

/** The details of an alarm that are kept outside the manifest, as JSON. */
export interface AlarmDetails {
  readonly evidence: readonly Evidence[];
  /** The sizes of the lost files, added up. */
  readonly lostBytes: number;
  /**
   * Set if `Accident.latest` is not the good state: the name of that snapshot, and how many of the lost files were
   * already lost when it was taken.
   */
  readonly later?: { readonly snapshot: string; readonly lost: number } | undefined;
}

export interface AssessedTree {
  readonly tally: LossTally;
  readonly isGone: boolean;
  /** Whether the walk has covered the whole tree, and has found only directories and empty files. */
  readonly isEmpty: boolean;
}

type Archive = CaptureDependencies["archive"];

export async function accidentOf(
  archive: Archive,
  { tally, isGone, isEmpty }: AssessedTree,
  limits: AlarmLimits,
  signal: AbortSignal | undefined,
): Promise<Accident | undefined> {
  const { rounds } = tally;
  const lostMin = isGone ? 1 : Math.min(limits.alarmFilesMin, isEmpty ? EMPTIED_FILES_MIN : Infinity);
  if (tally.unreported < lostMin) return undefined;
  const censuses = await censusesOf(archive, tally, limits, signal);
  const isAccident = ({ lost, files, hasLostShare, directories }: LossCounter): boolean =>
    lost >= lostMin && (isGone || (isEmpty && lost === files) || hasLostShare || directories.length > 0);
  const found = censuses.findLastIndex((each, at) => !isReported(rounds[at]!) && isAccident(each));
  if (found < 0) return undefined;
  const at = beginningOf(tally, censuses, found);
  const { files, lost, deleted, evidence } = censuses[at]!;
  const since = rounds.slice(at).filter((each, index) => index === 0 || !isReported(each));
  const good = since[0]!.snapshot;
  const last = since.at(-1)!;
  const suffix = since.findLast((each) => each.suffix)?.suffix ?? "";
  const later = { snapshot: last.snapshot.name, lost: lost - censuses[rounds.indexOf(last)]!.lost };
  const details = {
    evidence: evidence.map((each) => (each.kind === "NEW_SUFFIX" ? { ...each, suffix } : each)),
    lostBytes: since.reduce((sum, each) => sum + each.lostBytes, 0),
    later: later.lost > 0 ? later : undefined,
  };
  const latest = details.later ? last.snapshot : good;
  return { good, latest, losses: { files, deleted, rewritten: lost - deleted }, details };
}

/**
 * Returns the index of the round in which the accident began. `found` is the newest round whose counter exceeds an
 * alarm threshold. The damage may have started slowly before it, so this picks the oldest round with the same kinds of
 * loss.
 */
function beginningOf(tally: LossTally, censuses: readonly LossCounter[], found: number): number {
  const { counts, lost, hasLostShare } = censuses[found]!;
  const kinds = mainKindsOf(hasLostShare ? counts : { ...counts, edited: 0 });
  return censuses.findIndex((census, at) => {
    if (at === found) return true;
    const round = tally.rounds[at]!;
    const shared = isReported(round) ? mainKindsOf(round.counts).filter((kind) => kinds.includes(kind)) : kinds;
    if (!shared.some((kind) => census.first[kind] > 0 || tally.repeated.has(round))) return false;
    const earlier = shared.reduce((sum, kind) => sum + census.counts[kind] - counts[kind], 0);
    const isStray = !isReported(round) && !tally.isRecent(at) && tally.isRecent(found) && earlier <= STRAY_MAX;
    return !isStray && census.lost - totalOf(census.first) >= HELD_SHARE_MIN * lost;
  });
}

/**
 * Returns one counter for each round. The counter has the round's own losses, plus those of later rounds that no alarm
 * has reported. Counting takes one pass over the head tables, and reads no revision record.
 */
async function censusesOf(archive: Archive, tally: LossTally, limits: AlarmLimits, signal: AbortSignal | undefined) {
  const { rounds } = tally;
  const { snapshot: newest } = rounds.at(-1)!;
  const globs = globsOf(newest);
  const censuses = rounds.map(() => new LossCounter(newest.path, limits));
  // The head tables list the newest compacted revision of each path. Taking a round's snapshot has compacted the
  // journals, so after this refresh the tables list every file that the round has lost.
  await archive.refresh();
  for await (const head of archive.headsIn(newest.path)) {
    await yieldIfDue();
    signal?.throwIfAborted();
    const loss = tally.lossAt(head.path, head);
    if ((!loss && !holdsFile(head)) || !(await globs.selects(head.path))) continue;
    for (const [at, census] of censuses.entries()) {
      if (loss ? loss.firstRound > at : isCreatedAfter(head, rounds[at]!.snapshot)) continue;
      if (loss && (loss.round === at || (loss.round > at && !isReported(rounds[loss.round]!))))
        census.add(head.path, loss, loss.round === at);
      else if (holdsFile(head) && !(loss?.isPending && isReported(rounds[loss.round]!)))
        census.add(head.path, undefined, false);
    }
  }
  for (const census of censuses) census.end();
  return censuses;
}
