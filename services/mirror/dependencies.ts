import type { History } from "../history/history.js";
import type { Archive } from "../history/store/archive.js";
import type { TrustedTime } from "../history/time/trusted-time.js";
import type { ScheduleCatalog } from "../jobs/schedule-catalog.js";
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
  readonly verifyMs: number;
  readonly verifyBytesPerSecond: number;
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

/** The dependencies shared by the components that upload the history to the mirror. */
export interface MirrorDependencies extends MirroredParts {
  readonly limits: MirrorLimits;
  readonly scheduleCatalog: ScheduleCatalog;
  readonly store: MirrorStore;
  readonly reader: MirrorReader;
  readonly sealer: Sealer;
  /**
   * A digest of the mirror's URL. File names in `.safefile/mirror/` include it, to show which mirror they belong to.
   */
  readonly locationId: string;
}

/**
 * The directory below `.safefile/` with the mirror's status file, and with a record of each manifest that is uploaded.
 */
export const NOTES = "mirror";
/** How many files are uploaded or removed concurrently. Each S3 upload buffers up to two multipart parts in memory. */
export const TRANSFERS_PARALLEL = 4;
