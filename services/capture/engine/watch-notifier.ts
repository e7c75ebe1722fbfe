import { isClosed } from "../../history/coordination/members.js";
import { OvertakenError } from "../../history/writers/new-pack.js";
import { isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import type { CaptureDependencies } from "./dependencies.js";

/** Watchers get the revisions of a swap one by one up to this number. For more they get a gap, and list the files. */
const CHANGES_MAX = 1000;

/**
 * Tells watchers of the revisions that no journal has. No survivor could announce those, so Redis has a note while a swap
 * is under way. The note of a capture that has died becomes a gap.
 */
export class WatchNotifier {
  private readonly underWay = new Set<OperationId>();

  constructor(private readonly dependencies: Pick<CaptureDependencies, "index" | "incarnation" | "volume">) {}

  /** Throws INDEX_UNAVAILABLE, before the swap or after it. */
  async around<T extends { readonly records: readonly OperationRecord[] }>(swap: () => Promise<T>): Promise<T> {
    const { index, incarnation } = this.dependencies;
    const note = incarnation.nextOperation();
    this.underWay.add(note);
    try {
      await index.pendingNotifications.add(note);
      const swapped = await swap().catch(async (error: unknown) => {
        // After any other failure the swap may have been made.
        if (error instanceof OvertakenError) await index.pendingNotifications.remove(note);
        throw error;
      });
      const { records } = swapped;
      if (records.reduce((sum, { changes }) => sum + changes.length, 0) > CHANGES_MAX)
        await index.pendingNotifications.notifyGap();
      else if (records.length > 0) await index.apply(records);
      await index.pendingNotifications.remove(note);
      return swapped;
    } finally {
      this.underWay.delete(note);
    }
  }

  /** Turns the notes into a gap that have no capture any more. `dead` is an incarnation that is about to be closed. */
  async catchUp(dead?: string): Promise<void> {
    const { index, incarnation, volume } = this.dependencies;
    const left: string[] = [];
    for (const note of await index.pendingNotifications.all()) {
      const maker = isOperationId(note) ? partsOf(note).incarnation : undefined;
      const isOwn = maker === incarnation.id;
      if (!maker || maker === dead || (isOwn ? !this.underWay.has(note as OperationId) : await isClosed(volume, maker)))
        left.push(note);
    }
    if (left.length > 0) await index.pendingNotifications.notifyGap();
    for (const note of left) await index.pendingNotifications.remove(note);
  }
}
