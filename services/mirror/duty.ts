import { z } from "zod";
import { Serial } from "../model/async/serial.js";
import { type IncarnationId, isIncarnationId } from "../model/operation.js";
import { beatMs } from "../storage/journal/members.js";
import { ExpendableFiles } from "../volume/expendable.js";
import { type MirrorDependencies, NOTES } from "./dependencies.js";

/**
 * The status that the shipper (the replica that uploads to the mirror) publishes for the other replicas. It only avoids
 * duplicate work, so it is not fsynced, and may be deleted.
 */
const ShipperNote = z.object({
  shipper: z.custom<IncarnationId>((id) => typeof id === "string" && isIncarnationId(id)),
  /** When the replica in `shipper` became the shipper. */
  takenMs: z.number(),
  /**
   * When a replica first used this mirror, or last found it emptied. Until the first complete upload sets `wholeMs`,
   * the mirror's lag behind the volume is measured from this time.
   */
  sinceMs: z.number(),
  /** All changes that were acknowledged before this time are in the mirror. */
  wholeMs: z.number().optional(),
  /** The time of the newest manifest in the mirror. */
  stateMs: z.number().optional(),
  pendingBytes: z.number(),
  /** Why the last upload attempt failed, if it did. */
  problem: z.string().optional(),
  isRefused: z.boolean().optional(),
  /** When the removal of old mirror data last began. `expiryProblem` says why it failed, if it did. */
  expiryMs: z.number(),
  expiryProblem: z.string().optional(),
  /** When the last scrub ended, and the key after which the next one goes on (scrub.ts). */
  scrubMs: z.number().optional(),
  scrubbedKey: z.string().optional(),
});
export type ShipperNote = z.infer<typeof ShipperNote>;

/**
 * Reads and writes the status file. The election of the shipper (scheduler/duty.ts) uses the file's field `shipper` to
 * record the winner.
 */
export class NoteFile {
  private readonly files: ExpendableFiles;
  private readonly name: string;
  private readonly writes = new Serial();

  constructor(private readonly dependencies: MirrorDependencies) {
    this.files = new ExpendableFiles(dependencies.volume, NOTES);
    this.name = `status.${dependencies.locationId}`;
  }

  /** Undefined if the file is missing or unreadable. */
  async read(): Promise<ShipperNote | undefined> {
    try {
      return ShipperNote.parse(JSON.parse(await this.files.read(this.name)));
    } catch {
      return undefined;
    }
  }

  /** Replaces the status file. Returns false if the write fails, as on a full volume. */
  write(note: ShipperNote): Promise<boolean> {
    const draft = `draft.${this.dependencies.incarnation.id}`;
    return this.writes
      .run(() => this.files.replace(this.name, `${JSON.stringify(note)}\n`, draft))
      .then(
        () => true,
        () => false,
      );
  }

  /** Removes the temporary files of replicas that died while writing the status file. */
  async clean(): Promise<void> {
    for (const name of await this.files.list())
      if (
        name.startsWith("draft.") &&
        (await beatMs(this.dependencies.volume, name.slice("draft.".length) as IncarnationId)) === 0
      )
        await this.files.remove(name).catch(() => undefined);
  }
}
