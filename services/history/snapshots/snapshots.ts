import { type Permit, Shares } from "../../access/shares.js";
import { SnapshotExistsError } from "../../errors/index.js";
import type { Snapshot } from "../../model/snapshot.js";
import { beatMs } from "../../storage/journal/members.js";
import type { Barrier } from "../coordination/barrier.js";
import type { HistoryDependencies } from "../dependencies.js";
import { withoutExpired, withoutSnapshots } from "../manifest/keeping.js";
import type { Manifest } from "../manifest/manifest.js";
import { type InstantSteps, Instants } from "./instants.js";

const COUNT = new Shares("snapshots", {});
const BYTES = new Shares("snapshotBytes", {});

/** What a caller asks for. */
export type SnapshotWish = Pick<Snapshot, "name" | "path" | "exclude" | "identity" | "requestId" | "hasCapture"> & {
  readonly lifetimeMs: number | undefined;
};

/** The steps of the history that a snapshot needs. */
interface Upkeep {
  upgrade(signal: AbortSignal | undefined): Promise<void>;
  compact(signal: AbortSignal | undefined): Promise<void>;
}

/** Adds snapshots to the manifest, and removes them. */
export class Snapshots {
  readonly instants: Instants;

  constructor(
    private readonly dependencies: HistoryDependencies,
    barrier: Barrier,
    private readonly upkeep: Upkeep,
  ) {
    this.instants = new Instants(dependencies, barrier);
  }

  /** The snapshot that an earlier call has made for `wish`, which is durable. Throws if no new one can be made. */
  async earlier(wish: SnapshotWish, permit: Permit): Promise<Snapshot | undefined> {
    const { archive, time } = this.dependencies;
    const manifest = withoutExpired((await archive.manifests.current()).manifest, time.nowMs);
    const found = earlierIn(manifest, wish);
    if (found) await archive.manifests.durable();
    else checkRoom(manifest, wish, permit);
    return found;
  }

  /** Names the state of an instant during this call. `left` is what the capture before it has left out. */
  async create(
    wish: SnapshotWish,
    permit: Permit,
    left: Pick<Snapshot, "uncaptured" | "leftOut">,
    { signal }: Pick<InstantSteps, "signal"> = {},
  ): Promise<Snapshot> {
    const { volume, incarnation, time } = this.dependencies;
    await this.upkeep.upgrade(signal);
    // Expiry goes by the earlier of these clocks. So one that is behind must not date the snapshot.
    const volumeMs = await beatMs(volume, incarnation.id);
    let made: Snapshot | undefined;
    const use = (now: Manifest, id: number): Manifest => {
      const manifest = withoutExpired(now, time.nowMs);
      made = earlierIn(manifest, wish);
      if (made) return manifest;
      const { lifetimeMs, ...asked } = wish;
      const timeMs = Math.max(Date.now(), volumeMs);
      const expireMs = lifetimeMs && timeMs + lifetimeMs;
      made = { ...asked, ...left, id, generation: manifest.generation, timeMs, expireMs };
      checkRoom(manifest, made, permit);
      return { ...manifest, snapshots: [...(manifest.snapshots ?? []), made] };
    };
    await this.instants.take({ compact: () => this.upkeep.compact(signal), use, signal });
    return made as Snapshot;
  }

  /** Removes a snapshot durably. False if it was gone already. */
  delete({ id }: Snapshot): Promise<boolean> {
    return this.dependencies.archive.manifests.update((now) => {
      const next = withoutSnapshots(now, (each) => each.id === id);
      return next === now ? undefined : next;
    });
  }
}

/** Throws if another request has taken the name. */
function earlierIn({ snapshots = [] }: Manifest, wish: SnapshotWish): Snapshot | undefined {
  const found = snapshots.find(({ name }) => name === wish.name);
  if (!found) return undefined;
  const lifetimeMs = found.expireMs && found.expireMs - found.timeMs;
  const essenceOf = (each: SnapshotWish): string =>
    JSON.stringify([each.requestId, each.identity, each.path, each.exclude, each.hasCapture, each.lifetimeMs]);
  if (essenceOf({ ...found, lifetimeMs }) !== essenceOf(wish)) throw new SnapshotExistsError(wish);
  return found;
}

/** Each snapshot names its maker, so every replica counts the same shares. */
function checkRoom({ snapshots = [] }: Manifest, added: object, permit: Permit): void {
  const own = snapshots.filter(({ identity }) => identity === permit.identity);
  const bytesOf = (value: object): number => Buffer.byteLength(JSON.stringify(value));
  COUNT.admit(permit, { total: snapshots.length, own: own.length });
  BYTES.admit(permit, { total: bytesOf(snapshots), own: own.length && bytesOf(own) }, bytesOf(added) + 1);
}
