import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SnapshotRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SNAPSHOT_ROLE_UNSPECIFIED: _ClassVar[SnapshotRole]
    SNAPSHOT_ROLE_RESTORE_POINT: _ClassVar[SnapshotRole]
    SNAPSHOT_ROLE_PRECAUTION: _ClassVar[SnapshotRole]
    SNAPSHOT_ROLE_GOOD_STATE: _ClassVar[SnapshotRole]
    SNAPSHOT_ROLE_FORMER_GOOD_STATE: _ClassVar[SnapshotRole]
SNAPSHOT_ROLE_UNSPECIFIED: SnapshotRole
SNAPSHOT_ROLE_RESTORE_POINT: SnapshotRole
SNAPSHOT_ROLE_PRECAUTION: SnapshotRole
SNAPSHOT_ROLE_GOOD_STATE: SnapshotRole
SNAPSHOT_ROLE_FORMER_GOOD_STATE: SnapshotRole

class Snapshot(_message.Message):
    __slots__ = ("name", "snapshot_id", "path", "create_time", "expire_time", "identity", "exclude", "captured", "left_out_count", "uncaptured_paths", "path_hidden", "role", "unsteady_count", "suspect", "content_time", "edit_time", "unsteady", "unsteady_directories", "labels")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_ID_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    CAPTURED_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNCAPTURED_PATHS_FIELD_NUMBER: _ClassVar[int]
    PATH_HIDDEN_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_COUNT_FIELD_NUMBER: _ClassVar[int]
    SUSPECT_FIELD_NUMBER: _ClassVar[int]
    CONTENT_TIME_FIELD_NUMBER: _ClassVar[int]
    EDIT_TIME_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_DIRECTORIES_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    name: str
    snapshot_id: str
    path: str
    create_time: _timestamp_pb2.Timestamp
    expire_time: _timestamp_pb2.Timestamp
    identity: str
    exclude: _containers.RepeatedScalarFieldContainer[str]
    captured: bool
    left_out_count: int
    uncaptured_paths: _containers.RepeatedScalarFieldContainer[str]
    path_hidden: bool
    role: SnapshotRole
    unsteady_count: int
    suspect: bool
    content_time: _timestamp_pb2.Timestamp
    edit_time: _timestamp_pb2.Timestamp
    unsteady: bool
    unsteady_directories: _containers.RepeatedScalarFieldContainer[str]
    labels: _containers.ScalarMap[str, str]
    def __init__(self, name: _Optional[str] = ..., snapshot_id: _Optional[str] = ..., path: _Optional[str] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., identity: _Optional[str] = ..., exclude: _Optional[_Iterable[str]] = ..., captured: _Optional[bool] = ..., left_out_count: _Optional[int] = ..., uncaptured_paths: _Optional[_Iterable[str]] = ..., path_hidden: _Optional[bool] = ..., role: _Optional[_Union[SnapshotRole, str]] = ..., unsteady_count: _Optional[int] = ..., suspect: _Optional[bool] = ..., content_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., edit_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., unsteady: _Optional[bool] = ..., unsteady_directories: _Optional[_Iterable[str]] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class CreateSnapshotRequest(_message.Message):
    __slots__ = ("volume", "path", "name", "lifetime", "exclude", "skip_capture", "request_id", "lock_id", "labels")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    LIFETIME_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    SKIP_CAPTURE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    name: str
    lifetime: _duration_pb2.Duration
    exclude: _containers.RepeatedScalarFieldContainer[str]
    skip_capture: bool
    request_id: str
    lock_id: str
    labels: _containers.ScalarMap[str, str]
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., name: _Optional[str] = ..., lifetime: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., exclude: _Optional[_Iterable[str]] = ..., skip_capture: _Optional[bool] = ..., request_id: _Optional[str] = ..., lock_id: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ...) -> None: ...

class SnapshotProgress(_message.Message):
    __slots__ = ("captured", "entries_seen", "entries_recorded", "bytes_recorded", "awaited_incarnation")
    CAPTURED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_SEEN_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_RECORDED_FIELD_NUMBER: _ClassVar[int]
    BYTES_RECORDED_FIELD_NUMBER: _ClassVar[int]
    AWAITED_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    captured: bool
    entries_seen: int
    entries_recorded: int
    bytes_recorded: int
    awaited_incarnation: str
    def __init__(self, captured: _Optional[bool] = ..., entries_seen: _Optional[int] = ..., entries_recorded: _Optional[int] = ..., bytes_recorded: _Optional[int] = ..., awaited_incarnation: _Optional[str] = ...) -> None: ...

class SnapshotLeftOut(_message.Message):
    __slots__ = ("path", "problem")
    PATH_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    path: str
    problem: str
    def __init__(self, path: _Optional[str] = ..., problem: _Optional[str] = ...) -> None: ...

class CreateSnapshotResponse(_message.Message):
    __slots__ = ("progress", "snapshot", "left_out", "replayed", "unsteady_paths", "warnings")
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_PATHS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    progress: SnapshotProgress
    snapshot: Snapshot
    left_out: _containers.RepeatedCompositeFieldContainer[SnapshotLeftOut]
    replayed: bool
    unsteady_paths: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, progress: _Optional[_Union[SnapshotProgress, _Mapping]] = ..., snapshot: _Optional[_Union[Snapshot, _Mapping]] = ..., left_out: _Optional[_Iterable[_Union[SnapshotLeftOut, _Mapping]]] = ..., replayed: _Optional[bool] = ..., unsteady_paths: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class GetSnapshotRequest(_message.Message):
    __slots__ = ("volume", "name")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    name: str
    def __init__(self, volume: _Optional[str] = ..., name: _Optional[str] = ...) -> None: ...

class GetSnapshotResponse(_message.Message):
    __slots__ = ("snapshot",)
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    snapshot: Snapshot
    def __init__(self, snapshot: _Optional[_Union[Snapshot, _Mapping]] = ...) -> None: ...

class ListSnapshotsRequest(_message.Message):
    __slots__ = ("volume", "path", "page_size", "page_token", "labels", "name_prefix", "newest_first", "only_captures", "capture_time")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    NAME_PREFIX_FIELD_NUMBER: _ClassVar[int]
    NEWEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    ONLY_CAPTURES_FIELD_NUMBER: _ClassVar[int]
    CAPTURE_TIME_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    page_size: int
    page_token: str
    labels: _containers.ScalarMap[str, str]
    name_prefix: str
    newest_first: bool
    only_captures: bool
    capture_time: _timestamp_pb2.Timestamp
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., name_prefix: _Optional[str] = ..., newest_first: _Optional[bool] = ..., only_captures: _Optional[bool] = ..., capture_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class CapturedState(_message.Message):
    __slots__ = ("path", "create_time", "confirm_time", "operation_id", "entries_new", "entries_changed", "entries_deleted", "left_out_count", "uncaptured_paths")
    PATH_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    CONFIRM_TIME_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_NEW_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_CHANGED_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_DELETED_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_COUNT_FIELD_NUMBER: _ClassVar[int]
    UNCAPTURED_PATHS_FIELD_NUMBER: _ClassVar[int]
    path: str
    create_time: _timestamp_pb2.Timestamp
    confirm_time: _timestamp_pb2.Timestamp
    operation_id: str
    entries_new: int
    entries_changed: int
    entries_deleted: int
    left_out_count: int
    uncaptured_paths: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, path: _Optional[str] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., confirm_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., operation_id: _Optional[str] = ..., entries_new: _Optional[int] = ..., entries_changed: _Optional[int] = ..., entries_deleted: _Optional[int] = ..., left_out_count: _Optional[int] = ..., uncaptured_paths: _Optional[_Iterable[str]] = ...) -> None: ...

class ListSnapshotsResponse(_message.Message):
    __slots__ = ("snapshots", "captures", "next_page_token")
    SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    CAPTURES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    snapshots: _containers.RepeatedCompositeFieldContainer[Snapshot]
    captures: _containers.RepeatedCompositeFieldContainer[CapturedState]
    next_page_token: str
    def __init__(self, snapshots: _Optional[_Iterable[_Union[Snapshot, _Mapping]]] = ..., captures: _Optional[_Iterable[_Union[CapturedState, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class DeleteSnapshotRequest(_message.Message):
    __slots__ = ("volume", "name", "snapshot_id")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_ID_FIELD_NUMBER: _ClassVar[int]
    volume: str
    name: str
    snapshot_id: str
    def __init__(self, volume: _Optional[str] = ..., name: _Optional[str] = ..., snapshot_id: _Optional[str] = ...) -> None: ...

class DeleteSnapshotResponse(_message.Message):
    __slots__ = ("snapshot",)
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    snapshot: Snapshot
    def __init__(self, snapshot: _Optional[_Union[Snapshot, _Mapping]] = ...) -> None: ...
