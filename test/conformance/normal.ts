import { createRegistry, type DescMessage, fromJson, type JsonValue, toJson } from "@bufbuild/protobuf";
import { CaptureScheduleSchema, CaptureSchema, GetStatusResponseSchema } from "#gen/capture_service_pb.js";
import { FileInfoSchema, MutationResultSchema, RevisionSchema } from "#gen/common_pb.js";
import { LeftOutEntrySchema, TransactionItemSchema, WatchFilesResponseSchema } from "#gen/file_ops_service_pb.js";
import {
  DeletedEntrySchema,
  DiffTreeResponseSchema,
  GetUsageResponseSchema,
  LoggedOperationSchema,
} from "#gen/history_service_pb.js";
import { LockEntrySchema, LockSchema } from "#gen/lock_service_pb.js";
import {
  ApplyRetentionResponseSchema,
  DiffRevisionsResponseSchema,
  MirrorSchema,
  PruneMirrorResponseSchema,
  PurgeRevisionsResponseSchema,
  RestoreProgressSchema,
  RestoreSchema,
  RetentionPolicySchema,
  VerifyMirrorResponseSchema,
  VerifyStoreResponseSchema,
  WatchRestoreResponseSchema,
} from "#gen/recovery_service_pb.js";
import { CreateSnapshotResponseSchema, SnapshotSchema } from "#gen/snapshot_service_pb.js";
import { TreeJobSchema } from "#gen/tree_service_pb.js";
import { ErrorInfoSchema } from "#rpc/error_details_pb.js";
import { OperationRecordSchema } from "../../services/gen/safefile/storage/v1/storage_pb.js";

const registry = createRegistry(ErrorInfoSchema.file);

const SCHEMAS: Readonly<Record<string, DescMessage>> = {
  file: FileInfoSchema,
  files: FileInfoSchema,
  leftOut: LeftOutEntrySchema,
  result: MutationResultSchema,
  revision: RevisionSchema,
  revisions: RevisionSchema,
  sourceRevision: RevisionSchema,
  items: TransactionItemSchema,
  restore: RestoreSchema,
  progress: RestoreProgressSchema,
  restores: RestoreSchema,
  policies: RetentionPolicySchema,
  lock: LockSchema,
  locks: LockEntrySchema,
  record: OperationRecordSchema,
  captures: CaptureSchema,
  jobs: TreeJobSchema,
  schedules: CaptureScheduleSchema,
  snapshots: SnapshotSchema,
  entries: DeletedEntrySchema,
  operations: LoggedOperationSchema,
};
const EVENTS: Readonly<Record<string, DescMessage>> = {
  watchRestore: WatchRestoreResponseSchema,
  watchNext: WatchFilesResponseSchema,
  verifyStore: VerifyStoreResponseSchema,
  verifyMirror: VerifyMirrorResponseSchema,
  status: GetStatusResponseSchema,
  diffTree: DiffTreeResponseSchema,
};
/** Verbs whose whole value is a message. */
const WHOLE: Readonly<Record<string, DescMessage>> = {
  getRevision: RevisionSchema,
  pin: RevisionSchema,
  unpin: RevisionSchema,
  diff: DiffRevisionsResponseSchema,
  undelete: MutationResultSchema,
  applyRetention: ApplyRetentionResponseSchema,
  purge: PurgeRevisionsResponseSchema,
  getMirror: MirrorSchema,
  waitForMirror: MirrorSchema,
  pruneMirror: PruneMirrorResponseSchema,
  getRestore: RestoreSchema,
  cancelRestore: RestoreSchema,
  link: MutationResultSchema,
  startCapture: CaptureSchema,
  runCapture: CaptureSchema,
  getCapture: CaptureSchema,
  cancelCapture: CaptureSchema,
  startTreeJob: TreeJobSchema,
  runTreeJob: TreeJobSchema,
  getTreeJob: TreeJobSchema,
  cancelTreeJob: TreeJobSchema,
  schedule: CaptureScheduleSchema,
  createSnapshot: CreateSnapshotResponseSchema,
  getSnapshot: SnapshotSchema,
  deleteSnapshot: SnapshotSchema,
  usage: GetUsageResponseSchema,
};

/**
 * Brings the messages in a driver's value into one form, whatever fields the language leaves out. Throws for anything
 * that is not such a message, which finds drivers that render a field wrongly.
 */
export function normal(verb: string, value: Readonly<Record<string, unknown>>): Record<string, unknown> {
  if (WHOLE[verb]) return same(WHOLE[verb], value) as Record<string, unknown>;
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => {
      if (name === "found" && Array.isArray(one)) return [name, one.map((entry) => normal(verb, entry))];
      const schema = name === "events" ? EVENTS[verb] : SCHEMAS[name];
      if (schema === undefined || one === undefined || one === null) return [name, one];
      return [name, Array.isArray(one) ? one.map((each) => same(schema, each)) : same(schema, one)];
    }),
  );
}

function same(schema: DescMessage, value: unknown): unknown {
  return toJson(schema, fromJson(schema, value as JsonValue, { registry }), { alwaysEmitImplicit: true, registry });
}
