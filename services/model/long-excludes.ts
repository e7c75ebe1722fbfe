/**
 * Each snapshot and each captured tree has its excludes in the manifest, and many of them share one long .gitignore.
 * So the manifest stores each such list once, and the lists have a limit of their own. Other limits do not count them.
 */
import { longListOf, splitExclude, withBody } from "./exclude.js";

/** The limit for the distinct lists of all snapshots and schedules, compressed. Captured trees have an equal one. */
export const LONG_LISTS_BYTES_MAX = 2 * 1024 * 1024;
/** In the stored manifest, `earlier://N` refers back to the distinct list with index N, in order of occurrence. */
const EARLIER = "earlier://";

interface Excluding {
  readonly exclude: readonly string[];
}

/** The size of the different long lists. */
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
