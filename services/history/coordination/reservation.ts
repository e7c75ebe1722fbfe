/**
 * An offer lets a swap of the manifest decide about cold paths, which have no baton to take. Its maker names them in the
 * manifest, and then looks for batons. A writer makes its baton, and then looks for an offer. So one sees the other
 * (docs/internals/forgetting.md).
 */

import { eachOf } from "../../model/each.js";
import { mapInSlices } from "../../model/event-loop.js";
import { type FilePath, pathHash } from "../../model/path.js";
import { shardOf } from "../../storage/protocol/baton.js";
import type { Volume } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import type { Manifests } from "../manifest/manifests.js";
import { isClaimed } from "../manifest/tree-claim.js";
import { OvertakenError } from "../writers/new-pack.js";

/** Each swap writes the offer, so it has only the start of each hash. A writer that matches by chance only ends it. */
const keyOf = (path: FilePath): string => pathHash(path).slice(0, 12);
const PARALLEL = 16;

export const hasReservation = ({ offer }: Manifest, path: FilePath): boolean =>
  offer?.paths.includes(keyOf(path)) === true;

/** The part of a writer that has seen the blank baton of an offered path. It never waits: the maker begins again. */
export const cancelReservation = (manifests: Manifests, path: FilePath): Promise<boolean> =>
  manifests.update((now) => (hasReservation(now, path) ? { ...now, offer: undefined } : undefined));

/** Those of `paths` that have a directory for a baton. */
export async function hotAmong(volume: Volume, paths: readonly FilePath[]): Promise<Set<FilePath>> {
  const list = async (name: string): Promise<Set<string>> => new Set(await volume.list(volume.control(name)));
  const hot = new Set<FilePath>();
  // A shard that is made after this listing has only batons that are made after it.
  const shards = await list("batons");
  const hashed = await mapInSlices(shards.size > 0 ? paths : [], (path) => ({ path, hash: pathHash(path) }));
  await eachOf(
    Map.groupBy(hashed, ({ hash }) => shardOf(hash)),
    PARALLEL,
    async ([shard, some]) => {
      if (!shards.has(shard.slice(-2))) return;
      // The listing of a path's own directory could miss a baton that is being renamed.
      const hashes = await list(shard);
      for (const { path, hash } of some) if (hashes.has(hash)) hot.add(path);
    },
  );
  return hot;
}

export class Reservation implements AsyncDisposable {
  private constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly id: string,
    private readonly paths: readonly FilePath[],
  ) {}

  /** Takes the place of any other offer. Swaps that have nothing to do with it carry it along. */
  static async make(dependencies: HistoryDependencies, paths: readonly FilePath[]): Promise<Reservation> {
    const offer = { id: dependencies.incarnation.nextOperation(), paths: paths.map(keyOf) };
    await dependencies.archive.manifests.update((now) => ({ ...now, offer }));
    return new Reservation(dependencies, offer.id, paths);
  }

  /** The paths that do not change while the offer stands. Read their heads only afterwards. */
  async coldPaths(): Promise<FilePath[]> {
    const { volume, archive } = this.dependencies;
    // A later claim ends the offer.
    const { manifest } = archive.manifests.known;
    const hot = await hotAmong(volume, this.paths);
    // Otherwise a power cut could bring back a retired baton, which names a head that is gone.
    await volume.syncAll();
    return this.paths.filter((path) => !hot.has(path) && !isClaimed(manifest, path));
  }

  /** For the swap that acts on the cold paths: `now` without the offer. Throws OvertakenError if it has ended. */
  close(now: Manifest): Manifest {
    if (now.offer?.id !== this.id) throw new OvertakenError();
    return { ...now, offer: undefined };
  }

  /** An offer that stays after a failure harms nobody, and a sweep removes it once its maker is closed. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { manifests } = this.dependencies.archive;
    if (manifests.known.manifest.offer?.id !== this.id) return;
    await manifests.update((now) => (now.offer?.id === this.id ? this.close(now) : undefined)).catch(() => undefined);
  }
}
