/**
 * On a network volume no write can be fenced, and a second write with O_APPEND would repeat the line. So the publishers
 * of an append take turns, as under a lease. A turn is a number, and an empty file of that name in the marker directory.
 *
 *     1      the first attempt of the append's own replica. It has no file, and so costs no request
 *     even   the turn before has ended, and none of its writes is under way
 *     odd    a later attempt. It makes the file by O_EXCL
 *
 * A publisher lists the marker, and if its turn is the highest, it may begin a write for `PERMIT_MS`. Whoever takes a
 * turn from a publisher that has not ended waits for longer than that, and only then examines the log. So only a write
 * that the file server delays by more than the difference can come late.
 */
import { pause, until } from "../../model/async/waiting.js";
import { orFromReserve } from "../../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { writeLeaf } from "./names.js";

export const FIRST_TURN = 1;
export const PERMIT_MS = 1_000;
export const TAKEOVER_MS = 2_000;

/** The highest turn; undefined if the marker is gone. */
export async function newestTurn(volume: Volume, marker: string): Promise<number | undefined> {
  const names = await volume.list(volume.control(marker));
  return names && Math.max(FIRST_TURN, ...names.map((name) => Number(/^w(\d+)$/.exec(name)?.[1] ?? 0)));
}

const nameOf = (volume: Volume, marker: string, turn: number) => volume.control(`${marker}/${writeLeaf(turn)}`);

/** Takes the next turn. Undefined if the append is published, or if another publisher was quicker. */
export async function takeTurn(volume: Volume, marker: string): Promise<number | undefined> {
  const last = await newestTurn(volume, marker);
  if (last === undefined) return undefined;
  const hasEnded = last % 2 === 0;
  const hasPassed = async () => (await newestTurn(volume, marker)) !== last;
  // The holder of a later turn may still be in its own wait.
  if (!hasEnded && last > FIRST_TURN && (await until({ msMax: 2 * TAKEOVER_MS, pauseMs: 100 }, hasPassed)))
    return undefined;
  const turn = last + (hasEnded ? 1 : 2);
  const make = () => volume.createWith(nameOf(volume, marker, turn), "", false);
  if (!(await succeeded(orFromReserve(make), ["EEXIST", "ENOENT"]))) return undefined;
  if (!hasEnded) await pause(TAKEOVER_MS);
  // A blocked append is retried at each heartbeat, so its turns must not pile up.
  for (const older of [last, last - 1])
    if (older > FIRST_TURN) await succeeded(volume.unlink(nameOf(volume, marker, older)), ["ENOENT"]);
  return turn;
}

/** Ends a turn whose attempt has failed. If that fails, too, the next publisher only waits longer. */
export async function endTurn(volume: Volume, marker: string, turn: number): Promise<void> {
  await volume.createWith(nameOf(volume, marker, turn + 1), "", false).catch(() => undefined);
}
