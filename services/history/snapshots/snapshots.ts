import { isDeepStrictEqual } from "node:util";
import { CallerQueues } from "../../admission/caller-queues.js";
import { type Permit, Shares } from "../../admission/shares.js";
import { SnapshotExistsError, SnapshotKeptError } from "../../errors/index.js";
import { deepened } from "../../model/patterns/exclude.js";
import { bytesWithoutLongLists } from "../../model/patterns/long-excludes.js";
import type { Snapshot } from "../../model/snapshot.js";
import { beatMs } from "../../storage/journal/members.js";
import type { Barrier } from "../coordination/barrier.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import { withoutExpired } from "../manifest/snapshot-retention.js";
import { lackingAlso, newestState } from "./captured-states.js";
import { ConsistentCuts, type CutSteps } from "./consistent-cuts.js";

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

/** Takes all snapshots of the volume, oldest first, and returns the new list. */
type Change = (all: readonly Snapshot[]) => readonly Snapshot[];

/** Adds snapshots to the manifest, and removes them. */
export class Snapshots {
  readonly cuts: ConsistentCuts;
  /** Queues the callers. Each snapshot needs a consistent cut of the journals, and a volume takes one cut at a time. */
  private readonly turns = new CallerQueues(1);

  constructor(
    private readonly dependencies: HistoryDependencies,
    barrier: Barrier,
    private readonly compact: (signal: AbortSignal | undefined) => Promise<void>,
  ) {
    this.cuts = new ConsistentCuts(dependencies, barrier);
  }

  /**
   * For idempotent retries: the durable snapshot already made for `spec`, if any. Throws on a name conflict or an
   * exhausted quota.
   */
  async earlier(spec: SnapshotSpec, permit: Permit): Promise<Snapshot | undefined> {
    const { archive, time } = this.dependencies;
    const manifest = withoutExpired((await archive.manifests.current()).manifest, time.nowMs);
    const found = earlierIn(manifest, spec);
    if (found) await archive.manifests.durable();
    else checkQuota(manifest, spec, permit);
    return found;
  }

  /**
   * Creates a snapshot of one moment during this call. `left` describes the files that the preceding capture of the
   * tree has skipped, or has read while they were changing.
   */
  async create(
    spec: SnapshotSpec,
    permit: Permit,
    left: Pick<Snapshot, "uncaptured" | "leftOut" | "unsteady">,
    steps: SnapshotSteps = {},
  ): Promise<Snapshot> {
    const { lifetimeMs, ...asked } = spec;
    const add = () =>
      this.add(spec.name, steps, (manifest, instant) => {
        if (earlierIn(manifest, spec)) return manifest;
        const made = { ...asked, ...left, ...instant, expireMs: lifetimeMs && instant.timeMs + lifetimeMs };
        checkQuota(manifest, made, permit);
        return withSnapshots(manifest, (all) => [...all, made]);
      });
    return await this.turns.run(permit, steps.signal, add);
  }

  /**
   * Creates an automatic snapshot, unless the name exists. `thin` may drop other snapshots in the same update.
   * Automatic snapshots are exempt from the quota, so that they still work when users have exhausted it. The calling
   * code must therefore limit their number.
   */
  createOwn(own: OwnSnapshot, thin: Change, steps: SnapshotSteps = {}): Promise<Snapshot> {
    return this.add(own.name, steps, (manifest, instant) =>
      withSnapshots(manifest, (all) =>
        all.some(({ name }) => name === own.name)
          ? all
          : thin([...all, { ...own, ...instant, identity: "", requestId: "" }]),
      ),
    );
  }

  private async add(
    name: string,
    { signal, unsteadyDirectories }: SnapshotSteps,
    added: (manifest: Manifest, instant: Instant) => Manifest,
  ): Promise<Snapshot> {
    const { volume, incarnation, time } = this.dependencies;
    // Date the snapshot by the later of the host's and the volume's clocks. Expiry uses the earlier of the two, so a
    // difference between them never makes the snapshot expire early.
    const volumeMs = await beatMs(volume, incarnation.id);
    let made: Snapshot | undefined;
    const use = async (now: Manifest, id: number): Promise<Manifest> => {
      const instant = { id, generation: now.generation, timeMs: Math.max(Date.now(), volumeMs) };
      const unsteady = await unsteadyDirectories?.();
      const marks = { hasAllNames: true as const, ...(unsteady && { unsteadyDirectories: unsteady }) };
      const next = added(withoutExpired(now, time.nowMs), { ...instant, ...marks });
      const found = next.snapshots?.find((each) => each.name === name);
      // Add the paths that the manifest lists as `uncaptured` (not stored) for the newest capture. The caller's own
      // list may be outdated: a purge since that capture may have removed the history of files that still exist.
      const state = found?.id === id && newestState(now.captures ?? [], found.path);
      made = state ? await lackingAlso(found, state.uncaptured) : found;
      return withSnapshots(next, (all) => all.map((each) => (each === found ? (made as Snapshot) : each)));
    };
    await this.cuts.take({ compact: () => this.compact(signal), use, signal });
    return made as Snapshot;
  }

  /** Removes a snapshot durably. False if it was gone already. */
  delete({ id }: Snapshot): Promise<boolean> {
    return this.revise((all) => {
      const { name, role } = all.find((each) => each.id === id) ?? {};
      if (role?.is === "good state") throw new SnapshotKeptError({ name: name as string, incident: role.incident });
      return all.filter((each) => each.id !== id);
    });
  }

  /**
   * Removes snapshots or changes their roles, in one durable manifest update. `change` may run again. False if it
   * changes nothing.
   */
  revise(change: Change): Promise<boolean> {
    return this.dependencies.archive.manifests.update((now) => {
      const next = withSnapshots(now, change);
      return next === now ? undefined : next;
    });
  }
}

function withSnapshots(manifest: Manifest, change: Change): Manifest {
  const { snapshots: before = [] } = manifest;
  const after = change(before);
  if (after.length === before.length && after.every((each, at) => each === before[at])) return manifest;
  return { ...manifest, snapshots: after.length > 0 ? [...after] : undefined };
}

/** The snapshot that an earlier try of the same request has made, if any. Throws if another request has its name. */
function earlierIn({ snapshots = [] }: Manifest, spec: SnapshotSpec): Snapshot | undefined {
  const found = snapshots.find(({ name }) => name === spec.name);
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
 * Throws if `added` would exceed the caller's quota of snapshots. The usage is computed from the creators that the
 * manifest records, so all replicas agree on it.
 */
function checkQuota({ snapshots: all = [] }: Manifest, added: object, permit: Permit): void {
  const snapshots = all.filter(({ role }) => !role).map(({ erased: _notTheirs, ...each }) => each);
  const own = snapshots.filter(({ identity }) => identity === permit.identity);
  COUNT.admit(permit, { total: snapshots.length, own: own.length });
  BYTES.admit(
    permit,
    { total: bytesWithoutLongLists(snapshots), own: own.length && bytesWithoutLongLists(own) },
    bytesWithoutLongLists(added) + 1,
  );
}
