import type { DescService } from "@bufbuild/protobuf";
import { AdminService } from "#gen/admin_service_pb.js";
import { CaptureService } from "#gen/capture_service_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { HistoryService } from "#gen/history_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { TreeService } from "#gen/tree_service_pb.js";
import type { Handlers } from "./call.js";

/**
 * The services of the API. The gRPC server, health checks, reflection and the web console are all set up from this
 * list.
 */
export const SERVICE_BY_KEY = {
  fileOps: FileOpsService,
  trees: TreeService,
  recovery: RecoveryService,
  capture: CaptureService,
  snapshots: SnapshotService,
  history: HistoryService,
  locks: LockService,
  admin: AdminService,
} as const;

export const SERVICES: readonly DescService[] = Object.values(SERVICE_BY_KEY);

/** The handlers of each service. An RPC without one answers UNIMPLEMENTED. */
export type Services = { readonly [Key in keyof typeof SERVICE_BY_KEY]: Handlers<(typeof SERVICE_BY_KEY)[Key]> };

/** The handler of one RPC, of whichever service has it. */
export type Handler<Rpc extends string> = {
  [Key in keyof Services]: Rpc extends keyof Services[Key] ? NonNullable<Services[Key][Rpc]> : never;
}[keyof Services];
