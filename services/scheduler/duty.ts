/**
 * Elects one replica for work that need not run on all replicas. The election only avoids duplicate work, so it is safe
 * if two replicas both consider themselves elected.
 */
import type { IncarnationId } from "../model/operation.js";
import { beatMs, membersOf } from "../storage/journal/members.js";
import type { Volume } from "../volume/volume.js";

export interface DutyCandidate {
  readonly volume: Volume;
  readonly incarnation: { readonly id: IncarnationId };
  readonly limits: { readonly incarnationDeadMs: number };
}

/**
 * A file on the volume that names the elected replica, and records the progress of its work. It is used for work that
 * not every replica is configured for, where the oldest replica cannot simply be chosen.
 */
export interface DutyNote {
  readonly holder: IncarnationId | undefined;
  /** Records this replica as the holder. False if the volume refuses the write. */
  take(): Promise<boolean>;
}

/**
 * Whether this replica is elected. The holder in `note` stays elected while it has a heartbeat; after that, the first
 * replica to write the note takes over. If there is no note or it cannot be written, the oldest live replica wins.
 */
export async function isOnDuty(own: DutyCandidate, note?: DutyNote): Promise<boolean> {
  if (await isLivingRival(own, note?.holder)) return false;
  if (await note?.take()) return true;
  for (const member of await membersOf(own.volume))
    if (member < own.incarnation.id && (await isLivingRival(own, member))) return false;
  return true;
}

/** Whether `other` is another replica with a recent heartbeat, by the volume's clock. */
export async function isLivingRival({ volume, incarnation, limits }: DutyCandidate, other: IncarnationId | undefined) {
  if (!other || other === incarnation.id) return false;
  return (await beatMs(volume, other)) > (await beatMs(volume, incarnation.id)) - limits.incarnationDeadMs;
}
