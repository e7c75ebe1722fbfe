export { ADDRESS_DEFAULT, accessOf, clientOptionsOf, type EnvironmentOptions, type GivenAccess } from "./access.js";
export { AddressError } from "./address.js";
export type { CallOptions, ChangeOptions, Condition } from "./call-options.js";
export {
  type CaptureOptions,
  type CaptureRunOptions,
  Captures,
  type CapturesOptions,
  type CheckExcludesOptions,
  type ScheduleOptions,
  type StatusOptions,
} from "./captures.js";
export { CredentialError } from "./certificate-files.js";
export {
  TREE_PATHS_MAX,
  type TreeChanged,
  type TreeChangeOptions,
  type TreeChangeProgress,
  type TreeSteps,
} from "./change-tree.js";
export type { Pieces, UploadSource } from "./chunks.js";
export { SafefileClient } from "./client.js";
export type {
  ClientOptions,
  DrainOptions,
  IncidentsOptions,
  ListOptions,
  ReadOptions,
  RemoveOptions,
  StatOptions,
  WholeReadOptions,
  Windows,
  WriteOptions,
} from "./client-options.js";
export type { Content } from "./content.js";
export { ageText, type Coverage, coverageOf, overlaps } from "./coverage.js";
export { crc32c } from "./crc32c.js";
export { Download } from "./download.js";
export type { Appended, AppendOptions, AttributeOptions, Attributes, Edit, PatchOptions } from "./edits.js";
export type { EventsOptions } from "./events.js";
export type { FollowOptions } from "./follow-tree.js";
export * from "./gen/safefile/v1/admin_service_pb.js";
export * from "./gen/safefile/v1/capture_service_pb.js";
export * from "./gen/safefile/v1/common_pb.js";
export * from "./gen/safefile/v1/errors_pb.js";
export * from "./gen/safefile/v1/file_ops_service_pb.js";
export * from "./gen/safefile/v1/history_service_pb.js";
export * from "./gen/safefile/v1/lock_service_pb.js";
export * from "./gen/safefile/v1/recovery_service_pb.js";
export * from "./gen/safefile/v1/snapshot_service_pb.js";
export * from "./gen/safefile/v1/tree_service_pb.js";
export { checkHealth, type Health } from "./health.js";
export { HeldLock } from "./held-lock.js";
export {
  type DiffTreeOptions,
  History,
  type ListDeletedOptions,
  type ListPastOptions,
  type OperationsOptions,
  type StatPastOptions,
  type UsageOptions,
} from "./history.js";
export type * from "./history-options.js";
export type { ImportOptions } from "./import-tree.js";
export type { LeadOptions, Term } from "./lead.js";
export type { LinkOptions } from "./links.js";
export { type LockOptions, Locks, type LocksOptions, type LockWatchOptions, type LockWish } from "./locks.js";
export type { ModifiedTime } from "./modified-time.js";
export type { AdoptOptions, CopyOptions, MakeDirectoryOptions, Moved, MoveOptions, TargetOptions } from "./moves.js";
export type { AsOf } from "./point.js";
export { type Access, type Environment, ProfileError } from "./profiles.js";
export { newRequestId } from "./request-id.js";
export type {
  PlanOptions,
  RestoreOptions,
  RestoreWaitOptions,
  UndoChanges,
  UndoOptions,
  WatchOptions,
  WatchRestoreOptions,
} from "./restore.js";
export { restoreError } from "./restore-error.js";
export type { RetryPolicy } from "./retry.js";
export type { RevisionsOptions } from "./revision-pages.js";
export {
  type ConditionViolation,
  type FieldViolation,
  isReason,
  type OutcomeName,
  type QuotaViolation,
  type ReasonName,
  type ResourceName,
  SafefileError,
} from "./safefile-error.js";
export { type SnapshotListOptions, type SnapshotMade, type SnapshotOptions, Snapshots } from "./snapshots.js";
export { State, type StateFile, type StateOptions } from "./state.js";
export type { LocalTreeOptions, SyncCallOptions, SyncNotice, SyncObserver, SyncProgress } from "./sync/context.js";
export { type Deployed, type DeployOptions, deploy, RELEASES_KEPT } from "./sync/deploy.js";
export type { SyncChange, SyncSummary } from "./sync/summary.js";
export { type Release, releases, type SwitchOptions, switchRelease } from "./sync/switch.js";
export { IncompleteSyncError, type SyncOptions, sync } from "./sync/sync.js";
export { SyncError, type SyncProblem } from "./sync/sync-error.js";
export type { TokenSource } from "./token.js";
export {
  type Transacted,
  Transaction,
  type TransactionChange,
  type TransactionOptions,
  type TransactionSource,
  type TransactionStep,
} from "./transaction.js";
export {
  type TreeJobOptions,
  type TreeJobRunOptions,
  TreeJobs,
  type TreeJobsOptions,
  type TreeWork,
} from "./tree-jobs.js";
export type { TreeContent, TreeStep } from "./tree-steps.js";
export type { Trouble, TroubleOptions } from "./trouble.js";
export type { Updated, UpdateOptions } from "./update.js";
export type { UploadOptions } from "./upload.js";
export type { ChangesOptions, FileWatchOptions, WatchedChange } from "./watch.js";
export type { FileWrite, WriteAnswer, WriteManyOptions, WriteSource } from "./write-many.js";
