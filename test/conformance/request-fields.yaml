# Read by request-fields.test.ts.

# Fields that a client's code does not set, each with the reason. `Message` stands for all of its fields.
exceptions:
  - why: Tasks inherit their locks, so no lock fences a change outside its scope.
    clients: [typescript, go]
    fields:
      - AcquireLockRequest.releasable
      - MutationOptions.releasable_lock_ids
      - StartRestoreRequest.releasable_lock_ids
      - ImportHeader.releasable_lock_ids
      - StartTreeJobRequest.releasable_lock_ids
  - why: The caller fills in the generated message, so it can set every field.
    fields: [RetentionPolicy]
  - why: The caller fills in the generated message.
    clients: [go, python, java, rust]
    fields: [UndoSelector]
  - why: The caller fills in the generated message.
    clients: [go, java, rust]
    fields:
      - DiffRevisionsRequest
      - ListRestoresRequest
      - VerifyStoreRequest
      - VerifyMirrorRequest
      - ApplyRetentionRequest
      - PurgeRevisionsRequest
      - SetRetentionRequest
      - ExportTreeRequest
      - ImportHeader
      - StartCaptureRequest
      - ListCapturesRequest
      - StartTreeJobRequest
      - ListTreeJobsRequest
      - GetStatusRequest
      - SetCaptureScheduleRequest
      - CreateSnapshotRequest
      - ListSnapshotsRequest
      - DiffTreeRequest
      - GetUsageRequest
  - why: The caller fills in the generated message.
    clients: [python, java]
    fields: [FileEdit, Point]
  - why: The caller fills in the generated message.
    clients: [go]
    fields: [ListIncidentsRequest]
  - why: "`start_job` takes the generated message."
    clients: [rust]
    fields:
      - StartRestoreRequest.keep_times
      - StartRestoreRequest.allow_writers
      - StartRestoreRequest.make_room
      - StartRestoreRequest.unsaved_paths
  - why: These RPCs are not in the surface of CONTRACT.md. Programs call them through the generated stubs.
    clients: [go, python, java, rust]
    fields: [WriteFilesRequest, AdoptFileRequest, RebuildIndexRequest, CheckExcludesRequest]
  - why: These RPCs are not in the surface of CONTRACT.md. Programs call them through the generated stubs.
    clients: [go, java, rust]
    fields: [GetWaitGraphRequest, WatchLocksRequest]
  - why: The command gets its path from a person. A program knows whether it restores a tree.
    clients: [go, python, java, rust]
    fields: [StartRestoreRequest.tree_if_directory]
  - why: Only the command compares trees by their digests. Programs set it through the generated stubs.
    clients: [go, python, java, rust]
    fields: [StatFileRequest.verify, ListFilesRequest.verify]
  - why: The caller fills in the generated message, or an object with its fields.
    fields: [RestorePoints]
  - why: The console and the command set it. These clients keep a file's time by a restore.
    clients: [go, python, java, rust]
    fields: [RollbackFileRequest.keep_times]
  - why: A person starts a rescue, in the command or the console. Programs set it through the generated stubs.
    clients: [go, python, java, rust]
    fields: [StartRestoreRequest.rescue]
  - why: A person finishes a job, in the command or the console. Programs set them through the generated stubs.
    clients: [go, python, java, rust]
    fields: [StartRestoreRequest.finish_id, StartRestoreRequest.undelete]
  - why: A person counts and accepts the files of an alarm. Programs set these through the generated stubs.
    fields: [CloseIncidentRequest.dry_run, CloseIncidentRequest.accept_files]
  - why: Only the command and the console wait for the count of an alarm.
    clients: [typescript, python, java, rust]
    fields: [ListIncidentsRequest.alarm_id]
  - why: The service resolves a deployed path in each call. Only the command asks beforehand, to print the release.
    fields: [StatFileRequest.resolve, PathQuery]
  - why: These clients have no function for the two questions. Programs ask them through the generated stubs.
    clients: [go, python, java, rust]
    fields: [ListDeletedRequest.summarize, ListDeletedRequest.within, ListCaptureSchedulesRequest.coverage_path]
  - why: Only the console and the mount list the states of captures. Programs list the jobs.
    clients: [typescript, python]
    fields: [ListSnapshotsRequest.only_captures, ListSnapshotsRequest.capture_time]
  - why: These clients list all schedules. Programs narrow the list through the generated stubs.
    clients: [python, java]
    fields: [ListCaptureSchedulesRequest.path]
  - why: Only the console asks for a verdict without a comparison. Programs get theirs from `status`.
    fields: [ListCaptureSchedulesRequest.include_verdict, ListCaptureSchedulesRequest.comparison_tokens]
  - why: The steps of a small transaction take bytes in these clients, so they have no source with a mode.
    clients: [go, python, java, rust]
    fields: [TransactionWrite.keep_rights, TransactionAppend.keep_rights]
  - why: Only the command appends a local file in a transaction. Programs set it through the generated stubs.
    clients: [python, java]
    fields: [TransactionAppend.mode]
  - why: These clients copy no local directories. Programs set it through the generated stubs.
    clients: [go, java, rust]
    fields: [MakeDirectoryRequest.sticky, TreeDirectory.sticky, TreeDirectory.keep_rights]
  - why: Only the command passes on the umask of its process. Programs set it through the generated stubs.
    clients: [go, python, java, rust]
    fields: [MutationOptions.umask, StartRestoreRequest.umask]
  - why: Only the command passes on the umask of its process. Programs set it through the generated stubs.
    clients: [python]
    fields: [ImportHeader.umask, StartTreeJobRequest.umask]
  - why: Only the command compares each file of an archive with its digest.
    clients: [python]
    fields: [ExportTreeRequest.skip_digests]
  - why: Only the command salvages a damaged tree. The client has no warnings after the end of a download.
    clients: [python]
    fields: [ExportTreeRequest.skip_damaged]
  - why: Only the command shows the progress of a purge.
    clients: [python]
    fields: [PurgeRevisionsRequest.progress_id]
  - why: Only the service sets it, in the trailer of an export.
    clients: [go, python, java, rust]
    fields: [ContentTrailer.warnings]
  - why: The client reads a revision by ReadRevision.
    clients: [typescript, go, python, java]
    fields: [ReadFileRequest.revision]
  - why: The id only names the call in the audit trail, and the service makes one.
    clients: [python]
    fields: [ApplyRetentionRequest.request_id]
  - why: "`Connection.pages` sets it for every listing."
    clients: [python]
    fields:
      - ListFilesRequest.page_token
      - ListRevisionsRequest.page_token
      - ListRestoresRequest.page_token
      - ListLocksRequest.page_token
      - ListIncidentsRequest.page_token
      - ListCapturesRequest.page_token
      - ListCaptureSchedulesRequest.page_token
      - ListTreeJobsRequest.page_token
      - ListPastRequest.page_token
      - ListDeletedRequest.page_token
      - ListOperationsRequest.page_token
      - ListSnapshotsRequest.page_token
  - why: "`SafefileClient.#change` sets it for every change."
    clients: [typescript]
    fields:
      - AppendFileRequest.volume
      - PatchFileRequest.volume
      - DeleteFileRequest.volume
      - MoveFileRequest.volume
      - CopyFileRequest.volume
      - MakeDirectoryRequest.volume
      - MakeLinkRequest.volume
      - AdoptFileRequest.volume
      - SetAttributesRequest.volume
      - ExecuteTransactionRequest.volume
      - RollbackFileRequest.volume
      - UndeleteFileRequest.volume

# Where a client fills in a message without naming it: a piece of text from each such paragraph.
builders:
  typescript:
    ReadFileRequest: [function rangeOf]
    ReadRevisionRequest: [function rangeOf]
    UploadFileRequest: ['case: "chunk"']
    UploadHeader: ["return upload(from", "function upload(", "function uploadOneShot("]
    AcquireLockRequest: ["async #acquire("]
    ContentChunk: [interface UploadChunk]
    CopyFileRequest: [function copyOf, function moveOf]
    StartRestoreRequest: [function pointOf, 'case: "undo"', 'case: "planId"', 'case: "finishId"']
    ExportTreeRequest: [function pointOf]
    UndoSelector: [type UndoChanges, 'case: "undo"']
    ImportTreeRequest: ['case: "header"', 'case: "trailer"']
    ImportHeader: ["stripComponents"]
    LockTarget: [LockScope.]
    TransactionWrite: ['case: "write"']
    TransactionAppend: ['case: "append"']
    TransactionPatch: [function patchOf]
    TransactionMove: [function moveOf]
    TransactionCopy: [function copyOf, function moveOf]
    TransactionRollback: ['case: "rollback"']
    TransactionAttributes: [function attributesOf]
    StartCaptureRequest: ["#tree(path: string"]
    GetStatusRequest: ["#tree(path: string"]
    SetCaptureScheduleRequest: ["#tree(path: string"]
    StatPastRequest: ["#at(path: string"]
    ListPastRequest: ["#at(path: string"]
    ReadPastRequest: ["#at(path: string"]
    ChangeTreeRequest: ['case: "commit"']
    TreeHeader: ['case: "commit"']
    TreeOperations: ['case: "commit"']
    TreeWrite: [function actionOf]
    TreeDelete: [function actionOf]
    TreeDirectory: [function actionOf]
    TreeLink: [function actionOf]
    TreeCopy: [function actionOf, function copyOf, function moveOf]
  go:
    TreeWrite: [func (t *treeChange) measure(]
    TreeOperation: [safefilev1.TreeOperation_]
    ReadFilesRequest: [treeRequest(, tree.request(]
  python:
    StartRestoreRequest: [requests.start_restore(]
  java:
    AcquireLockRequest: [Acquisition releasable()]
    ReadFilesRequest: [read(request(), reader.request()]
    StartRestoreRequest: [public RestoreOptions, given.request., static Message withLocks]
  rust:
    TreeWrite: [async fn measure(]
    StartRestoreRequest: ["macro_rules! lock_ids"]
    UploadFileRequest: [Part::Header(self.header]
    TreeOperation: [self.step(path]
