/**
 * The calls that programs of the model make. Each is one atomic step on the volume or a journal, and throws a Violation
 * when it breaks a promise.
 */
import { Violation } from "./search.js";
import {
  type Answer,
  type Change,
  type Entry,
  incarnationOf,
  NOTHING,
  type Operation,
  type Path,
  type RecordEntry,
  type State,
} from "./state.js";

/** A program of the model. It yields calls and receives their replies; `yield* call` has the type of the reply. */
export type Program<Result = void> = Generator<Call<unknown>, Result, unknown>;

export class Call<Reply> {
  constructor(
    readonly label: string,
    readonly run: (state: State) => Reply,
    /** No other program can observe this call, so the search makes it together with the call before it. */
    readonly isPrivate = false,
  ) {}

  *[Symbol.iterator](): Generator<Call<unknown>, Reply, unknown> {
    return (yield this) as Reply;
  }
}

export interface Baton {
  readonly epoch: number;
  readonly owner: Operation;
  readonly last: Operation;
}

export const isFinished = ({ owner, last }: Baton): boolean => owner === last;
/** `last` has committed, and the live path may not show it yet. */
export const isWaiting = ({ owner, last }: Baton): boolean => owner === `${last}r`;

export const stagingOf = (incarnation: string): string => `staging/${incarnation}`;
export const staged = (operation: Operation): string => `${stagingOf(incarnationOf(operation))}/${operation}`;
export const fenced = (operation: Operation): string => `fenced/${operation}`;
export const committed = (operation: Operation): string => `committed/${operation}`;
export const closed = (incarnation: string): string => `closed/${incarnation}`;
export const live = (path: Path): string => `live/${path}`;
/** The file of the one client lock that changes of the model depend on. */
export const LOCK_FILE = "locks/lock";
/** The marker of a change that depends on that lock. `path` is the first of its paths. */
export const marker = (operation: Operation, path: Path): string => `dependents/${operation}.${path}`;
export const baton = (path: Path): string => `batons/${path}`;

const parentOf = (name: string): string => name.slice(0, name.lastIndexOf("/"));
/** Directories directly below the root always exist. */
const hasParent = (state: State, name: string): boolean =>
  !parentOf(name).includes("/") || state.names.has(parentOf(name));
const below = (state: State, name: string): string[] =>
  [...state.names.keys()].filter((key) => key.startsWith(`${name}/`));

export const batonAt = (state: State, path: Path): Baton | undefined => {
  const text = state.names.get(baton(path));
  if (text === undefined) return undefined;
  const [epoch, owner, last] = text.split(" ") as [string, string, string];
  return { epoch: Number(epoch), owner, last };
};

const textOf = ({ epoch, owner, last }: Baton): string => `${epoch} ${owner} ${last}`;

export function setBaton(state: State, path: Path, to: Baton): void {
  state.names.set(baton(path), textOf(to));
}

/** Creates a file with O_EXCL, or a directory. False when the name exists, or its parent does not. */
export const create = (name: string, value: string): Call<boolean> =>
  new Call(`create ${name}`, (state) => {
    if (state.names.has(name) || !hasParent(state, name)) return false;
    state.names.set(name, value);
    return true;
  });

function move(state: State, from: string, to: string): boolean {
  const value = state.names.get(from);
  if (value === undefined || !hasParent(state, to)) return false;
  for (const name of [from, ...below(state, from)]) {
    const moved = state.names.get(name) as string;
    state.names.delete(name);
    state.names.set(to + name.slice(from.length), moved);
  }
  return true;
}

/** False when the source is gone. The whole protocol depends on this. */
export const rename = (from: string, to: string): Call<boolean> =>
  new Call(`rename ${from} -> ${to}`, (state) => {
    const isMoved = move(state, from, to);
    for (const name of isMoved ? [from, to] : []) if (name.startsWith("live/")) assertHead(state, name.slice(5));
    return isMoved;
  });

/**
 * A replica that finishes a committed operation must give the live name the content of the head, never an older one.
 */
function assertHead(state: State, path: Path): void {
  const head = state.head(path);
  const held = state.names.get(live(path));
  if (held !== state.leftBy(head, path)) throw new Violation(`I3: ${path} holds ${held} while ${head} is its head`);
}

/** Renames the file that `operation` moves over its copy, which has the same content. */
export const follow = (operation: Operation, taken: string, path: Path): Call<void> =>
  new Call(`rename ${taken} -> ${live(path)}`, (state) => {
    if (!state.names.delete(taken)) return;
    state.names.set(live(path), operation);
    assertHead(state, path);
  });

export const unlink = (name: string): Call<boolean> => new Call(`unlink ${name}`, (state) => state.names.delete(name));

/** False when the directory is gone or not empty. */
export const removeDirectory = (name: string): Call<boolean> =>
  new Call(`rmdir ${name}`, (state) => below(state, name).length === 0 && state.names.delete(name));

export const exists = (name: string): Call<boolean> => new Call(`stat ${name}`, (state) => state.names.has(name));

export const list = (name: string): Call<readonly string[]> =>
  new Call(`list ${name}`, (state) =>
    below(state, name)
      .map((key) => key.slice(name.length + 1))
      .filter((key) => !key.includes("/"))
      .sort(),
  );

/** How many names a file has: two when `link` has published it and its staged name still exists. */
export const links = (name: string): Call<number> =>
  new Call(`links of ${name}`, (state) => {
    const value = state.names.get(name);
    if (value === undefined) return 0;
    return value !== "directory" && [...state.heads.keys()].some((path) => state.names.get(live(path)) === value)
      ? 2
      : 1;
  });

export const look = (path: Path): Call<Baton | undefined> =>
  new Call(`look at the baton of ${path}`, (state) => batonAt(state, path));

/** Renames the baton from the name that was seen: the compare-and-swap. */
export const moveBaton = (path: Path, seen: Baton, next: Baton): Call<boolean> =>
  new Call(`baton of ${path}: ${textOf(seen)} -> ${textOf(next)}`, (state) => {
    if (state.names.get(baton(path)) !== textOf(seen)) return false;
    if (next.epoch > seen.epoch && next.epoch <= (state.tokens.get(path) ?? 0))
      throw new Violation(`fencing: epoch ${next.epoch} of ${path} is given again after a lock had it as its token`);
    setBaton(state, path, next);
    return true;
  });

/** The first baton of a path is one file, renamed. `.born` is a link to it, so that any replica can do the renaming. */
export const announceBirth = (path: Path, single: string): Call<boolean> =>
  new Call(`link ${single} as the birth of ${path}`, (state) => {
    if (state.names.has(`born/${path}`)) return false;
    state.names.set(`born/${path}`, single);
    return true;
  });

export const createFirst = (path: Path): Call<void> =>
  new Call(`rename the announced birth to the baton of ${path}`, (state) => {
    const single = state.names.get(`born/${path}`);
    if (single === undefined || !state.names.delete(single)) return;
    if (state.names.has(baton(path))) throw new Violation(`I3: ${path} has two batons`);
    setBaton(state, path, { epoch: 0, owner: NOTHING, last: NOTHING });
  });

/** Whether the live file is what the last operation in the baton left. */
export const holds = (path: Path, last: Operation): Call<boolean> =>
  new Call(`read ${path}`, (state) => state.names.get(live(path)) === state.leftBy(last, path));

/** Appends a durable entry to a journal. */
export const journal = (entry: Entry): Call<void> =>
  new Call(`journal ${JSON.stringify(entry)}`, (state) => void state.journal.push(entry));

export const hasRecord = (operation: Operation): Call<boolean> =>
  new Call(`look for the record of ${operation}`, (state) => state.recordOf(operation) !== undefined);

/** The changes in the record of an operation. None without a record. */
export const changesOf = (operation: Operation): Call<readonly Change[]> =>
  new Call(`read the record of ${operation}`, (state) => state.recordOf(operation)?.changes ?? []);

/** The records in a journal, and its present length. */
export const readJournal = (incarnation: string): Call<{ records: readonly RecordEntry[]; length: number }> =>
  new Call(`read the journal of ${incarnation}`, (state) => ({
    records: state.records.filter(({ by }) => by === incarnation),
    length: journalOf(state, incarnation).length,
  }));

/** Whether `request` was made by `last` or an operation before it on this path. */
export const wasMade = (path: Path, last: Operation, request: string): Call<boolean> =>
  new Call(`look for request ${request} in what ${path} is built on`, (state) => {
    for (let at = last; ; ) {
      const record = state.recordOf(at);
      if (!record) return false;
      if (record.request === request) return true;
      at = record.changes.find((change) => change.path === path)?.base ?? NOTHING;
    }
  });

/**
 * The commit point: with this step the operation becomes the head of its paths. Checks I3, I5 and the fencing tokens.
 */
export function decide(
  label: string,
  operation: Operation,
  changes: readonly Change[],
  request: string | undefined,
  change: (state: State) => boolean,
): Call<boolean> {
  return new Call(label, (state) => {
    if (!change(state)) return false;
    if (state.answers.get(operation) === "NOT_COMMITTED")
      throw new Violation(`I5: ${operation} commits after it was answered NOT_COMMITTED`);
    for (const { path, kind, base, epoch } of changes) {
      const chain = state.heads.get(path) ?? [];
      if ((chain.at(-1) ?? NOTHING) !== base)
        throw new Violation(`I3: ${operation} replaces ${chain.at(-1)} on ${path} and is based on ${base}`);
      if (epoch <= (state.tokens.get(path) ?? 0))
        throw new Violation(`fencing: ${operation} publishes ${path} at epoch ${epoch}, below a lock's token`);
      if (kind === "look") continue;
      if (request && chain.some((each) => state.recordOf(each)?.request === request))
        throw new Violation(`I5: request ${request} is committed twice on ${path}`);
      const followers = state.records.filter(({ record, leader }) => leader === operation && record !== operation);
      state.heads.set(path, [...chain, ...followers.map(({ record }) => record), operation]);
    }
    return true;
  });
}

export const publish = (operation: Operation, change: Change, request: string | undefined): Call<boolean> =>
  decide(`publish ${operation} at ${change.path}`, operation, [change], request, (state) =>
    move(state, staged(operation), live(change.path)),
  );

/**
 * Publishes a create by a link. False when another operation has published the path first, or the staged name is gone.
 */
export const link = (operation: Operation, change: Change, request: string | undefined): Call<boolean> =>
  decide(`link ${operation} to ${change.path}`, operation, [change], request, (state) => {
    if (!state.names.has(staged(operation)) || state.names.has(live(change.path))) return false;
    state.names.set(live(change.path), operation);
    return true;
  });

export const commit = (operation: Operation, changes: readonly Change[], request: string | undefined): Call<boolean> =>
  decide(`rename ${staged(operation)} to ${committed(operation)}`, operation, changes, request, (state) =>
    move(state, staged(operation), committed(operation)),
  );

/** Answers the caller. The answer must agree with what happened. */
export const answer = (operation: Operation, outcome: Answer): Call<void> =>
  new Call(
    `answer ${operation}: ${outcome}`,
    (state) => {
      const isCommitted = [...state.heads.values()].some((chain) => chain.includes(operation));
      if ((outcome === "COMMITTED") !== isCommitted)
        throw new Violation(`I5: ${operation} is answered ${outcome} and is ${isCommitted ? "" : "not "}committed`);
      const before = state.answers.get(operation);
      if (before && before !== outcome) throw new Violation(`I5: ${operation} has two outcomes`);
      state.answers.set(operation, outcome);
    },
    true,
  );

/** Gives the holder of a client lock its fencing token. */
export const giveToken = (path: Path, epoch: number): Call<void> =>
  new Call(
    `token ${epoch} for ${path}`,
    (state) => void state.tokens.set(path, Math.max(epoch, state.tokens.get(path) ?? 0)),
    true,
  );

/**
 * The next holder gets the lock. Each change that depends on the old lock is visible by now, or must never commit, as
 * if it had been answered NOT_COMMITTED.
 */
export const passLockOn = (dependents: readonly Operation[]): Call<void> =>
  new Call(
    "the next holder has the lock",
    (state) => {
      for (const operation of dependents) {
        const paths = [...state.heads].filter(([, chain]) => chain.includes(operation)).map(([path]) => path);
        if (paths.length === 0) state.answers.set(operation, "NOT_COMMITTED");
        for (const path of paths)
          if (state.head(path) === operation && state.names.get(live(path)) !== state.leftBy(operation, path))
            throw new Violation(`fencing: the next holder begins before ${operation} is visible at ${path}`);
      }
    },
    true,
  );

/** Syncs the file system: the present names survive a power cut. */
export const syncNames = (): Call<void> =>
  new Call("sync", (state) => {
    state.synced = new Map(state.names);
  });

/** Notes that nothing is left to do for an operation: it is published or stopped, and its batons are finished. */
export const settleInMemory = (operation: Operation): Call<void> =>
  new Call(`${operation} is settled`, (state) => void state.settled.add(operation), true);

/** Reports a broken promise that the program itself has noticed. */
export const fail = (message: string): Call<never> =>
  new Call(message, () => {
    throw new Violation(message);
  });

/** Whether the path has a file when `last` is its head. */
export const isFile = (path: Path, last: Operation): Call<boolean> =>
  new Call(`what ${last} left`, (state) => state.leftBy(last, path) !== undefined, true);

/** Whether a committed operation has this request id, as the index says before any baton is held. */
export const isKnown = (request: string): Call<boolean> =>
  new Call(`ask the index for request ${request}`, (state) =>
    [...state.heads.values()].flat().some((operation) => state.recordOf(operation)?.request === request),
  );

export const removeTree = (name: string): Call<void> =>
  new Call(`remove ${name}`, (state) => {
    for (const each of [name, ...below(state, name)]) state.names.delete(each);
  });

const journalOf = (state: State, incarnation: string): readonly Entry[] =>
  state.journal.filter(({ by }) => by === incarnation);

/** How many entries of the journal come before the first record of an operation that is still open. */
export const resolvedUpTo = (incarnation: string, ignoreOpen: boolean): Call<number> =>
  new Call(`how far is the journal of ${incarnation} settled`, (state) => {
    const entries = journalOf(state, incarnation);
    const open = entries.findIndex((entry) => "record" in entry && !state.settled.has(entry.leader ?? entry.record));
    return open < 0 || ignoreOpen ? entries.length : open;
  });

/**
 * Writes a durable checkpoint: the first `upTo` entries need not be read again, except for the aborts of other
 * replicas' operations.
 */
export const checkpoint = (incarnation: string, upTo: number, forgetsAborts: boolean): Call<void> =>
  new Call(`checkpoint of ${incarnation} at ${upTo}`, (state) => {
    if (upTo <= (state.checkpoints.get(incarnation)?.upTo ?? 0)) return;
    const aborts = journalOf(state, incarnation)
      .slice(0, upTo)
      .flatMap((entry) => ("abort" in entry && incarnationOf(entry.abort) !== incarnation ? [entry.abort] : []));
    state.checkpoints.set(incarnation, { upTo, foreignAborts: forgetsAborts ? [] : aborts });
  });
