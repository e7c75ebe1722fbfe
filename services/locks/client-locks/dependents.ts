import assert from "node:assert/strict";
import { allOf, eachOf } from "../../model/async/each.js";
import { coalesced, SingleFlights } from "../../model/async/serial.js";
import type { LeaseId, OperationId } from "../../model/operation.js";
import type { Resolution } from "../../storage/protocol/resolver.js";
import { succeeded } from "../../volume/volume.js";
import {
  type DependedLock,
  type Dependent,
  type DependentMarker,
  markerLeafOf,
  markersIn,
} from "./dependent-marker.js";
import { isLockId } from "./record.js";
import type { LockRecords } from "./records.js";

/** The markers are not in `locks/`: a directory takes one change at a time, each a round trip on a network volume. */
const DIRECTORY = "dependents";
const PARALLEL = 16;

/**
 * Stops an operation durably, or publishes it if it has committed. Returns its outcome; undefined if it was not under
 * way.
 */
export type StopDependent = (dependent: Dependent) => Promise<Resolution | undefined>;

/**
 * The operations under way that depend on client locks. They may change any path, so the batons of a lock's own paths
 * do not show them. Each has an empty file for each of its locks, its marker.
 *
 * Invariant (I3): once a lock is granted, no operation commits that depends on a conflicting lock before it. The
 * operation makes its marker, becomes stoppable by its staged name or its claim, and then checks the lock's file. The
 * grant sees to it that this file is gone, and then lists the markers. So either the check fails, or the grant finds
 * the marker, and stops or publishes the operation. A marker is removed only after that, so the next grant completes
 * the work of one that was killed.
 *
 * A marker needs no flush, since a power cut ends its operation, too.
 */
export class Dependents {
  /** The markers of this replica's operations, while they are being made and afterwards. */
  private readonly own = new Map<
    OperationId,
    { readonly leaves: readonly string[]; readonly made: Promise<unknown> }
  >();
  private readonly stopping = new SingleFlights<Resolution | undefined>();
  /** All markers, by a listing that begins after the call. */
  private readonly markers = coalesced(async () => {
    const { volume } = this.records;
    return markersIn((await volume.list(volume.control(DIRECTORY))) ?? []);
  });

  constructor(
    private readonly records: LockRecords,
    private readonly stop: StopDependent,
  ) {}

  /** Begins to make the markers of an operation, which meanwhile gets its lease and its batons. */
  begin(dependent: Dependent, locks: readonly DependedLock[]): void {
    const valid = locks.filter(({ lockId }) => isLockId(lockId));
    const leaves = [...new Set(valid.map((lock) => markerLeafOf({ ...lock, ...dependent })))];
    const made = allOf(leaves.map((leaf) => this.add(leaf)));
    // `marked` reports the failure.
    made.catch(() => undefined);
    this.own.set(dependent.operation, { leaves, made });
  }

  /** Resolves when the operation has its markers. */
  async marked(operation: OperationId): Promise<void> {
    const own = this.own.get(operation);
    assert(own, "I3: an operation that names a lock has no marker");
    await own.made;
  }

  /**
   * Ends what `begin` has begun, in the background. Unless the operation is published or stopped (`isSettled`), its
   * markers stay for `stopOrphans`. So does one that cannot be removed.
   */
  end(operation: OperationId, isSettled: boolean): void {
    const own = this.own.get(operation);
    this.own.delete(operation);
    if (!own || !isSettled) return;
    const remove = () => allOf(own.leaves.map((leaf) => this.remove(leaf)));
    Promise.allSettled([own.made])
      .then(remove)
      .catch(() => undefined);
  }

  /**
   * Stops or publishes the operations whose lock has no file any more. A marker does not say which paths that lock had,
   * so this takes those of all locks but the `unrelated` ones. Each of them is due to fail with LOCK_LOST, except
   * one that outlasts the release of its lock.
   */
  async stopOrphans(unrelated: readonly LeaseId[] = []): Promise<void> {
    const byLock = Map.groupBy(await this.markers(), ({ lockId }) => lockId);
    for (const id of unrelated) byLock.delete(id);
    await eachOf(byLock, PARALLEL, async ([lockId, markers]) => {
      if (await this.records.isInForce(lockId)) return;
      const isReleased = markers.some((each) => each.outlastsRelease) && !(await this.records.isUnreleased(lockId));
      const needless = markers.filter((each) => isReleased && each.outlastsRelease);
      await eachOf(needless, PARALLEL, (marker) => this.remove(markerLeafOf(marker)));
      await this.stopAll(markers.filter((each) => !(isReleased && each.outlastsRelease)));
    });
  }

  /** Stops or publishes the operations of a lock whose file was removed. Returns the outcomes of those under way. */
  async stopThoseOf(id: LeaseId): Promise<Resolution[]> {
    return await this.stopAll((await this.markers()).filter(({ lockId }) => lockId === id));
  }

  private async stopAll(markers: readonly DependentMarker[]): Promise<Resolution[]> {
    const resolutions: Resolution[] = [];
    await eachOf(markers, PARALLEL, async (marker) => {
      const leaf = markerLeafOf(marker);
      const resolution = await this.stopping.run(leaf, async () => {
        const outcome = await this.stop(marker);
        await this.remove(leaf);
        return outcome;
      });
      if (resolution) resolutions.push(resolution);
    });
    return resolutions;
  }

  private async add(leaf: string): Promise<void> {
    const { volume } = this.records;
    const create = () => succeeded(volume.createWith(volume.control(`${DIRECTORY}/${leaf}`), "", false), ["EEXIST"]);
    if (await succeeded(create(), ["ENOENT"])) return;
    await succeeded(volume.makeDirectory(volume.control(DIRECTORY)), ["EEXIST"]);
    await create();
  }

  private async remove(leaf: string): Promise<void> {
    const { volume } = this.records;
    await succeeded(volume.unlink(volume.control(`${DIRECTORY}/${leaf}`)), ["ENOENT"]);
  }
}
