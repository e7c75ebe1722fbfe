import { hash } from "node:crypto";
import { mkdir, readFile, realpath, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { passing } from "../config/refused-start.js";
import { asHint } from "../model/async/hint.js";
import { shellWord } from "../model/paths/shown-name.js";
import { lacksControl } from "../volume/is-volume.js";
import { CONTROL } from "../volume/root.js";
import { codeOf, unless } from "../volume/volume.js";
import { StartError } from "./start-error.js";

/**
 * Keeps a server with its own Redis from starting a new volume where a mount is missing. That Redis has its files on
 * the volume, so they are missing, too. The guard therefore notes the volume's mount point in the user's directory for
 * state. It refuses only while nothing is mounted there: who empties a directory on a mounted disk may start anew.
 */
export class MountGuard {
  private constructor(
    private readonly root: string,
    /** The innermost mount point at or above `root`. */
    private readonly mountPoint: string,
    private readonly note: string | undefined,
  ) {}

  static async of(directory: string, env: NodeJS.ProcessEnv): Promise<MountGuard> {
    const root = await realpath(directory);
    const above = (await mountPoints()).filter((each) => `${root}/`.startsWith(`${each}/`));
    const state = stateDirectoryOf(env);
    const note = state && path.join(state, "mounts", hash("sha256", root).slice(0, 32));
    // A note in the volume would be missing with it.
    return new MountGuard(root, above.sort().at(-1) ?? "/", note?.startsWith(`${root}/`) ? undefined : note);
  }

  /** Throws StartError if the directory has no volume, and the mount on which it had one is gone. */
  async assertMounted(): Promise<void> {
    const { root, note } = this;
    if (!note || !(await lacksControl(root))) return;
    const noted = await unless(["ENOENT", "ENOTDIR", "EACCES"], readFile(note, "utf8"));
    if (!noted || noted.length <= this.mountPoint.length) return;
    const refusal = new StartError(
      `${root} holds no volume. It had one while a file system was mounted at ${noted}, and none is mounted there now. ` +
        "No file was changed. Mount it, and start again. " +
        `To start a new volume on purpose, run \`mkdir -m 700 ${shellWord(path.join(root, CONTROL))}\` as this user.`,
    );
    throw passing(refusal);
  }

  /** Notes where the volume is mounted now. A user without a writable directory for state goes without the guard. */
  async record(): Promise<void> {
    const { note, mountPoint } = this;
    if (!note || ((await asHint(readFile(note, "utf8"))) ?? "/") === mountPoint) return;
    try {
      if (mountPoint === "/") return await rm(note);
      await mkdir(path.dirname(note), { recursive: true, mode: 0o700 });
      await writeFile(note, mountPoint, { flush: true });
    } catch (error) {
      if (codeOf(error) === undefined) throw error;
    }
  }
}

/** systemd sets STATE_DIRECTORY for a unit with `StateDirectory=`, whose user may have no home. */
function stateDirectoryOf({ STATE_DIRECTORY = "", XDG_STATE_HOME = "", HOME = "" }: NodeJS.ProcessEnv) {
  if (path.isAbsolute(STATE_DIRECTORY)) return STATE_DIRECTORY.split(":")[0];
  if (path.isAbsolute(XDG_STATE_HOME)) return path.join(XDG_STATE_HOME, "safefile");
  return path.isAbsolute(HOME) ? path.join(HOME, ".local/state/safefile") : undefined;
}

/** The fifth field of proc_pid_mountinfo(5), in which blanks and backslashes are octal escapes. */
async function mountPoints(): Promise<string[]> {
  const lines = (await readFile("/proc/self/mountinfo", "utf8")).trimEnd().split("\n");
  const unescaped = (field: string): string =>
    field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  return lines.map((line) => unescaped(line.split(" ")[4]!));
}
