import { setTimeout as sleep } from "node:timers/promises";
import {
  ArgumentInvalidError,
  BackupVersionError,
  LimitExceededError,
  SnapshotNotFoundError,
} from "../errors/index.js";
import type { FilePath, PathHash } from "../model/path.js";
import type { Snapshot } from "../model/snapshot.js";
import { tightHeap } from "../model/tight-heap.js";
import { firstPolicies, isFromFormat1, upgrade } from "../old-formats/upgrade-to-2.js";
import { upgradeTo3 } from "../old-formats/upgrade-to-3.js";
import { RevisionRemovedError } from "../read/query/removed.js";
import { membersOf } from "../storage/journal/members.js";
import { gapAt, NEVER_MS } from "../storage/journal/packed.js";
import { openFormat } from "../storage/protocol/format.js";
import { Maintenance } from "./compaction/maintenance.js";
import type { CopyOf } from "./compaction/rewrite.js";
import { Barrier } from "./coordination/barrier.js";
import { isOldest, olderMember } from "./coordination/members.js";
import { Retirement } from "./coordination/retirement.js";
import { Deferral } from "./deferral.js";
import type { FetchPack, HistoryDependencies } from "./dependencies.js";
import { forgetsAny } from "./manifest/deleted.js";
import type { Counts } from "./manifest/manifest.js";
import type { Manifests } from "./manifest/manifests.js";
import type { Policy } from "./manifest/policy.js";
import type { Packs } from "./packs/packs.js";
import { Purge, type Purged } from "./purge/purge.js";
import type { PurgeTarget } from "./purge/selection.js";
import { BackgroundRetention } from "./retention/background.js";
import { isCarried } from "./retention/carried-policies.js";
import { livesOn } from "./retention/move-links.js";
import type { RetentionPlan } from "./retention/plan.js";
import { Removals, type RemovedRun } from "./retention/removals.js";
import { Snapshots } from "./snapshots/snapshots.js";
import { type Aside, Turns } from "./turns.js";
import { type Usage, usageOf } from "./usage.js";

/** Each change of the manifest writes all of these. */
const POLICIES_MAX = 1000;
const PINS_MAX = 10_000;
/** While retirement or retention is behind, the next run follows after so many heartbeats: the time to note a barrier. */
const BEHIND_BEATS = 5;
/** A purge waits this many times `incarnationDeadMs` for a barrier: a dead replica holds it until it is closed. */
const PURGE_WAIT_FACTOR = 3;

export interface RetentionRequest {
  /** The file or tree; "" is the whole volume. */
  readonly path: FilePath | "";
  readonly dryRun: boolean;
  /** For a dry run: policies to try in the place of the volume's. */
  readonly policies?: readonly Policy[] | undefined;
  /** Agrees that the clock is right after a jump. A dry run only supposes it. */
  readonly trustsClock?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface Retained {
  readonly revisionsSeen: number;
  readonly revisionsRemoved: number;
  readonly pathsForgotten: number;
  /** The sizes of the removed revisions, added up. */
  readonly bytesRemoved: number;
  /** By how much the packs have shrunk; 0 in a dry run. */
  readonly bytesFreed: number;
  /** Runs of consecutive revisions, by path and oldest first. */
  readonly removed: readonly RemovedRun[];
  /** There were more runs than `removed` lists. */
  readonly isCut: boolean;
}

/** Keeps the history small: compaction and retention, and the policies, pins and holds that steer them. */
export class History {
  readonly deferral = new Deferral();
  readonly manifests: Manifests;
  readonly packs: Packs;
  readonly barrier: Barrier;
  readonly retirement: Retirement;
  readonly snapshotting: Snapshots;
  /** Set where there is a mirror. */
  fetchPack: FetchPack | undefined;
  private readonly turns = new Turns();
  private readonly damaged = new Set<string>();
  private readonly counted = new Map<string, Counts>();
  /** By the monotonic clock: when an older version was last seen, or this replica began. */
  private readonly olderMs = { 2: performance.now(), 3: performance.now() };
  private readonly retention = new BackgroundRetention({
    isWaiting: () => this.turns.size > 1,
    isRepeating: () => this.snapshotting.instants.isRepeating,
  });

  constructor(private readonly dependencies: HistoryDependencies) {
    ({ manifests: this.manifests, packs: this.packs } = dependencies.archive);
    this.barrier = new Barrier(dependencies);
    this.retirement = new Retirement(dependencies, this.barrier);
    this.snapshotting = new Snapshots(dependencies, this.barrier, {
      upgrade: (signal) => this.upgrade(signal),
      compact: async (signal) => {
        // It packs the large files of the capture before it.
        using _tight = tightHeap();
        await this.maintain(signal, (run) => run.compact());
      },
    });
  }

  async policies(): Promise<readonly Policy[]> {
    const { name, manifest } = await this.manifests.current();
    return name ? manifest.policies : await firstPolicies(this.dependencies.volume);
  }

  /** Replaces the policies in one step. `change` may be called more than once. */
  async setPolicies(change: (now: readonly Policy[]) => readonly Policy[]): Promise<readonly Policy[]> {
    // An older version would drop that rule, and knows no offers.
    if (!this.dependencies.batons.cold.isOn && forgetsAny(change(await this.policies()))) await this.upgrade();
    await upgrade(this.dependencies);
    let policies: readonly Policy[] = [];
    await this.manifests.update((manifest) => {
      policies = change(manifest.policies);
      if (policies.filter((policy) => !isCarried(policy)).length > POLICIES_MAX)
        throw new LimitExceededError({ field: "policy", limit: `${POLICIES_MAX} policies on one volume` });
      return { ...manifest, policies };
    });
    return policies;
  }

  /** Oldest first. */
  async snapshots(): Promise<readonly Snapshot[]> {
    return (await this.manifests.current()).manifest.snapshots ?? [];
  }

  async pinsOf(path: FilePath): Promise<ReadonlySet<number>> {
    const { pins } = (await this.manifests.current()).manifest;
    return new Set(pins.filter((pin) => pin.path === path).map(({ revision }) => revision));
  }

  /** Pins or unpins a revision that the path has had, durably (H4). False if it was so already. */
  async pin(path: FilePath, revision: number, isPinned: boolean): Promise<boolean> {
    if (!isPinned && !(await this.manifests.current()).name) return false;
    await upgrade(this.dependencies);
    return await this.manifests.update(async (manifest) => {
      const others = manifest.pins.filter((pin) => pin.path !== path || pin.revision !== revision);
      if (isPinned === others.length < manifest.pins.length) return undefined;
      if (!isPinned) return { ...manifest, pins: others };
      const gap = gapAt(await this.dependencies.archive.gapsOf(path), revision);
      if (gap) throw new RevisionRemovedError(path, gap, revision);
      // The path was forgotten since the caller has looked. The pin would wait for a revision of the next file.
      if (manifest.erasures && !(await this.dependencies.batons.look(path)))
        throw new BackupVersionError({ path, revision });
      if (others.length >= PINS_MAX)
        throw new LimitExceededError({ field: "pinned", limit: `${PINS_MAX} pinned revisions on one volume` });
      return { ...manifest, pins: [...others, { path, revision }] };
    });
  }

  /**
   * Keeps all that a file or tree has held since a time, or holds in a snapshot, until `release`, or until this incarnation
   * is long over. Throws SnapshotNotFoundError if nothing has kept the revisions of that snapshot so far.
   */
  async hold(id: string, path: FilePath | "", since: number | Snapshot): Promise<void> {
    // Such a volume has no policy, and a restore must not upgrade it.
    if (!(await this.manifests.current()).name && (await isFromFormat1(this.dependencies.volume))) return;
    await upgrade(this.dependencies);
    const kept = typeof since === "number" ? { timeMs: since } : { timeMs: NEVER_MS, generation: since.generation };
    const hold = { id, path, ...kept, incarnation: this.dependencies.incarnation.id, takenMs: Date.now() };
    await this.manifests.update((now) => {
      const others = now.holds.filter((each) => each.id !== id);
      const isNew = others.length === now.holds.length;
      if (isNew && typeof since !== "number" && !now.snapshots?.some((each) => each.id === since.id))
        throw new SnapshotNotFoundError(since);
      return { ...now, holds: [...others, hold] };
    });
  }

  async release(id: string): Promise<void> {
    if ((await this.manifests.current()).manifest.holds.some((each) => each.id === id))
      await this.manifests.update((now) => ({ ...now, holds: now.holds.filter((each) => each.id !== id) }));
  }

  /** By how much a jump of the clock holds back retention. */
  get heldMs(): number {
    return this.dependencies.time.heldMs;
  }

  usage(): Promise<Usage> {
    return usageOf(this.dependencies, this.counted);
  }

  /** The part of `usage` for which no pack is read. */
  async sizes(): Promise<Pick<Usage, "logicalBytes" | "storedBytes">> {
    const { logicalBytes, storedBytes } = await usageOf(this.dependencies);
    return { logicalBytes, storedBytes };
  }

  /** Packs all that is resolved, and merges packs. Removes no revision. */
  compact({ mergeAll = false, signal }: { mergeAll?: boolean; signal?: AbortSignal } = {}): Promise<void> {
    return this.maintain(signal, async (run) => {
      await this.barrier.seal();
      await this.pack(run, signal);
      await run.withRetries(() => run.shrink(undefined, mergeAll));
      if (mergeAll) await run.withRetries(() => run.tendTables(true));
    });
  }

  /** Makes the head tables anew from the packs (writers/build.ts). */
  buildHeads({
    acceptsLoss = false,
    signal,
  }: {
    acceptsLoss?: boolean;
    signal?: AbortSignal | undefined;
  } = {}): Promise<void> {
    return this.maintain(signal, (run) => run.buildHeads(acceptsLoss));
  }

  /**
   * Packs what other replicas have changed since their checkpoints, so that a prune sees it. A failure only warns: a
   * prune must still empty a full volume, and work beside a replica that hangs.
   */
  async catchUp(signal: AbortSignal): Promise<void> {
    const { volume, batons, warn } = this.dependencies;
    if (!batons.cold.isOn || (await membersOf(volume)).length < 2) return;
    await this.settle(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      warn("a prune goes on without the latest changes of other replicas", error);
    });
  }

  /** Packs all that is resolved, then removes what the policies do not keep, or only says what that is. */
  async applyRetention({ path, dryRun, policies, trustsClock, signal }: RetentionRequest): Promise<Retained> {
    // A look must not upgrade the volume, which cannot be undone.
    if (dryRun && (await openFormat(this.dependencies.volume)).version === 1) {
      if (!policies) return retained(0, new Removals(), 0);
      const problem =
        "cannot be tried on a volume of format 1. `safefile prune` without a policy removes nothing and upgrades the volume, which version 0.1 then refuses";
      throw new ArgumentInvalidError({ field: "policies", problem });
    }
    const { time } = this.dependencies;
    if (trustsClock && !dryRun) await time.look(true);
    return await this.maintain(signal, async (run) => {
      if (!dryRun)
        run.mayExpire(path, async () => {
          const plan = await run.plan(path);
          await run.survey(plan);
          await run.shrink(plan, true);
          await run.forget(path);
        });
      await this.barrier.seal();
      await this.pack(run, signal);
      // On a full volume, the rest of retention may make the room that forgetting lacks.
      const [forgotten] = await Promise.allSettled([dryRun || run.forget(path)]);
      const done = await run.withRetries(async () => {
        const plan = await run.plan(path, dryRun ? policies : undefined, trustsClock && dryRun ? time.heldMs : 0);
        const found = new Removals();
        const lapsed = dryRun ? await run.under(plan.manifest, this.findLapsed(plan, found)) : undefined;
        await run.survey(plan, lapsed && ((change) => lapsed.has(change.path) || found.add(change)));
        const seen = plan.revisionsSeen + run.removed.revisions;
        if (dryRun) return retained(seen, found, 0);
        await run.shrink(plan, true);
        if (path === "") await run.tendTables(true);
        return retained(seen, run.removed, run.bytesFreed);
      });
      if (forgotten.status === "rejected") throw forgotten.reason;
      return done;
    });
  }

  /** For a dry run: adds all revisions of the deleted paths whose time is over, and returns those paths. */
  private async findLapsed(plan: RetentionPlan, found: Removals): Promise<ReadonlySet<FilePath>> {
    const { manifest, tree } = plan;
    const paths = new Set<FilePath>();
    if (forgetsAny(manifest.policies))
      for await (const head of this.dependencies.archive.tables.within(manifest, tree)) {
        const changes = await plan.lapsedChangesOf(head);
        if (!changes || (await livesOn(this.dependencies, head))) continue;
        paths.add(head.path);
        found.addPaths(changes);
      }
    return paths;
  }

  /** Removes revisions from every file of the store, or only says what that would do. */
  async purge({
    dryRun,
    signal,
    ...target
  }: PurgeTarget & Pick<RetentionRequest, "dryRun" | "signal">): Promise<Purged> {
    const { volume, batons } = this.dependencies;
    if (dryRun && (await openFormat(volume)).version === 1) {
      const problem = "is not possible on a volume of format 1. `safefile prune` upgrades it, and removes nothing";
      throw new ArgumentInvalidError({ field: "dry_run", problem });
    }
    if (!dryRun) await this.upgrade(signal);
    return await this.maintain(signal, async (run, aside) => {
      const settle = async (): Promise<void> => {
        if (batons.cold.isOn) return await aside(() => this.settle(signal));
        // Older versions refuse a manifest with a barrier.
        await this.barrier.seal();
        await run.compact();
      };
      const retire = (hashes: readonly PathHash[]) => aside(() => this.retire(hashes, signal));
      const purge = new Purge(this.dependencies, run, { settle, retire }, target);
      return await (dryRun ? purge.plan() : purge.carryOut());
    });
  }

  /** Writes a pack anew, with copies in the place of damaged contents. Throws PackDamagedError if it would only lose records. */
  repack(name: string, copyOf: CopyOf, signal?: AbortSignal): Promise<{ repaired: number; lost: number }> {
    return this.maintain(signal, (run) =>
      run.withRetries(
        () => run.repack(name, copyOf),
        (error) => error,
      ),
    );
  }

  /** Tends the history every `compactMs` until `signal` is aborted. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        const { compactMs, heartbeatMs } = this.dependencies.limits;
        const isBehind = this.retirement.isBehind || this.retention.isBehind;
        await sleep(isBehind ? Math.min(compactMs, BEHIND_BEATS * heartbeatMs) : compactMs, undefined, {
          signal,
          ref: false,
        });
        await this.deferral.passed(heartbeatMs, signal);
        await this.tend(signal);
      } catch (error) {
        if (!signal.aborted) this.dependencies.warn("compaction failed; it is tried again", error);
      }
    }
  }

  /** One run in the background. Every replica seals its segment, and the oldest does the rest. */
  async tend(signal?: AbortSignal): Promise<void> {
    const { volume, incarnation, archive, limits } = this.dependencies;
    this.retention.isBehind = false;
    if (!(await this.manifests.current()).name && !(await this.isUpgradeDue(2))) return;
    const isUpgradeDue = !this.dependencies.batons.cold.isOn && (await this.isUpgradeDue(3));
    await this.barrier.seal();
    // Only the replica that has met a damaged table knows of it.
    const hasMetDamage = archive.tables.damageIn(this.manifests.known.manifest).length > 0;
    if (!hasMetDamage && !(await isOldest(volume, incarnation.id, limits.incarnationDeadMs))) {
      // The round of a call that is under way belongs to that call.
      if (this.turns.size === 0) this.retirement.abandon();
      return;
    }
    await this.maintain(signal, async (run) => {
      run.mayExpire("", async () => {
        const plan = await run.plan("");
        await run.findExpired(plan);
        await run.shrink(plan, false);
        await run.forget("");
      });
      // Retention is tried after a failure, too: on a volume that is nearly full it may make the room.
      const [compacted] = await Promise.allSettled([this.pack(run, signal)]);
      await this.retention.apply(run);
      if (compacted.status === "rejected") throw compacted.reason;
    });
    if (isUpgradeDue) await this.upgrade(signal);
  }

  /** Whether all replicas have known `format` for `upgradeAfterMs`, or an upgrade to it has begun. */
  private async isUpgradeDue(format: 2 | 3): Promise<boolean> {
    const { volume, limits } = this.dependencies;
    if (await olderMember(volume, format)) {
      this.olderMs[format] = performance.now();
      return false;
    }
    const waitedMs = performance.now() - this.olderMs[format];
    return (await openFormat(volume)).version >= format || waitedMs >= limits.upgradeAfterMs;
  }

  /** Gives the volume format 3 now, unless it has that. Throws while an older version runs. */
  upgrade(signal?: AbortSignal): Promise<void> {
    return this.maintain(signal, (run) => upgradeTo3(this.dependencies, this.barrier, () => run.compact(), signal));
  }

  /** Makes paths cold at which no operation is at work. False if none was hot, so that no barrier has passed. */
  retire(hashes: readonly PathHash[], signal?: AbortSignal): Promise<boolean> {
    return this.retirement.now(hashes, () => this.settle(signal), signal);
  }

  /**
   * Passes a new barrier, or throws BarrierHeldError. The caller must not have the turn: compaction stops at an instant,
   * and the snapshot or the mirror that has to end it needs the turn, too.
   */
  private settle(signal: AbortSignal | undefined): Promise<void> {
    const { limits } = this.dependencies;
    const waitMs = PURGE_WAIT_FACTOR * Math.max(limits.incarnationDeadMs, limits.heartbeatMs);
    return this.barrier.settle(() => this.maintain(signal, (run) => run.compact()), waitMs, signal);
  }

  /** Packs all that is resolved, and retires the batons that this allows. */
  private pack(run: Maintenance, signal: AbortSignal | undefined): Promise<void> {
    return this.retirement.around(() => run.compact(), signal);
  }

  /** Runs `work` after the maintenance that is under way in this replica. */
  maintain<T>(signal: AbortSignal | undefined, work: (run: Maintenance, aside: Aside) => Promise<T>): Promise<T> {
    return this.turns.run(signal, async (aside) => {
      signal?.throwIfAborted();
      await upgrade(this.dependencies);
      const { time } = this.dependencies;
      await time.look();
      return await work(new Maintenance(this.dependencies, time.nowMs, this.damaged, signal, this.fetchPack), aside);
    });
  }
}

function retained(revisionsSeen: number, removals: Removals, bytesFreed: number): Retained {
  const { revisions: revisionsRemoved, sizeBytes: bytesRemoved, paths: pathsForgotten } = removals;
  const { runs: removed, isCut } = removals.list();
  return {
    revisionsSeen,
    revisionsRemoved,
    pathsForgotten,
    bytesRemoved,
    bytesFreed: Math.max(0, bytesFreed),
    removed,
    isCut,
  };
}
