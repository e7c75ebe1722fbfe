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

/** The name of an empty file in `.safefile/dependents/`: `<lock>.<operation>.<decidedBy>`. See `Dependents`. */
export interface DependentMarker extends Dependent {
  readonly lockId: LeaseId;
}

const MARKER = /^([^.]+\.\d+)\.([^.]+\.\d+)\.(claim|manifest|[0-9a-f]{40})$/;

export const markerLeafOf = ({ lockId, operation, decidedBy }: DependentMarker): string =>
  `${lockId}.${operation}.${decidedBy}`;

export const markersIn = (leaves: readonly string[]): DependentMarker[] =>
  leaves.flatMap((leaf) => {
    const [, lockId = "", operation = "", decidedBy] = MARKER.exec(leaf) ?? [];
    if (!isLockId(lockId) || !isOperationId(operation)) return [];
    return { lockId, operation, decidedBy: decidedBy as Dependent["decidedBy"] };
  });
