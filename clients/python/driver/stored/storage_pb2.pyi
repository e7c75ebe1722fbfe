from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ChangeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CHANGE_KIND_UNSPECIFIED: _ClassVar[ChangeKind]
    CHANGE_KIND_WRITE: _ClassVar[ChangeKind]
    CHANGE_KIND_DELETE: _ClassVar[ChangeKind]
    CHANGE_KIND_ROLLBACK: _ClassVar[ChangeKind]
    CHANGE_KIND_RESTORE: _ClassVar[ChangeKind]
    CHANGE_KIND_MOVE: _ClassVar[ChangeKind]
    CHANGE_KIND_COPY: _ClassVar[ChangeKind]
    CHANGE_KIND_APPEND: _ClassVar[ChangeKind]
    CHANGE_KIND_PATCH: _ClassVar[ChangeKind]
    CHANGE_KIND_ATTRIBUTES: _ClassVar[ChangeKind]
    CHANGE_KIND_MAKE_DIRECTORY: _ClassVar[ChangeKind]
    CHANGE_KIND_REMOVE_DIRECTORY: _ClassVar[ChangeKind]
CHANGE_KIND_UNSPECIFIED: ChangeKind
CHANGE_KIND_WRITE: ChangeKind
CHANGE_KIND_DELETE: ChangeKind
CHANGE_KIND_ROLLBACK: ChangeKind
CHANGE_KIND_RESTORE: ChangeKind
CHANGE_KIND_MOVE: ChangeKind
CHANGE_KIND_COPY: ChangeKind
CHANGE_KIND_APPEND: ChangeKind
CHANGE_KIND_PATCH: ChangeKind
CHANGE_KIND_ATTRIBUTES: ChangeKind
CHANGE_KIND_MAKE_DIRECTORY: ChangeKind
CHANGE_KIND_REMOVE_DIRECTORY: ChangeKind

class OperationRecord(_message.Message):
    __slots__ = ("operation_id", "request_id", "request_sha256", "time_ms", "changes", "labels", "trace_id", "identity", "carrier_operation_id", "large")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_SHA256_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    CARRIER_OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    LARGE_FIELD_NUMBER: _ClassVar[int]
    operation_id: str
    request_id: str
    request_sha256: bytes
    time_ms: int
    changes: _containers.RepeatedCompositeFieldContainer[PathChange]
    labels: _containers.ScalarMap[str, str]
    trace_id: bytes
    identity: str
    carrier_operation_id: str
    large: ReceiptPart
    def __init__(self, operation_id: _Optional[str] = ..., request_id: _Optional[str] = ..., request_sha256: _Optional[bytes] = ..., time_ms: _Optional[int] = ..., changes: _Optional[_Iterable[_Union[PathChange, _Mapping]]] = ..., labels: _Optional[_Mapping[str, str]] = ..., trace_id: _Optional[bytes] = ..., identity: _Optional[str] = ..., carrier_operation_id: _Optional[str] = ..., large: _Optional[_Union[ReceiptPart, _Mapping]] = ...) -> None: ...

class ReceiptPart(_message.Message):
    __slots__ = ("part", "change_count", "size_bytes", "trees")
    PART_FIELD_NUMBER: _ClassVar[int]
    CHANGE_COUNT_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    TREES_FIELD_NUMBER: _ClassVar[int]
    part: int
    change_count: int
    size_bytes: int
    trees: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, part: _Optional[int] = ..., change_count: _Optional[int] = ..., size_bytes: _Optional[int] = ..., trees: _Optional[_Iterable[str]] = ...) -> None: ...

class PathChange(_message.Message):
    __slots__ = ("path", "kind", "epoch", "base_operation_id", "base_revision", "revision", "content", "external", "create_only", "inode", "mtime_ns", "source_revision", "backup_revision", "directory_mode", "directory_rights", "mtime_era", "directory_rights_before", "directory_mode_before", "moved_from", "moved_to", "captured", "in_place", "parents", "stored_again")
    PATH_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    BASE_OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    BASE_REVISION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_FIELD_NUMBER: _ClassVar[int]
    CREATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    INODE_FIELD_NUMBER: _ClassVar[int]
    MTIME_NS_FIELD_NUMBER: _ClassVar[int]
    SOURCE_REVISION_FIELD_NUMBER: _ClassVar[int]
    BACKUP_REVISION_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_MODE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_RIGHTS_FIELD_NUMBER: _ClassVar[int]
    MTIME_ERA_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_RIGHTS_BEFORE_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_MODE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    MOVED_FROM_FIELD_NUMBER: _ClassVar[int]
    MOVED_TO_FIELD_NUMBER: _ClassVar[int]
    CAPTURED_FIELD_NUMBER: _ClassVar[int]
    IN_PLACE_FIELD_NUMBER: _ClassVar[int]
    PARENTS_FIELD_NUMBER: _ClassVar[int]
    STORED_AGAIN_FIELD_NUMBER: _ClassVar[int]
    path: str
    kind: ChangeKind
    epoch: int
    base_operation_id: str
    base_revision: int
    revision: int
    content: Content
    external: ExternalChange
    create_only: bool
    inode: int
    mtime_ns: int
    source_revision: int
    backup_revision: int
    directory_mode: int
    directory_rights: DirectoryRights
    mtime_era: int
    directory_rights_before: DirectoryRights
    directory_mode_before: int
    moved_from: MoveEnd
    moved_to: MoveEnd
    captured: Captured
    in_place: InPlace
    parents: bytes
    stored_again: bool
    def __init__(self, path: _Optional[str] = ..., kind: _Optional[_Union[ChangeKind, str]] = ..., epoch: _Optional[int] = ..., base_operation_id: _Optional[str] = ..., base_revision: _Optional[int] = ..., revision: _Optional[int] = ..., content: _Optional[_Union[Content, _Mapping]] = ..., external: _Optional[_Union[ExternalChange, _Mapping]] = ..., create_only: _Optional[bool] = ..., inode: _Optional[int] = ..., mtime_ns: _Optional[int] = ..., source_revision: _Optional[int] = ..., backup_revision: _Optional[int] = ..., directory_mode: _Optional[int] = ..., directory_rights: _Optional[_Union[DirectoryRights, _Mapping]] = ..., mtime_era: _Optional[int] = ..., directory_rights_before: _Optional[_Union[DirectoryRights, _Mapping]] = ..., directory_mode_before: _Optional[int] = ..., moved_from: _Optional[_Union[MoveEnd, _Mapping]] = ..., moved_to: _Optional[_Union[MoveEnd, _Mapping]] = ..., captured: _Optional[_Union[Captured, _Mapping]] = ..., in_place: _Optional[_Union[InPlace, _Mapping]] = ..., parents: _Optional[bytes] = ..., stored_again: _Optional[bool] = ...) -> None: ...

class Parents(_message.Message):
    __slots__ = ("runs",)
    RUNS_FIELD_NUMBER: _ClassVar[int]
    runs: _containers.RepeatedCompositeFieldContainer[ParentRun]
    def __init__(self, runs: _Optional[_Iterable[_Union[ParentRun, _Mapping]]] = ...) -> None: ...

class ParentRun(_message.Message):
    __slots__ = ("count", "mode", "rights")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    RIGHTS_FIELD_NUMBER: _ClassVar[int]
    count: int
    mode: int
    rights: DirectoryRights
    def __init__(self, count: _Optional[int] = ..., mode: _Optional[int] = ..., rights: _Optional[_Union[DirectoryRights, _Mapping]] = ...) -> None: ...

class InPlace(_message.Message):
    __slots__ = ("offset", "mtime_ns")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    MTIME_NS_FIELD_NUMBER: _ClassVar[int]
    offset: int
    mtime_ns: int
    def __init__(self, offset: _Optional[int] = ..., mtime_ns: _Optional[int] = ...) -> None: ...

class Captured(_message.Message):
    __slots__ = ("since_ms", "ctime_ns", "minor", "etag")
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    CTIME_NS_FIELD_NUMBER: _ClassVar[int]
    MINOR_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    since_ms: int
    ctime_ns: int
    minor: bool
    etag: str
    def __init__(self, since_ms: _Optional[int] = ..., ctime_ns: _Optional[int] = ..., minor: _Optional[bool] = ..., etag: _Optional[str] = ...) -> None: ...

class MoveEnd(_message.Message):
    __slots__ = ("path", "revision", "depth")
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    DEPTH_FIELD_NUMBER: _ClassVar[int]
    path: str
    revision: int
    depth: int
    def __init__(self, path: _Optional[str] = ..., revision: _Optional[int] = ..., depth: _Optional[int] = ...) -> None: ...

class DirectoryRights(_message.Message):
    __slots__ = ("uid", "gid", "setgid", "acl", "default_acl", "sticky", "xattrs", "system_xattrs")
    class XattrsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    UID_FIELD_NUMBER: _ClassVar[int]
    GID_FIELD_NUMBER: _ClassVar[int]
    SETGID_FIELD_NUMBER: _ClassVar[int]
    ACL_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_ACL_FIELD_NUMBER: _ClassVar[int]
    STICKY_FIELD_NUMBER: _ClassVar[int]
    XATTRS_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_XATTRS_FIELD_NUMBER: _ClassVar[int]
    uid: int
    gid: int
    setgid: bool
    acl: bytes
    default_acl: bytes
    sticky: bool
    xattrs: _containers.ScalarMap[str, bytes]
    system_xattrs: SystemXattrs
    def __init__(self, uid: _Optional[int] = ..., gid: _Optional[int] = ..., setgid: _Optional[bool] = ..., acl: _Optional[bytes] = ..., default_acl: _Optional[bytes] = ..., sticky: _Optional[bool] = ..., xattrs: _Optional[_Mapping[str, bytes]] = ..., system_xattrs: _Optional[_Union[SystemXattrs, _Mapping]] = ...) -> None: ...

class SystemXattrs(_message.Message):
    __slots__ = ("values",)
    class ValuesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    VALUES_FIELD_NUMBER: _ClassVar[int]
    values: _containers.ScalarMap[str, bytes]
    def __init__(self, values: _Optional[_Mapping[str, bytes]] = ...) -> None: ...

class Content(_message.Message):
    __slots__ = ("sha256", "size_bytes", "mode", "inline", "object", "own", "xattrs", "uid", "gid", "acl", "link_target", "system_xattrs", "block_bytes", "block_crc32c", "loan", "special_bits", "unsteady", "hard_link")
    class XattrsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    SHA256_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    INLINE_FIELD_NUMBER: _ClassVar[int]
    OBJECT_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    XATTRS_FIELD_NUMBER: _ClassVar[int]
    UID_FIELD_NUMBER: _ClassVar[int]
    GID_FIELD_NUMBER: _ClassVar[int]
    ACL_FIELD_NUMBER: _ClassVar[int]
    LINK_TARGET_FIELD_NUMBER: _ClassVar[int]
    SYSTEM_XATTRS_FIELD_NUMBER: _ClassVar[int]
    BLOCK_BYTES_FIELD_NUMBER: _ClassVar[int]
    BLOCK_CRC32C_FIELD_NUMBER: _ClassVar[int]
    LOAN_FIELD_NUMBER: _ClassVar[int]
    SPECIAL_BITS_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    HARD_LINK_FIELD_NUMBER: _ClassVar[int]
    sha256: bytes
    size_bytes: int
    mode: int
    inline: bytes
    object: str
    own: bytes
    xattrs: _containers.ScalarMap[str, bytes]
    uid: int
    gid: int
    acl: bytes
    link_target: bytes
    system_xattrs: SystemXattrs
    block_bytes: int
    block_crc32c: bytes
    loan: Loan
    special_bits: int
    unsteady: bool
    hard_link: int
    def __init__(self, sha256: _Optional[bytes] = ..., size_bytes: _Optional[int] = ..., mode: _Optional[int] = ..., inline: _Optional[bytes] = ..., object: _Optional[str] = ..., own: _Optional[bytes] = ..., xattrs: _Optional[_Mapping[str, bytes]] = ..., uid: _Optional[int] = ..., gid: _Optional[int] = ..., acl: _Optional[bytes] = ..., link_target: _Optional[bytes] = ..., system_xattrs: _Optional[_Union[SystemXattrs, _Mapping]] = ..., block_bytes: _Optional[int] = ..., block_crc32c: _Optional[bytes] = ..., loan: _Optional[_Union[Loan, _Mapping]] = ..., special_bits: _Optional[int] = ..., unsteady: _Optional[bool] = ..., hard_link: _Optional[int] = ...) -> None: ...

class RevisionId(_message.Message):
    __slots__ = ("operation_id", "path", "revision")
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    operation_id: str
    path: str
    revision: int
    def __init__(self, operation_id: _Optional[str] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...

class Loan(_message.Message):
    __slots__ = ("lender", "lender_sha256", "runs")
    LENDER_FIELD_NUMBER: _ClassVar[int]
    LENDER_SHA256_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    lender: RevisionId
    lender_sha256: bytes
    runs: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, lender: _Optional[_Union[RevisionId, _Mapping]] = ..., lender_sha256: _Optional[bytes] = ..., runs: _Optional[_Iterable[int]] = ...) -> None: ...

class ExternalChange(_message.Message):
    __slots__ = ("deleted", "content", "time_ms", "mtime_ns", "mtime_era")
    DELETED_FIELD_NUMBER: _ClassVar[int]
    CONTENT_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    MTIME_NS_FIELD_NUMBER: _ClassVar[int]
    MTIME_ERA_FIELD_NUMBER: _ClassVar[int]
    deleted: bool
    content: Content
    time_ms: int
    mtime_ns: int
    mtime_era: int
    def __init__(self, deleted: _Optional[bool] = ..., content: _Optional[_Union[Content, _Mapping]] = ..., time_ms: _Optional[int] = ..., mtime_ns: _Optional[int] = ..., mtime_era: _Optional[int] = ...) -> None: ...

class AbortRecord(_message.Message):
    __slots__ = ("operation_id", "reason")
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    operation_id: str
    reason: str
    def __init__(self, operation_id: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class Checkpoint(_message.Message):
    __slots__ = ("segment", "offset", "is_final", "foreign_aborts", "barrier", "instant", "instant_sequence")
    SEGMENT_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    IS_FINAL_FIELD_NUMBER: _ClassVar[int]
    FOREIGN_ABORTS_FIELD_NUMBER: _ClassVar[int]
    BARRIER_FIELD_NUMBER: _ClassVar[int]
    INSTANT_FIELD_NUMBER: _ClassVar[int]
    INSTANT_SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    segment: int
    offset: int
    is_final: bool
    foreign_aborts: _containers.RepeatedScalarFieldContainer[str]
    barrier: int
    instant: int
    instant_sequence: int
    def __init__(self, segment: _Optional[int] = ..., offset: _Optional[int] = ..., is_final: _Optional[bool] = ..., foreign_aborts: _Optional[_Iterable[str]] = ..., barrier: _Optional[int] = ..., instant: _Optional[int] = ..., instant_sequence: _Optional[int] = ...) -> None: ...
