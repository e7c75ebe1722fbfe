import { OverloadedError } from "../../errors/index.js";
import { retry } from "../../model/async/waiting.js";
import { tracedStage } from "../../monitoring/telemetry/stage-span.js";
import { giveWay, pausably, waitInTask } from "../../scheduler/waits.js";
import { HistoryDamagedError } from "../../storage/journal/packed.js";
import { DoubtError } from "../../storage/protocol/found.js";
import { isFull } from "../../volume/reserve/reserve-use.js";
import { originalsOf } from "../../volume/store/originals.js";
import { DurabilityError } from "../../volume/volume.js";
import { expiredBases } from "../deltas/expired-bases.js";
import type { HistoryDependencies, PackWanted } from "../dependencies.js";
import { withoutExpired } from "../manifest/catalog-changes.js";
import { forgetsAny } from "../manifest/deleted.js";
import type { ListedPack, Manifest, PackTally } from "../manifest/manifest.js";
import type { Policy } from "../manifest/policy.js";
import { fromPack, isPackDamage } from "../packs/failures.js";
import { type PackDamagedError, type PackMissingError, placeOfPack } from "../packs/pack.js";
import { Throttle } from "../packs/throttle.js";
import { RetentionPlan, sumOf } from "../retention/plan.js";
import { Removals } from "../retention/removals.js";
import type { ExpiredChange } from "../retention/retention.js";
import { isScanDue, RetentionScan } from "../retention/scan.js";
import { listedFor } from "../store/content-packs.js";
import { buildHeads } from "../writers/build.js";
import { OvertakenError } from "../writers/new-pack.js";
import { mayHaveCommitted } from "../writers/new-table.js";
import { mergeTables, tablesToMerge } from "../writers/table-merges.js";
import { Compaction } from "./compaction.js";
import { DueRewrites } from "./due-rewrites.js";
import { Erasing } from "./erasing.js";
import { type CopyOf, rewrite } from "./rewrite.js";
import { liveCopyOf } from "./salvage.js";
import { keptBytesOf, noSpaceForCompaction, StepSizer } from "./steps.js";
import { Successors } from "./successors.js";
import { Sweep } from "./sweep.js";

const ATTEMPTS_MAX = 20;
const RETRY_MS = 25;
/** A pack up to this size is rewritten to forget even a single deleted path. */
const SMALL_PACK_BYTES = 8 * 1024 * 1024;

/** The steps of one maintenance task. Each is crash-safe, and may run concurrently with other replicas' steps. */
export class Maintenance {
  readonly removed = new Removals();
  bytesFreed = 0;
  /** Applies retention between packing steps, if the volume is full except for its preallocated emergency space. */
  private reclaimSpace: (() => Promise<unknown>) | undefined;
  readonly steps: StepSizer;
  readonly throttle: Throttle;
  readonly erasing: Erasing;
  private readonly sweeper: Sweep;
  private readonly due: DueRewrites;
  /** The damaged packs that this run has tried to rewrite. */
  readonly repairAttempted = new Set<string>();
  private hasBuilt = false;
  private readonly successors = new Successors();

  constructor(
    private readonly dependencies: HistoryDependencies,
    readonly nowMs: number,
    /** Packs that this replica has found damaged. The background does not try them again. */
    readonly damaged: Set<string>,
    readonly signal: AbortSignal | undefined,
    private readonly packWanted?: PackWanted,
  ) {
    this.throttle = new Throttle(dependencies.limits.compactBytesPerSecond, signal);
    this.sweeper = new Sweep(dependencies);
    this.steps = new StepSizer(dependencies);
    this.due = new DueRewrites(dependencies, this);
    this.erasing = new Erasing(dependencies, this);
  }

  /** On a full volume, lets packing drop the expired records of `tree`, and call `prune` to shrink existing packs. */
  mayExpire(tree: string, prune: () => Promise<unknown>): void {
    this.reclaimSpace = () => this.withRetries(prune);
    const onRemoved = (change: ExpiredChange): void => {
      this.removed.add(change);
      this.bytesFreed += change.sizeBytes;
    };
    this.steps.expiry = { tree, onRemoved };
  }

  /** Moves all resolved records into packs, and removes the sources. */
  async compact(): Promise<void> {
    for (;;) {
      try {
        return await tracedStage("history.pack", () => this.withRetries(() => this.packAll()));
      } catch (error) {
        if (this.steps.shrink(error)) continue;
        const { revisions } = this.removed;
        if (isFull(error)) await this.reclaimSpace?.();
        if (this.removed.revisions === revisions) throw error;
        this.steps.widen();
      }
    }
  }

  private async packAll(): Promise<void> {
    const { steps } = this;
    // Collect garbage first: that may free the space that the other steps need.
    await steps.run(() => this.sweep());
    await this.maintainTables();
    const compaction = await Compaction.begin(this.dependencies, this);
    while (!compaction.isDone) {
      if (!steps.isTight) await giveWay();
      // Errors are ignored here: the regular retention pass reports them.
      if (await steps.isLowOnSpace()) await this.reclaimSpace?.().catch(() => undefined);
      await steps.run(async () => {
        const manifest = await this.manifest();
        await this.under(manifest, compaction.step(manifest));
        await this.sweep();
      });
      await this.maintainTables();
    }
  }

  /** Rebuilds the head tables if one was found damaged, and merges them: all if `isEager`. Throws OvertakenError. */
  async maintainTables(isEager = false): Promise<void> {
    const { dependencies, throttle } = this;
    const { tables } = dependencies.archive;
    if (this.steps.isTight) return;
    await this.repairTables();
    const manifest = await this.manifest();
    const { heads = [] } = manifest;
    const sound = heads.slice(heads.findLastIndex(({ name }) => tables.isDamaged(name)) + 1);
    const sources = isEager ? sound : tablesToMerge(sound);
    if (sources.length < 2) return;
    // A merge frees little, so it may use only half of the free space.
    if (2 * sources.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) > (await dependencies.reserve.freeBytes()))
      return;
    try {
      await this.under(manifest, mergeTables(dependencies, manifest, sources, throttle));
    } catch (error) {
      await tables.note(error);
      await this.repairTables();
    }
    await this.removeSources();
  }

  /** Rebuilds damaged or missing head tables, at most once per run. Until then, lookups fall back to the packs. */
  private async repairTables(): Promise<void> {
    const { dependencies } = this;
    const manifest = await this.manifest();
    const [damage] = dependencies.archive.tables.damageIn(manifest);
    if (this.hasBuilt || (manifest.heads && !damage)) return;
    this.hasBuilt = true;
    if (damage)
      dependencies.warn(
        "a head table is damaged",
        new DoubtError(`A head table is built again from the packs, because ${damage.message}. Check the disk.`),
      );
    try {
      await this.buildHeads(false);
    } catch (error) {
      if (!(error instanceof HistoryDamagedError)) throw error;
      dependencies.warn("the head tables cannot be built again while a pack is damaged, too", error);
    }
  }

  async buildHeads(acceptsLoss: boolean): Promise<void> {
    await buildHeads(this.dependencies, { throttle: this.throttle, acceptsLoss });
    await this.removeSources();
  }

  /** A new, unevaluated retention plan. `policies` and `aheadMs` are for a dry run. */
  async plan(tree: string, policies?: readonly Policy[], aheadMs = 0): Promise<RetentionPlan> {
    const now = await this.manifest();
    const manifest = {
      ...(aheadMs > 0 ? await withoutExpired(this.dependencies.archive.manifests, now, this.nowMs + aheadMs) : now),
      ...(policies && { policies }),
    };
    return new RetentionPlan(this.dependencies, manifest, tree, this.nowMs + aheadMs, this.throttle);
  }

  /** Finds expired revisions. Head tables say when each path is due for a check; without them, all are checked. */
  async findExpired(plan: RetentionPlan): Promise<void> {
    const { manifest } = plan;
    // A `RetentionScan` writes a head table, which a full volume has no space for. `survey` writes nothing.
    if (!manifest.heads || this.steps.isTight)
      return manifest.policies.some(({ keepAll }) => !keepAll) ? await this.survey(plan) : undefined;
    if (!isScanDue(manifest, this.nowMs)) return;
    const visit = new RetentionScan(this.dependencies, plan);
    try {
      await visit.run();
    } catch (error) {
      if (!(error instanceof DurabilityError) && (await this.manifest()).generation !== visit.generation)
        throw new OvertakenError();
      await this.dependencies.archive.tables.note(error);
    }
    await this.maintainTables();
  }

  /** Forgets all deleted paths of `tree` whose tombstones have expired. */
  async forget(tree: string): Promise<void> {
    if (forgetsAny((await this.manifest()).policies)) await this.erasing.forgetExpired(tree);
  }

  /** Like `forget`, but only in packs that are worth rewriting. Call after `findExpired`. True if packs changed. */
  async forgetDue(plan: RetentionPlan): Promise<boolean> {
    const { packs, policies, generation } = await this.manifest();
    if (!forgetsAny(policies)) return false;
    const due: ListedPack[] = [];
    for (const pack of packs) {
      const tally = plan.tallyOf(pack);
      const isCheap = plan.hasMetExpiredTombstone && pack.sizeBytes <= SMALL_PACK_BYTES;
      if (tally && (isCheap || (await this.due.isDue(pack, tally)))) due.push(pack);
    }
    // On a full volume, `due` is incomplete because no `RetentionScan` has run, so search all packs.
    await this.erasing.forgetExpired("", this.steps.isTight ? undefined : due, this.due.rewritePolicy);
    return (await this.manifest()).generation !== generation;
  }

  survey(plan: RetentionPlan, onExpired?: (change: ExpiredChange) => void): Promise<void> {
    return this.pausablyUnder(plan.manifest, () => plan.survey(onExpired));
  }

  /** Merges packs and drops expired revisions. Unless `isEager`, it rewrites only packs that are worth the copying. */
  async shrink(plan: RetentionPlan | undefined, isEager: boolean, takes = (_: ListedPack) => true): Promise<void> {
    const first = await this.manifest();
    const tallies = plan?.tallies ?? new Map();
    if (first.packs.filter(({ name }) => tallies.has(name)).length < tallies.size) throw new OvertakenError();
    const sets = await this.due.of({ ...first, packs: first.packs.filter(takes) }, plan, isEager);
    const failures: unknown[] = [];
    for (const set of sets) {
      if (!isEager && this.due.isDeferred(set, plan)) continue;
      const sources = this.successors.latest(set);
      const manifest = await this.manifest();
      await this.steps.run(async () => {
        try {
          await this.pausablyUnder(manifest, () => this.replace(manifest, sources, plan, isEager));
        } catch (error) {
          if (isPackDamage(error)) {
            // Repair was tried already. Skip this set until the pack is restored from a backup.
            if (this.repairAttempted.has(error.pack)) return;
            const own = sources.find(({ name }) => name === error.pack);
            await this.repair(error, !own || plan?.tallyOf(own) !== undefined);
            // Restart, so that the other packs of the set are still processed.
            throw new OvertakenError();
          }
          if (!this.steps.isTight || !isFull(error)) throw error;
          const keptBytes = keptBytesOf(sources, (pack) => plan?.tallyOf(pack));
          failures.push(noSpaceForCompaction(keptBytes, error));
        }
        await (sources.some(({ looseBytes }) => looseBytes) ? this.sweep() : this.removeSources());
      });
    }
    if (failures.length > 0) throw failures[0];
  }

  /** Runs a step that may pause for other tasks. On a full volume it never pauses: they need the space it frees. */
  pausablyUnder<T>(manifest: Manifest, step: () => Promise<T>): Promise<T> {
    return this.under(manifest, this.steps.isTight ? step() : pausably(step));
  }

  /** Rewrites `set` as one pack. In a recursive call, `waiting` has the packs that the outer calls will rewrite. */
  private async replace(
    first: Manifest,
    set: ListedPack[],
    plan: RetentionPlan | undefined,
    isEager: boolean,
    waiting: readonly ListedPack[] = [],
  ): Promise<void> {
    const { dependencies, nowMs, throttle } = this;
    const { isTight } = this.steps;
    const all = plan && set.some((each) => plan.tallyOf(each)) ? await plan.expiredIn(first, set) : [];
    const { neededBases, dependentPacks } = await expiredBases(dependencies.archive.packs, first, all);
    // Count a base that a retained delta needs as freeing nothing: its bytes would be copied into that delta.
    const tallyOf = (each: ExpiredChange): PackTally =>
      neededBases.has(each)
        ? { changes: 0, sizeBytes: 0, atMs: nowMs }
        : { changes: 1, sizeBytes: each.sizeBytes, atMs: nowMs };
    const keepsDeltaBases = isTight || (!isEager && this.due.rewritePolicy?.keepsDeltaBases(set, dependentPacks));
    const keptBases = keepsDeltaBases ? neededBases : await this.due.recentlyCopied(first, isEager ? [] : neededBases);
    const expired = all.filter((each) => !keptBases.has(each));
    const deferred = sumOf([...keptBases].map(tallyOf));
    const [pack, another] = set as [ListedPack, ListedPack?];
    const exact = sumOf(expired.map(tallyOf));
    if (plan && !another && !(isEager && exact) && !(await this.due.isDue(pack, exact, isEager)))
      return await this.correct(plan, pack, exact ?? deferred);
    // First rewrite the packs with dependent deltas, to drop the deltas that have expired too. Otherwise the bytes of a
    // removed base would be copied from one expired delta to the next.
    const begun = [...waiting, ...set];
    for (const dependentPack of keepsDeltaBases ? [] : this.successors.latestOf(dependentPacks))
      if (
        plan?.tallyOf(dependentPack) &&
        !this.successors.latest(begun).some(({ name }) => name === dependentPack.name)
      )
        await this.replace(await this.manifest(), [dependentPack], plan, true, begun);
    const manifest = dependentPacks.size > 0 ? await this.manifest() : first;
    const sources = this.successors.latest(set);
    const gathers = await this.steps.mayGather(sources);
    const wanted = { sources, expired, deferred, plan, gathers, throttle, nowMs };
    const { bytesFreed, written, replaced } = await rewrite(dependencies, manifest, wanted);
    for (const [name, successor] of replaced) {
      this.successors.set(name, successor);
      plan?.rename(name, successor.name);
    }
    if (waiting.length > 0) this.successors.set(sources[0]!.name, written);
    this.bytesFreed += bytesFreed;
    for (const change of expired) this.removed.add(change);
  }

  /**
   * Corrects the manifest's estimate of what has expired in `pack`. The estimate can be too high if it has counted
   * changes twice, or if a policy or pin was added since.
   */
  private async correct(plan: RetentionPlan, pack: ListedPack, expired: PackTally | undefined): Promise<void> {
    await this.dependencies.archive.manifests.update((now) => {
      const at = now.packs.findIndex(({ name }) => name === pack.name);
      const isSame = pack.expired && JSON.stringify(now.packs[at]?.expired) === JSON.stringify(pack.expired);
      return isSame && plan.covers(now, pack) ? { ...now, packs: now.packs.with(at, { ...pack, expired }) } : undefined;
    });
  }

  /**
   * Fetches a damaged pack from the mirror, or else rewrites its readable parts. If both fail, the pack stays in the
   * manifest, so that a backup can replace it. `holdsUp` says that the pack blocks retention. It is then rewritten even
   * if none of its damaged records can be recovered (I18).
   */
  private async repair(damage: PackDamagedError | PackMissingError, holdsUp: boolean): Promise<void> {
    const { volume, warn } = this.dependencies;
    const fetch = async () => await this.packWanted?.emit(damage.pack, this.signal)[0];
    const { result } = (await (this.steps.isTight ? fetch() : waitInTask("mirror", fetch))) ?? {};
    if (result === "fetched") return;
    this.repairAttempted.add(damage.pack);
    warn("a pack is damaged; compaction and retention go on with what is sound", fromPack(damage));
    // The unreachable mirror may have a good copy, so give up no data unless the volume is full.
    if (result === "away" && !this.steps.isTight) return;
    // The zeros of a salvaged pack may still be filled from its original, so only a person gives them up.
    if ((await originalsOf(volume, placeOfPack(damage.pack))).length > 0) return;
    try {
      await this.repack(damage.pack, (content, path) => liveCopyOf(volume, content, path), holdsUp);
    } catch (error) {
      if (error instanceof OvertakenError) this.repairAttempted.delete(damage.pack);
      if (!isPackDamage(error) && !isFull(error)) throw error;
      this.damaged.add(damage.pack);
    }
  }

  /** Rewrites a pack with what is sound of it. `name` may also be a content pack that it refers to. */
  async repack(name: string, copyOf: CopyOf, acceptsLoss = false): Promise<{ repaired: number; lost: number }> {
    const { nowMs, throttle } = this;
    const manifest = await this.manifest();
    const listed = await listedFor(this.dependencies.archive.packs, manifest, name);
    const sources = manifest.packs.filter((pack) => pack.name === listed);
    if (sources.length === 0) return { repaired: 0, lost: 0 };
    const rewriting = rewrite(this.dependencies, manifest, {
      expired: [],
      sources,
      copyOf,
      acceptsLoss,
      throttle,
      nowMs,
    });
    const { repaired, lost } = await this.under(manifest, rewriting);
    await this.removeSources();
    return { repaired, lost };
  }

  /** Runs `read` on the current manifest, and retries if it fails because the generation has changed. */
  withManifestRetry<T>(read: (manifest: Manifest) => Promise<T>): Promise<T> {
    return this.withRetries(async () => {
      const manifest = await this.manifest();
      return await this.under(manifest, read(manifest));
    });
  }

  /** Retries `work` after a conflict with another writer, and with the space reserve when the volume is full. */
  async withRetries<T>(work: () => Promise<T>, mapped: (error: unknown) => unknown = fromPack): Promise<T> {
    const { steps, signal } = this;
    const mayPass = (error: unknown): boolean => error instanceof OvertakenError || steps.tighten(error);
    const pauseMs = (attempt: number): number => (attempt > 1 ? attempt * RETRY_MS : 0);
    try {
      return await retry({ attemptsMax: ATTEMPTS_MAX, pauseMs, signal }, mayPass, async () => {
        signal?.throwIfAborted();
        if (!steps.isTight) await giveWay();
        return await work();
      });
    } catch (error) {
      if (!(error instanceof OvertakenError)) throw mapped(error);
      throw new OverloadedError({ what: "attempts to change the history beside other replicas", limit: ATTEMPTS_MAX });
    }
  }

  /** Awaits `work`. A failure becomes OvertakenError if the generation has changed, since its files may be gone. */
  async under<T>({ generation }: Manifest, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof DurabilityError || mayHaveCommitted(error)) throw error;
      throw (await this.manifest()).generation === generation ? error : new OvertakenError();
    }
  }

  sweep(): Promise<unknown> {
    return this.sweeper.run(this.nowMs);
  }

  async removeSources(): Promise<void> {
    await this.sweeper.removePacks((await this.dependencies.archive.manifests.durable()).manifest);
  }

  async manifest(): Promise<Manifest> {
    return (await this.dependencies.archive.manifests.current()).manifest;
  }
}
