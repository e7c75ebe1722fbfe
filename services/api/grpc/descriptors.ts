import type { DescMethod, MessageShape } from "@bufbuild/protobuf";
import { AdminService } from "#gen/admin_service_pb.js";
import { CaptureService } from "#gen/capture_service_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { HistoryService } from "#gen/history_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { TreeService } from "#gen/tree_service_pb.js";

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

type Methods = (typeof SERVICE_BY_KEY)[keyof typeof SERVICE_BY_KEY]["method"];
type NamesIn<Each> = Each extends unknown ? keyof Each & string : never;
type RequestOf<Each, Name extends string> =
  Each extends Record<Name, infer Method extends Pick<DescMethod, "input">> ? MessageShape<Method["input"]> : never;

/** The request of each RPC, by the RPC's name. */
export type Requests = { [Name in NamesIn<Methods> as Capitalize<Name>]: RequestOf<Methods, Name> };
