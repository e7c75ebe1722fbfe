import type { TreeService } from "#gen/tree_service_pb.js";
import type { TreeJobs } from "../../trees/jobs/tree-jobs.js";
import type { LargeTransactions } from "../../trees/large-transactions.js";
import type { Copies } from "../file-ops/copies.js";
import type { Handlers } from "../grpc/call.js";
import type { Mutations } from "../mutations.js";

/** What the handlers of TreeService work on. */
export interface TreeServiceDependencies {
  readonly mutations: Mutations;
  readonly large: LargeTransactions;
  readonly jobs: TreeJobs;
  readonly copies: Copies;
  readonly limits: { readonly uploadIdleMs: number; readonly uploadBytesMax: number };
}

/** The handler of one RPC of TreeService. */
export type TreeHandler<Rpc extends keyof Handlers<typeof TreeService>> = NonNullable<
  Handlers<typeof TreeService>[Rpc]
>;
