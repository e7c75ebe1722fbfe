import type { Lacking } from "./captured-state.js";
import { type FilePath, isWithin } from "./path.js";
import { shellWord } from "./shell-word.js";

/** A named state of a tree: each path's newest change that a manifest of `generation` had. It is stored as JSON. */
export interface Snapshot {
  /** The id of its instant, which no other snapshot has. */
  readonly id: number;
  /** Unique on the volume. */
  readonly name: string;
  /** The file or directory; "" for the whole volume. */
  readonly path: FilePath | "";
  readonly generation: number;
  /** For people and for `expireMs`. It never decides what the snapshot holds. */
  readonly timeMs: number;
  readonly expireMs?: number | undefined;
  /** Globs, relative to `path`, of what is no part of the snapshot. */
  readonly exclude: readonly string[];
  /**
   * The files and trees that may have been other than their revisions say. Without a capture that is `path` itself.
   * Elsewhere, a path without a revision did not exist.
   */
  readonly uncaptured: readonly string[];
  readonly hasCapture: boolean;
  /** How many entries the capture has left out. */
  readonly leftOut: number;
  /** Who made it; empty for a caller without a name. */
  readonly identity: string;
  readonly requestId: string;
  /** How many files its capture has stored as unsteady, if any. Only with the feature exact-trees. */
  readonly unsteady?: number | undefined;
  /** Set with the feature exact-trees. Version 0.3.0 passed over the names that need it, and did not list them in `uncaptured`. */
  readonly hasAllNames?: true | undefined;
  /** Set if the service has made it by itself. Only with the feature exact-trees. */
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
  /** capture/alarms/provisional-snapshots.ts has its life. Only version 0.4.0 uses `isOver`. */
  | { readonly is: "precaution"; readonly isOver?: boolean | undefined }
  /** An open alarm keeps it. The one with `finding` is the one to go back to. */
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

/** The name of a snapshot that the service makes. The end of the ULID `id` tells those of one second apart. */
export const datedName = (prefix: string, timeMs: number, id: string): string =>
  `${prefix}-${new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, "")}-${id.slice(-6).toLowerCase()}`;

export const isCaptured = ({ uncaptured }: Lacking, path: string): boolean =>
  !uncaptured.some((tree) => isWithin(path, tree));

/** Whether the snapshot has nothing but revisions. Otherwise only the live tree can name what it lacks. */
export const isWhole = (snapshot: Snapshot | undefined): boolean =>
  snapshot?.leftOut === 0 && snapshot.uncaptured.length === 0;
