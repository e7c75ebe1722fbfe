import { type FileInfo, FileType } from "../gen/safefile/v1/common_pb.js";
import { timeOf } from "../modified-time.js";
import { comparable } from "../paths/spelling.js";
import type { TreeStep } from "../tree-steps.js";
import { Chain } from "./chain.js";
import { contentOf } from "./digests.js";
import type { IsExcluded } from "./excluded.js";
import { type LeftOut, leftOutOf, relativeOfLeftOut, typeOf } from "./left-out.js";
import type { SourceEntry, SourceTree } from "./source-tree.js";
import { SyncError, type SyncProblem } from "./sync-error.js";
import type { TargetTree } from "./target-tree.js";

/**
 * The read and search bits for the owner. They are added to the mode of every directory that is sent, because a service
 * that does not run as root could not list the directory otherwise.
 */
export const OWNER = 0o500;
/** The service sets a time to within this many nanoseconds. */
const TIME_ERROR_NS = 2_000n;
/** Some file systems cut a time down to one of these units. */
const TIME_UNITS_NS = [1_000_000n, 1_000_000_000n];

export interface PlanOptions {
  readonly delete?: boolean | undefined;
  /** Whether modification times are compared and sent. */
  readonly times: boolean;
  readonly isExcluded: IsExcluded;
}

export interface Change {
  /** `replace` sends a content or changes the type, `update` sets only a mode or a time. */
  readonly action: "add" | "replace" | "update" | "delete";
  readonly path: string;
  readonly type: string;
  readonly step: TreeStep;
  /** Set if the entry gets this mode so that no new user can read it, although its directory is more open. */
  readonly narrowedMode?: number;
}

export interface Plan {
  /**
   * The changes, in an order that stays valid if they are split into several transactions. Preconditions make a step
   * fail if its file has changed since the listing.
   */
  readonly changes: readonly Change[];
  readonly unchanged: number;
  /**
   * The entries of the volume that the plan cannot handle: extra entries that the service cannot delete, and
   * directories that the service cannot list.
   */
  readonly leftOut: readonly LeftOut[];
  /** Whether one of `leftOut` has an invalid name. */
  readonly hasInvalidName: boolean;
  /** The directories that stay closed, because an entry in each would become readable and cannot be narrowed. */
  readonly keptClosed: readonly LeftOut[];
}

/** The changes that make `target` equal to `source`. Throws if an entry that must not be removed is in the way. */
export function planOf(source: SourceTree, target: TargetTree, options: PlanOptions): Plan {
  const { removals, occupied, leftOut, hasInvalidName, unreadable } = extrasOf(source, target, options);
  const changes: Change[] = [];
  const replaced = new Set<string>();
  const chains = new Map<string, Chain>();
  let unchanged = 0;
  for (const [relative, local] of source) {
    if (unreadable.size > 0 && [relative, ...ancestorsOf(relative)].some((each) => unreadable.has(each))) continue;
    const path = target.pathOf(relative);
    const there = target.entries.get(relative);
    const chain = chains.get(parentOf(relative)) ?? Chain.OPEN;
    const narrowedMode = narrowedModeOf(local, there, chain);
    const entry = narrowedMode === undefined ? local : { ...local, mode: narrowedMode };
    if (local.type === "directory")
      chains.set(relative, chain.into(local.mode, path === "" ? undefined : (narrowedMode ?? local.mode)));
    if (there && typeOf(there.type) !== entry.type) {
      checkReplaceable(there, relative, occupied.has(relative), options);
      replaced.add(relative);
    }
    // Skip the root of the volume, because its mode cannot be changed.
    const change = path === "" ? undefined : changeOf(path, entry, there, options.times);
    if (change) changes.push(narrowedMode === undefined ? change : { ...change, narrowedMode });
    else if (relative !== "") unchanged += 1;
  }
  const isInTheWay = ({ path }: Change): boolean =>
    ancestorsOf(target.relativeOf(path)).some((each) => replaced.has(each));
  const first = removals.filter(isInTheWay);
  const last = removals.filter((each) => !isInTheWay(each));
  return { changes: [...first, ...changes, ...last], unchanged, leftOut, hasInvalidName, keptClosed: [] };
}

/**
 * The mode that keeps an entry as private as its source, if its own does not. Since directories get their sources' modes,
 * that happens only below the root of the volume. The same entry keeps what it has of its source's bits, so that no
 * directory is closed, and a second sync changes nothing.
 */
function narrowedModeOf(entry: SourceEntry, there: FileInfo | undefined, chain: Chain): number | undefined {
  if (entry.type === "symlink" || !chain.isExposed) return undefined;
  const isSame =
    there && (entry.type === "file" ? entry.sha256.equals(there.sha256) : there.type === FileType.DIRECTORY);
  const mode = chain.narrowed(entry.mode, entry.type) | (isSame ? entry.mode & there.mode : 0);
  return mode === entry.mode ? undefined : mode;
}

/**
 * Plans what happens to the entries that exist only in the target. In the result, `occupied` holds the directories in
 * which such an entry will remain, so that they cannot be removed or replaced.
 */
function extrasOf(source: SourceTree, target: TargetTree, { delete: deletes, isExcluded }: PlanOptions) {
  const occupied = new Set<string>();
  const unreadable = new Set<string>();
  const leftOut: LeftOut[] = [];
  let hasInvalidName = false;
  const removals: Change[] = [];
  const keepAbove = (relative: string): void => {
    for (const directory of ancestorsOf(relative)) occupied.add(directory);
  };
  const refuseOtherSpelling = (relative: string, path: string): void => {
    const composed = comparable(relative);
    if (composed === relative || !source.has(composed) || source.has(relative) || target.entries.has(composed)) return;
    throw new SyncError(
      "target-not-nfc",
      `${path} is in the way: its name is not in NFC, so the tree would have it twice.`,
      "Nothing was changed; `adopt` gives it the name in NFC.",
    );
  };
  if (!deletes) for (const [relative, { path }] of target.entries) refuseOtherSpelling(relative, path);
  for (const entry of target.leftOut) {
    const relative = relativeOfLeftOut(entry, target.root);
    refuseOtherSpelling(relative, leftOutOf(entry).path);
    keepAbove(relative);
    if (entry.unreadable) for (const set of [occupied, unreadable]) set.add(relative);
    const isNeeded = deletes || (entry.unreadable && source.has(relative));
    if (!isNeeded || isExcluded(relative, entry.type === FileType.DIRECTORY)) continue;
    leftOut.push(leftOutOf(entry));
    hasInvalidName ||= !entry.unreadable;
  }
  for (const [relative, there] of [...target.entries].reverse()) {
    if (source.has(relative)) continue;
    const { path } = there;
    const type = typeOf(there.type);
    const isUnwanted = deletes && !isExcluded(relative, type === "directory") && !isLostAndFound(relative, source);
    if (isUnwanted && type === "other")
      leftOut.push({ path, type, reason: "sync deletes no special file; `safefile rm -r` of its directory does" });
    if (!isUnwanted || type === "other" || occupied.has(relative)) keepAbove(relative);
    else removals.push({ action: "delete", path, type, step: { action: "remove", path, ...conditionOf(there) } });
  }
  return { removals, occupied, leftOut, hasInvalidName, unreadable };
}

/**
 * Whether a path lies in a `lost+found` that may exist locally, too. The local walk skips a `lost+found` that it cannot
 * read, so its absence from `source` is no reason to delete it on the volume.
 */
function isLostAndFound(relative: string, source: SourceTree): boolean {
  const [, path, parent = ""] = /^((?:(.*?)\/)??lost\+found)(?:\/|$)/s.exec(relative) ?? [];
  return path !== undefined && !source.has(path) && source.get(parent)?.type === "directory";
}

function checkReplaceable({ path, type }: FileInfo, relative: string, isOccupied: boolean, options: PlanOptions): void {
  const refuse = (problem: string, advice: string, kind: SyncProblem = "target-in-the-way"): never => {
    throw new SyncError(kind, `${path} is in the way: it is ${problem}.`, `Nothing was changed; ${advice}.`);
  };
  if (type === FileType.OTHER) refuse("a special file", "remove it on the volume");
  if (relative === "")
    refuse(type === FileType.SYMLINK ? "a symbolic link, which is never followed" : "a file", "name a directory");
  if (options.isExcluded(relative, type === FileType.DIRECTORY)) refuse("excluded, and of another type", "remove it");
  if (isOccupied && options.delete) refuse("a directory with entries that stay", "remove them");
  if (isOccupied) refuse("a directory that is not empty", "set `delete`", "target-not-empty");
}

function changeOf(path: string, entry: SourceEntry, there: FileInfo | undefined, times: boolean): Change | undefined {
  const { type } = entry;
  if (!there)
    return {
      action: "add",
      path,
      type,
      step: { ...stepOf(path, entry, times), ...(type !== "directory" && { ifRevision: 0 }) },
    };
  const anew = (action: Change["action"], more?: { replaceType: true } | { sticky: false }): Change => ({
    ...{ action, path, type },
    step: { ...stepOf(path, entry, times), ...conditionOf(there), ...more },
  });
  if (typeOf(there.type) !== type) return anew("replace", { replaceType: true });
  if (type === "directory") {
    if (there.mode === (entry.mode | OWNER) && there.sticky === (entry.isSticky ?? false)) return undefined;
    return anew("update", there.sticky && !entry.isSticky ? { sticky: false } : undefined);
  }
  if (!(type === "file" ? entry.sha256.equals(there.sha256) : entry.target.equals(there.linkTarget)))
    return anew("replace");
  const isOfTime = !times || isSameTime(entry.mtimeNs, there);
  if (type === "symlink") return isOfTime ? undefined : anew("update");
  if (isOfTime && entry.mode === there.mode) return undefined;
  const attributes = { mode: entry.mode, ...(!isOfTime && { modifiedTime: timeOf(entry.mtimeNs) }) };
  return { action: "update", path, type, step: { action: "attributes", path, ...attributes, ...conditionOf(there) } };
}

/** The step that makes `entry` at `path`, without a condition. */
export function stepOf(path: string, entry: SourceEntry, times: boolean) {
  if (entry.type === "directory")
    return { action: "directory" as const, path, mode: entry.mode | OWNER, ...(entry.isSticky && { sticky: true }) };
  const time = times && { modifiedTime: timeOf(entry.mtimeNs) };
  if (entry.type === "symlink") return { action: "link" as const, path, target: entry.target, ...time };
  const { sizeBytes, sha256, mode } = entry;
  return { action: "write" as const, path, data: contentOf(entry), sizeBytes, sha256, mode, ...time };
}

/**
 * The precondition that an entry is unchanged since the listing. A directory has no etag and gets none; the steps for
 * its entries have their own preconditions.
 */
const conditionOf = ({ etag }: FileInfo) => (etag ? { etag } : {});

/** Whether the volume's modification time equals the local one, within the precision that the volume can store. */
export function isSameTime(mtimeNs: bigint, { updateTime }: FileInfo): boolean {
  const thereNs = (updateTime?.seconds ?? 0n) * 1_000_000_000n + BigInt(updateTime?.nanos ?? 0);
  const lagNs = mtimeNs - thereNs;
  if (lagNs < -TIME_ERROR_NS) return false;
  return lagNs <= TIME_ERROR_NS || TIME_UNITS_NS.some((unitNs) => lagNs < unitNs && thereNs % unitNs === 0n);
}

export const parentOf = (relative: string): string => relative.slice(0, Math.max(0, relative.lastIndexOf("/")));

/** The directories above a relative path, without the root. */
export function ancestorsOf(relative: string): string[] {
  const ancestors: string[] = [];
  for (let end = relative.lastIndexOf("/"); end > 0; end = relative.lastIndexOf("/", end - 1))
    ancestors.push(relative.slice(0, end));
  return ancestors;
}
