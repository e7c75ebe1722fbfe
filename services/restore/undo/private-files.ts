import { admitsMore, type DirectoryAccess } from "../../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { rightsOf } from "../../past/stored-rights.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import type { RestoreStep, StepChange } from "../step.js";
import { type Dependencies, lastStateOf, liveStateOf, revisionTimeOf } from "./closed-directories.js";
import type { UndoHistory } from "./undo-history.js";

export const PRIVATE =
  "it was written while a directory above it was more closed than now. Close that directory, and undo again";

type Period = readonly [fromMs: number, toMs: number];

function accessOf({ mode, rights }: Pick<StepChange, "mode" | "rights">): DirectoryAccess | undefined {
  const known = rightsOf(rights);
  return mode === undefined || !known ? undefined : { mode, rights: known };
}

/**
 * Finds the files that an undo must not bring back. A change of its cause has closed a directory, somebody else wrote a
 * file there, and the directory has been opened or replaced since. closed-directories.ts cannot keep that one closed.
 */
export class PrivateFiles {
  /** For each directory, the periods in which it was more closed than it will be while the undo writes into it. */
  private readonly periods: SpillMap<FilePath, readonly Period[]>;

  constructor(
    private readonly on: Dependencies,
    spill: Spill,
  ) {
    this.periods = spill.map();
  }

  /** Call it for each path before `isExposedBy`. `first` is the first step of the path. */
  async note(path: FilePath, history: UndoHistory, first: RestoreStep | undefined): Promise<void> {
    const ended = history.selected.flatMap((change) => {
      const access = change.kind === "MAKE_DIRECTORY" && !change.isCaptured && accessOf(change);
      const next = access && history.after(change);
      return access && next ? [{ access, period: [change.recordedMs ?? 0, next.recordedMs ?? Infinity] as const }] : [];
    });
    if (ended.length === 0) return;
    const planned = first?.change?.closedMs === undefined && first?.change && accessOf(first.change);
    const now = planned || (await liveStateOf(this.on, path, history)) || lastStateOf(history);
    const periods = ended.flatMap(({ access, period }) => (now && admitsMore(access, now) ? [period] : []));
    if (periods.length > 0) await this.periods.set(path, periods);
  }

  async isExposedBy({ path, change, sourceRevision }: RestoreStep): Promise<boolean> {
    if (this.periods.size === 0 || change?.kind !== "RESTORE") return false;
    const periods: Period[] = [];
    for (const above of ancestorsOf(path)) periods.push(...((await this.periods.get(above)) ?? []));
    if (periods.length === 0) return false;
    const timeMs = await revisionTimeOf(this.on, path, sourceRevision);
    return periods.some(([fromMs, toMs]) => fromMs <= timeMs && timeMs <= toMs);
  }
}
