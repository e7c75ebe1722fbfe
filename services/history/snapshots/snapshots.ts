import { isDeepStrictEqual } from "node:util";
import { type Permit, permitOf, Shares } from "../../admission/shares.js";
import { SnapshotExistsError, SnapshotKeptError } from "../../errors/index.js";
import { deepened } from "../../model/patterns/exclude.js";
import type { Snapshot } from "../../model/snapshot.js";
import { beatMs } from "../../storage/journal/members.js";
import type { SnapshotCatalog } from "../catalog/catalog.js";
import type { Barrier } from "../coordination/barrier.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type Replacement, withoutExpired, withRecords } from "../manifest/catalog-changes.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { lackingAlso, newestState } from "./captured-states.js";
import { ConsistentCuts, type CutSteps } from "./consistent-cuts.js";
import { SharedCuts } from "./shared-cuts.js";

const COUNT = new Shares("snapshots", {});
const BYTES = new Shares("snapshotBytes", {});

/** What a caller asks for. */
export type SnapshotSpec = Pick<Snapshot, "name" | "path" | "exclude" | "identity" | "requestId" | "hasCapture"> & {
  readonly lifetimeMs: number | undefined;
  readonly labels?: Snapshot["labels"];
};

export interface SnapshotSteps extends Pick<CutSteps, "signal"> {
  /** Asked at the moment of the snapshot, since other captures may store files until then. */
  readonly unsteadyDirectories?: (() => Promise<Snapshot["unsteadyDirectories"]>) | undefined;
}

type Instant = Pick<Snapshot, "id" | "generation" | "timeMs" | "hasAllNames" | "unsteadyDirectories">;

type OwnSnapshot = Omit<Snapshot, "id" | "generation" | "timeMs" | "identity" | "requestId">;

/** Takes some snapshots, oldest first, and returns those that take their place. */
type Change = (all: readonly Snapshot[]) => readonly Snapshot[];

/** Reads the snapshots that a change is about. A path stands for those of exactly that tree. */
export type SnapshotScope = string | ((catalog: SnapshotCatalog) => Promise<readonly Snapshot[]>);

/** Adds snapshots to the catalog, and removes them. */
export class Snapshots {
  readonly cuts: ConsistentCuts;
  private readonly shared: SharedCuts;
  private readonly manifests: Manifests;

  constructor(
    private readonly dependencies: HistoryDependencies,
    barrier: Barrier,
    compact: (signal: AbortSignal | undefined) => Promise<void>,
  ) {
    this.manifests = dependencies.archive.manifests;
    this.cuts = new ConsistentCuts(dependencies, barrier);
    this.shared = new SharedCuts(dependencies, this.cuts, compact);
  }

  /**
   * For idempotent retries: the durable snapshot already made for `spec`, if any. Throws on a name conflict or an
   * exhausted quota.
   */
  async earlier(spec: SnapshotSpec, permit: Permit): Promise<Snapshot | undefined> {
    const { manifests } = this;
    const { manifest } = await manifests.current();
    const catalog = manifests.catalogOf(await withoutExpired(manifests, manifest, this.dependencies.time.nowMs));
    const found = await earlierIn(catalog, spec);
    if (found) await manifests.durable();
    else await checkQuota(catalog, spec, permit);
    return found;
  }

  /**
   * Creates a snapshot of one moment during this call. `left` describes the files that the preceding capture of the
   * tree has skipped, or has read while they were changing.
   */
  create(
    spec: SnapshotSpec,
    permit: Permit,
    left: Pick<Snapshot, "uncaptured" | "leftOut" | "unsteady">,
    steps: SnapshotSteps = {},
  ): Promise<Snapshot> {
    const { lifetimeMs, ...asked } = spec;
    return this.add({ ...asked, ...left }, steps, async (catalog, made) => {
      const earlier = await earlierIn(catalog, spec);
      if (earlier) return { made: earlier };
      const expiring = { ...made, expireMs: lifetimeMs && made.timeMs + lifetimeMs };
      await checkQuota(catalog, expiring, permit);
      return { made: expiring, after: [expiring] };
    });
  }

  /**
   * Creates an automatic snapshot, unless the name exists. `thin` may drop other snapshots of `scope` in the same update.
   * Automatic snapshots are exempt from the quota, so that they still work when users have exhausted it. The calling
   * code must therefore limit their number.
   */
  createOwn(own: OwnSnapshot, thin: Change, steps: SnapshotSteps = {}, scope: SnapshotScope = own.path) {
    return this.add({ ...own, identity: "", requestId: "" }, steps, async (catalog, made) => {
      const earlier = await catalog.named(own.name);
      if (earlier) return { made: earlier };
      const before = await snapshotsIn(catalog, scope);
      return { made, before, after: thin([...before, made]) };
    });
  }

  private async add(
    asked: Omit<Snapshot, keyof Instant>,
    { signal, unsteadyDirectories }: SnapshotSteps,
    decide: (catalog: SnapshotCatalog, made: Snapshot) => Promise<{ made: Snapshot } & Replacement<Snapshot>>,
  ): Promise<Snapshot> {
    const { manifests } = this;
    const { volume, incarnation, time } = this.dependencies;
    // Date the snapshot by the later of the host's and the volume's clocks. Expiry uses the earlier of the two, so a
    // difference between them never makes the snapshot expire early.
    const volumeMs = await beatMs(volume, incarnation.id);
    let result: Snapshot | undefined;
    const use = async (now: Manifest): Promise<Manifest> => {
      const id = now.catalog.lastId + 1;
      const instant = { id, generation: now.generation, timeMs: Math.max(Date.now(), volumeMs) };
      const unsteady = await unsteadyDirectories?.();
      const marks = { hasAllNames: true as const, ...(unsteady && { unsteadyDirectories: unsteady }) };
      const manifest = await withoutExpired(manifests, now, time.nowMs);
      const catalog = manifests.catalogOf(manifest);
      // Add the paths that the catalog lists as `uncaptured` (not stored) for the newest capture. The caller's own
      // list may be outdated: a purge since that capture may have removed the history of files that still exist.
      const state = newestState(await catalog.capturesAbove(asked.path), asked.path);
      const whole = await lackingAlso({ ...asked, ...instant, ...marks }, state?.uncaptured ?? []);
      const { made, ...snapshots } = await decide(catalog, whole);
      result = made;
      return await withRecords(manifests, manifest, { snapshots });
    };
    await this.shared.commit(asked.path, use, permitOf(asked), signal);
    return result as Snapshot;
  }

  /** Removes a snapshot durably. False if it was gone already. */
  delete({ id }: Snapshot): Promise<boolean> {
    return this.revise(
      (catalog) => catalog.withIds([id]),
      (found) => {
        for (const { name, role } of found)
          if (role?.is === "good state") throw new SnapshotKeptError({ name, incident: role.incident });
        return [];
      },
    );
  }

  /**
   * Removes snapshots of `scope` or changes their roles, in one durable manifest update. `change` may run again. False
   * if it changes nothing.
   */
  revise(scope: SnapshotScope, change: Change): Promise<boolean> {
    const { manifests } = this;
    return manifests.update(async (now) => {
      const before = await snapshotsIn(manifests.catalogOf(now), scope);
      const next = await withRecords(manifests, now, { snapshots: { before, after: change(before) } });
      return next === now ? undefined : next;
    });
  }
}

const snapshotsIn = (catalog: SnapshotCatalog, scope: SnapshotScope): Promise<readonly Snapshot[]> =>
  typeof scope === "string" ? catalog.snapshotsOf(scope) : scope(catalog);

/** The snapshot that an earlier try of the same request has made, if any. Throws if another request has its name. */
async function earlierIn(catalog: SnapshotCatalog, spec: SnapshotSpec): Promise<Snapshot | undefined> {
  const found = await catalog.named(spec.name);
  if (!found) return undefined;
  const lifetimeMs = found.expireMs && found.expireMs - found.timeMs;
  // A stored exclude may lack the mark that the same request gets now.
  const canonicalFormOf = ({ requestId, identity, path, exclude, hasCapture, lifetimeMs }: SnapshotSpec): string =>
    JSON.stringify([requestId, identity, path, exclude.map(deepened), hasCapture, lifetimeMs]);
  if (canonicalFormOf({ ...found, lifetimeMs }) !== canonicalFormOf(spec)) throw new SnapshotExistsError(spec);
  if (!isDeepStrictEqual({ ...found.labels }, { ...spec.labels })) throw new SnapshotExistsError(spec);
  return found;
}

/**
 * Throws if `added` would exceed the caller's quota of snapshots. The usage is counted in the catalog, so all replicas
 * agree on it.
 */
async function checkQuota(catalog: SnapshotCatalog, added: SnapshotSpec | Snapshot, permit: Permit): Promise<void> {
  const { owned, ownedBytes } = catalog.state.totals;
  const own = await catalog.ownedBy(permit.identity);
  COUNT.admit(permit, { total: owned, own: own.count });
  BYTES.admit(permit, { total: ownedBytes, own: own.sizeBytes }, Buffer.byteLength(JSON.stringify(added)));
}
