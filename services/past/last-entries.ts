import type { FilePath } from "../model/paths/path.js";
import { type Heads, ignoreDamage } from "../storage/protocol/heads.js";
import { type LastEntryAt, lastEntryOf } from "../write/pipeline/last-entry.js";
import type { PastParts } from "./dependencies.js";
import { lastAccessOf } from "./last-access.js";
import { SeenParents } from "./seen-parents.js";

type Parts = Pick<PastParts, "archive" | "journals" | "revisions"> & { readonly heads: Heads };

/**
 * Returns the function that finds the last entry at the path of a new directory, for each way to make one. A directory
 * that other programs have made or changed has no revision of that, but the changes below it have recorded it. The
 * function remembers what it has read, so take a new one for each operation. `mayHaveBelow` saves the search.
 */
export function lastEntrySearch(parts: Parts, mayHaveBelow = async (_: FilePath) => true): LastEntryAt {
  const below = new SeenParents(parts, Number.POSITIVE_INFINITY);
  return async (path, hasBelow = false) => {
    const own = await lastEntryOf(parts.heads, parts.revisions.head(path));
    const search = async () => (hasBelow || (await mayHaveBelow(path)) ? await below.at(path) : undefined);
    const seen = await search().catch(ignoreDamage);
    if (!seen || (own && own.timeMs >= seen.timeMs)) return own;
    const recorded = own?.directory && { ...own.directory, timeMs: own.timeMs };
    const last = (await lastAccessOf(parts.archive.manifests, path, recorded, seen)) ?? seen;
    return { directory: last, timeMs: last.timeMs };
  };
}
