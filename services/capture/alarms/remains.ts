/** The *remains* of an alarm are the files that a rescue would still mend or name. */
import { memory } from "../../memory/budget.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import type { FilePath } from "../../model/paths/path.js";
import type { FileFate } from "../../restore/rescue/file-fate.js";
import { Remedies, type RemedyParts } from "../../restore/rescue/remedies.js";
import { Survey, type Surveyed } from "../../restore/rescue/survey.js";
import { Spill } from "../../volume/spill/spill.js";

/** Limits on the names of a count, which go into one answer. The dry run of a rescue lists all. */
const NAMES_MAX = 1_000;
const NAME_BYTES_MAX = 256 * 1024;

export interface RemainingFile {
  readonly path: FilePath;
  readonly state: "MISSING" | "RUINED" | "IN_DOUBT";
}

/** The result of one count. It is stored as JSON. */
export interface Remains {
  /** When the count began. */
  readonly timeMs: number;
  filesDiffering: number;
  filesDamaged: number;
  /** The first of the damaged files. */
  readonly files: RemainingFile[];
  /** One of the files that the alarm has counted, and that is not back. */
  lost?: FilePath;
  /** False if the count has failed. The numbers are then lower bounds. */
  isComplete: boolean;
}

const isSound = (fate: FileFate | undefined): boolean => fate?.condition === "sound" || fate?.condition === "touched";

/** Whether the alarm has counted the file as lost, and it is not back. One that a build has made anew is back. */
function isLost(fate: FileFate | undefined, alarm: AlarmScope): boolean {
  if (!fate) return true;
  const wasThere = fate.isOld || (fate.first?.timeMs ?? Infinity) <= alarm.timeMs;
  if (!fate.isInTree || !wasThere || isSound(fate)) return false;
  return fate.condition !== "doubtful" || (fate.change !== undefined && fate.change !== "edited");
}

const stateOf = ({ fate }: Surveyed): RemainingFile["state"] =>
  fate?.condition === "deleted" ? "MISSING" : fate?.condition === "damaged" ? "RUINED" : "IN_DOUBT";

/** Compares the live tree with the good state, and adds to `remains` as it goes. */
export async function countRemains(parts: RemedyParts, alarm: AlarmScope, remains: Remains, stop: AbortSignal) {
  using drawn = memory.draw("plans", 0);
  await using spill = new Spill(parts.volume, drawn.resize);
  const remedies = new Remedies(parts, alarm, spill, false);
  const changed = spill.list<RemainingFile & { readonly isLost: boolean }>();
  const scope = { path: alarm.good.path, tree: true, include: [], exclude: [] };
  for await (const each of new Survey(parts, alarm, stop).within(scope)) {
    const { path, live, fate } = each;
    await remedies.add(each);
    // A file that was created and deleted since remains only if it has a sound content to come back to.
    if (fate && !fate.differs && (isSound(fate) || live || !fate.sound)) continue;
    remains.filesDiffering += 1;
    // A rescue also restores attributes, but their files are not damaged.
    if (fate?.condition !== "touched") await changed.push({ path, state: stateOf(each), isLost: isLost(fate, alarm) });
  }
  // Only this tells a move from a loss, and a ruined copy from a new file.
  await remedies.relate(stop);
  let nameBytes = 0;
  for await (const { isLost, ...file } of changed) {
    const remedy = await remedies.ofPath(file.path);
    if (remedy?.is === "stay") continue;
    remains.filesDamaged += 1;
    if (isLost) remains.lost ??= file.path;
    nameBytes += Buffer.byteLength(file.path);
    if (remains.files.length < NAMES_MAX && nameBytes <= NAME_BYTES_MAX)
      remains.files.push(remedy?.is === "delete" ? { ...file, state: "RUINED" } : file);
  }
  remains.isComplete = true;
}

/** Whether a file that a count has named is still damaged, and with `mustBeLost` still lost. It reads only that file. */
export async function stillRemains(parts: RemedyParts, alarm: AlarmScope, path: FilePath, mustBeLost: boolean) {
  const survey = new Survey(parts, alarm, new AbortController().signal);
  for await (const { fate } of survey.within({ path, tree: false, include: [], exclude: [] }))
    return mustBeLost ? isLost(fate, alarm) : !isSound(fate);
  return false;
}
