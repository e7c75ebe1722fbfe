import { IndexUnavailableError, LimitExceededError, OverloadedError } from "../../../errors/index.js";
import type { FeedPosition } from "../../../index/redis/changes.js";
import { sortedByInSlices } from "../../../model/async/event-loop.js";
import { pause } from "../../../model/async/waiting.js";
import type { FilePath } from "../../../model/paths/path.js";
import { MissingRecordError } from "../../../storage/protocol/heads.js";
import { changedPaths } from "./changed-paths.js";
import { PAUSE_MS_MAX } from "./commit-pauses.js";
import { ConcurrentChanges } from "./concurrent-changes.js";
import type { StateDependencies } from "./dependencies.js";
import { checkSize, ENTRIES_MAX, Entries, type Entry, type StateCall, tooManyEntries } from "./entries.js";
import { routeTo, type StateRequest, StateScope } from "./scope.js";

/** A read begins again if a deploy has switched its release, its rights have changed, or it has missed changes. */
const ATTEMPTS_MAX = 10;
const DIRECTORIES_MAX = 4 * ENTRIES_MAX;
const RETRY_MS = 50;
/** After this many rounds or attempts, a read asks the writers to pause. */
const UNPAUSED_MAX = 3;
const FIRST_PAUSE_MS = 250;
/** How long a read waits for this replica's changes to reach the log. A watch from its token repeats those that do not. */
const CATCH_UP_MS = 100;
/** The position of a read without Redis. It lies in no log, so a watch from it begins with a gap. */
const NO_POSITION: FeedPosition = { generation: "none", run: "", sequence: 0 };

/** The view of a position that stems from the read of a tree, but cannot be the base of a delta. */
export const NO_VIEW = "none";

/** Where the log of changes ended before a read, and the read's `StateScope.view`. */
export interface StatePosition extends FeedPosition {
  readonly view?: string | undefined;
}

export interface State {
  /** `path` is the caller's name. It differs from that of `info` in a deployed tree. */
  readonly entries: readonly (Entry & { readonly path: FilePath })[];
  readonly position: StatePosition;
  readonly isDelta: boolean;
}

/**
 * Reads several paths as they were at one instant of the call. It reads the live files without a lock, and then redoes
 * from the store what has committed meanwhile (docs/internals/index-and-reads.md).
 */
export class States {
  constructor(private readonly on: StateDependencies) {}

  async read(request: StateRequest, since: StatePosition | undefined, call: StateCall): Promise<State> {
    const position = await this.endOfLog();
    using paused = new DisposableStack();
    let scope = await this.scopeOf(request);
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      call.signal.throwIfAborted();
      call.admit(scope.targets.filter((target, at) => target !== request.paths[at]));
      const { view } = scope;
      const base = view && since?.view === view && position !== NO_POSITION ? since : undefined;
      const state = await this.attempt(scope, base, call).catch((error: unknown) => {
        // Retention may remove a revision as soon as it is replaced (H6).
        if (!(error instanceof MissingRecordError) || attempt === ATTEMPTS_MAX) throw error;
      });
      if (state instanceof StateScope) {
        scope = state;
        if (attempt >= UNPAUSED_MAX) paused.use(this.on.pauses.begin(request.paths, PAUSE_MS_MAX));
      } else if (state && scope.view === view)
        return { ...state, position: { ...position, view: request.isTree ? (view ?? NO_VIEW) : undefined } };
      else await pause(RETRY_MS * attempt, call.signal);
    }
    throw new OverloadedError({ what: "attempts to read paths that keep changing", limit: ATTEMPTS_MAX });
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

  /** Guesses the releases from the live links. The state that is read has to confirm them. */
  private async scopeOf(request: StateRequest): Promise<StateScope> {
    const route = new Set<FilePath>();
    for (const path of request.paths)
      for (const each of routeTo(path, request.isTree))
        if (route.add(each).size > DIRECTORIES_MAX)
          throw new LimitExceededError({ field: "paths", limit: `${DIRECTORIES_MAX} directories above them` });
    const infos = new Map((await this.on.files.peekAll([...route])).map((info) => [info?.path, info]));
    return new StateScope(request, (path) => infos.get(path));
  }

  /** Returns another scope if the state has other releases, and undefined if changes may be missing from it. */
  private async attempt(scope: StateScope, since: FeedPosition | undefined, call: StateCall) {
    using changes = new ConcurrentChanges(this.on, scope);
    await changes.begin();
    const changed = since && (await changedPaths(this.on, scope, since));
    const entries = new Entries(this.on, scope, call);
    await entries.readLive(changed);
    await this.settle(changes, scope, call.signal);
    if (changes.isIncomplete) return undefined;
    for (const path of await entries.redo(changes.heads)) changed?.add(path);
    const infoOf = (path: FilePath) => entries.found.get(path)?.info;
    if (!scope.holdsIn(infoOf)) return new StateScope(scope.request, infoOf);
    return { entries: await selected(scope, entries.found, changed), isDelta: changed !== undefined };
  }

  /** Runs rounds until one finds no new commit. */
  private async settle(changes: ConcurrentChanges, scope: StateScope, signal: AbortSignal): Promise<void> {
    for (let round = 0; round < UNPAUSED_MAX; round++) if (!(await changes.advance())) return;
    for (let ms = FIRST_PAUSE_MS; ms <= PAUSE_MS_MAX; ms *= 2) {
      using _paused = this.on.pauses.begin(scope.roots, ms);
      for (const endMs = performance.now() + ms; performance.now() < endMs; signal.throwIfAborted())
        if (!(await changes.advance())) return;
    }
    throw new OverloadedError({ what: "ms that a read waits for its writers to pause", limit: 2 * PAUSE_MS_MAX });
  }
}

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
