import { setTimeout as sleep } from "node:timers/promises";
import { OverloadedError } from "../errors/index.js";
import { HistoryDamagedError } from "../storage/journal/packed.js";
import { isFull } from "../volume/spending.js";
import { DurabilityError } from "../volume/volume.js";
import { fromPack } from "./archive.js";
import { Compaction } from "./compaction.js";
import type { HistoryDependencies } from "./dependencies.js";
import { buildHeads } from "./heads/build.js";
import { mergeTables, tablesToMerge } from "./heads/table-merges.js";
import type { ListedPack, Manifest } from "./manifest.js";
import { mergesOf } from "./merges.js";
import { hasExpired, OvertakenError } from "./new-pack.js";
import { PackDamagedError, PackMissingError } from "./packs/pack.js";
import { Throttle } from "./packs/throttle.js";
import type { Policy } from "./retention/policy.js";
import { type Expired, planRetention, type RetentionPlan } from "./retention/retention.js";
import { type CopyOf, rewrite } from "./rewrite.js";
import { keptBytesOf, noRoomFor, Steps } from "./steps.js";
import { Sweep } from "./sweep.js";

const ATTEMPTS_MAX = 20;
const RETRY_MS = 25;
/** In the background, a pack is written anew when this share of it has expired, or after a day for less. */
const EXPIRED_SHARE = 1 / 3;
const DAY_MS = 24 * 3_600_000;

export const NO_PLAN: RetentionPlan = { policies: [], revisionsSeen: 0, expired: [] };

/** The steps of one run over the history. Each may break off anywhere, and run beside those of another replica. */
export class Maintenance {
  readonly removed: Expired[] = [];
  bytesFreed = 0;
  /** Applies retention. Packing calls it between its steps while it has no room but the reserve. */
  makeRoom: (() => Promise<unknown>) | undefined;
  private readonly steps: Steps;
  private readonly throttle: Throttle;
  private readonly sweep: Sweep;
  private readonly tried = new Set<string>();

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly nowMs: number,
    /** Packs that this replica has found damaged. The background does not try them again. */
    private readonly damaged: Set<string>,
    private readonly signal: AbortSignal | undefined,
  ) {
    this.throttle = new Throttle(dependencies.limits.compactBytesPerSecond, signal);
    this.sweep = new Sweep(dependencies);
    this.steps = new Steps(dependencies);
  }

  /** Moves all that is resolved into packs, and removes the sources. */
  async compact(): Promise<void> {
    for (;;) {
      try {
        return await this.withRetries(() => this.packAll());
      } catch (error) {
        if (this.steps.shrink(error)) continue;
        const { length } = this.removed;
        if (isFull(error)) await this.makeRoom?.();
        if (this.removed.length === length) throw error;
        this.steps.widen();
      }
    }
  }

  private async packAll(): Promise<void> {
    const { steps, nowMs } = this;
    // The sweep comes first, since it may make the room that all else needs.
    await steps.run(() => this.sweep.run(nowMs));
    if (!steps.isTight) await this.tendTables();
    const compaction = await Compaction.begin(this.dependencies, this.throttle, nowMs, steps, this.signal);
    while (!compaction.isDone) {
      // What fails here is reported when retention has its own turn.
      if (await steps.isCramped()) await this.makeRoom?.().catch(() => undefined);
      await steps.run(async () => {
        const manifest = await this.manifest();
        await this.under(manifest, compaction.step(manifest));
        await this.sweep.run(nowMs);
      });
      if (!steps.isTight) await this.tendTables();
    }
  }

  /** Builds the head tables anew if one was found damaged, and merges them: all if `isEager`. Throws OvertakenError. */
  async tendTables(isEager = false): Promise<void> {
    const { dependencies, throttle } = this;
    const { tables } = dependencies.archive;
    await this.mendTables();
    const manifest = await this.manifest();
    const { heads = [] } = manifest;
    const sound = heads.slice(heads.findLastIndex(({ name }) => tables.isDamaged(name)) + 1);
    const sources = isEager ? sound : tablesToMerge(sound);
    if (sources.length < 2) return;
    try {
      await this.under(manifest, mergeTables(dependencies, manifest, sources, throttle));
    } catch (error) {
      await tables.note(error);
      await this.mendTables();
    }
    await this.removeSources();
  }

  /** While this fails, the packs answer for the damaged table. Each table is tried once in a run. */
  private async mendTables(): Promise<void> {
    const { dependencies } = this;
    const damage = dependencies.archive.tables
      .damageIn(await this.manifest())
      .find(({ pack }) => !this.tried.has(pack));
    if (!damage) return;
    this.tried.add(damage.pack);
    dependencies.warn("a head table is damaged; the tables are built again from the packs", fromPack(damage));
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

  /** `policies` and `aheadMs` are for a dry run. */
  async plan(tree: string, policies?: readonly Policy[], aheadMs = 0): Promise<RetentionPlan> {
    const { throttle } = this;
    const nowMs = this.nowMs + aheadMs;
    const manifest = await this.manifest();
    return await planRetention(
      this.dependencies,
      { ...manifest, ...(policies && { policies }) },
      { tree, nowMs, throttle },
    );
  }

  /** Merges packs and leaves out what has expired: all of it if `isEager`, or else where it is worth the copying. */
  async shrink({ expired, policies }: RetentionPlan, isEager: boolean): Promise<void> {
    const { packs } = await this.manifest();
    const byPack = Map.groupBy(expired, ({ pack }) => pack);
    if (packs.filter(({ name }) => byPack.has(name)).length < byPack.size) throw new OvertakenError();
    const isSound = ({ name }: ListedPack): boolean => !this.damaged.has(name);
    const groups = mergesOf(packs.filter(isSound), isEager, await this.steps.mergeBytesMax());
    const merged = new Set(groups.flat());
    for (const pack of packs.filter((each) => !merged.has(each))) {
      const own = byPack.get(pack.name) ?? [];
      const isDue = this.steps.isTight ? own.length > 0 : this.isDue(pack, own) || (await this.steps.mayGather([pack]));
      if ((isEager && own.length > 0) || (isSound(pack) && isDue)) groups.push([pack]);
    }
    // Each rewrite makes room for the next, so those that keep the least come first.
    if (this.steps.isTight) groups.sort((left, right) => keptBytesOf(left, byPack) - keptBytesOf(right, byPack));
    const { nowMs, throttle } = this;
    const failures: unknown[] = [];
    for (const sources of groups) {
      const going = sources.flatMap(({ name }) => byPack.get(name) ?? []);
      const manifest = await this.manifest();
      const gathers = await this.steps.mayGather(sources);
      await this.steps.run(async () => {
        try {
          const wanted = { sources, expired: going, policies, gathers, throttle, nowMs };
          this.bytesFreed += (await this.under(manifest, rewrite(this.dependencies, manifest, wanted))).bytesFreed;
          for (const change of going) this.removed.push(change);
        } catch (error) {
          if (error instanceof PackDamagedError || error instanceof PackMissingError) this.damaged.add(error.pack);
          else if (!this.steps.isTight || !isFull(error)) throw error;
          failures.push(isFull(error) ? noRoomFor(keptBytesOf(sources, byPack), error) : error);
        }
        await (sources.some(({ looseBytes }) => looseBytes) ? this.sweep.run(nowMs) : this.removeSources());
      });
    }
    if (failures.length > 0) throw failures[0];
  }

  async repack(name: string, copyOf: CopyOf): Promise<{ repaired: number; lost: number }> {
    const { nowMs, throttle } = this;
    const manifest = await this.manifest();
    const sources = manifest.packs.filter((pack) => pack.name === name);
    if (sources.length === 0) return { repaired: 0, lost: 0 };
    const rewriting = rewrite(this.dependencies, manifest, { ...NO_PLAN, sources, copyOf, throttle, nowMs });
    const { repaired, lost } = await this.under(manifest, rewriting);
    await this.removeSources();
    return { repaired, lost };
  }

  /** Begins `work` again when another writer was first, and with the reserve when the volume is full. */
  async withRetries<T>(work: () => Promise<T>, mapped: (error: unknown) => unknown = fromPack): Promise<T> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      this.signal?.throwIfAborted();
      if (attempt > 1) await sleep(attempt * RETRY_MS);
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof OvertakenError) && !this.steps.tighten(error)) throw mapped(error);
      }
    }
    throw new OverloadedError({ what: "attempts to change the history beside other replicas", limit: ATTEMPTS_MAX });
  }

  private isDue(pack: ListedPack, expired: readonly Expired[]): boolean {
    if (pack.requestMs > 0 && hasExpired(pack.requestMs, this.nowMs, this.dependencies)) return true;
    if (expired.length === 0) return false;
    const sizeBytes = expired.reduce((sum, each) => sum + each.sizeBytes, 0);
    const share = Math.max(expired.length / pack.changes, sizeBytes / Math.max(1, pack.logicalBytes));
    return share >= EXPIRED_SHARE || pack.writtenMs + DAY_MS < this.nowMs;
  }

  /** A failure means nothing once the generation has passed: a sweep may have removed the sources, or the new pack. */
  private async under<T>({ generation }: Manifest, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (error instanceof DurabilityError) throw error;
      throw (await this.manifest()).generation === generation ? error : new OvertakenError();
    }
  }

  private async removeSources(): Promise<void> {
    await this.sweep.removePacks((await this.dependencies.archive.manifests.durable()).manifest);
  }

  private async manifest(): Promise<Manifest> {
    return (await this.dependencies.archive.manifests.current()).manifest;
  }
}
