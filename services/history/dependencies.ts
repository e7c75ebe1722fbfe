import type { Emitter } from "../model/emitter.js";
import type { FilePath } from "../model/path.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import type { Checkpointer } from "../storage/checkpoint/checkpointer.js";
import type { Checkpoints } from "../storage/checkpoint/checkpoints.js";
import type { Journals } from "../storage/journal/journals.js";
import type { Store } from "../storage/objects/store.js";
import type { Batons } from "../storage/protocol/batons.js";
import type { Heads } from "../storage/protocol/heads.js";
import type { Incarnation } from "../storage/protocol/incarnation.js";
import type { WaitingOperations } from "../storage/protocol/waiting.js";
import type { Reserve } from "../volume/reserve.js";
import type { Volume } from "../volume/volume.js";
import type { Archive } from "./store/archive.js";
import type { TrustedTime } from "./time/trusted-time.js";

export interface HistoryLimits {
  readonly compactMs: number;
  readonly compactBytesPerSecond: number;
  readonly upgradeAfterMs: number;
  readonly requestIdKeepMs: number;
  readonly incarnationDeadMs: number;
  readonly heartbeatMs: number;
  readonly inlineBytesMax: number;
  readonly mirrorUrl?: string | undefined;
  readonly mirrorKeepMs?: number;
}

/** What has come of asking the mirror for a pack. "sound" says that the volume's copy needs no repair. */
export type Fetched =
  | { readonly result: "sound" | "fetched" | "absent" }
  | { readonly result: "away"; readonly why: string };
export type PackWanted = Emitter<[name: string, signal: AbortSignal | undefined], Promise<Fetched>>;

/** What compaction and retention work with. */
export interface HistoryDependencies {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly archive: Archive;
  readonly journals: Journals;
  readonly checkpoints: Checkpoints;
  readonly checkpointer: Pick<Checkpointer, "run" | "acknowledge" | "barrier">;
  readonly batons: Batons;
  readonly waiting: WaitingOperations;
  readonly heads: Heads;
  readonly store: Store;
  readonly limits: HistoryLimits;
  readonly reserve: Reserve;
  readonly time: TrustedTime;
  readonly scheduler: Scheduler;
  /** Reports a barrier that has been blocked for a long time. Called with undefined once one passes. */
  barrierHeld(error: Error | undefined): void;
  /** Asks the other replicas to look for a barrier now, and not at their next heartbeat. It may not reach them. */
  wake?(): void;
  /** This replica has completed the upgrade to format 3. */
  upgraded(): void;
  /** Takes revisions out of the index. */
  forget(path: FilePath, revisions: readonly number[]): Promise<void>;
  /** Takes whole paths out of the index, each up to its packed head. */
  drop(heads: readonly { readonly path: FilePath; readonly revision: number }[]): Promise<void>;
  /** Reports a non-fatal failure or damage. */
  warn(what: string, error: unknown): void;
}
