import { isClosed } from "../../history/coordination/members.js";
import { OvertakenError } from "../../history/writers/new-pack.js";
import { isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import type { CaptureDependencies } from "./dependencies.js";

/** Watchers get up to this many changes of one commit individually. For more they get a gap event, and must relist. */
const CHANGES_MAX = 1000;

/**
 * Notifies watchers of revisions that are committed directly by a compare-and-swap of the manifest. These are in no
 * journal, so after a crash no other replica could announce them. A pending marker ("note") is therefore kept in Redis
 * during the commit. An orphaned marker becomes a gap event, which tells watchers that they may have missed changes.
 */
export class WatchNotifier {
  private readonly underWay = new Set<OperationId>();

  constructor(private readonly dependencies: Pick<CaptureDependencies, "index" | "incarnation" | "volume">) {}

  /**
   * Runs the commit `swap` under a pending marker, then notifies the watchers. If Redis is unavailable it throws
   * INDEX_UNAVAILABLE, which may happen even after `swap` has committed.
   */
  async around<T extends { readonly records: readonly OperationRecord[] }>(swap: () => Promise<T>): Promise<T> {
    const { index, incarnation } = this.dependencies;
    const note = incarnation.nextOperation();
    this.underWay.add(note);
    try {
      await index.pendingNotifications.add(note);
      const swapped = await swap().catch(async (error: unknown) => {
        // Only a conflict proves that nothing was committed. After other errors the marker stays.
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

  /** Makes the followers of `tree` read it again. They need that even if the capture has stored nothing. */
  async captured(tree: string): Promise<void> {
    const { index, incarnation } = this.dependencies;
    await index.pendingNotifications.notifyCaptured(tree, incarnation.nextOperation());
  }

  /**
   * Sends a gap event if there are orphaned markers, and removes them. A marker is orphaned if its commit has failed or
   * its incarnation has ended. The recovery of a dead incarnation passes that incarnation as `dead`, because it is not
   * recorded as ended yet.
   */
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
