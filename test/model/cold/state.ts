/**
 * The state of the model of cold paths: one path, its baton, the manifest, the journals, and the truth with which
 * answers are compared. A step returns a new state. Each operation is one letter and has an incarnation of its own.
 *
 * The model leaves out several paths, publication by link or through `committed/`, contents, Redis, and lost replies
 * outside births. A swap of the manifest, a checkpoint, a compaction, a survivor's work and a replay are one step
 * each.
 */
import { Violation } from "../search.js";
import { NOTHING, type Operation } from "../state.js";

/** A set of operations: their letters in order. */
export type Operations = string;

export const plus = (set: Operations, more: Operations): Operations => [...new Set(set + more)].sort().join("");
export const minus = (set: Operations, less: Operations): Operations =>
  [...set].filter((operation) => !less.includes(operation)).join("");
export const isWithin = (part: Operations, set: Operations): boolean => minus(part, set) === "";

/** The operation that wrote a file, or OUTSIDE. NOTHING stands for no file. */
export type Content = string;
export const OUTSIDE: Content = "x";

/** A blank baton has epoch 0, and its single-use name as owner and last. */
export interface Baton {
  readonly epoch: number;
  readonly owner: string;
  readonly last: string;
}

/** The entries of the path's directory in `batons/`; null when there is no such directory. */
export type Directory = readonly Baton[] | null;

export interface Change {
  readonly operation: Operation;
  readonly epoch: number;
  readonly base: Operation;
  /** The revision of its base, or 0. */
  readonly baseRevision: number;
  readonly revision: number;
  readonly content: Content;
}

export interface Manifest {
  readonly generation: number;
  readonly epochFloor: number;
  /** The changes in packs, oldest first. */
  readonly packed: readonly Change[];
  /** The operations behind the marks. */
  readonly passed: Operations;
  /** The actor whose reservation names the path, or NOTHING. */
  readonly offer: Operation;
  /** The large transaction that has claimed the path. */
  readonly claim?: { readonly owner: Operation; readonly isCommitted: boolean } | undefined;
  /** For the checks alone: the changes that were forgotten. */
  readonly forgotten: Operations;
}

/** What callers were told, and what a power cut must therefore keep. */
export interface Promises {
  readonly acknowledged: Operations;
  readonly token: number;
  /** Operations that must never commit. */
  readonly barred: Operations;
}

export interface State {
  readonly directory: Directory;
  /** The path's intents in `births/`. */
  readonly intents: readonly string[];
  readonly manifest: Manifest;
  readonly live: Content;
  readonly records: readonly Change[];
  readonly aborts: Operations;
  readonly staged: Operations;
  readonly fenced: Operations;
  readonly closed: Operations;
  /** The committed large transactions whose staged name still exists. */
  readonly unpublished?: Operations;
  /** One of those has published, and a power cut may take that back. */
  readonly isLiveUnsynced?: true | undefined;
  readonly begun: Operations;
  readonly ended: Operations;
  /** The operations that a checkpoint covers. */
  readonly covered: Operations;
  /** What a power cut may bring back. Of a directory only its baton matters. */
  readonly oldBatons: readonly (Baton | null)[];
  readonly oldManifests: readonly Manifest[];
  readonly promises: Promises;
  /** The truth: the head, its revision, the highest epoch, and what other programs have left since the last change. */
  readonly head: Operation;
  readonly revision: number;
  readonly epoch: number;
  readonly outside: Content;
}

export function need(condition: unknown, broken: string): asserts condition {
  if (!condition) throw new Violation(broken);
}

/** Adds to a set that is kept in one order, so that equal states have equal keys. */
export function including<T>(set: readonly T[], item: T): T[] {
  const texts = new Set([...set, item].map((each) => JSON.stringify(each)));
  return [...texts].sort().map((text) => JSON.parse(text));
}

export const nameOf = ({ epoch, owner, last }: Baton): string => (epoch === 0 ? owner : `${epoch}.${owner}.${last}`);
export const blank = (name: string): Baton => ({ epoch: 0, owner: name, last: name });
export const isBlank = ({ epoch }: Baton): boolean => epoch === 0;
export const isFinished = ({ owner, last }: Baton): boolean => owner === last;
export const holds = ({ directory }: State, baton: Baton): boolean =>
  directory?.some((each) => nameOf(each) === nameOf(baton)) ?? false;

/** The baton that says something; null for a cold path and for a blank baton. */
export const batonOf = ({ directory }: State): Baton | null => directory?.find((each) => !isBlank(each)) ?? null;

export function withDirectory(state: State, directory: Directory): State {
  const changed = { ...state, directory };
  const before = batonOf(state);
  return before === batonOf(changed) ? changed : { ...changed, oldBatons: including(state.oldBatons, before) };
}

const besides = ({ directory }: State, baton: Baton): Baton[] =>
  directory?.filter((each) => nameOf(each) !== nameOf(baton)) ?? [];

export const unlinked = (state: State, baton: Baton): State =>
  holds(state, baton) ? withDirectory(state, besides(state, baton)) : state;

/** The compare-and-swap; undefined when `seen` is gone. */
export const renamed = (state: State, seen: Baton, next: Baton): State | undefined =>
  holds(state, seen) ? withDirectory(state, [next, ...besides(state, seen)]) : undefined;

export const afterRmdir = (state: State): State => (state.directory?.length === 0 ? withDirectory(state, null) : state);

export const swapped = (state: State, fields: Partial<Manifest>): State => ({
  ...state,
  manifest: { ...state.manifest, ...fields },
  oldManifests: including(state.oldManifests, state.manifest),
});

export const manifestSynced = (state: State): State => ({ ...state, oldManifests: [] });
export const allSynced = (state: State): State => ({
  ...state,
  oldBatons: [],
  oldManifests: [],
  isLiveUnsynced: undefined,
});

export const packedHead = ({ packed }: Manifest): Operation => packed.at(-1)?.operation ?? NOTHING;

/** Looks in the packs, and in the journals from their marks on. */
export const find = ({ records, manifest }: State, wanted: Operation): Change | undefined =>
  (manifest.passed.includes(wanted) ? manifest.packed : [...manifest.packed, ...records]).find(
    ({ operation }) => operation === wanted,
  );

/** The history that ends with `head`, newest first. */
export function chain(state: State, head: Operation): Operation[] {
  if (head === NOTHING) return [];
  const change = find(state, head);
  need(change, "a baton or a record names a revision that is not stored");
  return [head, ...chain(state, change.base)];
}

export function withHead(state: State, change: Change): State {
  need(change.base === state.head, "lost update: a revision is not built on the head");
  need(change.baseRevision === state.revision, "a revision does not follow the number of the head");
  return { ...state, head: change.operation, revision: change.revision };
}

export const promised = (state: State, more: Partial<Promises>): State => ({
  ...state,
  promises: {
    acknowledged: plus(state.promises.acknowledged, more.acknowledged ?? ""),
    token: Math.max(state.promises.token, more.token ?? 0),
    barred: plus(state.promises.barred, more.barred ?? ""),
  },
});

export const fence = (state: State, operation: Operation): State =>
  state.staged.includes(operation)
    ? { ...state, staged: minus(state.staged, operation), fenced: plus(state.fenced, operation) }
    : state;

/** Whether an operation that is not staged any more has failed to commit. */
export const isStopped = ({ fenced, closed }: State, operation: Operation): boolean =>
  (fenced + closed).includes(operation);

export const ended = (state: State, operation: Operation): State => ({ ...state, ended: plus(state.ended, operation) });
