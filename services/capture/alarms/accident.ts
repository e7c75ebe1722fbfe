/**
 * Decides whether a tree's recent file losses are an "accident": mass deletion or damage that opens an alarm. It also
 * picks the "good state", the snapshot from before the accident. A "round" is the losses that one capture has found.
 */

import type { AlarmScope } from "../../model/alarm-scope.js";
import { yieldIfDue } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import { type Evidence, LOSS_KINDS, type LossKind } from "../../model/damage.js";
import { commonTreeOf, isBelow, isWithin, parentOf } from "../../model/paths/path.js";
import { type Losses, openAlarmsIn, type Snapshot } from "../../model/snapshot.js";
import type { Suspects } from "../../monitoring/incidents/suspects.js";
import { globsOf } from "../../read/query/snapshot-scope.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import type { MoveDependencies } from "../verdicts/crossing-moves.js";
import { holdsFile, type MoveCandidate } from "../verdicts/move-candidates.js";
import { type AlarmLimits, LossCounter } from "./loss-counter.js";
import { restoreTreeOf } from "./restore-tree.js";
import {
  hasLasting,
  isReported,
  isRuinous,
  isSoonAfter,
  type LossCounts,
  mainKindsOf,
  STRAY_MAX,
  totalOf,
} from "./rounds.js";
import { isCreatedAfter, type LossTally } from "./tally.js";

/** Emptying or ruining a small tree opens an alarm only if the tree had at least this many files. */
export const EMPTIED_FILES_MIN = 10;
/** A tree with fewer files than `alarmFilesMin` opens an alarm if it has lost this percentage, most with evidence. */
const RUINED_PERCENT_MIN = 90;
/**
 * The good state is moved back to an earlier snapshot only if that snapshot has at least this fraction of the files
 * that the accident has lost. A snapshot that predates most of those files could not restore them.
 */
const HELD_SHARE_MIN = 0.9;
/** The most signs that an alarm names, with those of the alarms that it continues. */
const EVIDENCE_MAX = 16;

export interface Accident {
  readonly good: Snapshot;
  /** The snapshot from before the last capture that found losses. It may be the same as `good`. */
  readonly latest: Snapshot;
  readonly losses: Losses & { readonly isRuinous: boolean };
  readonly details: AlarmDetails;
}

/** The details of an alarm that are kept outside the manifest, as JSON. */
export interface AlarmDetails {
  readonly evidence: readonly Evidence[];
  /** The main kinds of the losses. A stored accident may lack them. */
  readonly kinds?: readonly LossKind[];
  /** The sizes of the lost files, added up. */
  readonly lostBytes: number;
  /** The tree with the losses (see `restoreTreeOf`), if it lies below that of the good state. */
  readonly tree?: string | undefined;
  /**
   * Set if `Accident.latest` is not the good state: the name of that snapshot, and how many of the lost files were
   * already lost when it was taken. That count leaves out files that the last capture has found damaged again.
   */
  readonly later?: { readonly snapshot: string; readonly lost: number } | undefined;
  /** The number of lost files that were created after the good state, if there are any. */
  readonly newer?: number | undefined;
  /** Set if it has the good state of an earlier alarm, whose files are still ruined. The counts leave those out. */
  readonly continues?: true;
}

export interface AssessedTree {
  readonly tally: LossTally;
  /** The number of files in the tree according to the history. Infinite if the walk covers only a part of the tree. */
  readonly files: number;
  readonly isGone: boolean;
  /** Whether the walk has covered the whole tree, and has found only directories and empty files. */
  readonly isEmpty: boolean;
}

type Archive = CaptureDependencies["archive"];

interface AccidentDependencies extends MoveDependencies {
  readonly alarms: {
    detailsOf(incident: string): Promise<AlarmDetails | undefined>;
    scopesAt(path: string): Promise<AlarmScope[]>;
    suspectsAmong(snapshots: readonly Snapshot[]): Promise<Suspects[]>;
  };
  readonly limits: AlarmLimits;
}

export async function accidentOf(
  dependencies: AccidentDependencies,
  { tally, files: stored, isGone, isEmpty }: AssessedTree,
  arrivals: Items<MoveCandidate>,
  signal: AbortSignal | undefined,
): Promise<Accident | undefined> {
  const { archive, alarms, limits } = dependencies;
  const { rounds } = tally;
  const top = rounds[0]!.snapshot.path;
  /** For each reported round, the tree that its alarm restores. */
  const restored: (string | undefined)[] = [];
  for (const [alarm] of rounds.map(({ snapshot }) => openAlarmsIn([snapshot])))
    restored.push(alarm && ((await alarms.detailsOf(alarm.incident))?.tree ?? top));
  // The history of a small tree may also have ruined copies and ransom notes by now.
  const mayBeRuined = stored < 3 * limits.alarmFilesMin && rounds.some(({ counts }) => hasLasting(counts));
  const lostMin = isGone ? 1 : Math.min(limits.alarmFilesMin, isEmpty || mayBeRuined ? EMPTIED_FILES_MIN : Infinity);
  if (tally.unreported < lostMin && restored.every((tree = top) => tree === top)) return undefined;
  const censuses = await censusesOf(archive, tally, limits, signal);
  const isAccident = ({ lost, files, counts, hasLostShare, directories }: LossCounter): boolean =>
    lost >= lostMin &&
    (isGone ||
      (isEmpty && lost === files) ||
      isRuined(counts, files, limits) ||
      hasLostShare ||
      directories.length > 0);
  let found = censuses.findLastIndex((each, at) => !isReported(rounds[at]!) && isAccident(each));
  if (found < 0)
    found = restored.findLastIndex((tree = top, at) => tree !== top && hasSpread(tally, censuses, at, tree));
  if (found < 0) return undefined;
  const treeSince = (from: number): string =>
    [...treesOf(censuses.slice(from), LOSS_KINDS), ...restored.slice(from), isGone || isEmpty ? top : undefined]
      .filter((each) => each !== undefined)
      .reduce(commonTreeOf);
  const suspects = await alarms.suspectsAmong(rounds.map(({ snapshot }) => snapshot));
  const markersOf = (at: number) => suspects.filter(({ snapshots }) => snapshots.includes(rounds[at]!.snapshot.id));
  /** A good state is never suspect. What a later round lacks, the alarm that has marked this one has counted. */
  const soundFrom = (from: number): number =>
    [...rounds.keys()].find((at) => at >= from && markersOf(at).length === 0) ?? from;
  // An earlier beginning can widen the tree, and a wider tree can hold yet earlier damage.
  let at = soundFrom(beginningOf(tally, censuses, found));
  let tree: string = top;
  for (let before = -1; at !== before; ) {
    before = at;
    // The tree includes the edits: the alarm counts them, and damage without evidence looks like an edit.
    tree = await restoreTreeOf(dependencies, rounds[at]!.snapshot, treeSince(Math.min(at, found)), arrivals, signal);
    if (at > 0) at = soundFrom(await firstDamageOf(archive, tally, censuses, at, tree));
  }
  const { files, lost, counts, deleted, evidence, ofRound, newer } = censuses[at]!;
  const since = rounds.slice(at).filter((each, index) => index === 0 || !isReported(each));
  const good = since[0]!.snapshot;
  const last = since.at(-1)!;
  const suffix = since.toSorted((left, right) => right.counts.ruined - left.counts.ruined)[0]!.suffix;
  const lostLast = ofRound.get(rounds.indexOf(last)) ?? 0;
  const later = { snapshot: last.snapshot.name, lost: lost - lostLast };
  // The later snapshot may be the only one that has the good contents of newer files.
  const hasNewer = censuses[rounds.indexOf(last)]!.lost > lostLast;
  const details = {
    evidence: evidence.map((each) => (each.kind === "NEW_SUFFIX" ? { ...each, suffix } : each)),
    lostBytes: since.reduce((sum, each) => sum + each.lostBytes, 0),
    tree: isBelow(tree, good.path) ? tree : undefined,
    kinds: mainKindsOf(counts),
    later: later.lost > 0 || hasNewer ? later : undefined,
    newer: newer || undefined,
  };
  const latest = details.later ? last.snapshot : good;
  const hasRuin = isRuinous(counts) || isRuinous(censuses[found]!.counts);
  const accident = { good, latest, losses: { files, deleted, rewritten: lost - deleted, isRuinous: hasRuin }, details };
  const markers = markersOf(at).map(({ incident }) => incident);
  const earlier = (markers.length > 0 ? await alarms.scopesAt(top) : []).find(
    (each) => each.good.path === top && markers.includes(each.incident),
  );
  return earlier ? continuing(accident, last.snapshot, earlier, await alarms.detailsOf(earlier.incident)) : accident;
}

/** Joins an accident to an earlier alarm whose ruined files are in all later states. `latest` is the newest of those. */
function continuing(
  { losses, details }: Accident,
  latest: Snapshot,
  { good, tree: earlierTree, kinds }: AlarmScope,
  earlier: AlarmDetails | undefined,
): Accident {
  const tree = commonTreeOf(earlierTree, details.tree ?? good.path);
  const isNew = (old: Evidence) =>
    !details.evidence.some(({ kind, suffix }) => kind === old.kind && suffix === old.suffix);
  return {
    good,
    latest,
    losses: { ...losses, isRuinous: true },
    details: {
      evidence: [...details.evidence, ...(earlier?.evidence.filter(isNew) ?? [])].slice(0, EVIDENCE_MAX),
      lostBytes: details.lostBytes + (earlier?.lostBytes ?? 0),
      tree: isBelow(tree, good.path) ? tree : undefined,
      kinds: LOSS_KINDS.filter((kind) => kinds.includes(kind) || details.kinds?.includes(kind)),
      later: { snapshot: latest.name, lost: 0 },
      continues: true,
    },
  };
}

function isRuined(counts: LossCounts, files: number, { alarmPercent }: AlarmLimits): boolean {
  const severe = totalOf(counts) - counts.edited;
  const lostMin = (files * Math.max(RUINED_PERCENT_MIN, alarmPercent)) / 100;
  return severe >= lostMin && 2 * (counts.ruined + counts.emptied) >= severe;
}

const treesOf = (censuses: readonly LossCounter[], kinds: readonly LossKind[]): string[] =>
  censuses.flatMap(({ trees }) => kinds.flatMap((kind) => trees[kind] ?? []));

/** Whether the alarm of a round is only left open: nine tenths of its losses are restored. */
function isUndone({ rounds }: LossTally, censuses: readonly LossCounter[], at: number): boolean {
  const round = rounds[at]!;
  return isReported(round) && totalOf(censuses[at]!.first) + (round.hitAgain ?? 0) < totalOf(round.counts) / 10;
}

/** Whether the damage of the reported round `at` has gone on outside of `tree`, which its alarm restores. */
function hasSpread(tally: LossTally, censuses: readonly LossCounter[], at: number, tree: string): boolean {
  const own = mainKindsOf(tally.rounds[at]!.counts);
  const isSame = (kind: LossKind) => kind === "ruined" || (tally.isRecent(at) && own.includes(kind));
  const later = censuses.filter((_, index) => index > at && !isReported(tally.rounds[index]!));
  return (
    !isUndone(tally, censuses, at) && treesOf(later, LOSS_KINDS.filter(isSame)).some((each) => !isWithin(each, tree))
  );
}

/**
 * The oldest round whose damage belongs to an accident in `tree` since the round `from`, whatever its kind: the
 * accident has hit its files again, its files were ruined just before, or a restore of `tree` would keep them damaged.
 */
async function firstDamageOf(
  archive: Archive,
  tally: LossTally,
  censuses: readonly LossCounter[],
  from: number,
  tree: string,
) {
  const { rounds } = tally;
  const continued = rounds.slice(from).map(({ continuesMs = Infinity }) => continuesMs);
  const damaged = new Set(continued.map((timeMs) => rounds.findIndex(({ lastMs }) => lastMs >= timeMs)));
  for (const [at, round] of rounds.entries()) {
    // The alarm may open long after the accident began, so the time is also measured from that beginning.
    const isJustBefore = tally.isRecent(at) || isSoonAfter(round, rounds[from]!, tally.timing);
    if (!isReported(round) && isJustBefore && censuses[at]!.trees.ruined !== undefined) damaged.add(at);
  }
  for await (const head of archive.headsIn(tree)) {
    await yieldIfDue();
    const loss = tally.lossAt(head.path, head);
    if (loss && tally.isDamage(loss, head)) damaged.add(loss.round);
  }
  return rounds.findIndex((_, at) => at === from || (damaged.has(at) && !isUndone(tally, censuses, at)));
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
    if (!shared.some((kind) => census.first[kind] > 0 || (isReported(round) && round.hitAgain))) return false;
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
    const trees = loss && censuses[loss.round]?.trees;
    if (trees) trees[loss.kind] = commonTreeOf(trees[loss.kind] ?? parentOf(head.path), head.path);
    for (const [at, census] of censuses.entries()) {
      const isLostSince = loss && (loss.round === at || (loss.round > at && !isReported(rounds[loss.round]!)));
      if (loss ? loss.firstRound > at : isCreatedAfter(head, rounds[at]!.snapshot)) census.newer += isLostSince ? 1 : 0;
      else if (isLostSince) census.add(head.path, loss, loss.round === at);
      else if (holdsFile(head) && !(loss?.isPending && isReported(rounds[loss.round]!)))
        census.add(head.path, undefined, false);
    }
  }
  for (const census of censuses) census.end();
  return censuses;
}
