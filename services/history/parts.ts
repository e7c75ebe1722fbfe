import type { Checkpoints } from "../checkpoint/checkpoints.js";
import type { Journals } from "../journal/journals.js";
import type { FilePath } from "../model/path.js";
import type { Batons } from "../protocol/baton.js";
import type { Heads } from "../protocol/heads.js";
import type { Incarnation } from "../protocol/incarnation.js";
import type { Store } from "../store/store.js";
import type { Volume } from "../volume/volume.js";
import type { Archive } from "./archive.js";

export interface HistoryLimits {
  readonly compactMs: number;
  readonly compactBytesPerSecond: number;
  readonly upgradeAfterMs: number;
  readonly requestIdKeepMs: number;
  readonly incarnationDeadMs: number;
}

/** What compaction and retention work with. */
export interface HistoryParts {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly archive: Archive;
  readonly journals: Journals;
  readonly checkpoints: Checkpoints;
  readonly batons: Batons;
  readonly heads: Heads;
  readonly store: Store;
  readonly limits: HistoryLimits;
  /** Writes a checkpoint of this replica's journal. */
  checkpoint(): Promise<void>;
  /** Takes revisions out of the index. */
  forget(path: FilePath, revisions: readonly number[]): Promise<void>;
  /** Something failed or is damaged, and the rest goes on. */
  warn(what: string, error: unknown): void;
}
