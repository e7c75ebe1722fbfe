/** Opens the directory that the setting `historyRoot` names. */
import { constants } from "node:fs";
import { access, realpath, stat } from "node:fs/promises";
import path from "node:path";
import type { OnDurabilityError } from "../handle.js";
import type { VolumeKind } from "../kind.js";
import { O_PATH } from "../native.js";
import { pool, statfs } from "../pool.js";
import { PosixVolume } from "../posix.js";
import type { Root } from "../root.js";
import { codeOf, HistoryRootError, unless, type Volume } from "../volume.js";
import { markHistoryErrors } from "./history-errors.js";
import { joinRoots } from "./two-roots.js";

export interface RootSettings {
  readonly volumeRoot: string;
  readonly volumeKind: "auto" | VolumeKind;
  readonly historyRoot?: string | undefined;
}

const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT:
    "does not exist. Mount it, or correct the path. " +
    "Create it only for a new volume, a move of the history, or a rebuild from a mirror",
  ENOTDIR: "is not a directory",
  EACCES: "may not be read by the user that runs this process. Make that user its owner",
};

/** Opens the tree, and its history root if one is set. It does not check that they belong together. */
export async function openRoots(
  { volumeRoot, volumeKind, historyRoot }: RootSettings,
  onDurabilityError: OnDurabilityError = () => undefined,
): Promise<PosixVolume & Volume> {
  if (historyRoot === undefined) return await PosixVolume.open(volumeRoot, volumeKind, onDurabilityError);
  const history = await openHistoryRoot({ volumeRoot, volumeKind }, historyRoot, onDurabilityError);
  let tree: PosixVolume | undefined;
  try {
    tree = await PosixVolume.open(volumeRoot, volumeKind, onDurabilityError);
    const isOneFileSystem = (await stat(volumeRoot)).dev === (await stat(historyRoot)).dev;
    if (!isOneFileSystem) markHistoryErrors(tree, history);
    return joinRoots({ tree, history, historyPath: path.resolve(historyRoot), isOneFileSystem });
  } catch (error) {
    await Promise.allSettled([history.close(), tree?.close()]);
    throw error;
  }
}

export async function openHistoryRoot(
  { volumeRoot, volumeKind }: RootSettings,
  historyRoot: string,
  onDurabilityError: OnDurabilityError = () => undefined,
): Promise<Volume> {
  const opened = await openDirectory(historyRoot, volumeRoot).catch((cause: unknown) => {
    const problem = PROBLEMS[codeOf(cause) ?? ""];
    throw problem ? new HistoryRootError(`The history root ${historyRoot} ${problem}.`, { cause }) : cause;
  });
  // Pass on only a `volumeKind` of "network". A setting of "local" describes just the tree, and the history may still
  // be on a network file system, so its kind is detected.
  return await PosixVolume.on(opened, volumeKind === "network" ? "network" : "auto", onDurabilityError);
}

const isInside = (inner: string, outer: string): boolean => path.relative(outer, inner).split("/")[0] !== "..";

async function openDirectory(directory: string, volumeRoot: string): Promise<Root> {
  const real = await realpath(directory);
  const tree = await unless(Object.keys(PROBLEMS), realpath(volumeRoot));
  // Refuse nested directories. If the history were inside the served tree, callers could read and change it, and
  // captures would back it up.
  if (tree && (isInside(real, tree) || isInside(tree, real)))
    throw new HistoryRootError(`The history root ${real} and the volume ${tree} overlap. Choose separate directories.`);
  await access(`${real}/.`, constants.R_OK | constants.X_OK);
  const synced = await pool.open(real, constants.O_RDONLY | constants.O_DIRECTORY);
  const at = `/proc/self/fd/${synced}`;
  const open = (): Promise<number> => pool.open(at, O_PATH | constants.O_DIRECTORY);
  return { root: await open(), control: await open(), synced, type: (await statfs(at)).type };
}
