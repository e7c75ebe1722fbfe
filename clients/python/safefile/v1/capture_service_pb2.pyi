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

class CaptureState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CAPTURE_STATE_UNSPECIFIED: _ClassVar[CaptureState]
    CAPTURE_STATE_RUNNING: _ClassVar[CaptureState]
    CAPTURE_STATE_SUCCEEDED: _ClassVar[CaptureState]
    CAPTURE_STATE_PARTIALLY_FAILED: _ClassVar[CaptureState]
    CAPTURE_STATE_FAILED: _ClassVar[CaptureState]
    CAPTURE_STATE_CANCELLED: _ClassVar[CaptureState]

class EntryState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENTRY_STATE_UNSPECIFIED: _ClassVar[EntryState]
    ENTRY_STATE_UNPROTECTED: _ClassVar[EntryState]
    ENTRY_STATE_CHANGED: _ClassVar[EntryState]
    ENTRY_STATE_DELETED: _ClassVar[EntryState]

class Protection(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PROTECTION_UNSPECIFIED: _ClassVar[Protection]
    PROTECTION_COMPLETE: _ClassVar[Protection]
    PROTECTION_FILES: _ClassVar[Protection]
    PROTECTION_PENDING: _ClassVar[Protection]
    PROTECTION_INCOMPLETE: _ClassVar[Protection]
    PROTECTION_GONE: _ClassVar[Protection]

class VerdictLevel(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    VERDICT_LEVEL_UNSPECIFIED: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_SAFE: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_NOTE: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_PENDING: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_ATTENTION: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_UNKNOWN: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_AT_RISK: _ClassVar[VerdictLevel]
    VERDICT_LEVEL_ALARM: _ClassVar[VerdictLevel]

class VerdictTopic(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    VERDICT_TOPIC_UNSPECIFIED: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_VOLUME: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_FILES: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_RESTORE: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_CLUSTER: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_CAPTURES: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_RESTORE_POINTS: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_MIRROR: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_INCIDENTS: _ClassVar[VerdictTopic]
    VERDICT_TOPIC_ALARMS: _ClassVar[VerdictTopic]
CAPTURE_STATE_UNSPECIFIED: CaptureState
CAPTURE_STATE_RUNNING: CaptureState
CAPTURE_STATE_SUCCEEDED: CaptureState
CAPTURE_STATE_PARTIALLY_FAILED: CaptureState
CAPTURE_STATE_FAILED: CaptureState
CAPTURE_STATE_CANCELLED: CaptureState
ENTRY_STATE_UNSPECIFIED: EntryState
ENTRY_STATE_UNPROTECTED: EntryState
ENTRY_STATE_CHANGED: EntryState
ENTRY_STATE_DELETED: EntryState
PROTECTION_UNSPECIFIED: Protection
PROTECTION_COMPLETE: Protection
PROTECTION_FILES: Protection
PROTECTION_PENDING: Protection
PROTECTION_INCOMPLETE: Protection
PROTECTION_GONE: Protection
VERDICT_LEVEL_UNSPECIFIED: VerdictLevel
VERDICT_LEVEL_SAFE: VerdictLevel
VERDICT_LEVEL_NOTE: VerdictLevel
VERDICT_LEVEL_PENDING: VerdictLevel
VERDICT_LEVEL_ATTENTION: VerdictLevel
VERDICT_LEVEL_UNKNOWN: VerdictLevel
VERDICT_LEVEL_AT_RISK: VerdictLevel
VERDICT_LEVEL_ALARM: VerdictLevel
VERDICT_TOPIC_UNSPECIFIED: VerdictTopic
VERDICT_TOPIC_VOLUME: VerdictTopic
VERDICT_TOPIC_FILES: VerdictTopic
VERDICT_TOPIC_RESTORE: VerdictTopic
VERDICT_TOPIC_CLUSTER: VerdictTopic
VERDICT_TOPIC_CAPTURES: VerdictTopic
VERDICT_TOPIC_RESTORE_POINTS: VerdictTopic
VERDICT_TOPIC_MIRROR: VerdictTopic
VERDICT_TOPIC_INCIDENTS: VerdictTopic
VERDICT_TOPIC_ALARMS: VerdictTopic

class StartCaptureRequest(_message.Message):
    __slots__ = ("volume", "path", "exclude", "request_id", "labels")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    request_id: str
    labels: _containers.ScalarMap[str, str]
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., request_id: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class StartCaptureResponse(_message.Message):
    __slots__ = ("capture",)
    CAPTURE_FIELD_NUMBER: _ClassVar[int]
    capture: Capture
    def __init__(self, capture: _Optional[_Union[Capture, _Mapping]] = ...) -> None: ...

class CaptureProgress(_message.Message):
    __slots__ = ("state", "counting", "queued", "entries_examined", "entries_total", "entries_done", "bytes_total", "bytes_done", "entries_new", "entries_changed", "entries_deleted", "entries_failed", "entries_skipped", "room", "entries_unsteady", "complete", "incomplete_error")
    STATE_FIELD_NUMBER: _ClassVar[int]
    COUNTING_FIELD_NUMBER: _ClassVar[int]
    QUEUED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_EXAMINED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_DONE_FIELD_NUMBER: _ClassVar[int]
    BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    BYTES_DONE_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_NEW_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_CHANGED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_DELETED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FAILED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    INCOMPLETE_ERROR_FIELD_NUMBER: _ClassVar[int]
    state: CaptureState
    counting: bool
    queued: bool
    entries_examined: int
    entries_total: int
    entries_done: int
    bytes_total: int
    bytes_done: int
    entries_new: int
    entries_changed: int
    entries_deleted: int
    entries_failed: int
    entries_skipped: int
    room: CaptureRoom
    entries_unsteady: int
    complete: bool
    incomplete_error: _status_pb2.Status
    def __init__(self, state: _Optional[_Union[CaptureState, str]] = ..., counting: _Optional[bool] = ..., queued: _Optional[bool] = ..., entries_examined: _Optional[int] = ..., entries_total: _Optional[int] = ..., entries_done: _Optional[int] = ..., bytes_total: _Optional[int] = ..., bytes_done: _Optional[int] = ..., entries_new: _Optional[int] = ..., entries_changed: _Optional[int] = ..., entries_deleted: _Optional[int] = ..., entries_failed: _Optional[int] = ..., entries_skipped: _Optional[int] = ..., room: _Optional[_Union[CaptureRoom, _Mapping]] = ..., entries_unsteady: _Optional[int] = ..., complete: _Optional[bool] = ..., incomplete_error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...

class CaptureRoom(_message.Message):
    __slots__ = ("needed_bytes", "free_bytes")
    NEEDED_BYTES_FIELD_NUMBER: _ClassVar[int]
    FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
    needed_bytes: int
    free_bytes: int
    def __init__(self, needed_bytes: _Optional[int] = ..., free_bytes: _Optional[int] = ...) -> None: ...

class CaptureProblem(_message.Message):
    __slots__ = ("path", "name", "reason", "skipped")
    PATH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    path: str
    name: bytes
    reason: str
    skipped: bool
    def __init__(self, path: _Optional[str] = ..., name: _Optional[bytes] = ..., reason: _Optional[str] = ..., skipped: _Optional[bool] = ...) -> None: ...

class Capture(_message.Message):
    __slots__ = ("capture_id", "request", "progress", "problems", "error", "create_time", "end_time", "incarnation", "trace_id", "identity", "takeovers", "scheduled", "unsteady_paths", "exclude_warnings")
    CAPTURE_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    TAKEOVERS_FIELD_NUMBER: _ClassVar[int]
    SCHEDULED_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_PATHS_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    capture_id: str
    request: StartCaptureRequest
    progress: CaptureProgress
    problems: _containers.RepeatedCompositeFieldContainer[CaptureProblem]
    error: _status_pb2.Status
    create_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    incarnation: str
    trace_id: str
    identity: str
    takeovers: int
    scheduled: bool
    unsteady_paths: _containers.RepeatedScalarFieldContainer[str]
    exclude_warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, capture_id: _Optional[str] = ..., request: _Optional[_Union[StartCaptureRequest, _Mapping]] = ..., progress: _Optional[_Union[CaptureProgress, _Mapping]] = ..., problems: _Optional[_Iterable[_Union[CaptureProblem, _Mapping]]] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., incarnation: _Optional[str] = ..., trace_id: _Optional[str] = ..., identity: _Optional[str] = ..., takeovers: _Optional[int] = ..., scheduled: _Optional[bool] = ..., unsteady_paths: _Optional[_Iterable[str]] = ..., exclude_warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class GetCaptureRequest(_message.Message):
    __slots__ = ("capture_id",)
    CAPTURE_ID_FIELD_NUMBER: _ClassVar[int]
    capture_id: str
    def __init__(self, capture_id: _Optional[str] = ...) -> None: ...

class GetCaptureResponse(_message.Message):
    __slots__ = ("capture",)
    CAPTURE_FIELD_NUMBER: _ClassVar[int]
    capture: Capture
    def __init__(self, capture: _Optional[_Union[Capture, _Mapping]] = ...) -> None: ...

class ListCapturesRequest(_message.Message):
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

class ListCapturesResponse(_message.Message):
    __slots__ = ("captures", "next_page_token")
    CAPTURES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    captures: _containers.RepeatedCompositeFieldContainer[Capture]
    next_page_token: str
    def __init__(self, captures: _Optional[_Iterable[_Union[Capture, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class WatchCaptureRequest(_message.Message):
    __slots__ = ("capture_id",)
    CAPTURE_ID_FIELD_NUMBER: _ClassVar[int]
    capture_id: str
    def __init__(self, capture_id: _Optional[str] = ...) -> None: ...

class WatchCaptureResponse(_message.Message):
    __slots__ = ("capture",)
    CAPTURE_FIELD_NUMBER: _ClassVar[int]
    capture: Capture
    def __init__(self, capture: _Optional[_Union[Capture, _Mapping]] = ...) -> None: ...

class CancelCaptureRequest(_message.Message):
    __slots__ = ("capture_id",)
    CAPTURE_ID_FIELD_NUMBER: _ClassVar[int]
    capture_id: str
    def __init__(self, capture_id: _Optional[str] = ...) -> None: ...

class CancelCaptureResponse(_message.Message):
    __slots__ = ("capture",)
    CAPTURE_FIELD_NUMBER: _ClassVar[int]
    capture: Capture
    def __init__(self, capture: _Optional[_Union[Capture, _Mapping]] = ...) -> None: ...

class GetStatusRequest(_message.Message):
    __slots__ = ("volume", "path", "exclude", "fold", "entries_max")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    FOLD_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_MAX_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    fold: bool
    entries_max: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., fold: _Optional[bool] = ..., entries_max: _Optional[int] = ...) -> None: ...

class StatusEntry(_message.Message):
    __slots__ = ("path", "state", "type", "size_bytes", "entries_below", "unsteady")
    PATH_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_BELOW_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    path: str
    state: EntryState
    type: _common_pb2.FileType
    size_bytes: int
    entries_below: int
    unsteady: bool
    def __init__(self, path: _Optional[str] = ..., state: _Optional[_Union[EntryState, str]] = ..., type: _Optional[_Union[_common_pb2.FileType, str]] = ..., size_bytes: _Optional[int] = ..., entries_below: _Optional[int] = ..., unsteady: _Optional[bool] = ...) -> None: ...

class StatusSummary(_message.Message):
    __slots__ = ("entries_examined", "entries_unprotected", "entries_changed", "entries_deleted", "entries_failed", "entries_skipped", "size_bytes", "room", "gone", "stored_exclude", "entries_unsteady", "protection", "alarm_open", "safe", "damage_known", "directories_unrestorable", "restore_warnings", "exclude_warnings", "verdict", "comparison_token")
    ENTRIES_EXAMINED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_UNPROTECTED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_CHANGED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_DELETED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FAILED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    ROOM_FIELD_NUMBER: _ClassVar[int]
    GONE_FIELD_NUMBER: _ClassVar[int]
    STORED_EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    PROTECTION_FIELD_NUMBER: _ClassVar[int]
    ALARM_OPEN_FIELD_NUMBER: _ClassVar[int]
    SAFE_FIELD_NUMBER: _ClassVar[int]
    DAMAGE_KNOWN_FIELD_NUMBER: _ClassVar[int]
    DIRECTORIES_UNRESTORABLE_FIELD_NUMBER: _ClassVar[int]
    RESTORE_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_TOKEN_FIELD_NUMBER: _ClassVar[int]
    entries_examined: int
    entries_unprotected: int
    entries_changed: int
    entries_deleted: int
    entries_failed: int
    entries_skipped: int
    size_bytes: int
    room: CaptureRoom
    gone: bool
    stored_exclude: _containers.RepeatedScalarFieldContainer[str]
    entries_unsteady: int
    protection: Protection
    alarm_open: bool
    safe: bool
    damage_known: bool
    directories_unrestorable: int
    restore_warnings: _containers.RepeatedScalarFieldContainer[str]
    exclude_warnings: _containers.RepeatedScalarFieldContainer[str]
    verdict: Verdict
    comparison_token: str
    def __init__(self, entries_examined: _Optional[int] = ..., entries_unprotected: _Optional[int] = ..., entries_changed: _Optional[int] = ..., entries_deleted: _Optional[int] = ..., entries_failed: _Optional[int] = ..., entries_skipped: _Optional[int] = ..., size_bytes: _Optional[int] = ..., room: _Optional[_Union[CaptureRoom, _Mapping]] = ..., gone: _Optional[bool] = ..., stored_exclude: _Optional[_Iterable[str]] = ..., entries_unsteady: _Optional[int] = ..., protection: _Optional[_Union[Protection, str]] = ..., alarm_open: _Optional[bool] = ..., safe: _Optional[bool] = ..., damage_known: _Optional[bool] = ..., directories_unrestorable: _Optional[int] = ..., restore_warnings: _Optional[_Iterable[str]] = ..., exclude_warnings: _Optional[_Iterable[str]] = ..., verdict: _Optional[_Union[Verdict, _Mapping]] = ..., comparison_token: _Optional[str] = ...) -> None: ...

class GetStatusResponse(_message.Message):
    __slots__ = ("entry", "problem", "progress", "summary")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    entry: StatusEntry
    problem: CaptureProblem
    progress: StatusSummary
    summary: StatusSummary
    def __init__(self, entry: _Optional[_Union[StatusEntry, _Mapping]] = ..., problem: _Optional[_Union[CaptureProblem, _Mapping]] = ..., progress: _Optional[_Union[StatusSummary, _Mapping]] = ..., summary: _Optional[_Union[StatusSummary, _Mapping]] = ...) -> None: ...

class CaptureSchedule(_message.Message):
    __slots__ = ("path", "exclude", "interval", "identity", "update_time", "last_capture", "keep", "exclude_warnings")
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    LAST_CAPTURE_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    path: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    interval: _duration_pb2.Duration
    identity: str
    update_time: _timestamp_pb2.Timestamp
    last_capture: Capture
    keep: RestorePoints
    exclude_warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, path: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., identity: _Optional[str] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_capture: _Optional[_Union[Capture, _Mapping]] = ..., keep: _Optional[_Union[RestorePoints, _Mapping]] = ..., exclude_warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class RestorePoints(_message.Message):
    __slots__ = ("last", "hourly", "daily", "weekly", "monthly")
    LAST_FIELD_NUMBER: _ClassVar[int]
    HOURLY_FIELD_NUMBER: _ClassVar[int]
    DAILY_FIELD_NUMBER: _ClassVar[int]
    WEEKLY_FIELD_NUMBER: _ClassVar[int]
    MONTHLY_FIELD_NUMBER: _ClassVar[int]
    last: int
    hourly: int
    daily: int
    weekly: int
    monthly: int
    def __init__(self, last: _Optional[int] = ..., hourly: _Optional[int] = ..., daily: _Optional[int] = ..., weekly: _Optional[int] = ..., monthly: _Optional[int] = ...) -> None: ...

class SetCaptureScheduleRequest(_message.Message):
    __slots__ = ("volume", "path", "exclude", "interval", "keep", "replace")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    KEEP_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    interval: _duration_pb2.Duration
    keep: RestorePoints
    replace: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., keep: _Optional[_Union[RestorePoints, _Mapping]] = ..., replace: _Optional[bool] = ...) -> None: ...

class SetCaptureScheduleResponse(_message.Message):
    __slots__ = ("schedule",)
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    schedule: CaptureSchedule
    def __init__(self, schedule: _Optional[_Union[CaptureSchedule, _Mapping]] = ...) -> None: ...

class DeleteCaptureScheduleRequest(_message.Message):
    __slots__ = ("volume", "path")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ...) -> None: ...

class DeleteCaptureScheduleResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    def __init__(self, deleted: _Optional[bool] = ...) -> None: ...

class ListCaptureSchedulesRequest(_message.Message):
    __slots__ = ("volume", "page_size", "page_token", "path", "coverage_path", "include_verdict", "comparison_tokens")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    COVERAGE_PATH_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_VERDICT_FIELD_NUMBER: _ClassVar[int]
    COMPARISON_TOKENS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    page_size: int
    page_token: str
    path: str
    coverage_path: str
    include_verdict: bool
    comparison_tokens: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., path: _Optional[str] = ..., coverage_path: _Optional[str] = ..., include_verdict: _Optional[bool] = ..., comparison_tokens: _Optional[_Iterable[str]] = ...) -> None: ...

class ListCaptureSchedulesResponse(_message.Message):
    __slots__ = ("schedules", "next_page_token", "coverage", "verdict", "paths_to_compare")
    SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    COVERAGE_FIELD_NUMBER: _ClassVar[int]
    VERDICT_FIELD_NUMBER: _ClassVar[int]
    PATHS_TO_COMPARE_FIELD_NUMBER: _ClassVar[int]
    schedules: _containers.RepeatedCompositeFieldContainer[CaptureSchedule]
    next_page_token: str
    coverage: PathCoverage
    verdict: Verdict
    paths_to_compare: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, schedules: _Optional[_Iterable[_Union[CaptureSchedule, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., coverage: _Optional[_Union[PathCoverage, _Mapping]] = ..., verdict: _Optional[_Union[Verdict, _Mapping]] = ..., paths_to_compare: _Optional[_Iterable[str]] = ...) -> None: ...

class CheckExcludesRequest(_message.Message):
    __slots__ = ("volume", "path", "exclude", "expected_patterns")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_PATTERNS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    expected_patterns: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., expected_patterns: _Optional[_Iterable[str]] = ...) -> None: ...

class CheckExcludesResponse(_message.Message):
    __slots__ = ("warnings",)
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class PathCoverage(_message.Message):
    __slots__ = ("trees",)
    TREES_FIELD_NUMBER: _ClassVar[int]
    trees: _containers.RepeatedCompositeFieldContainer[TreeCoverage]
    def __init__(self, trees: _Optional[_Iterable[_Union[TreeCoverage, _Mapping]]] = ...) -> None: ...

class TreeCoverage(_message.Message):
    __slots__ = ("path", "schedule", "capture_time", "problem", "restore_point_count", "oldest_restore_point_time", "newest_restore_point_time")
    PATH_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    CAPTURE_TIME_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    RESTORE_POINT_COUNT_FIELD_NUMBER: _ClassVar[int]
    OLDEST_RESTORE_POINT_TIME_FIELD_NUMBER: _ClassVar[int]
    NEWEST_RESTORE_POINT_TIME_FIELD_NUMBER: _ClassVar[int]
    path: str
    schedule: CaptureSchedule
    capture_time: _timestamp_pb2.Timestamp
    problem: str
    restore_point_count: int
    oldest_restore_point_time: _timestamp_pb2.Timestamp
    newest_restore_point_time: _timestamp_pb2.Timestamp
    def __init__(self, path: _Optional[str] = ..., schedule: _Optional[_Union[CaptureSchedule, _Mapping]] = ..., capture_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., problem: _Optional[str] = ..., restore_point_count: _Optional[int] = ..., oldest_restore_point_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., newest_restore_point_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class Verdict(_message.Message):
    __slots__ = ("level", "answer", "as_of_time", "findings")
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    ANSWER_FIELD_NUMBER: _ClassVar[int]
    AS_OF_TIME_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    level: VerdictLevel
    answer: str
    as_of_time: _timestamp_pb2.Timestamp
    findings: _containers.RepeatedCompositeFieldContainer[VerdictFinding]
    def __init__(self, level: _Optional[_Union[VerdictLevel, str]] = ..., answer: _Optional[str] = ..., as_of_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., findings: _Optional[_Iterable[_Union[VerdictFinding, _Mapping]]] = ...) -> None: ...

class VerdictFinding(_message.Message):
    __slots__ = ("topic", "level", "path", "text", "alarm", "needs_schedule", "closed_alarm_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    TEXT_FIELD_NUMBER: _ClassVar[int]
    ALARM_FIELD_NUMBER: _ClassVar[int]
    NEEDS_SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    CLOSED_ALARM_ID_FIELD_NUMBER: _ClassVar[int]
    topic: VerdictTopic
    level: VerdictLevel
    path: str
    text: str
    alarm: _common_pb2.Incident
    needs_schedule: bool
    closed_alarm_id: str
    def __init__(self, topic: _Optional[_Union[VerdictTopic, str]] = ..., level: _Optional[_Union[VerdictLevel, str]] = ..., path: _Optional[str] = ..., text: _Optional[str] = ..., alarm: _Optional[_Union[_common_pb2.Incident, _Mapping]] = ..., needs_schedule: _Optional[bool] = ..., closed_alarm_id: _Optional[str] = ...) -> None: ...
