import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/paths/path.js";
import type { HeadEntry } from "../journal/packed.js";

/** Identifies the directory that holds a path's baton, its ownership record (see `Baton`). */
export interface BatonLocation {
  readonly hash: PathHash;
}

/**
 * The ownership record of a path: a file whose name holds the fields below. It is changed by compare-and-swap, which is
 * one rename from the name that was seen to the next name. Without a baton, two replicas that both believe that they
 * hold the lease could replace the same revision, and one change would be lost (I3).
 *
 *     finished   owner = last: no operation is in progress on this path
 *        ↓       an operation takes the baton: it becomes the owner, and the epoch grows
 *     taken      owner ≠ last: the owner is in progress, or has died; the next operation has to resolve it first
 *        ↓       the baton is released: last := owner if the owner committed, else owner := last
 *     finished
 *
 * If the owner has committed and the file system refuses to publish the change, a state comes in between (waiting.ts):
 *
 *     waiting    last is that operation, and owner is its id with an `r`. The next operation has to publish it first
 */
export interface Baton extends BatonLocation {
  /** Grows with every owner: the fencing token of the path. */
  readonly epoch: number;
  readonly owner: OperationId;
  /** The newest committed operation of the path when the owner took the baton: the base of the owner's change. */
  readonly last: OperationId;
  /** The path is cold: it has no baton file, and this value was derived from its packed history. */
  readonly isCold?: true;
}

/**
 * The state of a cold path according to its compacted history, used in place of a baton. `last` is NO_OPERATION for a
 * path without a history. The path's next epoch must exceed `epochFloor`.
 */
export interface ColdHead {
  readonly last: OperationId;
  readonly epochFloor: number;
  readonly entry?: HeadEntry | undefined;
}

/**
 * Returns an operation that is known to have changed the path, from the Redis index or a journal record. It is called
 * only for a path without a baton file. If the operation is missing from the compacted history, the path should still
 * have a baton, so the baton file must have been lost.
 */
export type Hint = () => OperationId | undefined | Promise<OperationId | undefined>;

const OPERATION = "(-|[0-9A-HJKMNP-TV-Z]{26}\\.[1-9][0-9]*r?)";
const BATON = new RegExp(`^([0-9]+)\\.${OPERATION}\\.${OPERATION}$`);
/** Name prefix of a blank baton: a placeholder that has no epoch or owner yet. */
export const BLANK = "blank.";

export const isFinished = (baton: Baton): boolean => baton.owner === baton.last;

export const isWaiting = (baton: Baton): boolean => baton.owner === `${baton.last}r`;

/**
 * Returns `taken` in the state "waiting". The state reuses the owner suffix `r`, which otherwise means that crash
 * recovery is rewriting the file. In both states, the user-visible file is outdated.
 */
export const waitingBaton = (taken: Baton): Baton => ({
  ...taken,
  epoch: taken.epoch + 1,
  owner: `${taken.owner}r` as OperationId,
  last: taken.owner,
});

export const isPathHash = (name: string): name is PathHash => /^[0-9a-f]{40}$/.test(name);

/** The paths of the shard directories among `names`. A shard is named after two hex digits of a path hash. */
export const shardsAmong = (directory: string, names: readonly string[] = []): string[] =>
  names.filter((name) => /^[0-9a-f]{2}$/.test(name)).map((name) => `${directory}/${name}`);

export const shardOf = (hash: PathHash): string => `batons/${hash.slice(0, 2)}`;

export const batonDirectory = ({ hash }: BatonLocation): string => `${shardOf(hash)}/${hash}`;

export const batonName = (baton: Baton): string =>
  `${batonDirectory(baton)}/${baton.epoch}.${baton.owner}.${baton.last}`;

export const coldBaton = (hash: PathHash, { last, epochFloor }: ColdHead): Baton => ({
  hash,
  epoch: epochFloor,
  owner: last,
  last,
  isCold: true,
});

/** The stand-in for a path that has journal records, but neither a baton nor a packed history. */
export const absentBaton = (hash: PathHash): Baton => coldBaton(hash, { last: NO_OPERATION, epochFloor: 0 });

/** The batons of a path in a listing, oldest first. A listing that raced with a rename may hold several names. */
export function batonsIn({ hash }: BatonLocation, names: readonly string[]): Baton[] {
  const batons: Baton[] = [];
  for (const name of names) {
    const [, epoch, owner, last] = BATON.exec(name) ?? [];
    if (epoch) batons.push({ hash, epoch: Number(epoch), owner: owner as OperationId, last: last as OperationId });
  }
  return batons.sort((one, other) => one.epoch - other.epoch || Number(isFinished(one)) - Number(isFinished(other)));
}

export const newestBaton = (location: BatonLocation, names: readonly string[]): Baton | undefined =>
  batonsIn(location, names).at(-1);

/**
 * The error codes that prove that a name is gone. ESTALE is not among them: mistaking it for a missing name could leave
 * a baton unreleased, or overlook an existing baton.
 */
export const GONE = ["ENOENT"];
