import type { HistoryDependencies, HistoryLimits } from "../../history/dependencies.js";
import type { History } from "../../history/history.js";
import type { Announcer } from "../../index/feed/announcer.js";
import type { Index } from "../../index/redis/index.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Clock } from "../../storage/protocol/clock.js";
import type { Backup, BackupLimits } from "../../write/pipeline/backup.js";
import type { Lock } from "../../write/pipeline/lock.js";
import type { Recover } from "../../write/pipeline/recover.js";

/** What captures work with. */
export interface CaptureDependencies extends HistoryDependencies {
  readonly limits: HistoryLimits & BackupLimits;
  readonly history: Pick<History, "maintain" | "barrier" | "pack" | "retirement" | "emptyCaches">;
  readonly revisions: Pick<Revisions, "head" | "headsOf" | "back">;
  readonly clock: Pick<Clock, "nowMs">;
  /** When a verification or repair last left damage in the store; 0 if none has. */
  readonly damageLeftMs: () => Promise<number>;
  readonly index: Index;
  readonly announcer: Announcer;
  /** The stages of the write pipeline, used for the paths that a capture commits through the journal. */
  readonly stages: { readonly lock: Lock; readonly backup: Backup; readonly recover: Recover };
}
