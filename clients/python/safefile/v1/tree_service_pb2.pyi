import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.rpc import status_pb2 as _status_pb2
from safefile.v1 import common_pb2 as _common_pb2
from safefile.v1 import file_ops_service_pb2 as _file_ops_service_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TreeJobAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TREE_JOB_ACTION_UNSPECIFIED: _ClassVar[TreeJobAction]
    TREE_JOB_ACTION_MOVE: _ClassVar[TreeJobAction]
    TREE_JOB_ACTION_DELETE: _ClassVar[TreeJobAction]
    TREE_JOB_ACTION_COPY: _ClassVar[TreeJobAction]

class TreeJobState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TREE_JOB_STATE_UNSPECIFIED: _ClassVar[TreeJobState]
    TREE_JOB_STATE_RUNNING: _ClassVar[TreeJobState]
    TREE_JOB_STATE_SUCCEEDED: _ClassVar[TreeJobState]
    TREE_JOB_STATE_FAILED: _ClassVar[TreeJobState]
    TREE_JOB_STATE_CANCELLED: _ClassVar[TreeJobState]
TREE_JOB_ACTION_UNSPECIFIED: TreeJobAction
TREE_JOB_ACTION_MOVE: TreeJobAction
TREE_JOB_ACTION_DELETE: TreeJobAction
TREE_JOB_ACTION_COPY: TreeJobAction
TREE_JOB_STATE_UNSPECIFIED: TreeJobState
TREE_JOB_STATE_RUNNING: TreeJobState
TREE_JOB_STATE_SUCCEEDED: TreeJobState
TREE_JOB_STATE_FAILED: TreeJobState
TREE_JOB_STATE_CANCELLED: TreeJobState

class TreeHeader(_message.Message):
    __slots__ = ("volume", "options", "operation_count")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    OPERATION_COUNT_FIELD_NUMBER: _ClassVar[int]
    volume: str
    options: _common_pb2.MutationOptions
    operation_count: int
    def __init__(self, volume: _Optional[str] = ..., options: _Optional[_Union[_common_pb2.MutationOptions, _Mapping]] = ..., operation_count: _Optional[int] = ...) -> None: ...

class TreeWrite(_message.Message):
    __slots__ = ("size_bytes", "sha256", "mode", "update_time", "delta_base_path", "keep_rights")
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    DELTA_BASE_PATH_FIELD_NUMBER: _ClassVar[int]
    KEEP_RIGHTS_FIELD_NUMBER: _ClassVar[int]
    size_bytes: int
    sha256: bytes
    mode: int
    update_time: _timestamp_pb2.Timestamp
    delta_base_path: str
    keep_rights: bool
    def __init__(self, size_bytes: _Optional[int] = ..., sha256: _Optional[bytes] = ..., mode: _Optional[int] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., delta_base_path: _Optional[str] = ..., keep_rights: _Optional[bool] = ...) -> None: ...

class TreeDelete(_message.Message):
    __slots__ = ("recursive",)
    RECURSIVE_FIELD_NUMBER: _ClassVar[int]
    recursive: bool
    def __init__(self, recursive: _Optional[bool] = ...) -> None: ...

class TreeDirectory(_message.Message):
    __slots__ = ("mode", "sticky", "keep_rights")
    MODE_FIELD_NUMBER: _ClassVar[int]
    STICKY_FIELD_NUMBER: _ClassVar[int]
    KEEP_RIGHTS_FIELD_NUMBER: _ClassVar[int]
    mode: int
    sticky: bool
    keep_rights: bool
    def __init__(self, mode: _Optional[int] = ..., sticky: _Optional[bool] = ..., keep_rights: _Optional[bool] = ...) -> None: ...

class TreeLink(_message.Message):
    __slots__ = ("target", "update_time")
    TARGET_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    target: bytes
    update_time: _timestamp_pb2.Timestamp
    def __init__(self, target: _Optional[bytes] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class TreeCopy(_message.Message):
    __slots__ = ("target_path", "overwrite", "target_precondition", "revision", "mode", "update_time")
    TARGET_PATH_FIELD_NUMBER: _ClassVar[int]
    OVERWRITE_FIELD_NUMBER: _ClassVar[int]
    TARGET_PRECONDITION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    target_path: str
    overwrite: bool
    target_precondition: _common_pb2.Precondition
    revision: int
    mode: int
    update_time: _timestamp_pb2.Timestamp
    def __init__(self, target_path: _Optional[str] = ..., overwrite: _Optional[bool] = ..., target_precondition: _Optional[_Union[_common_pb2.Precondition, _Mapping]] = ..., revision: _Optional[int] = ..., mode: _Optional[int] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class TreeOperation(_message.Message):
    __slots__ = ("path", "precondition", "replace_type", "write", "delete", "directory", "link", "move", "copy", "attributes")
    PATH_FIELD_NUMBER: _ClassVar[int]
    PRECONDITION_FIELD_NUMBER: _ClassVar[int]
    REPLACE_TYPE_FIELD_NUMBER: _ClassVar[int]
    WRITE_FIELD_NUMBER: _ClassVar[int]
    DELETE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    LINK_FIELD_NUMBER: _ClassVar[int]
    MOVE_FIELD_NUMBER: _ClassVar[int]
    COPY_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    path: str
    precondition: _common_pb2.Precondition
    replace_type: bool
    write: TreeWrite
    delete: TreeDelete
    directory: TreeDirectory
    link: TreeLink
    move: _file_ops_service_pb2.TransactionMove
    copy: TreeCopy
    attributes: _file_ops_service_pb2.TransactionAttributes
    def __init__(self, path: _Optional[str] = ..., precondition: _Optional[_Union[_common_pb2.Precondition, _Mapping]] = ..., replace_type: _Optional[bool] = ..., write: _Optional[_Union[TreeWrite, _Mapping]] = ..., delete: _Optional[_Union[TreeDelete, _Mapping]] = ..., directory: _Optional[_Union[TreeDirectory, _Mapping]] = ..., link: _Optional[_Union[TreeLink, _Mapping]] = ..., move: _Optional[_Union[_file_ops_service_pb2.TransactionMove, _Mapping]] = ..., copy: _Optional[_Union[TreeCopy, _Mapping]] = ..., attributes: _Optional[_Union[_file_ops_service_pb2.TransactionAttributes, _Mapping]] = ...) -> None: ...

class TreeOperations(_message.Message):
    __slots__ = ("operations",)
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[TreeOperation]
    def __init__(self, operations: _Optional[_Iterable[_Union[TreeOperation, _Mapping]]] = ...) -> None: ...

class TreeCommit(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ChangeTreeRequest(_message.Message):
    __slots__ = ("header", "operations", "chunk", "commit")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    header: TreeHeader
    operations: TreeOperations
    chunk: _common_pb2.ContentChunk
    commit: TreeCommit
    def __init__(self, header: _Optional[_Union[TreeHeader, _Mapping]] = ..., operations: _Optional[_Union[TreeOperations, _Mapping]] = ..., chunk: _Optional[_Union[_common_pb2.ContentChunk, _Mapping]] = ..., commit: _Optional[_Union[TreeCommit, _Mapping]] = ...) -> None: ...

class TreeReady(_message.Message):
    __slots__ = ("offset",)
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    offset: int
    def __init__(self, offset: _Optional[int] = ...) -> None: ...

class TreeProgress(_message.Message):
    __slots__ = ("stage", "done_count", "path_count")
    STAGE_FIELD_NUMBER: _ClassVar[int]
    DONE_COUNT_FIELD_NUMBER: _ClassVar[int]
    PATH_COUNT_FIELD_NUMBER: _ClassVar[int]
    stage: _common_pb2.Stage
    done_count: int
    path_count: int
    def __init__(self, stage: _Optional[_Union[_common_pb2.Stage, str]] = ..., done_count: _Optional[int] = ..., path_count: _Optional[int] = ...) -> None: ...

class TreeResult(_message.Message):
    __slots__ = ("result", "changed_count", "unchecked_writes")
    RESULT_FIELD_NUMBER: _ClassVar[int]
    CHANGED_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNCHECKED_WRITES_FIELD_NUMBER: _ClassVar[int]
    result: _common_pb2.MutationResult
    changed_count: int
    unchecked_writes: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, result: _Optional[_Union[_common_pb2.MutationResult, _Mapping]] = ..., changed_count: _Optional[int] = ..., unchecked_writes: _Optional[_Iterable[int]] = ...) -> None: ...

class ChangeTreeResponse(_message.Message):
    __slots__ = ("ready", "progress", "result")
    READY_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    RESULT_FIELD_NUMBER: _ClassVar[int]
    ready: TreeReady
    progress: TreeProgress
    result: TreeResult
    def __init__(self, ready: _Optional[_Union[TreeReady, _Mapping]] = ..., progress: _Optional[_Union[TreeProgress, _Mapping]] = ..., result: _Optional[_Union[TreeResult, _Mapping]] = ...) -> None: ...

class StartTreeJobRequest(_message.Message):
    __slots__ = ("volume", "path", "action", "target_path", "merge", "request_id", "lock_id", "priority", "labels", "fencing_lock_ids", "releasable_lock_ids", "umask")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    TARGET_PATH_FIELD_NUMBER: _ClassVar[int]
    MERGE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    FENCING_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    RELEASABLE_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    UMASK_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    action: TreeJobAction
    target_path: str
    merge: bool
    request_id: str
    lock_id: str
    priority: int
    labels: _containers.ScalarMap[str, str]
    fencing_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    releasable_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    umask: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., action: _Optional[_Union[TreeJobAction, str]] = ..., target_path: _Optional[str] = ..., merge: _Optional[bool] = ..., request_id: _Optional[str] = ..., lock_id: _Optional[str] = ..., priority: _Optional[int] = ..., labels: _Optional[_Mapping[str, str]] = ..., fencing_lock_ids: _Optional[_Iterable[str]] = ..., releasable_lock_ids: _Optional[_Iterable[str]] = ..., umask: _Optional[int] = ...) -> None: ...

class StartTreeJobResponse(_message.Message):
    __slots__ = ("job",)
    JOB_FIELD_NUMBER: _ClassVar[int]
    job: TreeJob
    def __init__(self, job: _Optional[_Union[TreeJob, _Mapping]] = ...) -> None: ...

class TreeJobProgress(_message.Message):
    __slots__ = ("state", "counting", "queued", "entries_total", "entries_done", "batches_done", "owners_not_kept", "attributes_not_kept", "warnings", "complete", "incomplete_error")
    STATE_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_DONE_FIELD_NUMBER: _ClassVar[int]
    BATCHES_DONE_FIELD_NUMBER: _ClassVar[int]
    OWNERS_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_ERROR_FIELD_NUMBER: _ClassVar[int]
    state: TreeJobState
    counting: bool
    queued: bool
    entries_total: int
    entries_done: int
    batches_done: int
    owners_not_kept: int
    attributes_not_kept: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    complete: bool
    incomplete_error: _status_pb2.Status
    def __init__(self, state: _Optional[_Union[TreeJobState, str]] = ..., counting: _Optional[bool] = ..., queued: _Optional[bool] = ..., entries_total: _Optional[int] = ..., entries_done: _Optional[int] = ..., batches_done: _Optional[int] = ..., owners_not_kept: _Optional[int] = ..., attributes_not_kept: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., complete: _Optional[bool] = ..., incomplete_error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class TreeJob(_message.Message):
    __slots__ = ("job_id", "request", "progress", "error", "create_time", "end_time", "incarnation", "trace_id", "identity", "takeovers")
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    TAKEOVERS_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    request: StartTreeJobRequest
    progress: TreeJobProgress
    error: _status_pb2.Status
    create_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    incarnation: str
    trace_id: str
    identity: str
    takeovers: int
    def __init__(self, job_id: _Optional[str] = ..., request: _Optional[_Union[StartTreeJobRequest, _Mapping]] = ..., progress: _Optional[_Union[TreeJobProgress, _Mapping]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., incarnation: _Optional[str] = ..., trace_id: _Optional[str] = ..., identity: _Optional[str] = ..., takeovers: _Optional[int] = ...) -> None: ...

class GetTreeJobRequest(_message.Message):
    __slots__ = ("job_id",)
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    def __init__(self, job_id: _Optional[str] = ...) -> None: ...

class GetTreeJobResponse(_message.Message):
    __slots__ = ("job",)
    JOB_FIELD_NUMBER: _ClassVar[int]
    job: TreeJob
    def __init__(self, job: _Optional[_Union[TreeJob, _Mapping]] = ...) -> None: ...

class ListTreeJobsRequest(_message.Message):
    __slots__ = ("volume", "active_only", "page_size", "page_token")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    ACTIVE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    volume: str
    active_only: bool
    page_size: int
    page_token: str
    def __init__(self, volume: _Optional[str] = ..., active_only: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListTreeJobsResponse(_message.Message):
    __slots__ = ("jobs", "next_page_token")
    JOBS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    jobs: _containers.RepeatedCompositeFieldContainer[TreeJob]
    next_page_token: str
    def __init__(self, jobs: _Optional[_Iterable[_Union[TreeJob, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class WatchTreeJobRequest(_message.Message):
    __slots__ = ("job_id",)
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    def __init__(self, job_id: _Optional[str] = ...) -> None: ...

class WatchTreeJobResponse(_message.Message):
    __slots__ = ("job",)
    JOB_FIELD_NUMBER: _ClassVar[int]
    job: TreeJob
    def __init__(self, job: _Optional[_Union[TreeJob, _Mapping]] = ...) -> None: ...

class CancelTreeJobRequest(_message.Message):
    __slots__ = ("job_id",)
    JOB_ID_FIELD_NUMBER: _ClassVar[int]
    job_id: str
    def __init__(self, job_id: _Optional[str] = ...) -> None: ...

class CancelTreeJobResponse(_message.Message):
    __slots__ = ("job",)
    JOB_FIELD_NUMBER: _ClassVar[int]
    job: TreeJob
    def __init__(self, job: _Optional[_Union[TreeJob, _Mapping]] = ...) -> None: ...
