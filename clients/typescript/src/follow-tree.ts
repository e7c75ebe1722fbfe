import { equals } from "@bufbuild/protobuf";
import { status as Code } from "@grpc/grpc-js";
import { Backoff } from "./backoff.js";
import { type Channel, cancelled } from "./channel.js";
import { deferred } from "./deferred.js";
import { DropGuard } from "./drop-guard.js";
import { FileInfoSchema } from "./gen/safefile/v1/common_pb.js";
import { SafefileError } from "./safefile-error.js";
import { LinkedAbort } from "./signals.js";
import { readState, State, type StateOptions } from "./state.js";
import { watchFiles } from "./watch.js";

/**
 * Yields one whole state of a tree after another. The watch only says when to read. Each read asks for the changes
 * since the read before, so the service alone decides what a state has.
 */
export async function* followTree(channel: Channel, tree: string, options: StateOptions): AsyncGenerator<State> {
  let { state } = await readState(channel, { tree }, options);
  yield state;
  using trigger = new Trigger(channel, tree, state.resumeToken, options);
  using _guard = new DropGuard(trigger);
  for (;;) {
    await trigger.next();
    const before = state;
    state = await stateAfter(channel, tree, before, { ...options, signal: trigger.signal });
    if (!areEqual(before, state)) yield state;
  }
}

async function stateAfter(
  channel: Channel,
  tree: string,
  before: State,
  options: StateOptions & { readonly signal: AbortSignal },
): Promise<State> {
  const backoff = new Backoff(options.signal);
  for (;;) {
    try {
      const { state, isDelta } = await readState(channel, { tree, changedSince: before.resumeToken }, options);
      if (!isDelta) return state;
      const files = new Map([...before.files, ...state.files]);
      for (const path of state.missing) files.delete(path);
      return new State(files, [], state.resumeToken);
    } catch (error) {
      await backoff.after(error);
    }
  }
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
  #failure: unknown;

  constructor(channel: Channel, tree: string, resumeToken: string, { volume = "", signal }: StateOptions) {
    this.#stop = new LinkedAbort(signal, channel.closing);
    this.signal = this.#stop.signal;
    this.#watch(channel, volume, tree, resumeToken).catch((failure) => {
      this.#failure = failure;
      this.#due.resolve();
    });
  }

  /** Returns when the tree may have changed since this last returned. */
  async next(): Promise<void> {
    await this.#due.promise;
    if (this.signal.aborted) throw cancelled(this.signal, undefined, undefined);
    if (this.#failure) throw this.#failure;
    this.#due = deferred();
  }

  cancel(): void {
    this.#stop.abort();
    this.#stop[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  async #watch(channel: Channel, volume: string, tree: string, from: string): Promise<never> {
    const backoff = new Backoff(this.signal);
    const options = { recursive: true, followReleases: true, resumeToken: from, signal: this.signal };
    for (;;) {
      try {
        for await (const { event, resumeToken } of watchFiles(channel, volume, tree, options)) {
          options.resumeToken = resumeToken;
          backoff.reset();
          if (event.case === "gap" || (event.case === "change" && event.value.endsOperation !== false))
            this.#due.resolve();
        }
        throw new SafefileError(Code.UNAVAILABLE, "The server ended the watch.");
      } catch (error) {
        await backoff.after(error);
      }
    }
  }
}
