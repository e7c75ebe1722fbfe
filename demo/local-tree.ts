import { createHash } from "node:crypto";
import { copyFileSync, lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, symlinkSync } from "node:fs";
import path from "node:path";

/** A few programs make up most bytes of node_modules. They would only make the demo wait. */
export const FILE_BYTES_MAX = 1024 * 1024;

/** A regular file on this machine. */
export interface LocalFile {
  readonly local: string;
  /** The path within the tree, with "/" between the names. */
  readonly relative: string;
  readonly sizeBytes: number;
  readonly mode: number;
}

export interface LocalTree {
  /** The originals, sorted. */
  readonly files: readonly LocalFile[];
  readonly sizeBytes: number;
  readonly links: number;
}

/**
 * The paths below `root`, sorted, without those of a volume's store. It follows no link, as the `recursive` option of
 * readdir would.
 */
function pathsIn(root: string, directory = ""): string[] {
  const entries = readdirSync(path.join(root, directory), { withFileTypes: true });
  return entries
    .filter(({ name }) => name !== ".safefile")
    .sort((left, right) => (left.name < right.name ? -1 : 1))
    .flatMap((entry) => {
      const relative = path.join(directory, entry.name);
      return entry.isDirectory() ? [relative, ...pathsIn(root, relative)] : relative;
    });
}

/** Copies the links of `source`, and at most `filesMax` files from all its parts. */
export function copyTree(source: string, target: string, filesMax: number): LocalTree {
  const entries = pathsIn(source).map((relative) => ({ relative, stats: lstatSync(path.join(source, relative)) }));
  const fitting = entries.filter(({ stats }) => stats.isFile() && stats.size <= FILE_BYTES_MAX);
  const step = Math.max(1, fitting.length / filesMax);
  const chosen = Array.from({ length: Math.min(filesMax, fitting.length) }, (_, at) => fitting[Math.floor(at * step)]!);
  const links = entries.filter(({ stats }) => stats.isSymbolicLink());
  for (const { relative, stats } of [...chosen, ...links]) {
    const from = path.join(source, relative);
    const to = path.join(target, relative);
    mkdirSync(path.dirname(to), { recursive: true });
    if (stats.isFile()) copyFileSync(from, to);
    else symlinkSync(readlinkSync(from), to);
  }
  const files = chosen.map(({ relative, stats: { size, mode } }) => ({
    local: path.join(source, relative),
    relative,
    sizeBytes: size,
    mode: mode & 0o777,
  }));
  return { files, links: links.length, sizeBytes: files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) };
}

/** The SHA-256 of a file's content, in hex. */
export const sha256Of = (local: string): string => createHash("sha256").update(readFileSync(local)).digest("hex");

/** A line for each entry, with its type, mode, owner, and content or target. */
export const contentsOf = (root: string): string[] =>
  pathsIn(root).map((relative) => {
    const local = path.join(root, relative);
    const stats = lstatSync(local);
    const content = stats.isFile() ? sha256Of(local) : stats.isSymbolicLink() ? readlinkSync(local) : "";
    return `${relative} ${stats.mode.toString(8)} ${stats.uid}:${stats.gid} ${content}`;
  });

/** A line for each entry that any change of it would alter. */
export const inodesOf = (root: string): string[] =>
  pathsIn(root).map((relative) => {
    const { ino, nlink, mtimeNs, ctimeNs } = lstatSync(path.join(root, relative), { bigint: true });
    return `${relative} ${ino} ${nlink} ${mtimeNs} ${ctimeNs}`;
  });
