import { AdminService } from "#gen/admin_service_pb.js";
import { CaptureService } from "#gen/capture_service_pb.js";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { HistoryService } from "#gen/history_service_pb.js";
import { LockService } from "#gen/lock_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { TreeService } from "#gen/tree_service_pb.js";

/** Every call of the API, also those that the console does not make. */
export const METHODS = [
  AdminService,
  CaptureService,
  FileOpsService,
  HistoryService,
  LockService,
  RecoveryService,
  SnapshotService,
  TreeService,
].flatMap(({ methods }) => methods);
