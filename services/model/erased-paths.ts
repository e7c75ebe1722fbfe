import { hash } from "node:crypto";

/**
 * The files and trees that purges have taken out of a snapshot. They are no part of it, as if it had excluded them. So
 * a restore neither brings them back, nor deletes what has their names later.
 *
 * The record must not keep the names. An entry is the depth of a path and 64 bits of its SHA-256, which is enough to
 * recognize the path and all below it.
 */
export interface ErasedPaths {
  /** When the last entry was added. */
  readonly timeMs: number;
  readonly digests: readonly string[];
}

/** The most entries of one snapshot. Each takes 16 bytes of its record. */
export const ERASED_MAX = 10_000;

const digestOf = (names: readonly string[]): string =>
  `${names.length}.${hash("sha256", names.join("/"), "buffer").toString("base64url", 0, 8)}`;

/** The entries that would erase `path`: its own, and those of the directories above it. */
export const digestsAlong = (path: string): string[] =>
  path.split("/").map((_, at, names) => digestOf(names.slice(0, at + 1)));

const lookups = new WeakMap<ErasedPaths, { readonly depths: readonly number[]; readonly digests: Set<string> }>();

/** Whether `path` or a directory above it was erased. */
export function isErased(erased: ErasedPaths | undefined, path: string): boolean {
  if (!erased) return false;
  const { depths, digests } = lookups.get(erased) ?? lookupOf(erased);
  const names = path.split("/");
  return depths.some((depth) => depth <= names.length && digests.has(digestOf(names.slice(0, depth))));
}

function lookupOf(erased: ErasedPaths) {
  const depths = [...new Set(erased.digests.map((each) => Number.parseInt(each, 10)))];
  const lookup = { depths, digests: new Set(erased.digests) };
  lookups.set(erased, lookup);
  return lookup;
}

export const withErased = (erased: ErasedPaths | undefined, path: string, timeMs: number): ErasedPaths => ({
  timeMs,
  digests: [...(erased?.digests ?? []), digestOf(path.split("/"))],
});
