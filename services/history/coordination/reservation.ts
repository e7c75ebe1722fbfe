/**
 * Optimistic reservations of "cold" paths: idle paths that have no baton, the per-path file that writers take as a
 * lock. `Reservation` explains the protocol.
 */

import { eachOf } from "../../model/async/each.js";
import { mapInSlices } from "../../model/async/event-loop.js";
import { type FilePath, pathHash } from "../../model/paths/path.js";
import { shardOf } from "../../storage/protocol/baton.js";
import type { Volume } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { isClaimed } from "../manifest/tree-claim.js";
import { OvertakenError } from "../writers/new-pack.js";

/**
 * How the manifest lists a reserved path. A short hash keeps the manifest small, and a collision only cancels the
 * reservation needlessly.
 */
const keyOf = (path: FilePath): string => pathHash(path).slice(0, 12);
const PARALLEL = 16;

export const hasReservation = ({ offer }: Manifest, path: FilePath): boolean =>
  offer?.paths.includes(keyOf(path)) === true;

/** Cancels the reservation if it covers `path`. A writer calls this after it has created the path's baton. */
export const cancelReservation = (manifests: Manifests, path: FilePath): Promise<boolean> =>
  manifests.update((now) => (hasReservation(now, path) ? { ...now, offer: undefined } : undefined));

/** Those of `paths` that are not cold: the directory for their baton exists. */
export async function hotAmong(volume: Volume, paths: readonly FilePath[]): Promise<Set<FilePath>> {
  const list = async (name: string): Promise<Set<string>> => new Set(await volume.list(volume.control(name)));
  const hot = new Set<FilePath>();
  // Batons are spread over shard directories, and only the shards that exist now are searched. A writer that creates a
  // shard later will see the caller's entry in the manifest, so missing its baton is harmless.
  const shards = await list("batons");
  const hashed = await mapInSlices(shards.size > 0 ? paths : [], (path) => ({ path, hash: pathHash(path) }));
  await eachOf(
    Map.groupBy(hashed, ({ hash }) => shardOf(hash)),
    PARALLEL,
    async ([shard, some]) => {
      if (!shards.has(shard.slice(-2))) return;
      // Check for the path's directory: listing its contents could miss a baton that is being renamed.
      const hashes = await list(shard);
      for (const { path, hash } of some) if (hashes.has(hash)) hot.add(path);
    },
  );
  return hot;
}

/**
 * An optimistic reservation (`offer` in the manifest) lets a manifest update act on cold paths, which have no baton
 * (ownership record) to take. The owner lists the paths in the manifest, then checks for batons. A writer creates its
 * baton, then checks for a reservation. So at least one sees the other: the owner skips the path, or the writer cancels
 * the reservation. Writers never wait, and readers ignore reservations (docs/internals/forgetting.md).
 */
export class Reservation implements AsyncDisposable {
  private constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly id: string,
    private readonly paths: readonly FilePath[],
  ) {}

  /** Replaces any other reservation. Unrelated manifest updates preserve this one. */
  static async make(dependencies: HistoryDependencies, paths: readonly FilePath[]): Promise<Reservation> {
    const offer = { id: dependencies.incarnation.nextOperation(), paths: paths.map(keyOf) };
    await dependencies.archive.manifests.update((now) => ({ ...now, offer }));
    return new Reservation(dependencies, offer.id, paths);
  }

  /** The reserved paths that cannot change without cancelling the reservation. Read their heads only afterwards. */
  async coldPaths(): Promise<FilePath[]> {
    const { volume, archive } = this.dependencies;
    // Paths that a large transaction has claimed are excluded below. The cached manifest is enough for that, because
    // any later claim cancels the reservation.
    const { manifest } = archive.manifests.known;
    const hot = await hotAmong(volume, this.paths);
    // Make the removal of earlier batons durable. Otherwise a power cut could bring back a baton that names a revision
    // which the caller has removed meanwhile.
    await volume.syncAll();
    return this.paths.filter((path) => !hot.has(path) && !isClaimed(manifest, path));
  }

  /** For the committing update: `now` without the reservation. Throws OvertakenError if it was cancelled. */
  close(now: Manifest): Manifest {
    if (now.offer?.id !== this.id) throw new OvertakenError();
    return { ...now, offer: undefined };
  }

  /**
   * Removes the reservation, and ignores a failure. A leftover reservation blocks nobody, and garbage collection
   * removes it after this replica has ended.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    const { manifests } = this.dependencies.archive;
    if (manifests.known.manifest.offer?.id !== this.id) return;
    await manifests.update((now) => (now.offer?.id === this.id ? this.close(now) : undefined)).catch(() => undefined);
  }
}
