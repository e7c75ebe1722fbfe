import type { UncapturedPaths } from "./captured-state.js";
import type { ErasedPaths } from "./erased-paths.js";
import { type FilePath, isWithin } from "./paths/path.js";
import { shellWord } from "./paths/shown-name.js";

/**
 * A named state of a tree, stored as JSON. It copies no data, but refers to a `generation`, a version number of the
 * manifest. For each path, it holds the revision that was newest in that generation.
 *
 * A snapshot is usually preceded by a *capture*: a scan of the tree that records other programs' changes.
 */
export interface Snapshot {
  /** Unique on the volume. A later snapshot has a higher one. */
  readonly id: number;
  /** Unique on the volume. */
  readonly name: string;
  /** The file or directory; "" for the whole volume. */
  readonly path: FilePath | "";
  readonly generation: number;
  /** Used for display and expiry only. `generation` decides what the snapshot holds. */
  readonly timeMs: number;
  readonly expireMs?: number | undefined;
  /** Globs, relative to `path`, of what is no part of the snapshot. */
  readonly exclude: readonly string[];
  /**
   * The files and subtrees that the capture has skipped; all of `path` if there was no capture. Their state on disk may
   * have differed from their history. In the rest of the tree, a path without a revision did not exist.
   */
  readonly uncaptured: readonly string[];
  readonly hasCapture: boolean;
  /** How many entries the capture could not record, such as unreadable files. */
  readonly leftOut: number;
  /** Who made it; empty for a caller without a name. */
  readonly identity: string;
  readonly requestId: string;
  /** What its creator finds it by. Never empty. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
  /** The number of files that changed while the capture read them. */
  readonly unsteady?: number | undefined;
  /**
   * Where other programs kept changing files while the tree was captured. The tree may never have had these directories
   * together with the rest. Never empty. A snapshot of one file names that file.
   */
  readonly unsteadyDirectories?: readonly string[] | undefined;
  /**
   * True if the capture also recorded unusual names, such as those that are not UTF-8. Without this flag,
   * `uncaptured` does not list them either, so a missing file with such a name may have existed.
   */
  readonly hasAllNames?: true | undefined;
  /** Why the service made the snapshot automatically. Undefined for a snapshot that a user made. */
  readonly role?: Role | undefined;
  /** Set once a purge has taken paths out of it. */
  readonly erased?: ErasedPaths | undefined;
}

/** Counts a snapshot's files and links, and how many of them other programs have since deleted or rewritten. */
export interface Losses {
  readonly files: number;
  readonly deleted: number;
  readonly rewritten: number;
}

/** The losses that have raised an *alarm*: a report of mass deletion or rewriting in a tree. */
export interface AlarmFinding extends Losses {
  readonly isGone: boolean;
  readonly captureId: string;
  readonly timeMs: number;
  /** Whether contents were ruined, and not only deleted or edited. A stored finding may lack it. */
  readonly isRuinous?: boolean | undefined;
}

export type Role =
  | { readonly is: "restore point" }
  /**
   * A provisional snapshot, taken before a capture records deletions or damage. If an alarm follows, it is the state to
   * restore.
   */
  | { readonly is: "precaution" }
  /**
   * A state from before the damage, kept while the alarm `incident` is open. An alarm may keep several snapshots. The
   * one that has `finding` is the one to restore.
   */
  | { readonly is: "good state"; readonly incident: string; readonly finding?: AlarmFinding | undefined }
  | FormerGoodState;

/** The role of the good state of an alarm that is closed. */
export interface FormerGoodState {
  readonly is: "former good state";
  readonly incident: string;
  /** The time of the finding, which a stored role may lack. */
  readonly alarmMs: number;
  readonly finding?: AlarmFinding | undefined;
  /**
   *     unsettled   damaged files remain, or are not counted yet. The alarm still judges snapshots and restores
   *     mended      a count has found none, at `settledMs`
   *     accepted    a count has found no more than `filesAccepted`
   *     returned    the lost files came back, which has ended the alarm
   */
  readonly outcome?: "unsettled" | "mended" | "accepted" | "returned" | undefined;
  readonly filesAccepted?: number | undefined;
  readonly settledMs?: number | undefined;
}

export interface OpenAlarm {
  readonly good: Snapshot;
  readonly incident: string;
  readonly finding: AlarmFinding;
}

export const openAlarmsIn = (snapshots: readonly Snapshot[]): OpenAlarm[] =>
  snapshots.flatMap((good) => {
    const { role } = good;
    return role?.is === "good state" && role.finding ? { good, incident: role.incident, finding: role.finding } : [];
  });

/** The open alarms, and the closed ones whose remaining files nobody has mended or accepted. */
export const unsettledAlarmsIn = (snapshots: readonly Snapshot[]): OpenAlarm[] =>
  snapshots.flatMap((good) => {
    const { role } = good;
    const isUnsettled = role?.is === "good state" || (role?.is === "former good state" && role.outcome === "unsettled");
    return isUnsettled && role.finding ? { good, incident: role.incident, finding: role.finding } : [];
  });

/** The command that takes back the damage of an alarm, given its good state. */
export function restoreCommandOf({ path, name }: { path: string; name: string }): string {
  const word = shellWord(path.startsWith("-") ? `./${path}` : path || ".");
  return `safefile restore ${word} --tree --snapshot ${name} --rescue --keep-times`;
}

/** The name of a snapshot that the service makes. The end of the ULID `id` makes it unique within a second. */
export const datedName = (prefix: string, timeMs: number, id: string): string =>
  `${prefix}-${new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "")}-${id.slice(-6).toLowerCase()}`;

/** What lies in `tree` of the subtrees `paths`. */
export const partsIn = (tree: string, paths: readonly string[]): string[] =>
  paths.flatMap((each) => (isWithin(each, tree) ? each : isWithin(tree, each) ? tree : []));

export const isCaptured = ({ uncaptured }: UncapturedPaths, path: string): boolean =>
  !uncaptured.some((tree) => isWithin(path, tree));

/**
 * Whether `--make-room` may drop revisions that this snapshot contains. That is so for automatic snapshots (those with
 * a `role`): they may contain the same unwanted files that the restore replaces. The exception is the "good state" of
 * an alarm, the snapshot from just before a mass deletion or overwrite was detected.
 */
export const mayLoseRevisions = ({ role }: Snapshot): boolean =>
  role !== undefined && role.is !== "former good state" && !(role.is === "good state" && role.finding);

/** Whether the snapshot's capture recorded every entry of the tree, so that the snapshot lacks no file. */
export const isWhole = (snapshot: Snapshot | undefined): boolean =>
  snapshot?.leftOut === 0 && snapshot.uncaptured.length === 0;
