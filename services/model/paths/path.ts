import { hash } from "node:crypto";

export { hasSnapshotsName, isReserved, oldSnapshotsMayLack, problemOfPath, spellingOf } from "./path-problem.js";

/**
 * A path below the volume's root: relative, separated by `/`, each name escaped as in spelling.ts. `api/grpc/fields.ts`
 * has checked it.
 */
export type FilePath = string & { readonly brand: "FilePath" };

/**
 * The first 40 hex digits of a path's SHA-256. It names the path in ownership records (batons), Redis keys and traces.
 */
export type PathHash = string & { readonly brand: "PathHash" };

const HASHES_MAX = 1024;
/** Hashes of recent paths. Each change needs the hash of its path several times. */
const hashes = new Map<FilePath, PathHash>();

export function pathHash(path: FilePath): PathHash {
  let found = hashes.get(path);
  if (found === undefined) {
    found = hash("sha256", path, "hex").slice(0, 40) as PathHash;
    if (hashes.size >= HASHES_MAX) hashes.clear();
    hashes.set(path, found);
  }
  return found;
}

/** The directory that holds `path`; "" is the root. */
export const parentOf = (path: FilePath): string => path.slice(0, Math.max(0, path.lastIndexOf("/")));

/** The last component of `path`. */
export const baseNameOf = (path: FilePath): string => path.slice(path.lastIndexOf("/") + 1);

/** Whether `path` is `tree` or lies below it. "" is the root. */
export const isWithin = (path: string, tree: string): boolean =>
  tree === "" || (path.startsWith(tree) && (path.length === tree.length || path[tree.length] === "/"));

/** As `isWithin`, without `tree` itself. */
export const isBelow = (path: string, tree: string): boolean => path !== tree && isWithin(path, tree);

/** The directories above `path`, the nearest first. The root is left out. */
export function ancestorsOf<Path extends string>(path: Path): Path[] {
  const ancestors: Path[] = [];
  for (let end = path.lastIndexOf("/"); end > 0; end = path.lastIndexOf("/", end - 1))
    ancestors.push(path.slice(0, end) as Path);
  return ancestors;
}

/** The trees that `path` lies below: its ancestors, then the root. */
export const treesAbove = <Path extends string>(path: Path): (Path | "")[] =>
  path === "" ? [] : [...ancestorsOf(path), ""];

const HIGH = /[\ud800-\uffff]/;

/**
 * Compares by UTF-8 bytes, as Redis and the sorted tables on disk do. JavaScript sorts by UTF-16, which differs beyond
 * U+FFFF.
 */
export function byBytes(left: string, right: string): number {
  // The two orders agree below U+D800, so most calls can compare the strings without allocating buffers.
  if (!HIGH.test(left)) return left < right ? -1 : Number(left > right);
  return Buffer.compare(Buffer.from(left), Buffer.from(right));
}

/** The deepest path at or above both. */
export function commonTreeOf(one: string, other: string): string {
  let tree = one;
  while (!isWithin(other, tree)) tree = parentOf(tree as FilePath);
  return tree;
}
