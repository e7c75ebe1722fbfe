/** The extra steps of `rebuild --in-place`: the old store is moved aside, and the new one keeps its id and mirror. */
import { numberOf } from "../../history/manifest/manifests.js";
import { ScheduleFiles } from "../../jobs/schedule-files.js";
import { formatLeft } from "../../storage/protocol/format.js";
import { FOUND } from "../../storage/protocol/found.js";
import { makeDirectories } from "../../storage/recovery/directories.js";
import { livingReplica } from "../../storage/recovery/living-replica.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { DamagedStore } from "../damaged-store.js";
import { continueMirror, hasIntent } from "../lineage.js";
import { isOutOfReach, type MirrorReader } from "../reader.js";
import type { MirrorState, StateName } from "../state.js";
import { many, timeText } from "./report.js";
import { RebuildRefusedError } from "./request.js";

/** A copy of a volume that takes a new id keeps this many letters of the old one (replica/key-space.ts). */
const KEPT_ID_CHARS = 10;
/** A key that is this many epochs ahead of the chosen state is taken for another program's object. */
const EPOCHS_AHEAD_MAX = 1_000_000_000;
const NAMED_MAX = 100;

/** Throws RebuildRefusedError unless the store is lost, or lacks what `state` has. Changes nothing. */
export async function assertReplaceable(volume: Volume, state: MirrorState, watchMs: number): Promise<void> {
  const other = await livingReplica(volume, watchMs);
  if (other) throw new RebuildRefusedError(`A replica (${other}) serves it. Stop all replicas first.`);
  const { volumeId } = (await formatLeft(volume)) ?? state.format;
  if (!state.format.volumeId.startsWith(volumeId.slice(0, KEPT_ID_CHARS)))
    throw new RebuildRefusedError(
      `It holds the volume ${volumeId}, and the mirror holds ${state.format.volumeId}. ` +
        "Check both arguments. To replace that volume's history, move its .safefile out of the directory first.",
    );
  const current = await new DamagedStore(volume).manifest();
  if (volume.roots && current && numberOf(current.name) >= state.epoch && (await hasIntent(volume, state)))
    throw new RebuildRefusedError("Its history root is no older than the mirror. Leave out --from.");
  if (!current || numberOf(current.name) < state.epoch) return;
  // An old copy that has been served since may have any epoch. It is recognized by having no intent record (lineage.ts)
  // for this state or a later one.
  if (current.name !== state.manifestName && !(await hasIntent(volume, state))) return;
  throw new RebuildRefusedError(
    "Its own history is no older than the mirror's. `safefile restore` brings lost files back from it, " +
      "and `safefile-server repair` fetches damaged parts of it from the mirror.",
  );
}

/** The changes after `state` that the old journals still name. */
export async function lostChangesOf(volume: Volume, state: MirrorState): Promise<string[]> {
  const lines: string[] = [];
  let count = 0;
  for await (const { timeMs, changes } of new DamagedStore(volume).recordsSince(state.endMs))
    for (const { path, revision } of changes)
      if (++count <= NAMED_MAX)
        lines.push(`revision ${revision} of ${JSON.stringify(path)} of ${timeText(timeMs)}: the mirror lacks it`);
  return count > NAMED_MAX ? [...lines, `${many(count - NAMED_MAX, "more change")} that the mirror lacks`] : lines;
}

/** Moves the old store to the directory `aside` in `found/`, except for the names in `staying`. Idempotent. */
export async function setAside(volume: Volume, aside: string, staying: readonly string[]): Promise<void> {
  await makeDirectories(volume, [FOUND, aside]);
  for (const name of (await volume.list(volume.control("."))) ?? [])
    if (name !== FOUND && !staying.includes(name))
      await volume.rename(volume.control(name), volume.control(`${aside}/${name}`));
  await succeeded(volume.removeDirectory(volume.control(aside)), ["ENOTEMPTY", "EEXIST"]);
  await volume.syncAll();
}

/** The mirror's last state, which the next upload must sort after, even if the rebuild has chosen an earlier one. */
export interface MirrorEnd {
  readonly url: string;
  readonly last: StateName;
  /** The newest readable state. */
  readonly newest: MirrorState;
}

/** `reader` reads the current objects of the mirror. */
export async function mirrorEndOf(reader: MirrorReader, chosen: MirrorState): Promise<MirrorEnd> {
  const later = (await reader.names(undefined, chosen.key)).filter(
    ({ epoch }) => epoch < chosen.epoch + EPOCHS_AHEAD_MAX,
  );
  const end = { url: reader.store.url, last: later[0] ?? chosen };
  for (const name of later)
    try {
      return { ...end, newest: await reader.open(name) };
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
    }
  return { ...end, newest: chosen };
}

/** Lets the next replica keep using the old mirror and the old Redis key space, and makes it rebuild the index. */
export async function continueVolume(
  volume: Volume,
  chosen: MirrorState,
  { url, last, newest }: MirrorEnd,
): Promise<void> {
  // Without tombstones, the shipper would take these schedules for lost, and restore them from the newest state.
  for (const file of newest.schedules)
    if (!chosen.schedules.some(({ place }) => place === file.place)) await new ScheduleFiles(volume).addTombstone(file);
  await continueMirror(volume, url, last);
  const mark = new RepairMark(volume);
  await mark.begin();
  await mark.end();
}
