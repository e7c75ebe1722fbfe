import { constants } from "node:fs";
import { hasCapability } from "./capabilities.js";
import { OPEN_DIRECTORY } from "./live-directories.js";
import { O_PATH } from "./native.js";
import { pool, statfs } from "./pool.js";
import { handNothingOn } from "./rights.js";
import { learnUser } from "./user.js";
import { codeOf, succeeded, unless, VolumeRefusedError } from "./volume.js";

export const CONTROL = ".safefile";
/** What is wrong with a directory that cannot be opened as a volume, and what to do about it. */
const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: "does not exist; create the directory, or mount it",
  ENOTDIR: "is not a directory",
  EACCES: "or its .safefile may not be read and written by the user that runs this process; make that user their owner",
};

/** The descriptors of an open volume. */
export interface Root {
  readonly root: number;
  readonly control: number;
  /** A descriptor of `.safefile` that is open for reading, as syncfs(2) requires. `root` and `control` use O_PATH. */
  readonly synced: number;
  /** The type of the file system, as statfs gives it. */
  readonly type: number;
}

/**
 * Opens `directory` as a volume, and creates `.safefile/` on first use. Throws VolumeRefusedError if the directory is
 * missing or inaccessible.
 *
 * A case-insensitive file system is refused, too. There, two paths could name one file and be owned by two writers at
 * once (I13), and a caller could reach `.safefile` under another name (I12).
 */
export async function openRoot(directory: string): Promise<Root> {
  try {
    return await tryOpen(directory);
  } catch (error) {
    const problem = PROBLEMS[codeOf(error) ?? ""];
    throw problem === undefined ? error : new VolumeRefusedError(`${directory} ${problem}`, { cause: error });
  }
}

async function tryOpen(directory: string): Promise<Root> {
  const root = await pool.open(directory, O_PATH | constants.O_DIRECTORY);
  const at = `/proc/self/fd/${root}`;
  await succeeded(pool.mkdir(`${at}/${CONTROL}`, 0o700), ["EEXIST"]);
  const control = await pool.open(`${at}/${CONTROL}`, OPEN_DIRECTORY);
  for (const name of ["", "staging", "uploads"])
    await unless(["ENOENT"], handNothingOn(`/proc/self/fd/${control}/${name}`));
  if ((await unless(["ENOENT"], pool.lstat(`${at}/${CONTROL.toUpperCase()}`))) !== undefined)
    throw new VolumeRefusedError(
      `${directory} is on a file system that ignores upper and lower case in names; use a case-sensitive one`,
    );
  const synced = await pool.open(`${at}/${CONTROL}`, constants.O_RDONLY | constants.O_DIRECTORY);
  await learnUser(`${at}/${CONTROL}`, hasCapability("DAC_OVERRIDE"));
  const { type } = await statfs(at);
  return { root, control, synced, type };
}
