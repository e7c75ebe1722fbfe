import type { OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/path.js";

/** Says in which directory the baton of a path lies. */
export interface BatonLocation {
  readonly hash: PathHash;
  /** The volume has not been upgraded to format 3. */
  readonly isFormat2?: true;
}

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
 *
 * If the owner has committed and the path refuses its change, a state comes in between (waiting.ts):
 *
 *     waiting    last is that operation, and owner is its id with an `r`. The next operation has to publish it first
 */
export interface Baton extends BatonLocation {
  /** Grows with every owner: the fencing token of the path. */
  readonly epoch: number;
  readonly owner: OperationId;
  /** The newest committed operation of the path when the owner took the baton: the base of the owner's change. */
  readonly last: OperationId;
  /** No such file exists: the path is cold, and this is what the manifest says of it. */
  readonly isCold?: true;
}

/** What stands for the baton of a cold path. `last` is NO_OPERATION for a path without a history. */
export interface ColdHead {
  readonly last: OperationId;
  readonly epochFloor: number;
}

/** An operation that has changed the path, as far as the index or a record tells. It is asked for only if that is cold. */
export type Hint = () => OperationId | undefined | Promise<OperationId | undefined>;

const OPERATION = "(-|[0-9A-HJKMNP-TV-Z]{26}\\.[1-9][0-9]*r?)";
const BATON = new RegExp(`^([0-9]+)\\.${OPERATION}\\.${OPERATION}$`);
/** Begins the name of a new baton, which says nothing yet. */
export const BLANK = "blank.";

export const isFinished = (baton: Baton): boolean => baton.owner === baton.last;

export const isWaiting = (baton: Baton): boolean => baton.owner === `${baton.last}r`;

/** Older versions take the `r` for an unfinished redo, so they never take the live file for the head either. */
export const waitingBaton = (taken: Baton): Baton => ({
  ...taken,
  epoch: taken.epoch + 1,
  owner: `${taken.owner}r` as OperationId,
  last: taken.owner,
});

export const isPathHash = (name: string): name is PathHash => /^[0-9a-f]{40}$/.test(name);

/** Those of the `names` in `directory` that are shards. */
export const shardsAmong = (directory: string, names: readonly string[] = []): string[] =>
  names.filter((name) => /^[0-9a-f]{2}$/.test(name)).map((name) => `${directory}/${name}`);

export const shardOf = (hash: PathHash): string => `batons/${hash.slice(0, 2)}`;

export const batonDirectory = ({ hash, isFormat2 }: BatonLocation): string =>
  `${shardOf(hash)}/${isFormat2 ? hash.slice(2, 4) : hash}`;

/** In format 2, many paths share a directory. */
const prefixOf = ({ hash, isFormat2 }: BatonLocation): string => (isFormat2 ? `${hash}.` : "");

export const batonName = (baton: Baton): string =>
  `${batonDirectory(baton)}/${prefixOf(baton)}${baton.epoch}.${baton.owner}.${baton.last}`;

export const coldBaton = (hash: PathHash, { last, epochFloor }: ColdHead): Baton => ({
  hash,
  epoch: epochFloor,
  owner: last,
  last,
  isCold: true,
});

/** The batons of a path in a listing, oldest first. One that ran beside a rename may hold several names. */
export function batonsIn({ hash, isFormat2 }: BatonLocation, names: readonly string[]): Baton[] {
  const location: BatonLocation = isFormat2 ? { hash, isFormat2 } : { hash };
  const prefix = prefixOf(location);
  const batons: Baton[] = [];
  for (const name of names) {
    const [, epoch, owner, last] = (name.startsWith(prefix) && BATON.exec(name.slice(prefix.length))) || [];
    if (epoch)
      batons.push({ ...location, epoch: Number(epoch), owner: owner as OperationId, last: last as OperationId });
  }
  return batons.sort((one, other) => one.epoch - other.epoch || Number(isFinished(one)) - Number(isFinished(other)));
}

export const newestBaton = (location: BatonLocation, names: readonly string[]): Baton | undefined =>
  batonsIn(location, names).at(-1);
