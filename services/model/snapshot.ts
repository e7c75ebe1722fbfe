import type { Lacking } from "./captured-state.js";
import { type FilePath, isWithin } from "./path.js";
import { shellWord } from "./shell-word.js";

/** A named state of a tree: each path's newest change that a manifest of `generation` had. It is stored as JSON. */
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
   * The files and trees whose live state may have differed from their recorded revisions: all of `path` if there was no
   * capture. Outside them, a path without a revision did not exist.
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
   * Set with the format feature `exact-trees`. Version 0.3.0 skipped the names that need this feature, without listing
   * them in `uncaptured`.
   */
  readonly hasAllNames?: true | undefined;
  /** Why the service made the snapshot automatically. Set only with the format feature `exact-trees`. */
  readonly role?: Role | undefined;
}

/** What other programs have done to the files and links of a snapshot. */
export interface Losses {
  readonly files: number;
  readonly deleted: number;
  readonly rewritten: number;
}

/** What has raised an alarm. */
export interface AlarmFinding extends Losses {
  readonly isGone: boolean;
  readonly captureId: string;
  readonly timeMs: number;
}

export type Role =
  | { readonly is: "restore point" }
  /** A provisional snapshot (capture/alarms/provisional-snapshots.ts). Only version 0.4.0 uses `isOver`. */
  | { readonly is: "precaution"; readonly isOver?: boolean | undefined }
  /** Retained while an alarm is open. The snapshot that has `finding` is the one to restore. */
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

/** Whether revisions cover every entry of the snapshot. If not, only the live tree can show which are missing. */
export const isWhole = (snapshot: Snapshot | undefined): boolean =>
  snapshot?.leftOut === 0 && snapshot.uncaptured.length === 0;
