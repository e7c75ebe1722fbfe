/** Which replica does work that one is enough for. That spares double work and decides nothing: two do no harm. */
import type { IncarnationId } from "../model/operation.js";
import { beatMs, membersOf } from "../storage/journal/members.js";
import type { Volume } from "../volume/volume.js";

export interface DutyCandidate {
  readonly volume: Volume;
  readonly incarnation: { readonly id: IncarnationId };
  readonly limits: { readonly incarnationDeadMs: number };
}

/** For work that not every replica is set up for: the file in which it keeps its progress, and the name of its holder. */
export interface DutyNote {
  readonly holder: IncarnationId | undefined;
  /** Writes this replica's name there. False if the volume does not take it. */
  take(): Promise<boolean>;
}

/**
 * A duty stays with the replica that its note names, as long as that has a heartbeat. Then the first replica to write the
 * note has it. Where there is no note, or the volume takes none, the oldest replica with a heartbeat has it.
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
