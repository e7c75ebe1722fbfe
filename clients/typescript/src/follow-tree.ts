import { equals } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import type { Channel } from "./channel.js";
import { deferred } from "./deferred.js";
import { DropGuard } from "./drop-guard.js";
import { FileInfoSchema, FileType } from "./gen/safefile/v1/common_pb.js";
import { Loop } from "./loop.js";
import { ONE_ATTEMPT } from "./retry.js";
import { SafefileError } from "./safefile-error.js";
import { LinkedAbort } from "./signals.js";
import { noContent, readState, State, type StateOptions } from "./state.js";
import { type TroubleOptions, TroubleReporter } from "./trouble.js";
import { watchFiles } from "./watch.js";

export interface FollowOptions extends StateOptions, TroubleOptions {}

/**
 * Yields one whole state of a tree after another. The watch only says when to read. Each read asks for the changes
 * since the read before, so the service alone decides what a state has.
 */
export async function* followTree(channel: Channel, tree: string, given: FollowOptions): AsyncGenerator<State> {
  using trigger = new Trigger(channel, tree, given);
  using _guard = new DropGuard(trigger);
  const options = { ...given, ...ONE_ATTEMPT, signal: trigger.signal };
  const reporter = new TroubleReporter(`follow of ${JSON.stringify(tree)}`, given.onTrouble);
  const loop = new Loop(channel.policy, reporter, trigger.signal);
  let state: State | undefined;
  for (let isDue = true; ; ) {
    const before = state;
    try {
      if (before && !isDue) await trigger.next(before.resumeToken, loop.isFailing);
      isDue = true;
      state = await stateAfter(channel, tree, before, options);
      isDue = false;
    } catch (error) {
      trigger.endWatch();
      // A follower that gets no stream for its watch still reads after each pause.
      isDue ||= error instanceof SafefileError && error.code === Code.RESOURCE_EXHAUSTED;
      await loop.after(error);
      continue;
    }
    loop.isRunning = true;
    if (!before || !areEqual(before, state)) yield state;
    if (trigger.isWatching) loop.recovered();
  }
}

async function stateAfter(
  channel: Channel,
  tree: string,
  before: State | undefined,
  options: StateOptions,
): Promise<State> {
  const { state, isDelta } = await readState(channel, { tree, changedSince: before?.resumeToken }, options);
  const root = (state.files.get(tree) ?? state.files.get(tree.normalize()))?.file;
  if (root?.type === FileType.SYMLINK) throw noContent(tree, root);
  if (!before || !isDelta) return state;
  const files = new Map([...before.files, ...state.files]);
  for (const path of state.missing) files.delete(path);
  return new State(files, [], state.resumeToken, tree);
}

function areEqual(one: State, other: State): boolean {
  if (one.files.size !== other.files.size) return false;
  for (const [path, entry] of one.files) {
    const found = other.files.get(path);
    if (found === entry) continue;
    if (!found || !equals(FileInfoSchema, found.file, entry.file) || Buffer.compare(found.bytes, entry.bytes) !== 0)
      return false;
  }
  return true;
}

/** Watches the tree in the background, so that any number of changes between two reads cause one read. */
class Trigger implements Disposable {
  readonly signal: AbortSignal;
  readonly #stop: LinkedAbort;
  #due = deferred<void>();
  #watching: LinkedAbort | undefined;
  #failure: unknown;

  constructor(
    private readonly channel: Channel,
    private readonly tree: string,
    private readonly options: StateOptions,
  ) {
    this.#stop = new LinkedAbort(options.signal, channel.closing);
    this.signal = this.#stop.signal;
  }

  get isWatching(): boolean {
    return this.#watching !== undefined && !this.#failure;
  }

  /**
   * Returns when the tree may have changed since this last returned. If there is no watch, it begins one at
   * `resumeToken`. With `isStale`, the first message of that watch counts as a change.
   */
  async next(resumeToken: string, isStale: boolean): Promise<void> {
    if (!this.#watching) void this.#watch(resumeToken, isStale);
    await this.#due.promise;
    if (this.#failure) throw this.#failure;
    this.#due = deferred();
  }

  endWatch(): void {
    this.#watching?.abort();
    this.#watching = undefined;
    this.#failure = undefined;
    this.#due = deferred();
  }

  cancel(): void {
    this.#stop.abort();
    this.#stop[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  async #watch(resumeToken: string, isStale: boolean): Promise<void> {
    using watching = new LinkedAbort(this.signal);
    this.#watching = watching;
    const options = { ...ONE_ATTEMPT, recursive: true, followReleases: true, resumeToken, signal: watching.signal };
    let isAnyDue = isStale;
    try {
      for await (const { event } of watchFiles(this.channel, this.options.volume ?? "", this.tree, options)) {
        if (this.#watching !== watching) return;
        if (isAnyDue || event.case === "gap" || (event.case === "change" && event.value.endsOperation !== false))
          this.#due.resolve();
        isAnyDue = false;
      }
      throw new SafefileError(Code.UNAVAILABLE, "The server ended the watch.");
    } catch (error) {
      if (this.#watching !== watching) return;
      this.#failure = error;
      this.#due.resolve();
    }
  }
}
