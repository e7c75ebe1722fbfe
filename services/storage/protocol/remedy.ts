import { meaningOf } from "../../errors/index.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { shellWord } from "../../model/paths/shown-name.js";
import { volumeUser } from "../../volume/user.js";
import { codeOf, NotPlainError, type Stat, type Volume } from "../../volume/volume.js";

interface Entry {
  readonly path: string;
  readonly stat: Stat | undefined;
}

const quoted = ({ path }: Pick<Entry, "path">): string => shellWord(path.replace(/^-/, "./-"));
const run = (command: string): string => `To end that, run \`${command}\` in the volume's directory.`;
const moveAside = (entry: Entry): string => run(`mv ${quoted(entry)} ${quoted({ path: `${entry.path}.aside` })}`);

/**
 * One sentence that tells an operator how to fix the error `cause` at `path`, based on a stat of the path. Empty if no
 * fix is known.
 */
export async function remedyOf(volume: Volume, path: FilePath, cause: unknown): Promise<string> {
  const code = codeOf(cause) ?? "";
  const meaning = meaningOf(code);
  if (meaning === "full") return "To end that, free some space on the volume.";
  if (meaning === "quota") return "To end that, raise the quota, or free some space within it.";
  if (meaning === "readOnly") return "To end that, make the volume writable.";
  if (!(cause instanceof NotPlainError) && !["denied", "elsewhere", "busy"].includes(meaning ?? "")) return "";
  const { directory, entry } = await probeOne(volume, path);
  const uid = volumeUser().uid;
  const isForeign = ({ stat }: Entry): boolean => uid !== 0 && stat !== undefined && stat.owner.uid !== uid;
  if (cause instanceof NotPlainError) {
    if (cause.what !== "mount") return entry ? moveAside(entry) : "";
    return run(`umount ${quoted(entry ?? directory)}`);
  }
  if (meaning === "busy")
    return entry ? `If something is mounted there, run \`umount ${quoted(entry)}\` in the volume's directory.` : "";
  // The directory's quota or encryption policy rejects files from elsewhere. Moving the directory aside helps, because
  // the service then recreates it without that policy.
  if (meaning === "elsewhere") return directory.stat ? moveAside(directory) : "";
  if (code === "EACCES") {
    const chown = isForeign(directory) || !directory.stat ? `chown ${uid} ${quoted(directory)} && ` : "";
    return run(`${chown}chmod u+rwx ${quoted(directory)}`);
  }
  // EPERM comes from an immutable or append-only flag on the entry or its directory, or from a check that requires
  // owning the entry.
  const flagged = entry?.stat?.type === "file" || entry?.stat?.type === "directory" ? [directory, entry] : [directory];
  const chown = entry && isForeign(entry) ? `; chown -h ${uid} ${quoted(entry)}` : "";
  return run(`chattr -ia ${flagged.map(quoted).join(" ")}${chown}`);
}

/** As `remedyOf`, for an append in place, which needs the right to write to the file itself. */
export async function logRemedyOf(volume: Volume, path: FilePath, cause: unknown): Promise<string> {
  const entry = codeOf(cause) === "EACCES" ? (await probeOne(volume, path)).entry : undefined;
  if (entry?.path !== path) return await remedyOf(volume, path, cause);
  return run(`chown ${volumeUser().uid} ${quoted(entry)} && chmod u+rw ${quoted(entry)}`);
}

/**
 * Walks from the root towards `path`. `directory` is the deepest ancestor that exists as a directory. `entry` is the
 * next component, if it exists: either `path` itself, or a non-directory that blocks the way.
 */
async function probeOne(volume: Volume, path: FilePath): Promise<{ directory: Entry; entry?: Entry }> {
  let directory: Entry = { path: ".", stat: undefined };
  for (const each of [...ancestorsOf(path).reverse(), path]) {
    const stat = await volume.peek(each).catch(() => undefined);
    if (!stat) break;
    if (each === path || stat.type !== "directory") return { directory, entry: { path: each, stat } };
    directory = { path: each, stat };
  }
  return { directory };
}
