import type { RpcName } from "../../../services/access/rpc-table.js";
import type { Request, Response, Scene } from "./scene.js";

/** One small use of an RPC. */
export interface Scenario<Rpc extends RpcName> {
  /** Runs without faults. It returns the request, or those of a stream. */
  prepare(scene: Scene): Promise<Request<Rpc> | Request<Rpc>[]>;
  /** Set if the same request gets the same answer again. Otherwise each point has a new scene. */
  readonly isRepeatable?: true;
  /** Where a watch ends. */
  isLast?(message: Response<Rpc>): boolean;
  /** What is compared, if not all messages. The fault is still armed, so it also meets a job that this awaits. */
  answer?(messages: Response<Rpc>[], scene: Scene): unknown;
  /** What the call has changed, besides the files of the scene and their revisions. It is read without faults. */
  effect?(scene: Scene): Promise<unknown>;
  /** Ends what would disturb the next scene. */
  tidy?(scene: Scene): Promise<unknown>;
  readonly settings?: Readonly<Record<string, unknown>>;
  readonly hasMirror?: true;
  readonly endsReplica?: true;
}

export type Scenarios<Rows> = { readonly [Rpc in keyof Rows & RpcName]: Scenario<Rpc> };

/** A scenario that makes its request from what `setUp` has made. */
export const change = <Made, Asked>(
  setUp: (scene: Scene) => Promise<Made>,
  request: (scene: Scene, made: Made) => Asked,
) => ({ prepare: async (scene: Scene): Promise<Asked> => request(scene, await setUp(scene)) });

/** As `change`, for a request that can be repeated. */
export const read = <Made, Asked>(
  setUp: (scene: Scene) => Promise<Made>,
  request: (scene: Scene, made: Made) => Asked,
) => ({ ...change(setUp, request), isRepeatable: true as const });
