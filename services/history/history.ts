import { OWN_WORK, Shares } from "../admission/shares.js";
import { BackupVersionError, LimitExceededError, SnapshotEditedError, SnapshotNotFoundError } from "../errors/index.js";
import { Emitter } from "../model/async/emitter.js";
import { mapInSlices } from "../model/async/event-loop.js";
import type { FilePath, PathHash } from "../model/paths/path.js";
import type { Snapshot } from "../model/snapshot.js";
import { tracedBackground } from "../monitoring/telemetry/background-span.js";
import { tracedStage } from "../monitoring/telemetry/stage-span.js";
import { RevisionRemovedError } from "../read/query/removed.js";
import { isOnDuty } from "../scheduler/duty.js";
import type { HistoryTaskName } from "../scheduler/table.js";
import { membersOf } from "../storage/journal/members.js";
import { gapAt, NEVER_MS } from "../storage/journal/packed.js";
import { RebuildMark } from "../storage/recovery/rebuild-mark.js";
import { isFull } from "../volume/reserve/reserve-use.js";
import type { SnapshotCatalog } from "./catalog/catalog.js";
import { BackgroundRetention } from "./compaction/background-retention.js";
import { Maintenance } from "./compaction/maintenance.js";
import { isQuicklyMerged, isTiny } from "./compaction/merges.js";
import { regain } from "./compaction/regain.js";
import type { CopyOf } from "./compaction/rewrite.js";
import { Barrier, BarrierHeldError } from "./coordination/barrier.js";
import { Retirement } from "./coordination/retirement.js";
import type { HistoryDependencies, PackWanted } from "./dependencies.js";
import type { Holdings } from "./holders/holdings.js";
import { type HoldingsRequest, measureHoldings } from "./holders/measurement.js";
import { withDue } from "./manifest/due.js";
import { beginHistory } from "./manifest/first-manifest.js";
import type { PackCounts } from "./manifest/manifest.js";
import type { Manifests } from "./manifest/manifests.js";
import { DEFAULT_POLICY, type Policy } from "./manifest/policy.js";
import type { PackedChange } from "./packs/pack.js";
import type { Packs } from "./packs/packs.js";
import { mayHaveExpired, prune, type Retained, type RetentionRequest } from "./prune.js";
import { Purge, type Purged } from "./purge/purge.js";
import { PurgeNotes } from "./purge/purge-notes.js";
import type { PurgeProgress } from "./purge/purge-progress.js";
import type { PurgeTarget } from "./purge/selection.js";
import { StoredDrops } from "./purge/stored-drops.js";
import { isCarried } from "./retention/carried-policies.js";
import { Snapshots } from "./snapshots/snapshots.js";
import { type Usage, usageOf } from "./usage.js";

/** The most retention policies on a volume. There is a limit because every manifest update writes all of them. */
const POLICIES_MAX = 1000;
/** How many more tiny packs start a merge before the next periodic run. */
const CROWD_MIN = 24;

const PINS = new Shares("pins", {});
/**
 * How long to wait for a barrier (a flush of all replicas' journals into packs), as a multiple of `incarnationDeadMs`.
 * A dead replica blocks the barrier until the others have noticed its death and recovered its operations.
 */
const PURGE_WAIT_FACTOR = 3;

/**
 * Keeps the history small. Compaction "packs" the journals: it moves their "resolved" (committed or aborted) records
 * into pack files. Retention removes old revisions, as far as policies, pins and holds (see `hold`) allow.
 */
export class History {
  readonly manifests: Manifests;
  readonly packs: Packs;
  readonly barrier: Barrier;
  readonly retirement: Retirement;
  readonly snapshotting: Snapshots;
  /** Asks the mirror for a pack. Without a mirror there is no answer. */
  readonly packWanted: PackWanted = new Emitter();
  /** The purges in this replica whose callers ask for their progress, by the id that each has chosen. */
  readonly purges = new Map<string, PurgeProgress>();
  private readonly damaged = new Set<string>();
  private readonly counted = new Map<string, PackCounts>();
  private tinyPacksLeft = 0;
  private readonly retention = new BackgroundRetention();

  constructor(private readonly dependencies: HistoryDependencies) {
    ({ manifests: this.manifests, packs: this.packs } = dependencies.archive);
    this.barrier = new Barrier(dependencies);
    this.retirement = new Retirement(dependencies, this.barrier);
    this.snapshotting = new Snapshots(dependencies, this.barrier, (signal) => this.pack(signal));
  }

  async policies(): Promise<readonly Policy[]> {
    const { name, manifest } = await this.manifests.current();
    return name ? manifest.policies : [DEFAULT_POLICY];
  }

  /** Replaces the policies atomically. `change` may run repeatedly. Retention will recheck the trees in `due`. */
  async setPolicies(
    change: (now: readonly Policy[]) => readonly Policy[],
    due: readonly string[] = [],
  ): Promise<readonly Policy[]> {
    await this.begin();
    let policies: readonly Policy[] = [];
    await this.manifests.update((manifest) => {
      policies = change(manifest.policies);
      if (policies.filter((policy) => !isCarried(policy)).length > POLICIES_MAX)
        throw new LimitExceededError({ field: "policy", limit: `${POLICIES_MAX} policies on one volume` });
      return withDue({ ...manifest, policies }, due);
    });
    return policies;
  }

  /** The snapshots and captured trees as they are now. */
  catalog(): Promise<SnapshotCatalog> {
    return this.manifests.catalog();
  }

  /** When the store was last rebuilt in place. */
  rebuiltMs(): Promise<number | undefined> {
    return new RebuildMark(this.dependencies.volume).timeMs();
  }

  async pinsOf(path: FilePath): Promise<ReadonlySet<number>> {
    const { pins } = (await this.manifests.current()).manifest;
    return new Set(pins.filter((pin) => pin.path === path).map(({ revision }) => revision));
  }

  /**
   * Pins or unpins a revision that the path has had, durably (H4). False if it was so already. A pin does not record
   * its creator, so `isOwn` says which paths count towards the caller's quota.
   */
  async pin(
    path: FilePath,
    revision: number,
    isPinned: boolean,
    permit = OWN_WORK,
    isOwn = (_path: string) => true,
    checkLocks?: () => Promise<void>,
  ): Promise<boolean> {
    if (!isPinned && !(await this.manifests.current()).name) return false;
    await this.begin();
    return await this.manifests.update(async (manifest) => {
      const others = manifest.pins.filter((pin) => pin.path !== path || pin.revision !== revision);
      if (isPinned === others.length < manifest.pins.length) return undefined;
      await checkLocks?.();
      if (!isPinned) return { ...manifest, pins: others };
      const gap = gapAt(await this.dependencies.archive.gapsOf(path), revision);
      if (gap) throw new RevisionRemovedError(path, gap, revision);
      // Refuse if the path's whole history was removed since the caller checked. The pin would otherwise apply to a
      // future file of that name.
      if (manifest.erasures && !(await this.dependencies.batons.probe(path)))
        throw new BackupVersionError({ path, revision });
      const owned = others.length < PINS.limit ? [] : await mapInSlices(others, (pin) => isOwn(pin.path));
      PINS.admit(permit, { total: others.length, own: owned.filter(Boolean).length });
      return { ...manifest, pins: [...others, { path, revision }] };
    });
  }

  /**
   * Protects revisions at and below `path` from retention: those since a time, or those in a snapshot. The hold lasts
   * until `release`, or times out after this replica has ended. Throws SnapshotNotFoundError if the hold is new and the
   * snapshot is gone, and SnapshotEditedError if a purge has edited it: the caller's copy does not know the gap.
   */
  async hold(id: string, path: FilePath | "", since: number | Snapshot): Promise<void> {
    await this.begin();
    const kept = typeof since === "number" ? { timeMs: since } : { timeMs: NEVER_MS, generation: since.generation };
    const hold = { id, path, ...kept, incarnation: this.dependencies.incarnation.id, takenMs: Date.now() };
    await this.manifests.update(async (now) => {
      const others = now.holds.filter((each) => each.id !== id);
      const isNew = others.length === now.holds.length;
      if (isNew && typeof since !== "number") {
        const snapshot = await this.manifests.catalogOf(now).withId(since.id);
        if (!snapshot) throw new SnapshotNotFoundError(since);
        if (snapshot.erased?.digests.length !== since.erased?.digests.length) throw new SnapshotEditedError(since);
      }
      return { ...now, holds: [...others, hold] };
    });
  }

  async release(id: string): Promise<void> {
    if ((await this.manifests.current()).manifest.holds.some((each) => each.id === id))
      await this.manifests.update((now) => ({ ...now, holds: now.holds.filter((each) => each.id !== id) }));
  }

  /** How long expiry is delayed, because the clock has jumped forward and is not trusted yet. */
  get heldMs(): number {
    return this.dependencies.time.heldMs;
  }

  usage(): Promise<Usage> {
    return usageOf(this.dependencies, this.counted);
  }

  /** Divides the history of some trees by path, and by what holds it. */
  holdings(request: HoldingsRequest): Promise<Holdings> {
    return measureHoldings(this.dependencies, request);
  }

  /** The part of `usage` for which no pack is read. */
  async sizes(): Promise<Pick<Usage, "logicalBytes" | "storedBytes">> {
    const { logicalBytes, storedBytes } = await usageOf(this.dependencies);
    return { logicalBytes, storedBytes };
  }

  /** Packs all resolved records, and merges packs; with `isQuick` only small ones. Removes no revision. */
  compact(options: { mergeAll?: boolean; isQuick?: boolean; signal?: AbortSignal } = {}): Promise<void> {
    const { mergeAll = false, isQuick, signal } = options;
    return this.maintain("packing and merging", signal, async (run) => {
      await this.barrier.seal();
      await this.packAndRetire(run, signal);
      await run.withRetries(() => run.shrink(undefined, mergeAll, isQuick ? isQuicklyMerged : undefined));
      if (mergeAll) await run.withRetries(() => run.maintainTables(true));
    });
  }

  /**
   * Merges the small packs if many have been added since the last time. Each capture and each cut adds one, and every
   * update of the manifest writes their list.
   */
  async mergeIfCrowded(signal: AbortSignal): Promise<void> {
    const countOf = (): number => this.manifests.known.manifest.packs.filter(isTiny).length;
    this.tinyPacksLeft = Math.min(this.tinyPacksLeft, countOf());
    if (countOf() < this.tinyPacksLeft + CROWD_MIN || !(await isOnDuty(this.dependencies))) return;
    // After a failure, too, the next attempt waits for further packs.
    this.tinyPacksLeft = countOf();
    await this.maintain("merging of tiny packs", signal, (run) =>
      run.withRetries(() => run.shrink(undefined, false, (pack) => isTiny(pack) && isQuicklyMerged(pack))),
    );
    this.tinyPacksLeft = Math.min(this.tinyPacksLeft, countOf());
  }

  /** Rebuilds the head tables from the packs (writers/build.ts). */
  buildHeads({ acceptsLoss = false, signal }: { acceptsLoss?: boolean; signal?: AbortSignal } = {}): Promise<void> {
    return this.maintain("repair of the store", signal, (run) => run.buildHeads(acceptsLoss));
  }

  /**
   * Packs the latest changes of other replicas, so that a prune sees them. Returns the reason for a failure instead of
   * throwing: a prune must still work on a full volume, and while a replica hangs.
   */
  private async catchUp(run: Maintenance, signal: AbortSignal | undefined): Promise<string | undefined> {
    const { volume, warn } = this.dependencies;
    if ((await membersOf(volume)).length < 2) return undefined;
    try {
      // Compact within the prune's own run, which can apply retention to free space on a full volume.
      return void (await this.settle(signal, () => run.compact()));
    } catch (error) {
      signal?.throwIfAborted();
      warn("a prune goes on without the latest changes of other replicas", error);
      if (isFull(error)) return "The volume was too full to pack the latest changes of other replicas.";
      return error instanceof BarrierHeldError
        ? `The replica ${error.incarnation} has not handed over its latest changes.`
        : "The latest changes of other replicas could not be packed.";
    }
  }

  /** Packs all resolved records, then removes what the policies do not keep, or only says what that is. */
  async applyRetention(request: RetentionRequest): Promise<Retained> {
    const { dependencies } = this;
    const { dryRun, trustsClock, signal } = request;
    if (trustsClock && !dryRun) await dependencies.time.check(true);
    let incomplete: string | undefined;
    const done = await this.maintain("prune", signal, (run) =>
      prune(dependencies, run, request, async () => {
        if (request.catchesUp) incomplete = await this.catchUp(run, signal);
        await this.barrier.seal();
        await this.packAndRetire(run, signal);
      }),
    );
    return incomplete ? { ...done, incomplete } : done;
  }

  /** Prunes the whole volume for a write that lacks space. Returns whether any revision was removed. */
  async removeExpired(): Promise<boolean> {
    return await this.dependencies.scheduler.start("prune or purge", async () => {
      if (!(await this.maintain("prune", undefined, (run) => mayHaveExpired(this.dependencies, run)))) return false;
      return (await this.applyRetention({ path: "", dryRun: false })).revisionsRemoved > 0;
    });
  }

  /** Makes the next reads go to the volume. The caches outlast damage, and would show lost revisions as sound. */
  emptyCaches(): void {
    const { journals, store } = this.dependencies;
    for (const each of [journals, store]) each.emptyCaches();
    this.packs[Symbol.dispose]();
  }

  /** The newest packed change of each path at and below `tree`. */
  headsIn(tree: string) {
    return this.dependencies.archive.headsIn(tree);
  }

  /** Removes revisions from every file of the store, or only says what that would do. */
  async purge({
    dryRun,
    signal,
    progress,
    ...target
  }: PurgeTarget & Pick<RetentionRequest, "dryRun" | "signal"> & { progress?: PurgeProgress }): Promise<Purged> {
    return await this.maintain("purge", signal, async (run) => {
      const settle = () => this.settle(signal);
      const retire = (hashes: readonly PathHash[]) => this.retire(hashes, signal);
      const notes = await PurgeNotes.of(this.dependencies, target);
      await using purge = new Purge(this.dependencies, run, { settle, retire }, target, notes, progress);
      return await (dryRun ? purge.plan() : purge.carryOut());
    });
  }

  /** Whether a purge of this target was interrupted or has found copies, so that a repeat has something to report. */
  async isPurgeOpen(target: Pick<PurgeTarget, "path" | "revision">): Promise<boolean> {
    return (await PurgeNotes.of(this.dependencies, target)).hasEarlier;
  }

  /** Lets a `restore --make-room` purge revisions to free space. `id` names that restore's hold. */
  dropping<T>(id: string, signal: AbortSignal, work: (drops: StoredDrops) => Promise<T>): Promise<T> {
    const settle = () => this.settle(signal);
    return this.maintain("purge", signal, (run) => work(new StoredDrops(this.dependencies, run, settle, id)));
  }

  /** Adds those of `changes` to the history again that are still lost. */
  regain(
    changes: readonly PackedChange[],
    isLost: (change: PackedChange) => Promise<boolean>,
    copyOf: CopyOf,
    signal: AbortSignal,
  ): Promise<void> {
    return this.maintain("repair of the store", signal, (run) =>
      run.withRetries(() => regain(this.dependencies, run, changes, isLost, copyOf)),
    );
  }

  /**
   * Rewrites a damaged pack, and replaces damaged contents by the copies that `copyOf` finds. Throws PackDamagedError
   * if records are lost and none of them can be recovered.
   */
  repack(name: string, copyOf: CopyOf, signal?: AbortSignal): Promise<{ repaired: number; lost: number }> {
    return this.maintain("repair of the store", signal, (run) =>
      run.withRetries(
        () => run.repack(name, copyOf),
        (error) => error,
      ),
    );
  }

  /**
   * One periodic run. Every replica starts a new journal segment, and the elected replica also packs and applies
   * retention. Returns true if more batons (ownership files of paths) are waiting to be removed.
   */
  async runPeriodic(signal?: AbortSignal): Promise<boolean> {
    const { dependencies } = this;
    await this.barrier.seal();
    // A replica that has found a damaged head table must rebuild it even if not elected: no other replica knows.
    const hasMetDamage = dependencies.archive.tables.damageIn(this.manifests.known.manifest).length > 0;
    if (!hasMetDamage && !(await isOnDuty(dependencies))) {
      this.retirement.abandon();
      return false;
    }
    return await tracedBackground("compaction", () => this.packAndExpire(signal));
  }

  private packAndExpire(signal: AbortSignal | undefined): Promise<boolean> {
    const { dependencies } = this;
    return this.maintain("packing and retention", signal, async (run) => {
      run.mayExpire("", async () => {
        const plan = await run.plan("");
        await run.findExpired(plan);
        await run.shrink(plan, false);
        await run.forget("");
      });
      // Run retention even if packing fails: on a nearly full volume it may free the missing space.
      const [packed] = await Promise.allSettled([this.packAndRetire(run, signal)]);
      await tracedStage("history.retention", () =>
        run.withRetries(() => this.retention.apply(run, dependencies.scheduler.isRunning("restore"))),
      );
      if (packed.status === "rejected") throw packed.reason;
      return packed.value;
    });
  }

  /** Packs all resolved records, for a caller that waits. */
  pack(signal?: AbortSignal): Promise<void> {
    return this.maintain("packing", signal, (run) => run.compact());
  }

  /** Deletes the batons of those paths that are idle, which includes a `settle`. False if there was nothing to do. */
  retire(hashes: readonly PathHash[], signal?: AbortSignal): Promise<boolean> {
    return this.retirement.now(hashes, () => this.settle(signal), signal);
  }

  /** Runs a barrier: waits until every change that any replica has begun is packed. Throws BarrierHeldError. */
  settle(signal: AbortSignal | undefined, pack = () => this.pack(signal)): Promise<void> {
    const { limits } = this.dependencies;
    const waitMs = PURGE_WAIT_FACTOR * Math.max(limits.incarnationDeadMs, limits.heartbeatMs);
    return this.barrier.settle(pack, waitMs, signal);
  }

  /** Packs all resolved records, then deletes the batons of idle paths. True if more batons await deletion. */
  private packAndRetire(run: Maintenance, signal: AbortSignal | undefined): Promise<boolean> {
    return this.retirement.around(() => run.compact(), signal);
  }

  /** Creates the first manifest, if a full volume has prevented that at the start. */
  private begin(): Promise<void> {
    return beginHistory(this.dependencies.volume, this.manifests);
  }

  /** Runs `work` as a scheduler task that holds this replica's lock on the history. */
  maintain<T>(
    task: HistoryTaskName,
    signal: AbortSignal | undefined,
    work: (run: Maintenance) => Promise<T>,
  ): Promise<T> {
    const { dependencies } = this;
    return dependencies.scheduler.run(task, signal, async () => {
      await this.begin();
      await dependencies.time.check();
      return await work(new Maintenance(dependencies, dependencies.time.nowMs, this.damaged, signal, this.packWanted));
    });
  }
}
