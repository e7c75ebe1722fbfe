/**
 * Terms: a path's "head" is the index entry for its newest change, and is a tombstone if the path is deleted. When a
 * tombstone expires, the path is "forgotten": its whole history is removed. `dueMs` is the time at which retention must
 * check a path again.
 */

import { type FilePath, isWithin } from "../../model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { fromRow, revisionOf } from "../heads/entry.js";
import { forgetMsOf, hasTombstoneExpired } from "../manifest/deleted.js";
import { freesAny, mayExpire } from "../manifest/due.js";
import type { ListedPack, Manifest, PackTally } from "../manifest/manifest.js";
import { manifestAt } from "../manifest/path-manifest.js";
import { NEWEST_KEPT, nextExpiryMsOf, policyOf } from "../manifest/policy.js";
import { needsDeleted } from "../manifest/snapshot-retention.js";
import type { Throttle } from "../packs/throttle.js";
import { MinorChanges } from "./minor-changes.js";
import { expiredWithMove, livesOn, MoveLinks, withAllTimes } from "./move-links.js";
import {
  type ExpiredChange,
  isKeptFromRetention,
  lifetimesOf,
  packedPath,
  type RevisionRange,
  revisionsIn,
} from "./retention.js";
import { UnreadableDeltas } from "./unreadable-deltas.js";

/** About how many expired changes a plan caches. Other paths are evaluated again when their pack is rewritten. */
const REMEMBERED_MAX = 200_000;
/** A path with changes in a damaged pack is checked again after this time. */
const RETRY_MS = 24 * 3_600_000;

/** The number and size of the expired changes in each pack, by pack name. */
export type Tallies = Map<string, PackTally>;

export function sumOf(tallies: readonly (PackTally | undefined)[]): PackTally | undefined {
  return tallies.reduce((sum, each) => {
    if (!sum || !each) return sum ?? each;
    const changes = sum.changes + each.changes;
    const sizeBytes = sum.sizeBytes + each.sizeBytes;
    return { changes, sizeBytes, atMs: Math.max(sum.atMs, each.atMs) };
  }, undefined);
}

export function addTo(tallies: Tallies, { pack, sizeBytes }: ExpiredChange, atMs: number): void {
  tallies.set(pack, sumOf([tallies.get(pack), { changes: 1, sizeBytes, atMs }])!);
}

interface Verdict {
  readonly expired: readonly ExpiredChange[];
  readonly dueMs: number;
  /** How many revisions of the path the packs hold. */
  readonly revisions: number;
}

/**
 * Determines which packed changes in `tree` the policies, pins and holds of `manifest` do not keep at `nowMs`.
 * Read-only. Apart from a bounded cache, it holds one path in memory at a time.
 */
export class RetentionPlan {
  /** What `survey` has found. */
  readonly tallies: Tallies = new Map();
  revisionsSeen = 0;
  isSurveyed = false;
  /** Whether `schedule` has found an expired tombstone. */
  hasMetExpiredTombstone = false;
  private readonly remembered = new Map<FilePath, readonly ExpiredChange[]>();
  private rememberedCount = 0;
  private readonly unreadableDeltas: UnreadableDeltas;
  private readonly moveLinks: MoveLinks;

  constructor(
    private readonly dependencies: HistoryDependencies,
    readonly manifest: Manifest,
    readonly tree: string,
    readonly nowMs: number,
    readonly throttle: Throttle,
  ) {
    this.unreadableDeltas = new UnreadableDeltas(dependencies);
    this.moveLinks = new MoveLinks(dependencies, manifest, throttle);
  }

  /** Evaluates every path of the tree, and fills `tallies`. */
  async survey(onExpired?: (change: ExpiredChange) => void): Promise<void> {
    const { dependencies, manifest, tree, throttle } = this;
    const count = ({ expired, revisions }: Verdict): void => {
      this.revisionsSeen += revisions;
      for (const change of expired) {
        addTo(this.tallies, change, this.nowMs);
        onExpired?.(change);
      }
    };
    const isCounted = tree === "" && manifest.packs.every(({ counts }) => counts);
    // `revisionsSeen` needs the number of revisions. If the manifest has totals (`isCounted`), those are used.
    // Otherwise a path's packs are read to count, unless its head is revision 1 or 2. Retention always keeps two
    // revisions, so such a path has lost none, and the head's number is the count.
    for await (const rows of dependencies.archive.tables.rowsWithin(manifest, tree, "", { throttle }))
      for (const row of rows)
        if (revisionOf(row) > NEWEST_KEPT) count(await this.judge(fromRow(row), !isCounted));
        else this.revisionsSeen += revisionOf(row);
    if (isCounted) this.revisionsSeen = manifest.packs.reduce((sum, { counts }) => sum + counts!.revisions, 0);
    this.isSurveyed = true;
  }

  /** Evaluates one path. Its packs are read only if a revision may have expired, or if `mustCount` is set. */
  async judge(head: HeadEntry, mustCount = false, packs = this.manifest): Promise<Verdict> {
    if (!mustCount && !mayExpire(this.policyOf(head.path), head))
      return { expired: [], dueMs: NEVER_MS, revisions: head.revision };
    const { ranges, isWhole } = await packedPath(this.dependencies, packs, head.path, head, this.throttle);
    const verdict = await this.verdictOf(packs, head.path, ranges);
    return isWhole ? verdict : { ...verdict, dueMs: Math.min(verdict.dueMs, this.nowMs + RETRY_MS) };
  }

  /**
   * As `judge`, but also handles tombstones, for the background scan. A deleted path is due no later than the expiry of
   * its tombstone. After that expiry, all its changes count as expired.
   */
  async schedule(head: HeadEntry): Promise<Omit<Verdict, "revisions">> {
    const { nowMs } = this;
    const forgetMs = forgetMsOf(this.policyOf(head.path), head);
    const lapsed = await this.lapsedChangesOf(head);
    if (!lapsed) {
      const { expired, dueMs } = await this.judge(head);
      // If `forgetMs` has passed, a pin, hold or snapshot is protecting the path. No recheck is scheduled for that,
      // since removing the protection makes the path due.
      return { expired, dueMs: forgetMs > nowMs ? Math.min(dueMs, forgetMs) : dueMs };
    }
    // The tombstone has expired, but forgetting may be put off: the path may have been in use recently, or its pack may
    // not be worth rewriting yet. So schedule another check. The pause equals the time since the expiry, within limits,
    // which gives an exponential backoff.
    const pauseMs = Math.min(RETRY_MS, Math.max(this.dependencies.limits.compactMs, nowMs - forgetMs));
    if (await this.isStillNeeded(head)) {
      const { expired, dueMs } = await this.judge(head);
      // Check again after the pause. No event makes this path due when the reason for keeping it ends, that is, when
      // the target of its move expires or a missing pack is restored.
      return { expired, dueMs: Math.min(dueMs, nowMs + pauseMs) };
    }
    this.hasMetExpiredTombstone = true;
    return { expired: lapsed, dueMs: nowMs + pauseMs };
  }

  /** Whether a path with an expired tombstone must stay, as the source of a move or as a possible delta base. */
  async isStillNeeded(head: HeadEntry): Promise<boolean> {
    const { dependencies, manifest, throttle } = this;
    return (await livesOn(dependencies, head)) || (await this.unreadableDeltas.mayNeed(manifest, head, throttle));
  }

  /** All packed changes of a deleted path that may be forgotten; undefined for any other path. */
  async lapsedChangesOf(head: HeadEntry): Promise<ExpiredChange[] | undefined> {
    const { dependencies, throttle } = this;
    const { manifests } = dependencies.archive;
    if (!(await hasTombstoneExpired(manifests, this.manifest, head, this.nowMs))) return undefined;
    const manifest = await manifestAt(manifests, this.manifest, head.path);
    const { ranges } = await packedPath(dependencies, manifest, head.path, head, throttle);
    const changes = lifetimesOf(manifest, head.path, ranges);
    return needsDeleted(manifest, changes) ? undefined : changes;
  }

  /** The expired changes of some packs of `now`, which is the plan's manifest or a later one. */
  async expiredIn(now: Manifest, sources: readonly ListedPack[]): Promise<ExpiredChange[]> {
    const { packs } = this.dependencies.archive;
    const names = new Set(sources.map(({ name }) => name));
    const paths = new Set<FilePath>();
    const remembersAll = this.isSurveyed && this.rememberedCount < REMEMBERED_MAX;
    if (remembersAll) for (const path of this.remembered.keys()) paths.add(path);
    else
      for (const source of sources)
        for await (const { path } of packs.storedPaths(source, { throttle: this.throttle }))
          if (isWithin(path, this.tree)) paths.add(path);
    const expired: ExpiredChange[] = [];
    // Sort the paths that need a lookup, so that each block of the head tables and packs is read only once.
    for (const path of remembersAll ? paths : [...paths].sort())
      for (const change of this.remembered.get(path) ?? (await this.expiredAt(now, path)))
        if (names.has(change.pack)) expired.push(change);
    return expired;
  }

  /** Updates the plan after a pack was rewritten, with all its changes, to rebase its deltas. */
  rename(name: string, successor: string): void {
    const tally = this.tallies.get(name);
    if (tally) this.tallies.set(successor, tally);
    for (const [path, expired] of this.remembered)
      if (expired.some(({ pack }) => pack === name))
        this.remembered.set(
          path,
          expired.map((each) => (each.pack === name ? { ...each, pack: successor } : each)),
        );
  }

  /** What has expired in a pack: exactly after a survey, and otherwise by the manifest's estimate. */
  tallyOf({ name, expired }: ListedPack): PackTally | undefined {
    if (this.isSurveyed) return this.tallies.get(name);
    return expired && expired.atMs <= this.nowMs ? expired : undefined;
  }

  /**
   * Whether this plan finds every expired change that the manifest `now` has counted in a pack's estimate. If so, the
   * plan's result may replace that estimate.
   */
  covers(now: Manifest, { expired }: ListedPack): boolean {
    return this.tree === "" && (expired?.atMs ?? 0) <= this.nowMs && !freesAny(this.manifest, now);
  }

  private async expiredAt(now: Manifest, path: FilePath): Promise<readonly ExpiredChange[]> {
    const { dependencies, throttle } = this;
    const head = now.heads && (await dependencies.archive.tables.find(now, path));
    if (head) return (await this.judge(head, false, now)).expired;
    const { ranges } = await packedPath(dependencies, now, path, undefined, throttle);
    return (await this.verdictOf(now, path, ranges)).expired;
  }

  /**
   * The policy of `path`. Undefined (keep everything) while `sharing` lists unpacked journals of format 1, since their
   * records may refer to the content of any packed revision.
   */
  private policyOf(path: FilePath) {
    return this.manifest.sharing.length > 0 ? undefined : policyOf(this.manifest.policies, path);
  }

  private async verdictOf(packs: Manifest, path: FilePath, ranges: readonly RevisionRange[]): Promise<Verdict> {
    const revisions = revisionsIn(ranges.filter(({ pack }) => pack));
    const policy = this.policyOf(path);
    if (!policy) return { expired: [], dueMs: NEVER_MS, revisions };
    const manifest = await manifestAt(this.dependencies.archive.manifests, this.manifest, path);
    const lifetimes = lifetimesOf(manifest, path, ranges);
    const times = withAllTimes(lifetimes, ranges);
    const minor = new MinorChanges(policy, times, ranges, this.nowMs);
    const unprotected = minor
      .among(expiredWithMove(policy, lifetimes, ranges, this.nowMs))
      .filter((change) => !isKeptFromRetention(manifest, change));
    const deltaBases = await this.unreadableDeltas.basesAmong(packs, unprotected);
    const links = await this.moveLinks.pinnedAmong(packs, unprotected, ranges);
    const expired = unprotected.filter((change) => !deltaBases.has(change) && !links.has(change));
    if (expired.length > 0 && this.rememberedCount < REMEMBERED_MAX) {
      this.remembered.set(path, expired);
      this.rememberedCount += expired.length;
    }
    const retryMs = deltaBases.size + links.size > 0 ? this.nowMs + RETRY_MS : NEVER_MS;
    const expiryMs = nextExpiryMsOf(policy, times, this.nowMs);
    return { expired, dueMs: Math.min(retryMs, expiryMs, minor.nextExpiryMs), revisions };
  }
}
