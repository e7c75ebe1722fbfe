/**
 * The work directory of a large transaction, `trees/<operation>/`. It holds the staged files and the plan: the steps by
 * which any replica can publish the committed transaction, that is, apply it to the live tree.
 */

import type { DirectoryRights } from "../../model/attributes/acl.js";
import { checkedText, withChecksum } from "../../model/checksummed.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { rightsToText } from "../../storage/journal/record.js";
import { rightsFromText } from "../../storage/journal/record-decoder.js";
import type { Removal } from "../../volume/fill/job.js";
import { readWhole } from "../../volume/network/stale-names.js";
import type { InPlaceAttributes, Stat, Volume } from "../../volume/volume.js";
import type { Pages } from "../manifest/tree-claim.js";

export const TREES = "trees";
export const workDirOf = (operation: OperationId): string => `${TREES}/${operation}`;

/**
 * The subdirectories of a work directory. `put` holds staged entries, `clear` and `gone` receive deleted entries, and
 * `aside` receives conflicting files of external programs.
 *
 * They are created before the commit, and removed when publication ends. Every rename of the plan has its source or
 * target in one of them, so the renames of a replica that runs the plan too late fail (I3).
 */
export const DIRECTORIES = ["clear", "put", "gone", "aside"] as const;

/**
 * The state of a path at planning time. "" means absent. "free" also means absent, and that the transaction must not
 * overwrite anything that appears there. A file or symlink is described by its size and mtime.
 *
 * For a file that is moved by a hard link, the inode follows. Such a file still matches after another program has
 * written to it, because those writes reach the new name too.
 */
export type ObservedEntry = "" | "free" | "directory" | `${number} ${bigint}` | `${number} ${bigint} ${bigint}`;

export function seenOf(stat: Stat | undefined, isLinked = false): ObservedEntry {
  if (!stat || stat.type === "directory") return stat ? "directory" : "";
  return isLinked ? `${stat.sizeBytes} ${stat.mtimeNs} ${stat.inode}` : `${stat.sizeBytes} ${stat.mtimeNs}`;
}

export const isAsSeen = (stat: Stat, seen: ObservedEntry): boolean =>
  `${seen} `.startsWith(`${seenOf(stat)} `) || seen.split(" ")[2] === String(stat.inode);

/** Parses `seen` into the fields that `isAsSeen` compares. */
export function wasOf(seen: ObservedEntry): Removal["was"] {
  if (seen === "directory") return seen;
  const [size, time = "", inode] = seen.split(" ");
  return { sizeBytes: Number(size), mtimeNs: BigInt(time), ...(inode && { inode: BigInt(inode) }) };
}

/**
 * The target of a move whose source could not be staged as a hard link. A copy of the source is published at `path`
 * first, and the source is later renamed over that copy. `copy` is the expected state of the copy ("" for a special
 * file, which is not copied).
 */
export type MoveTarget = readonly [path: FilePath, copy: ObservedEntry];

/** `InPlaceAttributes` in a plan: the time in decimal digits, and the values of the `user.` attributes in base64. */
export type PlannedAttributes = {
  readonly mode: number;
  readonly mtimeNs?: string;
  readonly xattrs: [string, string][];
};

export const toPlanned = ({ mode, mtimeNs, xattrs }: InPlaceAttributes): PlannedAttributes => ({
  mode,
  ...(mtimeNs !== undefined && { mtimeNs: String(mtimeNs) }),
  xattrs: Object.entries(xattrs).map(([name, value]) => [name, Buffer.from(value).toString("base64")]),
});

export const fromPlanned = ({ mode, mtimeNs, xattrs }: PlannedAttributes): InPlaceAttributes => ({
  mode,
  mtimeNs: mtimeNs === undefined ? undefined : BigInt(mtimeNs),
  xattrs: Object.fromEntries(xattrs.map(([name, value]) => [name, Buffer.from(value, "base64")])),
});

/**
 * One step: a rename between the live `path` and the entry with the number `name` in the directory of the phase. With
 * `attributes`, that entry is a hard link to the live file, through which they are set in place.
 */
export type Rename = readonly [
  path: FilePath,
  name: number,
  seen: ObservedEntry,
  arrival?: MoveTarget | null,
  attributes?: PlannedAttributes,
];
export type RightsStep = readonly [path: FilePath, mode: number, rights: DirectoryRights];

export interface PlanSteps {
  /** Deletions that make way for an entry of another type. A directory comes after all that is in it. */
  readonly clear: Rename;
  readonly put: Rename;
  /** All other deletions, in the same order. */
  readonly gone: Rename;
  /** The mtimes of moved directories, in decimal digits. */
  readonly times: readonly [path: FilePath, mtimeNs: string];
  /** Permission changes of directories. A directory comes after its subdirectories. */
  readonly rights: RightsStep;
}
export type PlanPhase = keyof PlanSteps;

/** Steps per page of the plan. A whole page is in memory while it is written or executed. */
const STEPS_MAX = 2_000;

const pageName = (operation: OperationId, phase: PlanPhase, page: number): string =>
  `${workDirOf(operation)}/${phase}.${page}`;

export class PlanWriter {
  readonly pages: Pages = { clear: 0, put: 0, gone: 0, times: 0, rights: 0 };
  private readonly open: { [Each in PlanPhase]: PlanSteps[Each][] } = {
    clear: [],
    put: [],
    gone: [],
    times: [],
    rights: [],
  };

  constructor(
    private readonly volume: Volume,
    private readonly operation: OperationId,
  ) {}

  add<Each extends PlanPhase>(phase: Each, step: PlanSteps[Each]): void {
    this.open[phase].push(step);
  }

  /** Writes the pages that have at least `stepsMin` steps. */
  async flush(stepsMin = STEPS_MAX): Promise<void> {
    for (const phase of Object.keys(this.open) as PlanPhase[])
      while (this.open[phase].length >= stepsMin) await this.write(phase);
  }

  async end(): Promise<Pages> {
    await this.flush(1);
    return this.pages;
  }

  private async write(phase: PlanPhase): Promise<void> {
    const steps: readonly PlanSteps[PlanPhase][] = this.open[phase].splice(0, STEPS_MAX);
    const json = JSON.stringify(phase === "rights" ? (steps as RightsStep[]).map(storedRights) : steps);
    const name = this.volume.control(pageName(this.operation, phase, this.pages[phase]++));
    // Fsync the page only on a network volume. On a local one, the whole file system is synced before the commit.
    await this.volume.createWith(name, withChecksum(json), this.volume.kind === "network");
  }
}

const storedRights = ([path, mode, rights]: RightsStep) => [path, mode, rightsToText(rights)] as const;
const rightsOf = ([path, mode, text]: ReturnType<typeof storedRights>): RightsStep => [
  path,
  mode,
  rightsFromText(text),
];

/**
 * A page of the plan is missing or damaged. This also happens without any loss, when another replica has finished the
 * publication and removed the work directory.
 */
export class PlanLostError extends Error {}

export async function readPlanPage<Each extends PlanPhase>(
  volume: Volume,
  operation: OperationId,
  phase: Each,
  page: number,
): Promise<PlanSteps[Each][]> {
  const name = pageName(operation, phase, page);
  const bytes = await readWhole(volume, volume.control(name));
  const json = bytes && checkedText(bytes);
  if (!json) throw new PlanLostError(`.safefile/${name} is missing or damaged`);
  return phase === "rights" ? JSON.parse(json).map(rightsOf) : JSON.parse(json);
}
