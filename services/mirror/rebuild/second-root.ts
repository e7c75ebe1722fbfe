/** What a rebuild adds for a volume with a history root. */
import { assertNotShared } from "../../history/pairing.js";
import { formatLeft, HISTORY_ROOT } from "../../storage/protocol/format.js";
import { isMarkOf, readHistoryMark } from "../../storage/protocol/history-mark.js";
import { removeTree } from "../../storage/protocol/names.js";
import { HISTORY_NAMES } from "../../volume/history-root.js";
import type { Roots, Volume } from "../../volume/volume.js";
import { PACKED_TIME } from "../packed-time.js";
import { setAside } from "./in-place.js";
import { RebuildRefusedError } from "./request.js";

/**
 * The default of `heartbeatMs`. The rebuild command that error messages suggest runs without the replicas' settings.
 */
const HEARTBEAT_MS = 2_000;

/** Before a rebuild in place. Throws if the history root is not named, is another volume's, or is in use. */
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

/** A rebuild that has begun goes on only with the history root that it has marked. */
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

/** Moves the old history aside. Other names stay: the directory may be a mount point, or a mistyped argument. */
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
