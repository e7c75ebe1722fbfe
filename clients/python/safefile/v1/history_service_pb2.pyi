import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from safefile.v1 import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class DiffKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DIFF_KIND_UNSPECIFIED: _ClassVar[DiffKind]
    DIFF_KIND_ADDED: _ClassVar[DiffKind]
    DIFF_KIND_DELETED: _ClassVar[DiffKind]
    DIFF_KIND_MODIFIED: _ClassVar[DiffKind]
    DIFF_KIND_TYPE: _ClassVar[DiffKind]
    DIFF_KIND_ATTRIBUTES: _ClassVar[DiffKind]
    DIFF_KIND_UNKNOWN: _ClassVar[DiffKind]
DIFF_KIND_UNSPECIFIED: DiffKind
DIFF_KIND_ADDED: DiffKind
DIFF_KIND_DELETED: DiffKind
DIFF_KIND_MODIFIED: DiffKind
DIFF_KIND_TYPE: DiffKind
DIFF_KIND_ATTRIBUTES: DiffKind
DIFF_KIND_UNKNOWN: DiffKind

class PathNote(_message.Message):
    __slots__ = ("path", "note")
    PATH_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    path: str
    note: str
    def __init__(self, path: _Optional[str] = ..., note: _Optional[str] = ...) -> None: ...

class StatPastRequest(_message.Message):
    __slots__ = ("volume", "path", "point")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    POINT_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    point: _common_pb2.Point
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., point: _Optional[_Union[_common_pb2.Point, _Mapping]] = ...) -> None: ...

class StatPastResponse(_message.Message):
    __slots__ = ("file", "note", "point_note")
    FILE_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    POINT_NOTE_FIELD_NUMBER: _ClassVar[int]
    file: _common_pb2.FileInfo
    note: str
    point_note: str
    def __init__(self, file: _Optional[_Union[_common_pb2.FileInfo, _Mapping]] = ..., note: _Optional[str] = ..., point_note: _Optional[str] = ...) -> None: ...

class ListPastRequest(_message.Message):
    __slots__ = ("volume", "path", "point", "recursive", "page_size", "page_token")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    POINT_FIELD_NUMBER: _ClassVar[int]
    RECURSIVE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    point: _common_pb2.Point
    recursive: bool
    page_size: int
    page_token: str
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., point: _Optional[_Union[_common_pb2.Point, _Mapping]] = ..., recursive: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListPastResponse(_message.Message):
    __slots__ = ("files", "next_page_token", "unknown", "notes", "point_note")
    FILES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    NOTES_FIELD_NUMBER: _ClassVar[int]
    POINT_NOTE_FIELD_NUMBER: _ClassVar[int]
    files: _containers.RepeatedCompositeFieldContainer[_common_pb2.FileInfo]
    next_page_token: str
    unknown: _containers.RepeatedCompositeFieldContainer[PathNote]
    notes: _containers.RepeatedCompositeFieldContainer[PathNote]
    point_note: str
    def __init__(self, files: _Optional[_Iterable[_Union[_common_pb2.FileInfo, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., unknown: _Optional[_Iterable[_Union[PathNote, _Mapping]]] = ..., notes: _Optional[_Iterable[_Union[PathNote, _Mapping]]] = ..., point_note: _Optional[str] = ...) -> None: ...

class ReadPastRequest(_message.Message):
    __slots__ = ("volume", "path", "point", "offset", "limit")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    POINT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    point: _common_pb2.Point
    offset: int
    limit: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., point: _Optional[_Union[_common_pb2.Point, _Mapping]] = ..., offset: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class ReadPastResponse(_message.Message):
    __slots__ = ("header", "chunk", "trailer")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    CHUNK_FIELD_NUMBER: _ClassVar[int]
    TRAILER_FIELD_NUMBER: _ClassVar[int]
    header: _common_pb2.ContentHeader
    chunk: _common_pb2.ContentChunk
    trailer: _common_pb2.ContentTrailer
    def __init__(self, header: _Optional[_Union[_common_pb2.ContentHeader, _Mapping]] = ..., chunk: _Optional[_Union[_common_pb2.ContentChunk, _Mapping]] = ..., trailer: _Optional[_Union[_common_pb2.ContentTrailer, _Mapping]] = ...) -> None: ...

class ListDeletedRequest(_message.Message):
    __slots__ = ("volume", "path", "recursive", "page_size", "page_token", "summarize", "within")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    RECURSIVE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SUMMARIZE_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    recursive: bool
    page_size: int
    page_token: str
    summarize: bool
    within: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., recursive: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., summarize: _Optional[bool] = ..., within: _Optional[bool] = ...) -> None: ...

class DeletedEntry(_message.Message):
    __slots__ = ("path", "type", "last", "deletion")
    PATH_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    DELETION_FIELD_NUMBER: _ClassVar[int]
    path: str
    type: _common_pb2.FileType
    last: _common_pb2.Revision
    deletion: _common_pb2.Revision
    def __init__(self, path: _Optional[str] = ..., type: _Optional[_Union[_common_pb2.FileType, str]] = ..., last: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ..., deletion: _Optional[_Union[_common_pb2.Revision, _Mapping]] = ...) -> None: ...

class ListDeletedResponse(_message.Message):
    __slots__ = ("entries", "next_page_token", "summary")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[DeletedEntry]
    next_page_token: str
    summary: DeletionSummary
    def __init__(self, entries: _Optional[_Iterable[_Union[DeletedEntry, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., summary: _Optional[_Union[DeletionSummary, _Mapping]] = ...) -> None: ...

class ListOperationsRequest(_message.Message):
    __slots__ = ("volume", "path", "page_size", "page_token")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    page_size: int
    page_token: str
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class KindCount(_message.Message):
    __slots__ = ("kind", "paths")
    KIND_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    kind: _common_pb2.RevisionKind
    paths: int
    def __init__(self, kind: _Optional[_Union[_common_pb2.RevisionKind, str]] = ..., paths: _Optional[int] = ...) -> None: ...

class LoggedOperation(_message.Message):
    __slots__ = ("operation_id", "create_time", "identity", "labels", "paths", "kinds", "revisions", "capture", "captured_by", "restore_id")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    CAPTURE_FIELD_NUMBER: _ClassVar[int]
    CAPTURED_BY_FIELD_NUMBER: _ClassVar[int]
    RESTORE_ID_FIELD_NUMBER: _ClassVar[int]
    operation_id: str
    create_time: _timestamp_pb2.Timestamp
    identity: str
    labels: _containers.ScalarMap[str, str]
    paths: int
    kinds: _containers.RepeatedCompositeFieldContainer[KindCount]
    revisions: _containers.RepeatedCompositeFieldContainer[_common_pb2.Revision]
    capture: bool
    captured_by: str
    restore_id: str
    def __init__(self, operation_id: _Optional[str] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., identity: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., paths: _Optional[int] = ..., kinds: _Optional[_Iterable[_Union[KindCount, _Mapping]]] = ..., revisions: _Optional[_Iterable[_Union[_common_pb2.Revision, _Mapping]]] = ..., capture: _Optional[bool] = ..., captured_by: _Optional[str] = ..., restore_id: _Optional[str] = ...) -> None: ...

class ListOperationsResponse(_message.Message):
    __slots__ = ("operations", "next_page_token", "warning")
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[LoggedOperation]
    next_page_token: str
    warning: str
    def __init__(self, operations: _Optional[_Iterable[_Union[LoggedOperation, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., warning: _Optional[str] = ...) -> None: ...

class DiffTreeRequest(_message.Message):
    __slots__ = ("volume", "path", "base", "target", "patch", "context_lines", "include", "exclude")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    PATCH_FIELD_NUMBER: _ClassVar[int]
    CONTEXT_LINES_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    base: _common_pb2.Point
    target: _common_pb2.Point
    patch: bool
    context_lines: int
    include: _containers.RepeatedScalarFieldContainer[str]
    exclude: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., base: _Optional[_Union[_common_pb2.Point, _Mapping]] = ..., target: _Optional[_Union[_common_pb2.Point, _Mapping]] = ..., patch: _Optional[bool] = ..., context_lines: _Optional[int] = ..., include: _Optional[_Iterable[str]] = ..., exclude: _Optional[_Iterable[str]] = ...) -> None: ...

class DiffEntry(_message.Message):
    __slots__ = ("path", "kind", "base", "target", "problem", "note")
    PATH_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    BASE_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    path: str
    kind: DiffKind
    base: _common_pb2.FileInfo
    target: _common_pb2.FileInfo
    problem: str
    note: str
    def __init__(self, path: _Optional[str] = ..., kind: _Optional[_Union[DiffKind, str]] = ..., base: _Optional[_Union[_common_pb2.FileInfo, _Mapping]] = ..., target: _Optional[_Union[_common_pb2.FileInfo, _Mapping]] = ..., problem: _Optional[str] = ..., note: _Optional[str] = ...) -> None: ...

class DiffTreeResponse(_message.Message):
    __slots__ = ("entries", "data", "point_notes")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    POINT_NOTES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[DiffEntry]
    data: bytes
    point_notes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, entries: _Optional[_Iterable[_Union[DiffEntry, _Mapping]]] = ..., data: _Optional[bytes] = ..., point_notes: _Optional[_Iterable[str]] = ...) -> None: ...

class GetUsageRequest(_message.Message):
    __slots__ = ("volume", "path", "depth", "all")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    depth: int
    all: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., depth: _Optional[int] = ..., all: _Optional[bool] = ...) -> None: ...

class PathUsage(_message.Message):
    __slots__ = ("path", "directory", "live_files", "live_bytes", "revisions", "revision_bytes", "stored_bytes")
    PATH_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    LIVE_FILES_FIELD_NUMBER: _ClassVar[int]
    LIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    path: str
    directory: bool
    live_files: int
    live_bytes: int
    revisions: int
    revision_bytes: int
    stored_bytes: int
    def __init__(self, path: _Optional[str] = ..., directory: _Optional[bool] = ..., live_files: _Optional[int] = ..., live_bytes: _Optional[int] = ..., revisions: _Optional[int] = ..., revision_bytes: _Optional[int] = ..., stored_bytes: _Optional[int] = ...) -> None: ...

class GetUsageResponse(_message.Message):
    __slots__ = ("usages", "store_bytes", "left_out", "overhead_bytes", "parts")
    class OverheadBytesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    USAGES_FIELD_NUMBER: _ClassVar[int]
    STORE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LEFT_OUT_FIELD_NUMBER: _ClassVar[int]
    OVERHEAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    PARTS_FIELD_NUMBER: _ClassVar[int]
    usages: _containers.RepeatedCompositeFieldContainer[PathUsage]
    store_bytes: int
    left_out: int
    overhead_bytes: _containers.ScalarMap[str, int]
    parts: _containers.RepeatedCompositeFieldContainer[_common_pb2.HistoryPart]
    def __init__(self, usages: _Optional[_Iterable[_Union[PathUsage, _Mapping]]] = ..., store_bytes: _Optional[int] = ..., left_out: _Optional[int] = ..., overhead_bytes: _Optional[_Mapping[str, int]] = ..., parts: _Optional[_Iterable[_Union[_common_pb2.HistoryPart, _Mapping]]] = ...) -> None: ...

class DeletionSummary(_message.Message):
    __slots__ = ("file", "restore_time", "files_deleted_earlier", "earlier_times", "sound_revision", "good_snapshot")
    FILE_FIELD_NUMBER: _ClassVar[int]
    RESTORE_TIME_FIELD_NUMBER: _ClassVar[int]
    FILES_DELETED_EARLIER_FIELD_NUMBER: _ClassVar[int]
    EARLIER_TIMES_FIELD_NUMBER: _ClassVar[int]
    SOUND_REVISION_FIELD_NUMBER: _ClassVar[int]
    GOOD_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    file: DeletedEntry
    restore_time: _timestamp_pb2.Timestamp
    files_deleted_earlier: int
    earlier_times: _containers.RepeatedCompositeFieldContainer[_timestamp_pb2.Timestamp]
    sound_revision: int
    good_snapshot: str
    def __init__(self, file: _Optional[_Union[DeletedEntry, _Mapping]] = ..., restore_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., files_deleted_earlier: _Optional[int] = ..., earlier_times: _Optional[_Iterable[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]]] = ..., sound_revision: _Optional[int] = ..., good_snapshot: _Optional[str] = ...) -> None: ...
