import { isOperationId, type LeaseId, type OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/paths/path.js";
import { isLockId } from "./record.js";

/** An operation that depends on a client lock, with what another replica needs to stop it. */
export interface Dependent {
  readonly operation: OperationId;
  /**
   * What decides whether it commits: the claim of a large transaction, the manifest for a pin, or else its staged name.
   * The hash is then that of its first path, whose baton it takes.
   */
  readonly decidedBy: "claim" | "manifest" | PathHash;
}

export interface DependedLock {
  readonly lockId: LeaseId;
  /** The operation goes on if the lock is released, and must be stopped only if it is lost. */
  readonly outlastsRelease: boolean;
}

/**
 * The name of an empty file in `.safefile/dependents/`: `<lock>.<operation>.<decidedBy>`, and `.releasable` with
 * `outlastsRelease`. See `Dependents`.
 */
export interface DependentMarker extends Dependent, DependedLock {}

const MARKER = /^([^.]+\.\d+)\.([^.]+\.\d+)\.(claim|manifest|[0-9a-f]{40})(\.releasable)?$/;

export const markerLeafOf = ({ lockId, operation, decidedBy, outlastsRelease }: DependentMarker): string =>
  `${lockId}.${operation}.${decidedBy}${outlastsRelease ? ".releasable" : ""}`;

export const markersIn = (leaves: readonly string[]): DependentMarker[] =>
  leaves.flatMap((leaf) => {
    const [, lockId = "", operation = "", decidedBy, releasable] = MARKER.exec(leaf) ?? [];
    if (!isLockId(lockId) || !isOperationId(operation)) return [];
    return { lockId, operation, decidedBy: decidedBy as Dependent["decidedBy"], outlastsRelease: !!releasable };
  });
