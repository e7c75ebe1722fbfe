/**
 * The extra steps of a rebuild for a volume with a history root: a directory on a second file system that holds the
 * volume's history, and is marked with the volume's id.
 */
import { assertNotShared } from "../../history/pairing.js";
import { formatLeft, HISTORY_ROOT } from "../../storage/protocol/format.js";
import { isMarkOf, readHistoryMark } from "../../storage/protocol/history-mark.js";
import { removeTree } from "../../storage/protocol/names.js";
import { HISTORY_NAMES } from "../../volume/store/history-root.js";
import type { Roots, Volume } from "../../volume/volume.js";
import { PACKED_TIME } from "../packed-time.js";
import { setAside } from "./in-place.js";
import { RebuildRefusedError } from "./request.js";

/**
 * The heartbeat interval assumed when checking for running replicas. It is the default of `heartbeatMs`, because the
 * rebuild command usually runs without the replicas' settings.
 */
const HEARTBEAT_MS = 2_000;

/**
 * Call this before an in-place rebuild. Throws if the volume has a history root but `--history` is missing, or if the
 * history root belongs to another volume or is in use.
 */
export async function assertMayTake(volume: Volume, volumeId: string): Promise<void> {
  const { roots } = volume;
  if (!roots) {
    if (!(await formatLeft(volume))?.features.includes(HISTORY_ROOT)) return;
    throw new RebuildRefusedError(
      "It has a history root. Name that with --history, or an empty directory if it is lost.",
    );
  }
  const mark = await readHistoryMark(roots);
  if (mark && !isMarkOf(mark, volumeId))
    throw new RebuildRefusedError(`${roots.historyPath} holds the history of another volume, ${mark.volumeId}.`);
  await assertNotShared(roots, HEARTBEAT_MS);
}

/** Throws unless a resumed rebuild uses the same history root as the run that began it. */
export async function assertSameRoots(volume: Volume): Promise<void> {
  const { roots } = volume;
  const format = await formatLeft(volume);
  if (!format) return;
  const isOutside = format.features.includes(HISTORY_ROOT);
  if (roots ? isOutside && isMarkOf(await readHistoryMark(roots), format.volumeId) : !isOutside) return;
  throw new RebuildRefusedError(
    "A rebuild with another --history has begun there. Check the mounts, and repeat that one.",
  );
}

/**
 * Moves the old history to `aside`. Only Safefile's own files are moved: the directory may hold other data if it is a
 * mount point, or if the operator has mistyped `--history`.
 */
export async function setHistoryAside({ history }: Roots, aside: string): Promise<void> {
  const isOwn = (name: string): boolean =>
    HISTORY_NAMES.has(name) || name === PACKED_TIME || name.startsWith("witness.");
  const names = (await history.list(history.control("."))) ?? [];
  await setAside(
    history,
    aside,
    names.filter((name) => !isOwn(name)),
  );
  for (const name of (await history.list(history.control("fenced"))) ?? []) await removeTree(history, `fenced/${name}`);
}
