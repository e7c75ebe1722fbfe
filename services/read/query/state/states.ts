import { IndexUnavailableError, LimitExceededError, OverloadedError } from "../../../errors/index.js";
import { type FeedPosition, sameLog } from "../../../index/redis/changes.js";
import { allOf } from "../../../model/async/each.js";
import {
  filterInSlices,
  groupInSlices,
  inSlices,
  mapInSlices,
  sortedByInSlices,
} from "../../../model/async/event-loop.js";
import { pause } from "../../../model/async/waiting.js";
import { type FilePath, isWithin } from "../../../model/paths/path.js";
import { MissingRecordError } from "../../../storage/protocol/heads.js";
import { changedPaths } from "./changed-paths.js";
import { overlaps, PAUSE_MS_MAX } from "./commit-pauses.js";
import { ConcurrentChanges } from "./concurrent-changes.js";
import type { StateDependencies } from "./dependencies.js";
import { checkSize, ENTRIES_MAX, Entries, type Entry, type StateWork, tooManyEntries } from "./entries.js";
import { type InfoOf, routeTo, type StateRequest, StateScope, viewOf } from "./scope.js";
import { SharedReads, type Waiter } from "./shared-reads.js";
import { type Reservation, StateMemory } from "./state-memory.js";

/** A read begins again if a deploy has switched its release, its rights have changed, or it has missed changes. */
const ATTEMPTS_MAX = 10;
const DIRECTORIES_MAX = 4 * ENTRIES_MAX;
const RETRY_MS = 50;
/** After this many attempts, a read asks the writers to pause. */
const UNPAUSED_MAX = 3;
/** How long a read waits for this replica's changes to reach the log. A watch from its token repeats those that do not. */
const CATCH_UP_MS = 100;
/** A token has only the start of a view. Reads are shared by the whole digest, so that nobody can forge a collision. */
const TOKEN_VIEW_DIGITS = 16;
/** The position of a read without Redis. It lies in no log, so a watch from it begins with a gap. */
const NO_POSITION: FeedPosition = { generation: "none", run: "", sequence: 0 };

/** The view of a position that stems from the read of a tree, but names no state: that of a follower's watch. */
export const NO_VIEW = "none";

/** Where the log of changes ended before a read, and the start of the read's `StateScope.view`. */
export interface StatePosition extends FeedPosition {
  readonly view?: string | undefined;
}

export interface State {
  /** `path` is the caller's name. It differs from that of `info` in a deployed tree. */
  readonly entries: readonly (Entry & { readonly path: FilePath })[];
  readonly position: StatePosition;
  readonly isDelta: boolean;
}

/** The call that asks for a state. */
export interface StateCall {
  readonly identity: string;
  readonly signal: AbortSignal;
  /** Draws on the memory of this identity. `signal` ends a wait for it. */
  reservation(signal: AbortSignal): Reservation;
  /** Throws unless the caller may read these paths, to which the links of deploys have led. */
  admit(paths: readonly string[]): void;
}

/** Callers with the same answer get the same `state`. Dispose of `memory` when it is sent. */
export interface HeldState {
  readonly state: State;
  readonly memory: Disposable;
}

interface Asked {
  readonly request: StateRequest;
  readonly since: StatePosition | undefined;
  readonly call: StateCall;
}

/** One caller of a shared read, with what it knows after the attempts so far. */
interface Reader {
  readonly waiter: Waiter<Asked, HeldState>;
  scope: StateScope;
  since: StatePosition | undefined;
}

/**
 * Reads several paths as they were at one instant of the call. It reads the live files without a lock, and then redoes
 * from the store what has committed meanwhile. Callers with the same view share a read, and each has its own rights
 * checked before and after it (docs/internals/index-and-reads.md).
 */
export class States {
  private readonly shared = new SharedReads<Asked, HeldState>((waiters, signal) => this.readFor(waiters, signal));

  constructor(private readonly on: StateDependencies) {}

  read(request: StateRequest, since: StatePosition | undefined, call: StateCall): Promise<HeldState> {
    // Deltas have their own runs, so that they do not wait for a read of the whole tree.
    const key = `${viewOf(request, request.paths)} ${request.isTree} ${since !== undefined}`;
    return this.shared.join(key, { request, since, call }, call.signal);
  }

  private async readFor(waiters: readonly Waiter<Asked, HeldState>[], signal: AbortSignal): Promise<void> {
    const { request } = (waiters[0] as Waiter<Asked, HeldState>).request;
    const [position, infoOf] = await allOf([this.endOfLog(), this.routeOf(request)]);
    using paused = new DisposableStack();
    let readers: Reader[] = await mapInSlices(waiters, (waiter) => {
      const { request, since } = waiter.request;
      const isInLog = since && position !== NO_POSITION && sameLog(since, position);
      const scope = new StateScope(request, infoOf);
      return { waiter, scope, since: isInLog && since.sequence <= position.sequence ? since : undefined };
    });
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      signal.throwIfAborted();
      const groups = await groupInSlices(await filterInSlices(readers, admit), ({ scope }) => scope.view);
      const outcomes = await allOf(
        [...groups].map(([view, group]) => this.serve(group, view, position, attempt === ATTEMPTS_MAX, signal)),
      );
      readers = readers.filter(({ waiter }) => waiter.isWaiting);
      if (readers.length === 0) return;
      if (outcomes.includes("incomplete")) await pause(RETRY_MS * attempt, signal);
      else if (attempt >= UNPAUSED_MAX) paused.use(this.on.pauses.begin(request.paths, PAUSE_MS_MAX));
    }
    throw new OverloadedError({ what: "attempts to read paths that keep changing", limit: ATTEMPTS_MAX });
  }

  /** Makes one attempt for readers with the same view. Those that it cannot answer keep waiting. */
  private async serve(
    group: readonly Reader[],
    view: string,
    end: FeedPosition,
    isLast: boolean,
    signal: AbortSignal,
  ): Promise<"complete" | "incomplete"> {
    const { scope, waiter: payer } = group[0] as Reader;
    using memory = new StateMemory(payer.request.call.reservation(signal));
    const inToken = view.slice(0, TOKEN_VIEW_DIGITS);
    const bases = group.flatMap(({ since }) => (since?.view === inToken ? since : []));
    try {
      const read = await this.attempt(scope, bases, { signal, reserve: (sizeBytes) => memory.reserve(sizeBytes) });
      // The read has used the rights of the first reader.
      if (!read || scope.view !== view) return "incomplete";
      const position = { ...end, view: scope.request.isTree ? inToken : undefined };
      const states = new Map<Set<FilePath> | undefined, State>();
      for await (const reader of inSlices(group)) {
        const changed = reader.since?.view === inToken ? read.deltas.get(reader.since.sequence) : undefined;
        if (!changed && read.deltas.size > 0) reader.since = undefined;
        else if (isServedBy(reader, view, read.found)) {
          const entries = states.get(changed)?.entries ?? (await selected(scope, read.found, changed));
          const state = states.get(changed) ?? { entries, position, isDelta: changed !== undefined };
          states.set(changed, state);
          if (reader.waiter.isWaiting) reader.waiter.answer({ state, memory: memory.hold() });
        }
      }
      return "complete";
    } catch (error) {
      // Retention may remove a revision as soon as it is replaced (H6).
      if (error instanceof MissingRecordError && !isLast) return "incomplete";
      for (const { waiter } of group)
        if (!memory.wasRefused || waiter.request.call.identity === payer.request.call.identity) waiter.fail(error);
      return "complete";
    }
  }

  /** For a caller that reads the live files of `tree` by itself, and wants them as of one instant. */
  changesIn(tree: FilePath | ""): ConcurrentChanges {
    const meets = (trees: readonly string[]) => trees.some((each) => overlaps(each, tree));
    return new ConcurrentChanges(this.on, { roots: [tree], has: (path) => isWithin(path, tree), meets });
  }

  /** A change that a state lacks commits after this call, and so enters the log after this position. */
  private async endOfLog(): Promise<FeedPosition> {
    await this.on.caughtUp(AbortSignal.timeout(CATCH_UP_MS));
    try {
      return (await this.on.log.end()) ?? NO_POSITION;
    } catch (error) {
      if (!(error instanceof IndexUnavailableError)) throw error;
      return NO_POSITION;
    }
  }

  /** Finds the live links, to guess the releases. The state that is read has to confirm them. */
  private async routeOf(request: StateRequest): Promise<InfoOf> {
    const route = new Set<FilePath>();
    for (const path of request.paths)
      for (const each of routeTo(path, request.isTree))
        if (route.add(each).size > DIRECTORIES_MAX)
          throw new LimitExceededError({ field: "paths", limit: `${DIRECTORIES_MAX} directories above them` });
    const infos = new Map((await this.on.files.peekAll([...route])).map((info) => [info?.path, info]));
    return (path) => infos.get(path);
  }

  /**
   * Reads what has changed since `bases`, or the whole scope if none of them allows a delta. Returns undefined if changes
   * may be missing.
   */
  private async attempt(scope: StateScope, bases: readonly FeedPosition[], work: StateWork) {
    if (scope.tree !== undefined) this.on.treeLogs.keep(scope.tree);
    using changes = new ConcurrentChanges(this.on, scope);
    await changes.begin();
    const deltas = await changedPaths(this.on, scope, bases);
    const entries = new Entries(this.on, scope, work);
    await entries.readLive([...deltas.values()].at(-1));
    await changes.settle(work.signal);
    if (changes.isIncomplete) return undefined;
    for (const path of await entries.redo(changes.heads)) for (const changed of deltas.values()) changed.add(path);
    return { found: entries.found, deltas };
  }
}

/** Runs a check that concerns one reader alone. If it throws, that reader fails. */
function passes({ waiter }: Reader, check: () => boolean): boolean {
  try {
    return waiter.isWaiting && check();
  } catch (error) {
    waiter.fail(error);
    return false;
  }
}

const admit = (reader: Reader): boolean =>
  passes(reader, () => {
    const { targets, request } = reader.scope;
    reader.waiter.request.call.admit(targets.filter((target, at) => target !== request.paths[at]));
    return true;
  });

/** Whether the reader's rights are as before, and the state has the releases that were read. If not, it begins again. */
const isServedBy = (reader: Reader, view: string, found: ReadonlyMap<FilePath, Entry>): boolean =>
  passes(reader, () => {
    const infoOf = (path: FilePath) => found.get(path)?.info;
    if (reader.scope.holdsIn(infoOf)) return reader.scope.view === view;
    reader.scope = new StateScope(reader.scope.request, infoOf);
    return false;
  });

/** The entries of the answer, in its order. */
async function selected(scope: StateScope, found: ReadonlyMap<FilePath, Entry>, changed: Set<FilePath> | undefined) {
  const { tree, targets, request } = scope;
  if (tree === undefined) {
    const named = request.paths.map((path, at) => ({
      ...(found.get(targets[at] as FilePath) as Entry),
      path: path as FilePath,
    }));
    // A path that is named twice is sent twice.
    checkSize(
      named.reduce((sum, { bytes }) => sum + (bytes?.length ?? 0), 0),
      scope,
    );
    return named;
  }
  const entries = [...found].flatMap(([path, entry]) => {
    const shown = path === tree && entry.info?.type === "directory" ? { info: undefined } : entry;
    return scope.shows(path) && (changed ? changed.has(path) : shown.info)
      ? { ...shown, path: scope.shownAs(path) }
      : [];
  });
  if (entries.length > ENTRIES_MAX) throw tooManyEntries("tree");
  // A listing sorts by the bytes of each name, so a directory comes right before its entries.
  return await sortedByInSlices(entries, ({ path }) => Buffer.from(path.replaceAll("/", "\0")).toString("latin1"));
}
