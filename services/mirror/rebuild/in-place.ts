/**
 * The extra steps of `rebuild --in-place`. The old store (`.safefile/`) is moved aside, and is rebuilt from a "state",
 * a manifest in the mirror. The volume keeps its id and its mirror.
 */
import { numberOf } from "../../history/manifest/manifests.js";
import { nameAt, SCHEDULES, ScheduleFiles } from "../../jobs/schedule-files.js";
import { formatLeft } from "../../storage/protocol/format.js";
import { FOUND } from "../../storage/protocol/found.js";
import { makeDirectories } from "../../storage/recovery/directories.js";
import { livingReplica } from "../../storage/recovery/living-replica.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { succeeded, type Volume } from "../../volume/volume.js";
import { DamagedStore } from "../damaged-store.js";
import { continueMirror, hasIntent } from "../lineage.js";
import { MirroredSchedules } from "../mirrored-schedules.js";
import { isOutOfReach, type MirrorReader } from "../reader.js";
import type { MirrorState, StateName } from "../state.js";
import { many, timeText } from "./report.js";
import { RebuildRefusedError } from "./request.js";

/**
 * The length of the id prefix that is compared to recognize a volume. When a copy of a volume takes a new id, it keeps
 * this prefix (replica/key-space.ts).
 */
const KEPT_ID_CHARS = 10;
/**
 * A state whose epoch (manifest sequence number) is this far ahead of the chosen state is implausible. It is ignored as
 * another program's object.
 */
const EPOCHS_AHEAD_MAX = 1_000_000_000;
const NAMED_MAX = 100;

/**
 * Throws RebuildRefusedError unless the store may be replaced: it must be lost, or older than `state`. Changes nothing.
 */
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
  // The store's epoch is at least that of `state`, but the store may still be an old copy whose epoch grew while
  // replicas served it. Such a copy has no record of uploading `state` or a later state (`hasIntent`), and may be
  // replaced.
  if (current.name !== state.manifestName && !(await hasIntent(volume, state))) return;
  throw new RebuildRefusedError(
    "Its own history is no older than the mirror's. `safefile restore` brings lost files back from it, " +
      "and `safefile-server repair` fetches damaged parts of it from the mirror.",
  );
}

/** Describes the changes that the rebuild loses: those in the old journals that are newer than `state`. */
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

/**
 * The last state in the mirror. The next upload must sort after it, even if the rebuild has chosen an earlier state.
 */
export interface MirrorEnd {
  readonly url: string;
  readonly last: StateName;
  /** The newest readable state. */
  readonly newest: MirrorState;
  /** Those of `newest`. */
  readonly schedules: MirroredSchedules;
}

/** Finds the last state in the mirror. `reader` must show the mirror as it is now, not older object versions. */
export async function mirrorEndOf(reader: MirrorReader, chosen: MirrorState): Promise<MirrorEnd> {
  const later = (await reader.names(undefined, chosen.key)).filter(
    ({ epoch }) => epoch < chosen.epoch + EPOCHS_AHEAD_MAX,
  );
  const endWith = (newest: MirrorState): MirrorEnd => ({
    url: reader.store.url,
    last: later[0] ?? chosen,
    newest,
    schedules: new MirroredSchedules(reader, newest),
  });
  for (const name of later)
    try {
      return endWith(await reader.open(name));
    } catch (error) {
      if (!isOutOfReach(error)) throw error;
    }
  return endWith(chosen);
}

/** Lets the next replica keep using the old mirror and the old Redis key space, and makes it rebuild the index. */
export async function continueVolume(volume: Volume, { url, last, schedules }: MirrorEnd): Promise<void> {
  // Add tombstones for the capture schedules that the newest state has but the rebuilt one lacks. Otherwise the next
  // upload would consider those schedules lost, and restore them from the mirror.
  const rebuilt = new Set(await volume.list(volume.control(SCHEDULES)));
  for await (const file of schedules)
    if (!rebuilt.has(nameAt(file.place))) await new ScheduleFiles(volume).addTombstone(file);
  await continueMirror(volume, url, last);
  const mark = new RepairMark(volume);
  await mark.begin();
  await mark.end();
}
