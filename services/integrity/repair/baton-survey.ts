/**
 * Lists the batons of a volume for an offline repair. A baton is a path's ownership record: a file whose name says
 * which operation may write the path next. Formats 2 and 3 use different directory layouts for batons.
 */
import type { PathHash } from "../../model/paths/path.js";
import { type Baton, newestBaton } from "../../storage/protocol/baton.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

const SHARD = /^[0-9a-f]{2}$/;
const HASH = /^[0-9a-f]{40}/;

export type BatonFormat = 2 | 3;

/** The files below `batons/` that belong to one path. */
export interface PathBatons {
  /** The file names, relative to `.safefile/`. */
  readonly files: readonly string[];
  readonly newest: Baton | undefined;
}

async function* directories(volume: Volume): AsyncGenerator<{ name: string; leaf: string; layout: BatonFormat }> {
  for (const shard of (await listed(volume, "batons")).filter((name) => SHARD.test(name)))
    for (const leaf of await listed(volume, `batons/${shard}`))
      if (SHARD.test(leaf) || HASH.test(leaf))
        yield { name: `batons/${shard}/${leaf}`, leaf, layout: SHARD.test(leaf) ? 2 : 3 };
}

/** The baton layouts found on the volume. Both are present until an upgrade has removed the old batons. */
export async function batonLayouts(volume: Volume): Promise<Set<BatonFormat>> {
  const layouts = new Set<BatonFormat>();
  for await (const { layout } of directories(volume)) layouts.add(layout);
  return layouts;
}

/**
 * Returns all batons of one layout. No replica runs during a repair, so no rename can hide a baton from the listing.
 */
export async function surveyBatons(volume: Volume, wanted: BatonFormat): Promise<Map<PathHash, PathBatons>> {
  const batons = new Map<PathHash, PathBatons>();
  for await (const { name, leaf, layout } of directories(volume)) {
    if (layout !== wanted) continue;
    const byHash = Map.groupBy(await listed(volume, name), (each) => (layout === 3 ? leaf : HASH.exec(each)?.[0]));
    for (const [hash, names] of byHash as Map<PathHash | undefined, string[]>)
      if (hash) {
        const newest = newestBaton(layout === 3 ? { hash } : { hash, isFormat2: true }, names);
        batons.set(hash, { files: names.map((each) => `${name}/${each}`), newest });
      }
  }
  return batons;
}
