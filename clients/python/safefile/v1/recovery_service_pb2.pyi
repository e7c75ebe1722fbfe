import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.rpc import status_pb2 as _status_pb2
from safefile.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OverwritePolicy(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OVERWRITE_POLICY_UNSPECIFIED: _ClassVar[OverwritePolicy]
    OVERWRITE_POLICY_ALWAYS: _ClassVar[OverwritePolicy]
    OVERWRITE_POLICY_NEVER: _ClassVar[OverwritePolicy]
    OVERWRITE_POLICY_IF_CHANGED: _ClassVar[OverwritePolicy]
    OVERWRITE_POLICY_IF_NEWER: _ClassVar[OverwritePolicy]

class RestoreState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESTORE_STATE_UNSPECIFIED: _ClassVar[RestoreState]
    RESTORE_STATE_PENDING: _ClassVar[RestoreState]
    RESTORE_STATE_RUNNING: _ClassVar[RestoreState]
    RESTORE_STATE_SUCCEEDED: _ClassVar[RestoreState]
    RESTORE_STATE_PARTIALLY_FAILED: _ClassVar[RestoreState]
    RESTORE_STATE_FAILED: _ClassVar[RestoreState]
    RESTORE_STATE_CANCELLED: _ClassVar[RestoreState]

class RestoreAction(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESTORE_ACTION_UNSPECIFIED: _ClassVar[RestoreAction]
    RESTORE_ACTION_RESTORED: _ClassVar[RestoreAction]
    RESTORE_ACTION_UNCHANGED: _ClassVar[RestoreAction]
    RESTORE_ACTION_KEPT: _ClassVar[RestoreAction]
    RESTORE_ACTION_DELETED: _ClassVar[RestoreAction]
    RESTORE_ACTION_FAILED: _ClassVar[RestoreAction]
    RESTORE_ACTION_LEFT: _ClassVar[RestoreAction]

class VerifyProblem(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    VERIFY_PROBLEM_UNSPECIFIED: _ClassVar[VerifyProblem]
    VERIFY_PROBLEM_CORRUPT: _ClassVar[VerifyProblem]
    VERIFY_PROBLEM_MISSING: _ClassVar[VerifyProblem]
    VERIFY_PROBLEM_LIVE_DIFFERS: _ClassVar[VerifyProblem]

class RemainingReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REMAINING_REASON_UNSPECIFIED: _ClassVar[RemainingReason]
    REMAINING_REASON_NEWEST: _ClassVar[RemainingReason]
    REMAINING_REASON_PINNED: _ClassVar[RemainingReason]
    REMAINING_REASON_HELD: _ClassVar[RemainingReason]
    REMAINING_REASON_IN_USE: _ClassVar[RemainingReason]
    REMAINING_REASON_SAME_CONTENT: _ClassVar[RemainingReason]
    REMAINING_REASON_SHARED_BYTES: _ClassVar[RemainingReason]
    REMAINING_REASON_SNAPSHOT: _ClassVar[RemainingReason]

class RemainingFileState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REMAINING_FILE_STATE_UNSPECIFIED: _ClassVar[RemainingFileState]
    REMAINING_FILE_STATE_MISSING: _ClassVar[RemainingFileState]
    REMAINING_FILE_STATE_RUINED: _ClassVar[RemainingFileState]
    REMAINING_FILE_STATE_IN_DOUBT: _ClassVar[RemainingFileState]
OVERWRITE_POLICY_UNSPECIFIED: OverwritePolicy
OVERWRITE_POLICY_ALWAYS: OverwritePolicy
OVERWRITE_POLICY_NEVER: OverwritePolicy
OVERWRITE_POLICY_IF_CHANGED: OverwritePolicy
OVERWRITE_POLICY_IF_NEWER: OverwritePolicy
RESTORE_STATE_UNSPECIFIED: RestoreState
RESTORE_STATE_PENDING: RestoreState
RESTORE_STATE_RUNNING: RestoreState
RESTORE_STATE_SUCCEEDED: RestoreState
RESTORE_STATE_PARTIALLY_FAILED: RestoreState
RESTORE_STATE_FAILED: RestoreState
RESTORE_STATE_CANCELLED: RestoreState
RESTORE_ACTION_UNSPECIFIED: RestoreAction
RESTORE_ACTION_RESTORED: RestoreAction
RESTORE_ACTION_UNCHANGED: RestoreAction
RESTORE_ACTION_KEPT: RestoreAction
RESTORE_ACTION_DELETED: RestoreAction
RESTORE_ACTION_FAILED: RestoreAction
RESTORE_ACTION_LEFT: RestoreAction
VERIFY_PROBLEM_UNSPECIFIED: VerifyProblem
VERIFY_PROBLEM_CORRUPT: VerifyProblem
VERIFY_PROBLEM_MISSING: VerifyProblem
VERIFY_PROBLEM_LIVE_DIFFERS: VerifyProblem
REMAINING_REASON_UNSPECIFIED: RemainingReason
REMAINING_REASON_NEWEST: RemainingReason
REMAINING_REASON_PINNED: RemainingReason
REMAINING_REASON_HELD: RemainingReason
REMAINING_REASON_IN_USE: RemainingReason
REMAINING_REASON_SAME_CONTENT: RemainingReason
REMAINING_REASON_SHARED_BYTES: RemainingReason
REMAINING_REASON_SNAPSHOT: RemainingReason
REMAINING_FILE_STATE_UNSPECIFIED: RemainingFileState
REMAINING_FILE_STATE_MISSING: RemainingFileState
REMAINING_FILE_STATE_RUINED: RemainingFileState
REMAINING_FILE_STATE_IN_DOUBT: RemainingFileState

class ListRevisionsRequest(_message.Message):
    __slots__ = ("volume", "path", "page_size", "page_token", "tree", "follow")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TREE_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    page_size: int
    page_token: str
    tree: bool
    follow: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., tree: _Optional[bool] = ..., follow: _Optional[bool] = ...) -> None: ...

class ListRevisionsResponse(_message.Message):
    __slots__ = ("revisions", "next_page_token", "followed")
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FOLLOWED_FIELD_NUMBER: _ClassVar[int]
    revisions: _containers.RepeatedCompositeFieldContainer[_common_pb2.Revision]
    next_page_token: str
    followed: bool
    def __init__(self, revisions: _Optional[_Iterable[_Union[_common_pb2.Revision, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., followed: _Optional[bool] = ...) -> None: ...

class GetRevisionRequest(_message.Message):
    __slots__ = ("volume", "path", "revision")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    revision: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...

class GetRevisionResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: _common_pb2.Revision
    def __init__(self, revision: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ...) -> None: ...

class ReadRevisionRequest(_message.Message):
    __slots__ = ("volume", "path", "revision", "offset", "limit")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    revision: int
    offset: int
    limit: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ..., offset: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class ReadRevisionResponse(_message.Message):
    __slots__ = ("header", "chunk", "trailer")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    TRAILER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ContentHeader
    chunk: _common_pb2.ContentChunk
    trailer: _common_pb2.ContentTrailer
    def __init__(self, header: _Optional[_Union[_common_pb2.ContentHeader, _Mapping]] = ..., chunk: _Optional[_Union[_common_pb2.ContentChunk, _Mapping]] = ..., trailer: _Optional[_Union[_common_pb2.ContentTrailer, _Mapping]] = ...) -> None: ...

class DiffRevisionsRequest(_message.Message):
    __slots__ = ("volume", "path", "base_revision", "target_revision", "context_lines", "base_path")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    BASE_REVISION_FIELD_NUMBER: _ClassVar[int]
    TARGET_REVISION_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_LINES_FIELD_NUMBER: _ClassVar[int]
    BASE_PATH_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    base_revision: int
    target_revision: int
    context_lines: int
    base_path: str
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., base_revision: _Optional[int] = ..., target_revision: _Optional[int] = ..., context_lines: _Optional[int] = ..., base_path: _Optional[str] = ...) -> None: ...

class DiffRevisionsResponse(_message.Message):
    __slots__ = ("base", "target", "identical", "binary", "diff", "truncated", "note")
    BASE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    IDENTICAL_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    DIFF_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    base: _common_pb2.Revision
    target: _common_pb2.Revision
    identical: bool
    binary: bool
    diff: str
    truncated: bool
    note: str
    def __init__(self, base: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ..., target: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ..., identical: _Optional[bool] = ..., binary: _Optional[bool] = ..., diff: _Optional[str] = ..., truncated: _Optional[bool] = ..., note: _Optional[str] = ...) -> None: ...

class RollbackFileRequest(_message.Message):
    __slots__ = ("volume", "path", "options", "revision", "keep_times")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    KEEP_TIMES_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    options: _common_pb2.MutationOptions
    revision: int
    keep_times: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., options: _Optional[_Union[_common_pb2.MutationOptions, _Mapping]] = ..., revision: _Optional[int] = ..., keep_times: _Optional[bool] = ...) -> None: ...

class RollbackFileResponse(_message.Message):
    __slots__ = ("result",)
    RESULT_FIELD_NUMBER: _ClassVar[int]
    result: _common_pb2.MutationResult
    def __init__(self, result: _Optional[_Union[_common_pb2.MutationResult, _Mapping]] = ...) -> None: ...

class UndeleteFileRequest(_message.Message):
    __slots__ = ("volume", "path", "options", "revision")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    options: _common_pb2.MutationOptions
    revision: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., options: _Optional[_Union[_common_pb2.MutationOptions, _Mapping]] = ..., revision: _Optional[int] = ...) -> None: ...

class UndeleteFileResponse(_message.Message):
    __slots__ = ("result",)
    RESULT_FIELD_NUMBER: _ClassVar[int]
    result: _common_pb2.MutationResult
    def __init__(self, result: _Optional[_Union[_common_pb2.MutationResult, _Mapping]] = ...) -> None: ...

class PinRevisionRequest(_message.Message):
    __slots__ = ("volume", "path", "options", "revision", "pinned")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    OPTIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    options: _common_pb2.MutationOptions
    revision: int
    pinned: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., options: _Optional[_Union[_common_pb2.MutationOptions, _Mapping]] = ..., revision: _Optional[int] = ..., pinned: _Optional[bool] = ...) -> None: ...

class PinRevisionResponse(_message.Message):
    __slots__ = ("revision", "operation_id", "request_id", "trace_id")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    revision: _common_pb2.Revision
    operation_id: str
    request_id: str
    trace_id: str
    def __init__(self, revision: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ..., operation_id: _Optional[str] = ..., request_id: _Optional[str] = ..., trace_id: _Optional[str] = ...) -> None: ...

class UndoSelector(_message.Message):
    __slots__ = ("restore_id", "operation_id", "labels", "since_time", "last_only", "identity", "until_time")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    SINCE_TIME_FIELD_NUMBER: _ClassVar[int]
    LAST_ONLY_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    UNTIL_TIME_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    operation_id: str
    labels: _containers.ScalarMap[str, str]
    since_time: _timestamp_pb2.Timestamp
    last_only: bool
    identity: str
    until_time: _timestamp_pb2.Timestamp
    def __init__(self, restore_id: _Optional[str] = ..., operation_id: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., since_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_only: _Optional[bool] = ..., identity: _Optional[str] = ..., until_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class StartRestoreRequest(_message.Message):
    __slots__ = ("volume", "path", "tree", "tree_if_directory", "as_of_time", "as_of_operation", "undo", "plan_id", "as_of_snapshot", "finish_id", "undelete", "overwrite_policy", "include", "exclude", "delete_extra", "target_path", "dry_run", "request_id", "priority", "labels", "keep_times", "allow_writers", "lock_id", "fencing_lock_ids", "releasable_lock_ids", "umask", "make_room", "unsaved_paths", "rescue")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    TREE_FIELD_NUMBER: _ClassVar[int]
    TREE_IF_DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    AS_OF_TIME_FIELD_NUMBER: _ClassVar[int]
    AS_OF_OPERATION_FIELD_NUMBER: _ClassVar[int]
    UNDO_FIELD_NUMBER: _ClassVar[int]
    PLAN_ID_FIELD_NUMBER: _ClassVar[int]
    AS_OF_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    FINISH_ID_FIELD_NUMBER: _ClassVar[int]
    UNDELETE_FIELD_NUMBER: _ClassVar[int]
    OVERWRITE_POLICY_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    DELETE_EXTRA_FIELD_NUMBER: _ClassVar[int]
    TARGET_PATH_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    KEEP_TIMES_FIELD_NUMBER: _ClassVar[int]
    ALLOW_WRITERS_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    FENCING_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    RELEASABLE_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    UMASK_FIELD_NUMBER: _ClassVar[int]
    MAKE_ROOM_FIELD_NUMBER: _ClassVar[int]
    UNSAVED_PATHS_FIELD_NUMBER: _ClassVar[int]
    RESCUE_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    tree: bool
    tree_if_directory: bool
    as_of_time: _timestamp_pb2.Timestamp
    as_of_operation: str
    undo: UndoSelector
    plan_id: str
    as_of_snapshot: str
    finish_id: str
    undelete: bool
    overwrite_policy: OverwritePolicy
    include: _containers.RepeatedScalarFieldContainer[str]
    exclude: _containers.RepeatedScalarFieldContainer[str]
    delete_extra: bool
    target_path: str
    dry_run: bool
    request_id: str
    priority: int
    labels: _containers.ScalarMap[str, str]
    keep_times: bool
    allow_writers: bool
    lock_id: str
    fencing_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    releasable_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    umask: int
    make_room: bool
    unsaved_paths: _containers.RepeatedScalarFieldContainer[str]
    rescue: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., tree: _Optional[bool] = ..., tree_if_directory: _Optional[bool] = ..., as_of_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., as_of_operation: _Optional[str] = ..., undo: _Optional[_Union[UndoSelector, _Mapping]] = ..., plan_id: _Optional[str] = ..., as_of_snapshot: _Optional[str] = ..., finish_id: _Optional[str] = ..., undelete: _Optional[bool] = ..., overwrite_policy: _Optional[_Union[OverwritePolicy, str]] = ..., include: _Optional[_Iterable[str]] = ..., exclude: _Optional[_Iterable[str]] = ..., delete_extra: _Optional[bool] = ..., target_path: _Optional[str] = ..., dry_run: _Optional[bool] = ..., request_id: _Optional[str] = ..., priority: _Optional[int] = ..., labels: _Optional[_Mapping[str, str]] = ..., keep_times: _Optional[bool] = ..., allow_writers: _Optional[bool] = ..., lock_id: _Optional[str] = ..., fencing_lock_ids: _Optional[_Iterable[str]] = ..., releasable_lock_ids: _Optional[_Iterable[str]] = ..., umask: _Optional[int] = ..., make_room: _Optional[bool] = ..., unsaved_paths: _Optional[_Iterable[str]] = ..., rescue: _Optional[bool] = ...) -> None: ...

class StartRestoreResponse(_message.Message):
    __slots__ = ("restore_id", "restore", "request_id", "trace_id")
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    restore: Restore
    request_id: str
    trace_id: str
    def __init__(self, restore_id: _Optional[str] = ..., restore: _Optional[_Union[Restore, _Mapping]] = ..., request_id: _Optional[str] = ..., trace_id: _Optional[str] = ...) -> None: ...

class RestoreProgress(_message.Message):
    __slots__ = ("state", "files_total", "files_done", "files_restored", "files_replaced", "files_skipped", "files_deleted", "files_failed", "bytes_total", "bytes_done", "current_path", "waiting_for_lock", "queued", "counting", "files_left", "files_partial", "files_examined", "files_per_second", "bytes_per_second", "remaining_duration", "owners_not_kept", "attributes_not_kept", "modes_widened", "entries_narrowed", "times_not_kept", "files_extra", "extra_paths", "point_note", "files_unsteady", "hard_links_not_kept", "directory_times_not_kept", "undated_paths", "complete", "incomplete_error", "files_processed", "bytes_processed", "room", "contents_dropped", "bytes_dropped", "dropped", "files_possible_work")
    STATE_FIELD_NUMBER: _ClassVar[int]
    FILES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    FILES_DONE_FIELD_NUMBER: _ClassVar[int]
    FILES_RESTORED_FIELD_NUMBER: _ClassVar[int]
    FILES_REPLACED_FIELD_NUMBER: _ClassVar[int]
    FILES_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    FILES_DELETED_FIELD_NUMBER: _ClassVar[int]
    FILES_FAILED_FIELD_NUMBER: _ClassVar[int]
    BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    BYTES_DONE_FIELD_NUMBER: _ClassVar[int]
    CURRENT_PATH_FIELD_NUMBER: _ClassVar[int]
    WAITING_FOR_LOCK_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    FILES_LEFT_FIELD_NUMBER: _ClassVar[int]
    FILES_PARTIAL_FIELD_NUMBER: _ClassVar[int]
    FILES_EXAMINED_FIELD_NUMBER: _ClassVar[int]
    FILES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    REMAINING_DURATION_FIELD_NUMBER: _ClassVar[int]
    OWNERS_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    MODES_WIDENED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_NARROWED_FIELD_NUMBER: _ClassVar[int]
    TIMES_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    FILES_EXTRA_FIELD_NUMBER: _ClassVar[int]
    EXTRA_PATHS_FIELD_NUMBER: _ClassVar[int]
    POINT_NOTE_FIELD_NUMBER: _ClassVar[int]
    FILES_UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    HARD_LINKS_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_TIMES_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    UNDATED_PATHS_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_ERROR_FIELD_NUMBER: _ClassVar[int]
    FILES_PROCESSED_FIELD_NUMBER: _ClassVar[int]
    BYTES_PROCESSED_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    CONTENTS_DROPPED_FIELD_NUMBER: _ClassVar[int]
    BYTES_DROPPED_FIELD_NUMBER: _ClassVar[int]
    DROPPED_FIELD_NUMBER: _ClassVar[int]
    FILES_POSSIBLE_WORK_FIELD_NUMBER: _ClassVar[int]
    state: RestoreState
    files_total: int
    files_done: int
    files_restored: int
    files_replaced: int
    files_skipped: int
    files_deleted: int
    files_failed: int
    bytes_total: int
    bytes_done: int
    current_path: str
    waiting_for_lock: bool
    queued: bool
    counting: bool
    files_left: int
    files_partial: int
    files_examined: int
    files_per_second: float
    bytes_per_second: float
    remaining_duration: _duration_pb2.Duration
    owners_not_kept: int
    attributes_not_kept: int
    modes_widened: int
    entries_narrowed: int
    times_not_kept: int
    files_extra: int
    extra_paths: _containers.RepeatedScalarFieldContainer[str]
    point_note: str
    files_unsteady: int
    hard_links_not_kept: int
    directory_times_not_kept: int
    undated_paths: _containers.RepeatedScalarFieldContainer[str]
    complete: bool
    incomplete_error: _status_pb2.Status
    files_processed: int
    bytes_processed: int
    room: RestoreRoom
    contents_dropped: int
    bytes_dropped: int
    dropped: _containers.RepeatedCompositeFieldContainer[DroppedContent]
    files_possible_work: int
    def __init__(self, state: _Optional[_Union[RestoreState, str]] = ..., files_total: _Optional[int] = ..., files_done: _Optional[int] = ..., files_restored: _Optional[int] = ..., files_replaced: _Optional[int] = ..., files_skipped: _Optional[int] = ..., files_deleted: _Optional[int] = ..., files_failed: _Optional[int] = ..., bytes_total: _Optional[int] = ..., bytes_done: _Optional[int] = ..., current_path: _Optional[str] = ..., waiting_for_lock: _Optional[bool] = ..., queued: _Optional[bool] = ..., counting: _Optional[bool] = ..., files_left: _Optional[int] = ..., files_partial: _Optional[int] = ..., files_examined: _Optional[int] = ..., files_per_second: _Optional[float] = ..., bytes_per_second: _Optional[float] = ..., remaining_duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., owners_not_kept: _Optional[int] = ..., attributes_not_kept: _Optional[int] = ..., modes_widened: _Optional[int] = ..., entries_narrowed: _Optional[int] = ..., times_not_kept: _Optional[int] = ..., files_extra: _Optional[int] = ..., extra_paths: _Optional[_Iterable[str]] = ..., point_note: _Optional[str] = ..., files_unsteady: _Optional[int] = ..., hard_links_not_kept: _Optional[int] = ..., directory_times_not_kept: _Optional[int] = ..., undated_paths: _Optional[_Iterable[str]] = ..., complete: _Optional[bool] = ..., incomplete_error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., files_processed: _Optional[int] = ..., bytes_processed: _Optional[int] = ..., room: _Optional[_Union[RestoreRoom, _Mapping]] = ..., contents_dropped: _Optional[int] = ..., bytes_dropped: _Optional[int] = ..., dropped: _Optional[_Iterable[_Union[DroppedContent, _Mapping]]] = ..., files_possible_work: _Optional[int] = ...) -> None: ...

class RestoreRoom(_message.Message):
    __slots__ = ("needed_bytes", "free_bytes", "kept_bytes", "fits")
    NEEDED_BYTES_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    KEPT_BYTES_FIELD_NUMBER: _ClassVar[int]
    FITS_FIELD_NUMBER: _ClassVar[int]
    needed_bytes: int
    free_bytes: int
    kept_bytes: int
    fits: bool
    def __init__(self, needed_bytes: _Optional[int] = ..., free_bytes: _Optional[int] = ..., kept_bytes: _Optional[int] = ..., fits: _Optional[bool] = ...) -> None: ...

class DroppedContent(_message.Message):
    __slots__ = ("path", "revision", "size_bytes", "damaged", "etag")
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    path: str
    revision: int
    size_bytes: int
    damaged: bool
    etag: str
    def __init__(self, path: _Optional[str] = ..., revision: _Optional[int] = ..., size_bytes: _Optional[int] = ..., damaged: _Optional[bool] = ..., etag: _Optional[str] = ...) -> None: ...

class RestoreItem(_message.Message):
    __slots__ = ("path", "action", "replaces", "revision", "source_revision", "size_bytes", "error", "type", "note", "narrowed", "opened", "partial", "may_be_work", "unsteady")
    PATH_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    REPLACES_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SOURCE_REVISION_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    NARROWED_FIELD_NUMBER: _ClassVar[int]
    OPENED_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    MAY_BE_WORK_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    path: str
    action: RestoreAction
    replaces: bool
    revision: int
    source_revision: int
    size_bytes: int
    error: _status_pb2.Status
    type: _common_pb2.FileType
    note: str
    narrowed: bool
    opened: bool
    partial: bool
    may_be_work: bool
    unsteady: bool
    def __init__(self, path: _Optional[str] = ..., action: _Optional[_Union[RestoreAction, str]] = ..., replaces: _Optional[bool] = ..., revision: _Optional[int] = ..., source_revision: _Optional[int] = ..., size_bytes: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., type: _Optional[_Union[_common_pb2.FileType, str]] = ..., note: _Optional[str] = ..., narrowed: _Optional[bool] = ..., opened: _Optional[bool] = ..., partial: _Optional[bool] = ..., may_be_work: _Optional[bool] = ..., unsteady: _Optional[bool] = ...) -> None: ...

class Restore(_message.Message):
    __slots__ = ("restore_id", "request", "progress", "failures", "error", "create_time", "end_time", "incarnation", "trace_id", "identity", "applied_restore_id", "finishable", "finishing_restore_id", "takeovers", "warnings")
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    APPLIED_RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    FINISHABLE_FIELD_NUMBER: _ClassVar[int]
    FINISHING_RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    TAKEOVERS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    request: StartRestoreRequest
    progress: RestoreProgress
    failures: _containers.RepeatedCompositeFieldContainer[RestoreItem]
    error: _status_pb2.Status
    create_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    incarnation: str
    trace_id: str
    identity: str
    applied_restore_id: str
    finishable: bool
    finishing_restore_id: str
    takeovers: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, restore_id: _Optional[str] = ..., request: _Optional[_Union[StartRestoreRequest, _Mapping]] = ..., progress: _Optional[_Union[RestoreProgress, _Mapping]] = ..., failures: _Optional[_Iterable[_Union[RestoreItem, _Mapping]]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., incarnation: _Optional[str] = ..., trace_id: _Optional[str] = ..., identity: _Optional[str] = ..., applied_restore_id: _Optional[str] = ..., finishable: _Optional[bool] = ..., finishing_restore_id: _Optional[str] = ..., takeovers: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class GetRestoreRequest(_message.Message):
    __slots__ = ("restore_id",)
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    def __init__(self, restore_id: _Optional[str] = ...) -> None: ...

class GetRestoreResponse(_message.Message):
    __slots__ = ("restore",)
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    restore: Restore
    def __init__(self, restore: _Optional[_Union[Restore, _Mapping]] = ...) -> None: ...

class ListRestoresRequest(_message.Message):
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

class ListRestoresResponse(_message.Message):
    __slots__ = ("restores", "next_page_token")
    RESTORES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    restores: _containers.RepeatedCompositeFieldContainer[Restore]
    next_page_token: str
    def __init__(self, restores: _Optional[_Iterable[_Union[Restore, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class WatchRestoreRequest(_message.Message):
    __slots__ = ("restore_id", "cursor", "notable_only")
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    NOTABLE_ONLY_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    cursor: str
    notable_only: bool
    def __init__(self, restore_id: _Optional[str] = ..., cursor: _Optional[str] = ..., notable_only: _Optional[bool] = ...) -> None: ...

class WatchRestoreResponse(_message.Message):
    __slots__ = ("cursor", "progress", "item")
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    progress: RestoreProgress
    item: RestoreItem
    def __init__(self, cursor: _Optional[str] = ..., progress: _Optional[_Union[RestoreProgress, _Mapping]] = ..., item: _Optional[_Union[RestoreItem, _Mapping]] = ...) -> None: ...

class CancelRestoreRequest(_message.Message):
    __slots__ = ("restore_id",)
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    def __init__(self, restore_id: _Optional[str] = ...) -> None: ...

class CancelRestoreResponse(_message.Message):
    __slots__ = ("restore",)
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    restore: Restore
    def __init__(self, restore: _Optional[_Union[Restore, _Mapping]] = ...) -> None: ...

class VerifyStoreRequest(_message.Message):
    __slots__ = ("volume", "path", "dry_run", "resume", "bytes_per_second")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    dry_run: bool
    resume: bool
    bytes_per_second: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., dry_run: _Optional[bool] = ..., resume: _Optional[bool] = ..., bytes_per_second: _Optional[int] = ...) -> None: ...

class VerifyProgress(_message.Message):
    __slots__ = ("bytes_done", "bytes_total", "revisions_done")
    BYTES_DONE_FIELD_NUMBER: _ClassVar[int]
    BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_DONE_FIELD_NUMBER: _ClassVar[int]
    bytes_done: int
    bytes_total: int
    revisions_done: int
    def __init__(self, bytes_done: _Optional[int] = ..., bytes_total: _Optional[int] = ..., revisions_done: _Optional[int] = ...) -> None: ...

class VerifyFinding(_message.Message):
    __slots__ = ("problem", "path", "revision", "store_name", "offset", "message", "repaired")
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    STORE_NAME_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    REPAIRED_FIELD_NUMBER: _ClassVar[int]
    problem: VerifyProblem
    path: str
    revision: int
    store_name: str
    offset: int
    message: str
    repaired: bool
    def __init__(self, problem: _Optional[_Union[VerifyProblem, str]] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ..., store_name: _Optional[str] = ..., offset: _Optional[int] = ..., message: _Optional[str] = ..., repaired: _Optional[bool] = ...) -> None: ...

class VerifySummary(_message.Message):
    __slots__ = ("bytes", "revisions", "findings", "duration", "repaired", "damaged", "resumed")
    BYTES_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    REPAIRED_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    RESUMED_FIELD_NUMBER: _ClassVar[int]
    bytes: int
    revisions: int
    findings: int
    duration: _duration_pb2.Duration
    repaired: int
    damaged: int
    resumed: bool
    def __init__(self, bytes: _Optional[int] = ..., revisions: _Optional[int] = ..., findings: _Optional[int] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., repaired: _Optional[int] = ..., damaged: _Optional[int] = ..., resumed: _Optional[bool] = ...) -> None: ...

class VerifyStoreResponse(_message.Message):
    __slots__ = ("progress", "finding", "summary")
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    FINDING_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    progress: VerifyProgress
    finding: VerifyFinding
    summary: VerifySummary
    def __init__(self, progress: _Optional[_Union[VerifyProgress, _Mapping]] = ..., finding: _Optional[_Union[VerifyFinding, _Mapping]] = ..., summary: _Optional[_Union[VerifySummary, _Mapping]] = ...) -> None: ...

class ApplyRetentionRequest(_message.Message):
    __slots__ = ("volume", "path", "dry_run", "request_id", "policies", "trust_clock")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    TRUST_CLOCK_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    dry_run: bool
    request_id: str
    policies: _containers.RepeatedCompositeFieldContainer[RetentionPolicy]
    trust_clock: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., dry_run: _Optional[bool] = ..., request_id: _Optional[str] = ..., policies: _Optional[_Iterable[_Union[RetentionPolicy, _Mapping]]] = ..., trust_clock: _Optional[bool] = ...) -> None: ...

class RevisionRange(_message.Message):
    __slots__ = ("path", "first_revision", "last_revision", "size_bytes", "forgotten")
    PATH_FIELD_NUMBER: _ClassVar[int]
    FIRST_REVISION_FIELD_NUMBER: _ClassVar[int]
    LAST_REVISION_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    FORGOTTEN_FIELD_NUMBER: _ClassVar[int]
    path: str
    first_revision: int
    last_revision: int
    size_bytes: int
    forgotten: bool
    def __init__(self, path: _Optional[str] = ..., first_revision: _Optional[int] = ..., last_revision: _Optional[int] = ..., size_bytes: _Optional[int] = ..., forgotten: _Optional[bool] = ...) -> None: ...

class ApplyRetentionResponse(_message.Message):
    __slots__ = ("revisions_seen", "revisions_removed", "bytes_freed", "duration", "request_id", "bytes_removed", "removed", "truncated", "held_back", "paths_forgotten", "incomplete", "parts", "warnings")
    REVISIONS_SEEN_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    BYTES_FREED_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    BYTES_REMOVED_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    HELD_BACK_FIELD_NUMBER: _ClassVar[int]
    PATHS_FORGOTTEN_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    revisions_seen: int
    revisions_removed: int
    bytes_freed: int
    duration: _duration_pb2.Duration
    request_id: str
    bytes_removed: int
    removed: _containers.RepeatedCompositeFieldContainer[RevisionRange]
    truncated: bool
    held_back: _duration_pb2.Duration
    paths_forgotten: int
    incomplete: str
    parts: _containers.RepeatedCompositeFieldContainer[_common_pb2.HistoryPart]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revisions_seen: _Optional[int] = ..., revisions_removed: _Optional[int] = ..., bytes_freed: _Optional[int] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., request_id: _Optional[str] = ..., bytes_removed: _Optional[int] = ..., removed: _Optional[_Iterable[_Union[RevisionRange, _Mapping]]] = ..., truncated: _Optional[bool] = ..., held_back: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., paths_forgotten: _Optional[int] = ..., incomplete: _Optional[str] = ..., parts: _Optional[_Iterable[_Union[_common_pb2.HistoryPart, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class PurgeRevisionsRequest(_message.Message):
    __slots__ = ("volume", "path", "revision", "recursive", "dry_run", "keep_live", "rewrite_snapshots", "progress_id")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    RECURSIVE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    KEEP_LIVE_FIELD_NUMBER: _ClassVar[int]
    REWRITE_SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_ID_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    revision: int
    recursive: bool
    dry_run: bool
    keep_live: bool
    rewrite_snapshots: bool
    progress_id: str
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ..., recursive: _Optional[bool] = ..., dry_run: _Optional[bool] = ..., keep_live: _Optional[bool] = ..., rewrite_snapshots: _Optional[bool] = ..., progress_id: _Optional[str] = ...) -> None: ...

class RemainingRevision(_message.Message):
    __slots__ = ("path", "revision", "reason", "snapshots", "moved_out")
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    MOVED_OUT_FIELD_NUMBER: _ClassVar[int]
    path: str
    revision: int
    reason: RemainingReason
    snapshots: _containers.RepeatedScalarFieldContainer[str]
    moved_out: bool
    def __init__(self, path: _Optional[str] = ..., revision: _Optional[int] = ..., reason: _Optional[_Union[RemainingReason, str]] = ..., snapshots: _Optional[_Iterable[str]] = ..., moved_out: _Optional[bool] = ...) -> None: ...

class KeptName(_message.Message):
    __slots__ = ("place", "reason", "leave_time")
    PLACE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    LEAVE_TIME_FIELD_NUMBER: _ClassVar[int]
    place: str
    reason: str
    leave_time: _timestamp_pb2.Timestamp
    def __init__(self, place: _Optional[str] = ..., reason: _Optional[str] = ..., leave_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class PurgeRevisionsResponse(_message.Message):
    __slots__ = ("complete", "revisions_removed", "bytes_removed", "paths_forgotten", "removed", "remaining", "unreached", "warnings", "truncated", "mirror_leave_time", "edited_snapshots", "jobs_edited", "kept_names")
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    BYTES_REMOVED_FIELD_NUMBER: _ClassVar[int]
    PATHS_FORGOTTEN_FIELD_NUMBER: _ClassVar[int]
    REMOVED_FIELD_NUMBER: _ClassVar[int]
    REMAINING_FIELD_NUMBER: _ClassVar[int]
    UNREACHED_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    MIRROR_LEAVE_TIME_FIELD_NUMBER: _ClassVar[int]
    EDITED_SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    JOBS_EDITED_FIELD_NUMBER: _ClassVar[int]
    KEPT_NAMES_FIELD_NUMBER: _ClassVar[int]
    complete: bool
    revisions_removed: int
    bytes_removed: int
    paths_forgotten: int
    removed: _containers.RepeatedCompositeFieldContainer[RevisionRange]
    remaining: _containers.RepeatedCompositeFieldContainer[RemainingRevision]
    unreached: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    truncated: bool
    mirror_leave_time: _timestamp_pb2.Timestamp
    edited_snapshots: _containers.RepeatedScalarFieldContainer[str]
    jobs_edited: int
    kept_names: _containers.RepeatedCompositeFieldContainer[KeptName]
    def __init__(self, complete: _Optional[bool] = ..., revisions_removed: _Optional[int] = ..., bytes_removed: _Optional[int] = ..., paths_forgotten: _Optional[int] = ..., removed: _Optional[_Iterable[_Union[RevisionRange, _Mapping]]] = ..., remaining: _Optional[_Iterable[_Union[RemainingRevision, _Mapping]]] = ..., unreached: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ..., truncated: _Optional[bool] = ..., mirror_leave_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., edited_snapshots: _Optional[_Iterable[str]] = ..., jobs_edited: _Optional[int] = ..., kept_names: _Optional[_Iterable[_Union[KeptName, _Mapping]]] = ...) -> None: ...

class RetentionPolicy(_message.Message):
    __slots__ = ("path", "keep_all", "keep_last", "keep_hourly", "keep_daily", "keep_weekly", "keep_monthly", "keep_yearly", "keep_within", "keep_bytes", "keep_deleted", "moved_from", "warning", "literal")
    PATH_FIELD_NUMBER: _ClassVar[int]
    KEEP_ALL_FIELD_NUMBER: _ClassVar[int]
    KEEP_LAST_FIELD_NUMBER: _ClassVar[int]
    KEEP_HOURLY_FIELD_NUMBER: _ClassVar[int]
    KEEP_DAILY_FIELD_NUMBER: _ClassVar[int]
    KEEP_WEEKLY_FIELD_NUMBER: _ClassVar[int]
    KEEP_MONTHLY_FIELD_NUMBER: _ClassVar[int]
    KEEP_YEARLY_FIELD_NUMBER: _ClassVar[int]
    KEEP_WITHIN_FIELD_NUMBER: _ClassVar[int]
    KEEP_BYTES_FIELD_NUMBER: _ClassVar[int]
    KEEP_DELETED_FIELD_NUMBER: _ClassVar[int]
    MOVED_FROM_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    LITERAL_FIELD_NUMBER: _ClassVar[int]
    path: str
    keep_all: bool
    keep_last: int
    keep_hourly: int
    keep_daily: int
    keep_weekly: int
    keep_monthly: int
    keep_yearly: int
    keep_within: _duration_pb2.Duration
    keep_bytes: int
    keep_deleted: _duration_pb2.Duration
    moved_from: str
    warning: str
    literal: bool
    def __init__(self, path: _Optional[str] = ..., keep_all: _Optional[bool] = ..., keep_last: _Optional[int] = ..., keep_hourly: _Optional[int] = ..., keep_daily: _Optional[int] = ..., keep_weekly: _Optional[int] = ..., keep_monthly: _Optional[int] = ..., keep_yearly: _Optional[int] = ..., keep_within: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep_bytes: _Optional[int] = ..., keep_deleted: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., moved_from: _Optional[str] = ..., warning: _Optional[str] = ..., literal: _Optional[bool] = ...) -> None: ...

class GetRetentionRequest(_message.Message):
    __slots__ = ("volume",)
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    def __init__(self, volume: _Optional[str] = ...) -> None: ...

class GetRetentionResponse(_message.Message):
    __slots__ = ("policies",)
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    policies: _containers.RepeatedCompositeFieldContainer[RetentionPolicy]
    def __init__(self, policies: _Optional[_Iterable[_Union[RetentionPolicy, _Mapping]]] = ...) -> None: ...

class SetRetentionRequest(_message.Message):
    __slots__ = ("volume", "policies", "remove_paths")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    REMOVE_PATHS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    policies: _containers.RepeatedCompositeFieldContainer[RetentionPolicy]
    remove_paths: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume: _Optional[str] = ..., policies: _Optional[_Iterable[_Union[RetentionPolicy, _Mapping]]] = ..., remove_paths: _Optional[_Iterable[str]] = ...) -> None: ...

class SetRetentionResponse(_message.Message):
    __slots__ = ("policies",)
    POLICIES_FIELD_NUMBER: _ClassVar[int]
    policies: _containers.RepeatedCompositeFieldContainer[RetentionPolicy]
    def __init__(self, policies: _Optional[_Iterable[_Union[RetentionPolicy, _Mapping]]] = ...) -> None: ...

class ExportTreeRequest(_message.Message):
    __slots__ = ("volume", "path", "as_of_time", "as_of_operation", "as_of_snapshot", "include", "exclude", "allow_incomplete", "skip_digests", "skip_damaged")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    AS_OF_TIME_FIELD_NUMBER: _ClassVar[int]
    AS_OF_OPERATION_FIELD_NUMBER: _ClassVar[int]
    AS_OF_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    ALLOW_INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    SKIP_DIGESTS_FIELD_NUMBER: _ClassVar[int]
    SKIP_DAMAGED_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    as_of_time: _timestamp_pb2.Timestamp
    as_of_operation: str
    as_of_snapshot: str
    include: _containers.RepeatedScalarFieldContainer[str]
    exclude: _containers.RepeatedScalarFieldContainer[str]
    allow_incomplete: bool
    skip_digests: bool
    skip_damaged: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., as_of_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., as_of_operation: _Optional[str] = ..., as_of_snapshot: _Optional[str] = ..., include: _Optional[_Iterable[str]] = ..., exclude: _Optional[_Iterable[str]] = ..., allow_incomplete: _Optional[bool] = ..., skip_digests: _Optional[bool] = ..., skip_damaged: _Optional[bool] = ...) -> None: ...

class ExportTreeResponse(_message.Message):
    __slots__ = ("header", "chunk", "trailer")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    TRAILER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ContentHeader
    chunk: _common_pb2.ContentChunk
    trailer: _common_pb2.ContentTrailer
    def __init__(self, header: _Optional[_Union[_common_pb2.ContentHeader, _Mapping]] = ..., chunk: _Optional[_Union[_common_pb2.ContentChunk, _Mapping]] = ..., trailer: _Optional[_Union[_common_pb2.ContentTrailer, _Mapping]] = ...) -> None: ...

class ImportHeader(_message.Message):
    __slots__ = ("volume", "path", "overwrite_policy", "strip_components", "keep_owners", "allow_incomplete", "dry_run", "request_id", "priority", "labels", "lock_id", "fencing_lock_ids", "releasable_lock_ids", "umask")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    OVERWRITE_POLICY_FIELD_NUMBER: _ClassVar[int]
    STRIP_COMPONENTS_FIELD_NUMBER: _ClassVar[int]
    KEEP_OWNERS_FIELD_NUMBER: _ClassVar[int]
    ALLOW_INCOMPLETE_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    FENCING_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    RELEASABLE_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    UMASK_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    overwrite_policy: OverwritePolicy
    strip_components: int
    keep_owners: bool
    allow_incomplete: bool
    dry_run: bool
    request_id: str
    priority: int
    labels: _containers.ScalarMap[str, str]
    lock_id: str
    fencing_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    releasable_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    umask: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., overwrite_policy: _Optional[_Union[OverwritePolicy, str]] = ..., strip_components: _Optional[int] = ..., keep_owners: _Optional[bool] = ..., allow_incomplete: _Optional[bool] = ..., dry_run: _Optional[bool] = ..., request_id: _Optional[str] = ..., priority: _Optional[int] = ..., labels: _Optional[_Mapping[str, str]] = ..., lock_id: _Optional[str] = ..., fencing_lock_ids: _Optional[_Iterable[str]] = ..., releasable_lock_ids: _Optional[_Iterable[str]] = ..., umask: _Optional[int] = ...) -> None: ...

class ImportTreeRequest(_message.Message):
    __slots__ = ("header", "chunk", "trailer")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    TRAILER_FIELD_NUMBER: _ClassVar[int]
    header: ImportHeader
    chunk: _common_pb2.ContentChunk
    trailer: _common_pb2.ContentTrailer
    def __init__(self, header: _Optional[_Union[ImportHeader, _Mapping]] = ..., chunk: _Optional[_Union[_common_pb2.ContentChunk, _Mapping]] = ..., trailer: _Optional[_Union[_common_pb2.ContentTrailer, _Mapping]] = ...) -> None: ...

class ImportTreeResponse(_message.Message):
    __slots__ = ("restore_id", "restore", "request_id", "warnings", "link_warnings")
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    LINK_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    restore_id: str
    restore: Restore
    request_id: str
    warnings: _containers.RepeatedScalarFieldContainer[str]
    link_warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, restore_id: _Optional[str] = ..., restore: _Optional[_Union[Restore, _Mapping]] = ..., request_id: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ..., link_warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class RebuildIndexRequest(_message.Message):
    __slots__ = ("volume",)
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    def __init__(self, volume: _Optional[str] = ...) -> None: ...

class RebuildIndexResponse(_message.Message):
    __slots__ = ("paths", "revisions", "journals", "records", "duration")
    PATHS_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    JOURNALS_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    paths: int
    revisions: int
    journals: int
    records: int
    duration: _duration_pb2.Duration
    def __init__(self, paths: _Optional[int] = ..., revisions: _Optional[int] = ..., journals: _Optional[int] = ..., records: _Optional[int] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class CloseIncidentRequest(_message.Message):
    __slots__ = ("volume", "incident_id", "dry_run", "accept_files")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    ACCEPT_FILES_FIELD_NUMBER: _ClassVar[int]
    volume: str
    incident_id: str
    dry_run: bool
    accept_files: int
    def __init__(self, volume: _Optional[str] = ..., incident_id: _Optional[str] = ..., dry_run: _Optional[bool] = ..., accept_files: _Optional[int] = ...) -> None: ...

class CloseIncidentResponse(_message.Message):
    __slots__ = ("incident", "suspects", "remains")
    INCIDENT_FIELD_NUMBER: _ClassVar[int]
    SUSPECTS_FIELD_NUMBER: _ClassVar[int]
    REMAINS_FIELD_NUMBER: _ClassVar[int]
    incident: _common_pb2.Incident
    suspects: SuspectSnapshots
    remains: AlarmRemains
    def __init__(self, incident: _Optional[_Union[_common_pb2.Incident, _Mapping]] = ..., suspects: _Optional[_Union[SuspectSnapshots, _Mapping]] = ..., remains: _Optional[_Union[AlarmRemains, _Mapping]] = ...) -> None: ...

class AlarmRemains(_message.Message):
    __slots__ = ("files_differing", "files_damaged", "complete", "expire_time", "count_time", "counting", "files", "accepted", "returned")
    FILES_DIFFERING_FIELD_NUMBER: _ClassVar[int]
    FILES_DAMAGED_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    COUNT_TIME_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    RETURNED_FIELD_NUMBER: _ClassVar[int]
    files_differing: int
    files_damaged: int
    complete: bool
    expire_time: _timestamp_pb2.Timestamp
    count_time: _timestamp_pb2.Timestamp
    counting: bool
    files: _containers.RepeatedCompositeFieldContainer[RemainingFile]
    accepted: bool
    returned: bool
    def __init__(self, files_differing: _Optional[int] = ..., files_damaged: _Optional[int] = ..., complete: _Optional[bool] = ..., expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., count_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., counting: _Optional[bool] = ..., files: _Optional[_Iterable[_Union[RemainingFile, _Mapping]]] = ..., accepted: _Optional[bool] = ..., returned: _Optional[bool] = ...) -> None: ...

class RemainingFile(_message.Message):
    __slots__ = ("path", "state")
    PATH_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    path: str
    state: RemainingFileState
    def __init__(self, path: _Optional[str] = ..., state: _Optional[_Union[RemainingFileState, str]] = ...) -> None: ...

class ListIncidentsRequest(_message.Message):
    __slots__ = ("volume", "unresolved_only", "page_size", "page_token", "alarm_id")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    UNRESOLVED_ONLY_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ALARM_ID_FIELD_NUMBER: _ClassVar[int]
    volume: str
    unresolved_only: bool
    page_size: int
    page_token: str
    alarm_id: str
    def __init__(self, volume: _Optional[str] = ..., unresolved_only: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., alarm_id: _Optional[str] = ...) -> None: ...

class ListIncidentsResponse(_message.Message):
    __slots__ = ("incidents", "next_page_token", "remains")
    INCIDENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REMAINS_FIELD_NUMBER: _ClassVar[int]
    incidents: _containers.RepeatedCompositeFieldContainer[_common_pb2.Incident]
    next_page_token: str
    remains: AlarmRemains
    def __init__(self, incidents: _Optional[_Iterable[_Union[_common_pb2.Incident, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., remains: _Optional[_Union[AlarmRemains, _Mapping]] = ...) -> None: ...

class Mirror(_message.Message):
    __slots__ = ("url", "shipper_incarnation", "complete_time", "state_time", "lag", "lag_max", "keep", "bytes_pending", "problem", "refused", "expiry_problem")
    URL_FIELD_NUMBER: _ClassVar[int]
    SHIPPER_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_TIME_FIELD_NUMBER: _ClassVar[int]
    STATE_TIME_FIELD_NUMBER: _ClassVar[int]
    LAG_FIELD_NUMBER: _ClassVar[int]
    LAG_MAX_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    BYTES_PENDING_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_PROBLEM_FIELD_NUMBER: _ClassVar[int]
    url: str
    shipper_incarnation: str
    complete_time: _timestamp_pb2.Timestamp
    state_time: _timestamp_pb2.Timestamp
    lag: _duration_pb2.Duration
    lag_max: _duration_pb2.Duration
    keep: _duration_pb2.Duration
    bytes_pending: int
    problem: str
    refused: bool
    expiry_problem: str
    def __init__(self, url: _Optional[str] = ..., shipper_incarnation: _Optional[str] = ..., complete_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., state_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., lag: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., lag_max: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., bytes_pending: _Optional[int] = ..., problem: _Optional[str] = ..., refused: _Optional[bool] = ..., expiry_problem: _Optional[str] = ...) -> None: ...

class GetMirrorRequest(_message.Message):
    __slots__ = ("volume",)
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    def __init__(self, volume: _Optional[str] = ...) -> None: ...

class GetMirrorResponse(_message.Message):
    __slots__ = ("mirror",)
    MIRROR_FIELD_NUMBER: _ClassVar[int]
    mirror: Mirror
    def __init__(self, mirror: _Optional[_Union[Mirror, _Mapping]] = ...) -> None: ...

class WaitForMirrorRequest(_message.Message):
    __slots__ = ("volume",)
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    def __init__(self, volume: _Optional[str] = ...) -> None: ...

class WaitForMirrorResponse(_message.Message):
    __slots__ = ("mirror",)
    MIRROR_FIELD_NUMBER: _ClassVar[int]
    mirror: Mirror
    def __init__(self, mirror: _Optional[_Union[Mirror, _Mapping]] = ...) -> None: ...

class VerifyMirrorRequest(_message.Message):
    __slots__ = ("volume", "all_states", "dry_run")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    ALL_STATES_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    volume: str
    all_states: bool
    dry_run: bool
    def __init__(self, volume: _Optional[str] = ..., all_states: _Optional[bool] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class VerifyMirrorResponse(_message.Message):
    __slots__ = ("progress", "finding", "summary")
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    FINDING_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    progress: MirrorCounts
    finding: MirrorFinding
    summary: MirrorCounts
    def __init__(self, progress: _Optional[_Union[MirrorCounts, _Mapping]] = ..., finding: _Optional[_Union[MirrorFinding, _Mapping]] = ..., summary: _Optional[_Union[MirrorCounts, _Mapping]] = ...) -> None: ...

class MirrorCounts(_message.Message):
    __slots__ = ("states", "files", "bytes", "bytes_total", "repaired", "damaged")
    STATES_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    REPAIRED_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FIELD_NUMBER: _ClassVar[int]
    states: int
    files: int
    bytes: int
    bytes_total: int
    repaired: int
    damaged: int
    def __init__(self, states: _Optional[int] = ..., files: _Optional[int] = ..., bytes: _Optional[int] = ..., bytes_total: _Optional[int] = ..., repaired: _Optional[int] = ..., damaged: _Optional[int] = ...) -> None: ...

class MirrorFinding(_message.Message):
    __slots__ = ("key", "missing", "repaired", "message")
    KEY_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    REPAIRED_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    key: str
    missing: bool
    repaired: bool
    message: str
    def __init__(self, key: _Optional[str] = ..., missing: _Optional[bool] = ..., repaired: _Optional[bool] = ..., message: _Optional[str] = ...) -> None: ...

class PruneMirrorRequest(_message.Message):
    __slots__ = ("volume",)
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    def __init__(self, volume: _Optional[str] = ...) -> None: ...

class PruneMirrorResponse(_message.Message):
    __slots__ = ("states_removed", "files_removed", "bytes_removed")
    STATES_REMOVED_FIELD_NUMBER: _ClassVar[int]
    FILES_REMOVED_FIELD_NUMBER: _ClassVar[int]
    BYTES_REMOVED_FIELD_NUMBER: _ClassVar[int]
    states_removed: int
    files_removed: int
    bytes_removed: int
    def __init__(self, states_removed: _Optional[int] = ..., files_removed: _Optional[int] = ..., bytes_removed: _Optional[int] = ...) -> None: ...

class SuspectSnapshots(_message.Message):
    __slots__ = ("names",)
    NAMES_FIELD_NUMBER: _ClassVar[int]
    names: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, names: _Optional[_Iterable[str]] = ...) -> None: ...
