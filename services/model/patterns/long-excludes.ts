/**
 * Deduplicates *long lists*, which are compressed .gitignore entries in a list of excludes (exclude.ts). The manifest
 * holds the excludes of each snapshot and each captured tree, and many of these share one long list. So each list is
 * stored once. Long lists have their own size limit, and do not count towards other limits.
 */
import { longListOf, splitExclude, withBody } from "./exclude.js";

/**
 * The limit on the total size of distinct long lists. It applies twice: to the lists of snapshots and capture schedules
 * together, and separately to the lists in the manifest's `captures`.
 */
export const LONG_LISTS_BYTES_MAX = 2 * 1024 * 1024;
/** In the stored manifest, `earlier://N` refers back to the distinct list with index N, in order of occurrence. */
const EARLIER = "earlier://";

interface Excluding {
  readonly exclude: readonly string[];
}

/** The total size of the long lists. A list that occurs several times counts once. */
export function longListBytesOf(all: readonly Excluding[]): number {
  const lists = new Set(all.flatMap(({ exclude }) => exclude.flatMap((entry) => longListOf(entry) ?? [])));
  return [...lists].reduce((sum, { length }) => sum + length, 0);
}

export const withoutLongLists = (exclude: readonly string[]): string[] =>
  exclude.map((entry) => (longListOf(entry) ? withBody(entry, EARLIER) : entry));

/** The size of a part of the manifest as JSON, without its long lists. */
export const bytesWithoutLongLists = (value: object): number =>
  Buffer.byteLength(JSON.stringify(value, (key, each) => (key === "exclude" ? withoutLongLists(each) : each)));

type Holders = { readonly [Key in "snapshots" | "captures"]?: readonly Excluding[] | undefined };

function mapExcludes<Of extends Holders>(manifest: Of, convert: (entry: string) => string): Of {
  const { snapshots, captures } = manifest;
  const converted = (each: Excluding) => ({ ...each, exclude: each.exclude.map(convert) });
  return {
    ...manifest,
    ...(snapshots && { snapshots: snapshots.map(converted) }),
    ...(captures && { captures: captures.map(converted) }),
  };
}

/** Replaces each repeat of a long list by a reference. */
export function withSharedLists<Of extends Holders>(manifest: Of): Of {
  const lists: string[] = [];
  return mapExcludes(manifest, (entry) => {
    const list = longListOf(entry);
    const at = list ? lists.indexOf(list) : -1;
    if (list && at < 0) lists.push(list);
    return at < 0 ? entry : withBody(entry, EARLIER + at);
  });
}

/** Undoes `withSharedLists`. */
export function withExpandedLists<Of extends Holders>(manifest: Of): Of {
  const lists: string[] = [];
  return mapExcludes(manifest, (entry) => {
    const { body } = splitExclude(entry);
    if (longListOf(entry)) lists.push(body);
    return body.startsWith(EARLIER) ? withBody(entry, lists[Number(body.slice(EARLIER.length))] ?? body) : entry;
  });
}
