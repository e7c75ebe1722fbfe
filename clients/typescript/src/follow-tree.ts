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
import {
  noContent,
  readState,
  readStates,
  State,
  type StateAnswer,
  type StateFile,
  type StateOptions,
} from "./state.js";
import { type TroubleOptions, TroubleReporter } from "./trouble.js";

export interface FollowOptions extends StateOptions, TroubleOptions {}

/** Yields one whole state of a tree after another. The service alone decides when there is one, and what it has. */
export async function* followTree(channel: Channel, tree: string, given: FollowOptions): AsyncGenerator<State> {
  using receiver = new Receiver(channel, tree, given);
  using _guard = new DropGuard(receiver);
  const options = { ...given, ...ONE_ATTEMPT, signal: receiver.signal };
  const reporter = new TroubleReporter(`follow of ${JSON.stringify(tree)}`, given.onTrouble);
  const loop = new Loop(channel.policy, reporter, receiver.signal);
  let state: State | undefined;
  for (let isRefused = false; ; ) {
    const before = state;
    try {
      if (before && !isRefused) state = await receiver.next(before);
      else {
        const copy = new TreeCopy(tree, before);
        copy.apply(await readState(channel, { tree, changedSince: before?.resumeToken }, options));
        state = copy.state();
      }
      isRefused = false;
    } catch (error) {
      receiver.end();
      // A follower that gets no stream to keep open still reads after each pause.
      isRefused = error instanceof SafefileError && error.code === Code.RESOURCE_EXHAUSTED;
      await loop.after(error);
      continue;
    }
    loop.isRunning = true;
    const { isCurrent } = receiver;
    if (!before || !areEqual(before, state)) yield state;
    if (isCurrent) loop.recovered();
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

/** The files of a tree, to which answers are applied in place. */
class TreeCopy {
  resumeToken: string;
  readonly #files: Map<string, StateFile>;

  constructor(
    private readonly tree: string,
    base: State | undefined,
  ) {
    this.#files = new Map(base?.files);
    this.resumeToken = base?.resumeToken ?? "";
  }

  apply({ state, isDelta }: StateAnswer): void {
    const root = (state.files.get(this.tree) ?? state.files.get(this.tree.normalize()))?.file;
    if (root?.type === FileType.SYMLINK) throw noContent(this.tree, root);
    if (!isDelta) this.#files.clear();
    for (const [path, file] of state.files) this.#files.set(path, file);
    for (const path of state.missing) this.#files.delete(path);
    this.resumeToken = state.resumeToken;
  }

  state(): State {
    return new State(new Map(this.#files), [], this.resumeToken, this.tree);
  }
}

/** What the receiver knows from its start to its first failure. */
interface Reception {
  readonly copy: TreeCopy;
  readonly stop: LinkedAbort;
  due: ReturnType<typeof deferred<void>>;
  /** A state has come after the service has said that it watches the tree. */
  isCurrent: boolean;
  failure?: unknown;
}

/** Receives states in the background, so that a slow caller skips to the newest one. */
class Receiver implements Disposable {
  readonly signal: AbortSignal;
  readonly #stop: LinkedAbort;
  #reception: Reception | undefined;

  constructor(
    private readonly channel: Channel,
    private readonly tree: string,
    private readonly options: StateOptions,
  ) {
    this.#stop = new LinkedAbort(options.signal, channel.closing);
    this.signal = this.#stop.signal;
  }

  get isCurrent(): boolean {
    return this.#reception?.isCurrent === true;
  }

  /** The newest state, once one has come since this last returned. If nothing is being received, it begins at `base`. */
  async next(base: State): Promise<State> {
    this.#reception ??= this.#begin(base);
    const reception = this.#reception;
    await reception.due.promise;
    if (reception.failure) throw reception.failure;
    reception.due = deferred();
    return reception.copy.state();
  }

  end(): void {
    this.#reception?.stop.abort();
    this.#reception = undefined;
  }

  cancel(): void {
    this.#stop.abort();
    this.#stop[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    this.cancel();
  }

  #begin(base: State): Reception {
    const [copy, stop] = [new TreeCopy(this.tree, base), new LinkedAbort(this.signal)];
    const reception: Reception = { copy, stop, due: deferred(), isCurrent: false };
    this.#receive(reception).catch((error: unknown) => {
      stop[Symbol.dispose]();
      reception.failure = error;
      reception.due.resolve();
    });
    return reception;
  }

  async #receive(reception: Reception): Promise<never> {
    const { copy, stop } = reception;
    const options = { ...this.options, signal: stop.signal };
    const selection = { tree: this.tree, changedSince: copy.resumeToken };
    let isWatched = false;
    for await (const answer of readStates(this.channel, selection, options)) {
      isWatched ||= answer === undefined;
      if (!answer) continue;
      copy.apply(answer);
      reception.isCurrent = isWatched;
      reception.due.resolve();
    }
    throw new SafefileError(Code.UNAVAILABLE, "The server ended the stream of states.");
  }
}
