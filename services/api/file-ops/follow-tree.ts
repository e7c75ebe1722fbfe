import type { FilePath } from "../../model/paths/path.js";
import type { HeldState, StatePosition } from "../../read/query/state/states.js";
import type { ApiDependencies } from "../dependencies.js";
import type { CallContext } from "../grpc/call.js";
import { PreEncodedAnswer } from "../grpc/frames.js";
import { stateMessages } from "./state-messages.js";
import { TreeWatches } from "./tree-watches.js";

const HEARTBEAT = new PreEncodedAnswer([], 0, 0);

interface Following {
  readonly tree: FilePath | "";
  readonly since: StatePosition | undefined;
  read(since: StatePosition | undefined): Promise<HeldState>;
}

/** The answer of ReadFiles with `follow`: a heartbeat, a state, and the next state after each change. */
export function followTree(on: ApiDependencies) {
  const trees = new TreeWatches(on);
  return async function* ({ tree, since: first, read }: Following, { rights, signal }: CallContext) {
    using follower = trees.join(tree, (path) => rights.mayRead(path));
    await follower.next(Number.POSITIVE_INFINITY, signal);
    yield HEARTBEAT;
    for (let since = first; ; ) {
      const rules = rights.rulesDigest;
      since = yield* sent(on.volumeName, await read(since));
      for (let wasOut = false; !(await follower.next(on.limits.watchHeartbeatMs, signal)); ) {
        // Other rights may show other files, although none has changed.
        if (rules !== rights.rulesDigest) break;
        // While Redis does not answer, silence does not mean that nothing has changed. A brief outage ends no call.
        const { outage } = on.watches;
        if (outage && wasOut) throw outage;
        wasOut = outage !== undefined;
        if (!outage) yield HEARTBEAT;
      }
    }
  };
}

async function* sent(
  volumeName: string,
  { state, memory }: HeldState,
): AsyncGenerator<PreEncodedAnswer, StatePosition> {
  using _held = memory;
  yield* await stateMessages(volumeName, state);
  return state.position;
}
