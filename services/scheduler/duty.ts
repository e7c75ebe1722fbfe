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
 * A file on the volume that names the elected replica (its *holder*), and records the progress of the work. By default
 * the oldest replica is elected. This file is for work that the oldest replica may not be configured to do, such as
 * updating the mirror.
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

/**
 * Whether `other` is a different replica that is still alive. Its last heartbeat is compared with this replica's own.
 * Both are timestamps on the volume, so clock differences between the hosts do not matter.
 */
export async function isLivingRival({ volume, incarnation, limits }: DutyCandidate, other: IncarnationId | undefined) {
  if (!other || other === incarnation.id) return false;
  return (await beatMs(volume, other)) > (await beatMs(volume, incarnation.id)) - limits.incarnationDeadMs;
}
