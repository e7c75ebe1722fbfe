import type { LossKind } from "./damage.js";
import type { Snapshot } from "./snapshot.js";

/** What an alarm has found, as far as a restore needs it to tell damage from work. It is stored as JSON. */
export interface AlarmScope {
  readonly incident: string;
  readonly good: Snapshot;
  /** When the alarm counted its losses. */
  readonly timeMs: number;
  /** The tree that holds those losses. It lies within that of `good`. */
  readonly tree: string;
  /** The kinds that each account for a tenth of the losses or more. */
  readonly kinds: readonly LossKind[];
  /** The suffix that ruined copies have got, such as `.locked`. Empty if there is none. */
  readonly suffix: string;
  /** Whether it has counted ruined copies, with or without a common suffix. A stored job may lack this and the next. */
  readonly hasCopies?: boolean;
  /** Whether it counts any content as ruined. An alarm about deletions and edits does not. */
  readonly isRuinous?: boolean;
}
