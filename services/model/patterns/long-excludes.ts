import { longListOf, splitExclude, withBody } from "./exclude.js";

/** A *long list* is a compressed .gitignore entry in a list of excludes (exclude.ts). */

/** The limit on the total size of the distinct long lists of all capture schedules. */
export const LONG_LISTS_BYTES_MAX = 2 * 1024 * 1024;

/** In a manifest up to format 4, `earlier://N` refers back to the distinct list with index N, in order of occurrence. */
const EARLIER = "earlier://";

interface Excluding {
  readonly exclude: readonly string[];
}

/** The total size of the long lists. A list that occurs several times counts once. */
export function longListBytesOf(all: readonly Excluding[]): number {
  const lists = new Set(all.flatMap(({ exclude }) => exclude.flatMap((entry) => longListOf(entry) ?? [])));
  return [...lists].reduce((sum, { length }) => sum + length, 0);
}

/** For the limits on the size of excludes, towards which a long list does not count. */
export const withoutLongLists = (exclude: readonly string[]): string[] =>
  exclude.map((entry) => (longListOf(entry) ? withBody(entry, EARLIER) : entry));

/** Returns a function that resolves references to earlier lists. Give it the records in the order of their manifest. */
export function listExpander(): <Each extends Excluding>(record: Each) => Each {
  const lists: string[] = [];
  const expanded = (entry: string): string => {
    const { body } = splitExclude(entry);
    if (longListOf(entry)) lists.push(body);
    return body.startsWith(EARLIER) ? withBody(entry, lists[Number(body.slice(EARLIER.length))] ?? body) : entry;
  };
  return (record) => ({ ...record, exclude: record.exclude.map(expanded) });
}
