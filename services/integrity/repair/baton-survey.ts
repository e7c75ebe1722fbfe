/**
 * Lists the batons of a volume for an offline repair. A baton is a path's ownership record: a file whose name says
 * which operation may write the path next.
 */
import type { PathHash } from "../../model/paths/path.js";
import { type Baton, isPathHash, newestBaton, shardsAmong } from "../../storage/protocol/baton.js";
import type { Volume } from "../../volume/volume.js";
import { listed } from "./files.js";

/** The files below `batons/` that belong to one path. */
export interface PathBatons {
  /** The file names, relative to `.safefile/`. */
  readonly files: readonly string[];
  readonly newest: Baton | undefined;
}

/** Returns all batons. No replica runs during a repair, so no rename can hide a baton from the listing. */
export async function surveyBatons(volume: Volume): Promise<Map<PathHash, PathBatons>> {
  const batons = new Map<PathHash, PathBatons>();
  for (const shard of shardsAmong("batons", await listed(volume, "batons")))
    for (const hash of (await listed(volume, shard)).filter(isPathHash)) {
      const names = await listed(volume, `${shard}/${hash}`);
      const files = names.map((name) => `${shard}/${hash}/${name}`);
      if (files.length > 0) batons.set(hash, { files, newest: newestBaton({ hash }, names) });
    }
  return batons;
}
