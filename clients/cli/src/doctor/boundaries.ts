import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import { type Check, ok, warn } from "./check.js";
import type { Scratch } from "./scratch.js";

/** Limits of the directory walk. The walk is breadth-first, because quotas are usually set near the top of a tree. */
const DIRECTORIES_MAX = 20_000;
const WALK_MS_MAX = 20_000;
/** The number of paths that are passed to one run of `lsattr` or `getfattr`. */
const BATCH = 100;
const SHOWN_MAX = 5;
const CEPH_TYPES = [0xc36400, 0x65735546];

/**
 * Finds directories into which no file can be renamed from `.safefile`, such as other mounts and quota projects. A
 * replica stages each write in `.safefile` and renames it into place, so writes fail there. The check only reads
 * attributes, because a trial rename would change the modification times of the user's directories.
 */
export const renameBoundaries: Check = {
  name: "rename-boundaries",
  async run(scratch) {
    const found = new Map<string, string>();
    const { directories, isWhole } = await walk(scratch, found);
    const mayBeCeph = CEPH_TYPES.includes((await scratch.disk.statfs(scratch.volume)).type);
    const [program, read] = mayBeCeph ? ["getfattr", cephQuotas] : ["lsattr", projects];
    let isRead = true;
    for (let at = 0; at < directories.length && isRead; at += BATCH)
      isRead = await read(scratch.dir, directories.slice(at, at + BATCH), found);
    const probed = `${isWhole ? "" : "the first "}${directories.length} directories`;
    // Report only the topmost directories. Subdirectories inherit their parent's quota project or encryption, and would
    // repeat the same finding.
    const tops = [...found].filter(([directory]) => !found.has(path.dirname(directory)));
    if (tops.length > 0) {
      const named = tops.slice(0, SHOWN_MAX).map(([at, why]) => `${path.relative(scratch.volume, at)} (${why})`);
      return warn(
        `${named.join(", ")}${tops.length > SHOWN_MAX ? ` and ${tops.length - SHOWN_MAX} more` : ""}`,
        "No file can be renamed from .safefile into such a directory, so writes there are refused, and only a quota project takes restores; serve it as a volume of its own.",
      );
    }
    return isRead
      ? ok(`none in ${probed}`, "No mount, subvolume, quota or encryption keeps a file from being published there.")
      : warn(`no mount in ${probed}; quotas were not read`, `Install ${program}, and run the doctor again.`);
  },
};

/** Lists the directories on the volume's own device. Directories on other devices are added to `found`. */
async function walk({ disk, volume, dir }: Scratch, found: Map<string, string>) {
  const untilMs = performance.now() + WALK_MS_MAX;
  const { dev } = await disk.stat(volume);
  const directories = [volume];
  for (const directory of directories)
    for (const entry of await disk.readdir(directory, { withFileTypes: true }).catch(() => [])) {
      if (directories.length > DIRECTORIES_MAX || performance.now() > untilMs)
        return { directories: directories.slice(1), isWhole: false };
      const at = path.join(directory, entry.name);
      if (!entry.isDirectory() || at === dir || at === path.join(volume, ".safefile")) continue;
      const stats = await disk.lstat(at).catch(() => undefined);
      if (stats?.dev === dev) directories.push(at);
      else if (stats) found.set(at, "another mount or subvolume");
    }
  return { directories: directories.slice(1), isWhole: true };
}

/** What a program prints, also if it fails for some paths; undefined when it is not installed. */
const outputOf = (program: string, words: readonly string[]): Promise<string | undefined> =>
  promisify(execFile)(program, words).then(
    ({ stdout }) => stdout,
    (error: { code?: unknown; stdout?: string }) => (error.code === "ENOENT" ? undefined : (error.stdout ?? "")),
  );

/**
 * Adds to `found` each directory that is in another quota project than `own`, or that is encrypted while `own` is not.
 * `own` is the doctor's temporary directory. It stands in for `.safefile`, which may not exist yet, because both
 * inherit their attributes from the volume's root. Returns false if `lsattr` is not installed.
 */
async function projects(own: string, directories: readonly string[], found: Map<string, string>): Promise<boolean> {
  const output = await outputOf("lsattr", ["-dp", own, ...directories]);
  const lines = [...(output ?? "").matchAll(/^ *(\d+) (\S+) (.+)$/gm)];
  const [, ownId = "0", ownFlags = ""] = lines.find(([, , , at]) => at === own) ?? [];
  for (const [, id, flags = "", at = ""] of lines) {
    if (flags.includes("P") && id !== ownId) found.set(at, `quota project ${id}`);
    if (flags.includes("E") && !ownFlags.includes("E")) found.set(at, "encrypted");
  }
  return output !== undefined;
}

async function cephQuotas(_own: string, directories: readonly string[], found: Map<string, string>): Promise<boolean> {
  const output = await outputOf("getfattr", ["--absolute-names", "-n", "ceph.quota", ...directories]);
  for (const [, at = ""] of (output ?? "").matchAll(/^# file: (.+)\nceph\.quota=.*=[1-9]/gm)) found.set(at, "a quota");
  return output !== undefined;
}
