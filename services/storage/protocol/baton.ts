import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/path.js";

/**
 * The ownership record of a path: a file whose name holds the fields below. It is changed by compare-and-swap, which is
 * one rename from the name that was seen to the next name. Without a baton, two replicas that both believe that they
 * hold the lease could replace the same revision, and one change would be lost (I3).
 *
 *     finished   owner = last: no operation is at work on this path
 *        ↓       an operation takes the baton: it becomes the owner, and the epoch grows
 *     taken      owner ≠ last: the owner is at work, or died at it; the next operation has to resolve it first
 *        ↓       the baton is passed on: last := owner if the owner committed, else owner := last
 *     finished
 */
export interface Baton {
  readonly hash: PathHash;
  /** Grows with every owner: the fencing token of the path. */
  readonly epoch: number;
  readonly owner: OperationId;
  /** The newest committed operation of the path when the owner took the baton: the base of the owner's change. */
  readonly last: OperationId;
}

const OPERATION = "(-|[0-9A-HJKMNP-TV-Z]{26}\\.[1-9][0-9]*r?)";
const BATON = new RegExp(`^([0-9a-f]{40})\\.([0-9]+)\\.${OPERATION}\\.${OPERATION}$`);

export const isFinished = (baton: Baton): boolean => baton.owner === baton.last;

export const batonName = (baton: Baton): string =>
  `${batonDirectory(baton.hash)}/${baton.hash}.${baton.epoch}.${baton.owner}.${baton.last}`;

export function parseBaton(name: string): Baton | undefined {
  const parts = BATON.exec(name);
  if (!parts) return undefined;
  const [, hash, epoch, owner, last] = parts;
  return {
    hash: hash as PathHash,
    epoch: Number(epoch),
    owner: owner as OperationId,
    last: last as OperationId,
  };
}

export const batonDirectory = (hash: PathHash): string => `batons/${hash.slice(0, 2)}/${hash.slice(2, 4)}`;
export const bornName = (hash: PathHash): string => `${batonDirectory(hash)}/${hash}.born`;
/** The single-use file that becomes a path's first baton. */
export const birthName = (operation: OperationId, hash: PathHash): string => `births/${operation}.${hash}`;

export const firstBaton = (hash: PathHash): Baton => ({ hash, epoch: 0, owner: NO_OPERATION, last: NO_OPERATION });

/** The baton of a path in a listing. One that ran beside a rename may hold both names; then the later one counts. */
export function newestBaton(hash: PathHash, names: readonly string[]): Baton | undefined {
  let newest: Baton | undefined;
  for (const name of names) {
    const baton = name.startsWith(hash) ? parseBaton(name) : undefined;
    if (baton && (!newest || isLater(baton, newest))) newest = baton;
  }
  return newest;
}

function isLater(one: Baton, other: Baton): boolean {
  return one.epoch === other.epoch ? isFinished(one) && !isFinished(other) : one.epoch > other.epoch;
}
