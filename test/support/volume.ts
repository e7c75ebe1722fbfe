import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { createReadStream, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { mkdtemp, realpath, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Cleanup } from "./cleanup.js";

/**
 * Makes an empty directory to serve, removed when the test ends. SAFEFILE_TEST_DIR chooses the file system; the
 * temporary directory of the system may be in memory, where fsync has no effect.
 */
export async function tempVolume(cleanup: Cleanup): Promise<string> {
  const parent = await realpath(process.env.SAFEFILE_TEST_DIR ?? tmpdir());
  const dir = await mkdtemp(path.join(parent, "safefile-volume-"));
  cleanup.defer(() => removeTree(dir));
  return dir;
}

/** Removes a tree, also one with directories that its owner may not change or enter. */
export async function removeTree(dir: string): Promise<void> {
  const remove = () => rm(dir, { recursive: true, force: true, maxRetries: 3 });
  await remove().catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "EACCES") throw error;
    // The failed removal may still take entries away under chmod, so its status says nothing.
    spawnSync("chmod", ["-R", "u+rwX", dir]);
    return remove();
  });
}

export interface Entry {
  readonly type: "file" | "directory" | "symlink" | "other";
  /** The permission bits with setuid, setgid and sticky, in octal. */
  readonly mode: string;
  /** 0 for a directory, whose size depends on the file system. */
  readonly size: number;
  /** The digest of a file's bytes or of a symlink's target; empty for everything else. */
  readonly sha256: string;
  readonly mtimeNs: bigint;
}

export interface SnapshotOptions {
  /** Relative paths to leave out with everything below them: `[".safefile"]`. */
  readonly ignore?: readonly string[];
}

/**
 * Describes everything below `dir`, sorted by path. Times are included, so two equal snapshots prove that nothing was
 * changed between them, not even temporarily.
 */
export async function snapshotTree(dir: string, { ignore = [] }: SnapshotOptions = {}): Promise<Map<string, Entry>> {
  const entries: Array<[string, Entry]> = [];
  const visit = async (below: string): Promise<void> => {
    for (const name of readdirSync(path.join(dir, below))) {
      const relative = below === "" ? name : `${below}/${name}`;
      if (ignore.includes(relative)) continue;
      const entry = await describe(path.join(dir, relative));
      entries.push([relative, entry]);
      if (entry.type === "directory") await visit(relative);
    }
  };
  await visit("");
  return new Map(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
}

const READ_AT_ONCE_BYTES_MAX = 2 ** 20;

/** Its calls are synchronous, because the trip to a thread costs several times as much as such a call. */
async function describe(file: string): Promise<Entry> {
  const stat = lstatSync(file, { bigint: true });
  const mode = (stat.mode & 0o7777n).toString(8).padStart(4, "0");
  const { mtimeNs } = stat;
  const size = Number(stat.size);
  if (stat.isDirectory()) return { type: "directory", mode, size: 0, sha256: "", mtimeNs };
  const hash = createHash("sha256");
  if (stat.isSymbolicLink()) {
    return { type: "symlink", mode, size, sha256: hash.update(readlinkSync(file)).digest("hex"), mtimeNs };
  }
  if (!stat.isFile()) return { type: "other", mode, size: 0, sha256: "", mtimeNs };
  if (size <= READ_AT_ONCE_BYTES_MAX) hash.update(readFileSync(file));
  else for await (const chunk of createReadStream(file)) hash.update(chunk as Buffer);
  return { type: "file", mode, size, sha256: hash.digest("hex"), mtimeNs };
}
