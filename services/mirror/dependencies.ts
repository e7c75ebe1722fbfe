import type { History } from "../history/history.js";
import type { Archive } from "../history/store/archive.js";
import type { TrustedTime } from "../history/time/trusted-time.js";
import type { Scheduler } from "../scheduler/scheduler.js";
import type { Journals } from "../storage/journal/journals.js";
import type { Incarnation } from "../storage/protocol/incarnation.js";
import type { Volume } from "../volume/volume.js";
import type { MirrorReader } from "./reader.js";
import type { Sealer } from "./sealed.js";
import type { MirrorStore } from "./stores/store.js";

export interface MirrorLimits {
  readonly mirrorMs: number;
  readonly mirrorKeepMs: number;
  readonly auditKeepMs: number;
  readonly incarnationDeadMs: number;
}

/** The parts of a replica that the mirror works on. */
export interface MirroredParts {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly history: History;
  readonly archive: Archive;
  readonly journals: Journals;
  readonly time: TrustedTime;
  readonly scheduler: Scheduler;
}

/** What the steps of shipping share. */
export interface MirrorDependencies extends MirroredParts {
  readonly limits: MirrorLimits;
  readonly store: MirrorStore;
  readonly reader: MirrorReader;
  readonly sealer: Sealer;
  /** A digest of the mirror's URL. It is part of the names of this mirror's files in `.safefile/mirror/`. */
  readonly locationId: string;
}

/** The directory below `.safefile/` with the mirror's status file and intent records. */
export const NOTES = "mirror";
/** How many files are sent or removed at once. Each that is sent to S3 holds up to two parts in memory. */
export const TRANSFERS_PARALLEL = 4;
