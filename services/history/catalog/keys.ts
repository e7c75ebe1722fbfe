/**
 * The keys of the catalog. Its first letter says what an entry is.
 *
 *     a<incident>.<id>    a snapshot that an alarm keeps: its id and path, and whether the alarm is unsettled
 *     e<expiry><id>       the id of a snapshot that expires
 *     i<id>               a snapshot
 *     n<name>             the id of that snapshot
 *     p<time><id>         the paths that purges have taken out of a snapshot, by the time of the last
 *     r<digest>           how many records have that list of excludes
 *     t<path>\0c<digest>  a captured tree, by its excludes
 *     t<path>\0s<id>      a snapshot once more, so that the records of a tree lie together
 *     u<identity>         how many snapshots it has made
 *     v<identity>         their size, with each of their lists of excludes once
 *     w<digest><identity> how many of them have that list
 *     x<digest>           a list of excludes
 */

/** From the first key, and without the second. */
export type KeyRange = readonly [from: string, to: string];

const DIGITS = 16;
const padded = (number: number): string => String(Math.max(0, Math.ceil(number))).padStart(DIGITS, "0");

export const KEYS = {
  alarm: (incident: string, id: number) => `a${incident}.${padded(id)}`,
  expiry: (timeMs: number, id: number) => `e${padded(timeMs)}${padded(id)}`,
  id: (id: number) => `i${padded(id)}`,
  name: (name: string) => `n${name}`,
  erased: (timeMs: number, id: number) => `p${padded(timeMs)}${padded(id)}`,
  listUses: (digest: string) => `r${digest}`,
  captures: (path: string, digest: string) => `t${path}\0c${digest}`,
  snapshot: (path: string, id: number) => `t${path}\0s${padded(id)}`,
  owned: (identity: string) => `u${identity}`,
  ownedBytes: (identity: string) => `v${identity}`,
  ownedUses: (digest: string, identity: string) => `w${digest}${identity}`,
  list: (digest: string) => `x${digest}`,
};

/** The keys that begin with `prefix`, which must end in an ASCII character. */
export const rangeOf = (prefix: string): KeyRange => [
  prefix,
  prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1),
];

/** The letter that a kind of record has among the keys of its tree. */
export type RecordKind = "c" | "s";

export const kindOf = (key: string): string | undefined => key[key.indexOf("\0") + 1];

export const rangeAt = (tree: string, kind: RecordKind): KeyRange => rangeOf(`t${tree}\0${kind}`);

/** The keys of `tree` and of all trees below it, of both kinds. */
export const rangesWithin = (tree: string): KeyRange[] =>
  tree === "" ? [rangeOf("t")] : [rangeOf(`t${tree}\0`), rangeOf(`t${tree}/`)];
