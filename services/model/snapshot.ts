import type { Lacking } from "./captured-state.js";
import { type FilePath, isWithin } from "./path.js";
import { shellWord } from "./shell-word.js";

/**
 * A named state of a tree, stored as JSON. It consists of each path's newest revision as of the manifest with the
 * number `generation`. A *capture*, which scans the tree for other programs' changes, may precede the snapshot.
 */
export interface Snapshot {
  /** The unique id of the snapshot's consistent cut. */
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
   * The files and subtrees that were not captured, so their state on disk may have differed from their revisions.
   * Without a capture, that is all of `path`. Any other path that has no revision is known not to have existed.
   */
  readonly uncaptured: readonly string[];
  readonly hasCapture: boolean;
  /** How many entries the capture has left out. */
  readonly leftOut: number;
  /** Who made it; empty for a caller without a name. */
  readonly identity: string;
  readonly requestId: string;
  /** The number of files that changed while the capture read them. Set only with the format feature `exact-trees`. */
  readonly unsteady?: number | undefined;
  /**
   * True if the capture covered names that need escapes or were once reserved. Version 0.3.0 skipped those names
   * without listing them in `uncaptured`. Set only with the format feature `exact-trees`.
   */
  readonly hasAllNames?: true | undefined;
  /** Why the service made the snapshot automatically. Set only with the format feature `exact-trees`. */
  readonly role?: Role | undefined;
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
}

export type Role =
  | { readonly is: "restore point" }
  /**
   * A provisional snapshot, kept in case an alarm follows (capture/alarms/provisional-snapshots.ts). Only version 0.4.0
   * uses `isOver`.
   */
  | { readonly is: "precaution"; readonly isOver?: boolean | undefined }
  /**
   * A state from before the damage, kept while its alarm is open. The snapshot with `finding` is the one to restore.
   */
  | { readonly is: "good state"; readonly incident: string; readonly finding?: AlarmFinding | undefined };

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

/** The command that goes back to the good state of an alarm. */
export function restoreCommandOf({ path, name }: Snapshot): string {
  const word = shellWord(path.startsWith("-") ? `./${path}` : path || ".");
  return `safefile restore ${word} --tree --snapshot ${name} --delete-extra --keep-times`;
}

/** The name of a snapshot that the service makes. The end of the ULID `id` makes it unique within a second. */
export const datedName = (prefix: string, timeMs: number, id: string): string =>
  `${prefix}-${new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "")}-${id.slice(-6).toLowerCase()}`;

export const isCaptured = ({ uncaptured }: Lacking, path: string): boolean =>
  !uncaptured.some((tree) => isWithin(path, tree));

/** Whether the capture recorded every entry of the tree. If not, the unrecorded entries can be found only on disk. */
export const isWhole = (snapshot: Snapshot | undefined): boolean =>
  snapshot?.leftOut === 0 && snapshot.uncaptured.length === 0;
