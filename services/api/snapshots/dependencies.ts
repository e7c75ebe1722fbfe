import type { SnapshotService } from "#gen/snapshot_service_pb.js";
import type { Captures } from "../../capture/engine/captures.js";
import type { History } from "../../history/history.js";
import type { ClientLocks } from "../../locks/client-locks/client-locks.js";
import type { Restores } from "../../restore/restores.js";
import type { Handlers } from "../grpc/call.js";
import type { Mutations } from "../mutations.js";

/** What the handlers of SnapshotService work on. */
export interface SnapshotDependencies {
  readonly mutations: Mutations;
  readonly history: History;
  readonly captures: Captures;
  readonly locks: Pick<ClientLocks, "assertLasts">;
  readonly restores: Pick<Restores, "isKnown">;
}

/** The handler of one RPC of SnapshotService. */
export type SnapshotHandler<Rpc extends keyof Handlers<typeof SnapshotService>> = NonNullable<
  Handlers<typeof SnapshotService>[Rpc]
>;
