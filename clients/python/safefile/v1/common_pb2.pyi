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

class Outcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTCOME_UNSPECIFIED: _ClassVar[Outcome]
    OUTCOME_COMMITTED: _ClassVar[Outcome]
    OUTCOME_NOT_COMMITTED: _ClassVar[Outcome]
    OUTCOME_UNKNOWN: _ClassVar[Outcome]

class Stage(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STAGE_UNSPECIFIED: _ClassVar[Stage]
    STAGE_VALIDATE: _ClassVar[Stage]
    STAGE_LOCK: _ClassVar[Stage]
    STAGE_BACKUP: _ClassVar[Stage]
    STAGE_EXECUTE: _ClassVar[Stage]
    STAGE_VERIFY: _ClassVar[Stage]
    STAGE_COMMIT: _ClassVar[Stage]
    STAGE_RECOVER: _ClassVar[Stage]

class FileType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    FILE_TYPE_UNSPECIFIED: _ClassVar[FileType]
    FILE_TYPE_FILE: _ClassVar[FileType]
    FILE_TYPE_DIRECTORY: _ClassVar[FileType]
    FILE_TYPE_SYMLINK: _ClassVar[FileType]
    FILE_TYPE_OTHER: _ClassVar[FileType]

class RevisionKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REVISION_KIND_UNSPECIFIED: _ClassVar[RevisionKind]
    REVISION_KIND_WRITE: _ClassVar[RevisionKind]
    REVISION_KIND_DELETE: _ClassVar[RevisionKind]
    REVISION_KIND_ROLLBACK: _ClassVar[RevisionKind]
    REVISION_KIND_RESTORE: _ClassVar[RevisionKind]
    REVISION_KIND_EXTERNAL: _ClassVar[RevisionKind]
    REVISION_KIND_EXTERNAL_DELETE: _ClassVar[RevisionKind]
    REVISION_KIND_MOVE: _ClassVar[RevisionKind]
    REVISION_KIND_COPY: _ClassVar[RevisionKind]
    REVISION_KIND_APPEND: _ClassVar[RevisionKind]
    REVISION_KIND_PATCH: _ClassVar[RevisionKind]
    REVISION_KIND_ATTRIBUTES: _ClassVar[RevisionKind]
    REVISION_KIND_MAKE_DIRECTORY: _ClassVar[RevisionKind]
    REVISION_KIND_REMOVE_DIRECTORY: _ClassVar[RevisionKind]
    REVISION_KIND_LOST: _ClassVar[RevisionKind]
    REVISION_KIND_STORED_AGAIN: _ClassVar[RevisionKind]

class IncidentKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    INCIDENT_KIND_UNSPECIFIED: _ClassVar[IncidentKind]
    INCIDENT_KIND_REPLICA_DEAD: _ClassVar[IncidentKind]
    INCIDENT_KIND_OPERATION_FENCED: _ClassVar[IncidentKind]
    INCIDENT_KIND_EXTERNAL_CHANGE: _ClassVar[IncidentKind]
    INCIDENT_KIND_CORRUPTION: _ClassVar[IncidentKind]
    INCIDENT_KIND_DURABILITY: _ClassVar[IncidentKind]
    INCIDENT_KIND_REPLAY: _ClassVar[IncidentKind]
    INCIDENT_KIND_VOLUME: _ClassVar[IncidentKind]
    INCIDENT_KIND_INDEX: _ClassVar[IncidentKind]
    INCIDENT_KIND_LOCK_BROKEN: _ClassVar[IncidentKind]
    INCIDENT_KIND_CLOCK: _ClassVar[IncidentKind]
    INCIDENT_KIND_ACCESS: _ClassVar[IncidentKind]
    INCIDENT_KIND_CAPTURE: _ClassVar[IncidentKind]
    INCIDENT_KIND_MIRROR: _ClassVar[IncidentKind]
    INCIDENT_KIND_ALARM: _ClassVar[IncidentKind]

class AlarmEvidenceKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ALARM_EVIDENCE_KIND_UNSPECIFIED: _ClassVar[AlarmEvidenceKind]
    ALARM_EVIDENCE_KIND_TYPE_LOST: _ClassVar[AlarmEvidenceKind]
    ALARM_EVIDENCE_KIND_INCOMPRESSIBLE: _ClassVar[AlarmEvidenceKind]
    ALARM_EVIDENCE_KIND_NEW_SUFFIX: _ClassVar[AlarmEvidenceKind]
    ALARM_EVIDENCE_KIND_EMPTIED: _ClassVar[AlarmEvidenceKind]
    ALARM_EVIDENCE_KIND_DIRECTORY_LOST: _ClassVar[AlarmEvidenceKind]

class HolderKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HOLDER_KIND_UNSPECIFIED: _ClassVar[HolderKind]
    HOLDER_KIND_LIVE: _ClassVar[HolderKind]
    HOLDER_KIND_RETENTION: _ClassVar[HolderKind]
    HOLDER_KIND_DELETED: _ClassVar[HolderKind]
    HOLDER_KIND_SNAPSHOT: _ClassVar[HolderKind]
    HOLDER_KIND_PIN: _ClassVar[HolderKind]
    HOLDER_KIND_EXPIRED: _ClassVar[HolderKind]
OUTCOME_UNSPECIFIED: Outcome
OUTCOME_COMMITTED: Outcome
OUTCOME_NOT_COMMITTED: Outcome
OUTCOME_UNKNOWN: Outcome
STAGE_UNSPECIFIED: Stage
STAGE_VALIDATE: Stage
STAGE_LOCK: Stage
STAGE_BACKUP: Stage
STAGE_EXECUTE: Stage
STAGE_VERIFY: Stage
STAGE_COMMIT: Stage
STAGE_RECOVER: Stage
FILE_TYPE_UNSPECIFIED: FileType
FILE_TYPE_FILE: FileType
FILE_TYPE_DIRECTORY: FileType
FILE_TYPE_SYMLINK: FileType
FILE_TYPE_OTHER: FileType
REVISION_KIND_UNSPECIFIED: RevisionKind
REVISION_KIND_WRITE: RevisionKind
REVISION_KIND_DELETE: RevisionKind
REVISION_KIND_ROLLBACK: RevisionKind
REVISION_KIND_RESTORE: RevisionKind
REVISION_KIND_EXTERNAL: RevisionKind
REVISION_KIND_EXTERNAL_DELETE: RevisionKind
REVISION_KIND_MOVE: RevisionKind
REVISION_KIND_COPY: RevisionKind
REVISION_KIND_APPEND: RevisionKind
REVISION_KIND_PATCH: RevisionKind
REVISION_KIND_ATTRIBUTES: RevisionKind
REVISION_KIND_MAKE_DIRECTORY: RevisionKind
REVISION_KIND_REMOVE_DIRECTORY: RevisionKind
REVISION_KIND_LOST: RevisionKind
REVISION_KIND_STORED_AGAIN: RevisionKind
INCIDENT_KIND_UNSPECIFIED: IncidentKind
INCIDENT_KIND_REPLICA_DEAD: IncidentKind
INCIDENT_KIND_OPERATION_FENCED: IncidentKind
INCIDENT_KIND_EXTERNAL_CHANGE: IncidentKind
INCIDENT_KIND_CORRUPTION: IncidentKind
INCIDENT_KIND_DURABILITY: IncidentKind
INCIDENT_KIND_REPLAY: IncidentKind
INCIDENT_KIND_VOLUME: IncidentKind
INCIDENT_KIND_INDEX: IncidentKind
INCIDENT_KIND_LOCK_BROKEN: IncidentKind
INCIDENT_KIND_CLOCK: IncidentKind
INCIDENT_KIND_ACCESS: IncidentKind
INCIDENT_KIND_CAPTURE: IncidentKind
INCIDENT_KIND_MIRROR: IncidentKind
INCIDENT_KIND_ALARM: IncidentKind
ALARM_EVIDENCE_KIND_UNSPECIFIED: AlarmEvidenceKind
ALARM_EVIDENCE_KIND_TYPE_LOST: AlarmEvidenceKind
ALARM_EVIDENCE_KIND_INCOMPRESSIBLE: AlarmEvidenceKind
ALARM_EVIDENCE_KIND_NEW_SUFFIX: AlarmEvidenceKind
ALARM_EVIDENCE_KIND_EMPTIED: AlarmEvidenceKind
ALARM_EVIDENCE_KIND_DIRECTORY_LOST: AlarmEvidenceKind
HOLDER_KIND_UNSPECIFIED: HolderKind
HOLDER_KIND_LIVE: HolderKind
HOLDER_KIND_RETENTION: HolderKind
HOLDER_KIND_DELETED: HolderKind
HOLDER_KIND_SNAPSHOT: HolderKind
HOLDER_KIND_PIN: HolderKind
HOLDER_KIND_EXPIRED: HolderKind

class FileInfo(_message.Message):
    __slots__ = ("volume", "path", "type", "size_bytes", "mode", "update_time", "etag", "revision", "operation_id", "sha256", "externally_changed", "xattrs", "uid", "gid", "link_target", "unsteady", "hard_link_id", "release_path", "plain_mode", "selinux_type", "sticky")
    class XattrsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: bytes
        def __init__(self, key: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    TYPE_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    EXTERNALLY_CHANGED_FIELD_NUMBER: _ClassVar[int]
    XATTRS_FIELD_NUMBER: _ClassVar[int]
    UID_FIELD_NUMBER: _ClassVar[int]
    GID_FIELD_NUMBER: _ClassVar[int]
    LINK_TARGET_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    HARD_LINK_ID_FIELD_NUMBER: _ClassVar[int]
    RELEASE_PATH_FIELD_NUMBER: _ClassVar[int]
    PLAIN_MODE_FIELD_NUMBER: _ClassVar[int]
    SELINUX_TYPE_FIELD_NUMBER: _ClassVar[int]
    STICKY_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    type: FileType
    size_bytes: int
    mode: int
    update_time: _timestamp_pb2.Timestamp
    etag: str
    revision: int
    operation_id: str
    sha256: bytes
    externally_changed: bool
    xattrs: _containers.ScalarMap[str, bytes]
    uid: int
    gid: int
    link_target: bytes
    unsteady: bool
    hard_link_id: str
    release_path: str
    plain_mode: int
    selinux_type: str
    sticky: bool
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., type: _Optional[_Union[FileType, str]] = ..., size_bytes: _Optional[int] = ..., mode: _Optional[int] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., etag: _Optional[str] = ..., revision: _Optional[int] = ..., operation_id: _Optional[str] = ..., sha256: _Optional[bytes] = ..., externally_changed: _Optional[bool] = ..., xattrs: _Optional[_Mapping[str, bytes]] = ..., uid: _Optional[int] = ..., gid: _Optional[int] = ..., link_target: _Optional[bytes] = ..., unsteady: _Optional[bool] = ..., hard_link_id: _Optional[str] = ..., release_path: _Optional[str] = ..., plain_mode: _Optional[int] = ..., selinux_type: _Optional[str] = ..., sticky: _Optional[bool] = ...) -> None: ...

class Revision(_message.Message):
    __slots__ = ("volume", "path", "revision", "operation_id", "kind", "base_revision", "size_bytes", "sha256", "mode", "create_time", "etag", "labels", "pinned", "source_revision", "update_time", "identity", "directory_mode", "link_target", "moved_from", "moved_to", "outside", "captured_by", "unsteady", "minor", "plain_mode")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    BASE_REVISION_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    ETAG_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    PINNED_FIELD_NUMBER: _ClassVar[int]
    SOURCE_REVISION_FIELD_NUMBER: _ClassVar[int]
    UPDATE_TIME_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_MODE_FIELD_NUMBER: _ClassVar[int]
    LINK_TARGET_FIELD_NUMBER: _ClassVar[int]
    MOVED_FROM_FIELD_NUMBER: _ClassVar[int]
    MOVED_TO_FIELD_NUMBER: _ClassVar[int]
    OUTSIDE_FIELD_NUMBER: _ClassVar[int]
    CAPTURED_BY_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_FIELD_NUMBER: _ClassVar[int]
    MINOR_FIELD_NUMBER: _ClassVar[int]
    PLAIN_MODE_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    revision: int
    operation_id: str
    kind: RevisionKind
    base_revision: int
    size_bytes: int
    sha256: bytes
    mode: int
    create_time: _timestamp_pb2.Timestamp
    etag: str
    labels: _containers.ScalarMap[str, str]
    pinned: bool
    source_revision: int
    update_time: _timestamp_pb2.Timestamp
    identity: str
    directory_mode: int
    link_target: bytes
    moved_from: MoveEnd
    moved_to: MoveEnd
    outside: bool
    captured_by: str
    unsteady: bool
    minor: bool
    plain_mode: int
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ..., operation_id: _Optional[str] = ..., kind: _Optional[_Union[RevisionKind, str]] = ..., base_revision: _Optional[int] = ..., size_bytes: _Optional[int] = ..., sha256: _Optional[bytes] = ..., mode: _Optional[int] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., etag: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., pinned: _Optional[bool] = ..., source_revision: _Optional[int] = ..., update_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., identity: _Optional[str] = ..., directory_mode: _Optional[int] = ..., link_target: _Optional[bytes] = ..., moved_from: _Optional[_Union[MoveEnd, _Mapping]] = ..., moved_to: _Optional[_Union[MoveEnd, _Mapping]] = ..., outside: _Optional[bool] = ..., captured_by: _Optional[str] = ..., unsteady: _Optional[bool] = ..., minor: _Optional[bool] = ..., plain_mode: _Optional[int] = ...) -> None: ...

class MoveEnd(_message.Message):
    __slots__ = ("path", "revision")
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    path: str
    revision: int
    def __init__(self, path: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...

class Precondition(_message.Message):
    __slots__ = ("etag", "if_revision")
    ETAG_FIELD_NUMBER: _ClassVar[int]
    IF_REVISION_FIELD_NUMBER: _ClassVar[int]
    etag: str
    if_revision: int
    def __init__(self, etag: _Optional[str] = ..., if_revision: _Optional[int] = ...) -> None: ...

class MutationOptions(_message.Message):
    __slots__ = ("request_id", "validate_only", "precondition", "lock_wait", "priority", "labels", "lock_id", "fencing_lock_ids", "releasable_lock_ids", "umask", "keep_rights")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    PRECONDITION_FIELD_NUMBER: _ClassVar[int]
    LOCK_WAIT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    FENCING_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    RELEASABLE_LOCK_IDS_FIELD_NUMBER: _ClassVar[int]
    UMASK_FIELD_NUMBER: _ClassVar[int]
    KEEP_RIGHTS_FIELD_NUMBER: _ClassVar[int]
    request_id: str
    validate_only: bool
    precondition: Precondition
    lock_wait: _duration_pb2.Duration
    priority: int
    labels: _containers.ScalarMap[str, str]
    lock_id: str
    fencing_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    releasable_lock_ids: _containers.RepeatedScalarFieldContainer[str]
    umask: int
    keep_rights: bool
    def __init__(self, request_id: _Optional[str] = ..., validate_only: _Optional[bool] = ..., precondition: _Optional[_Union[Precondition, _Mapping]] = ..., lock_wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., priority: _Optional[int] = ..., labels: _Optional[_Mapping[str, str]] = ..., lock_id: _Optional[str] = ..., fencing_lock_ids: _Optional[_Iterable[str]] = ..., releasable_lock_ids: _Optional[_Iterable[str]] = ..., umask: _Optional[int] = ..., keep_rights: _Optional[bool] = ...) -> None: ...

class StageTiming(_message.Message):
    __slots__ = ("stage", "duration")
    STAGE_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    stage: Stage
    duration: _duration_pb2.Duration
    def __init__(self, stage: _Optional[_Union[Stage, str]] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class MutationResult(_message.Message):
    __slots__ = ("file", "revision", "backup_revision", "operation_id", "request_id", "trace_id", "stages", "replayed", "validated_only", "owners_not_kept", "warnings", "attributes_not_kept", "modes_widened", "hard_links_split", "in_place", "alarm_id")
    FILE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    BACKUP_REVISION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    STAGES_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    VALIDATED_ONLY_FIELD_NUMBER: _ClassVar[int]
    OWNERS_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_NOT_KEPT_FIELD_NUMBER: _ClassVar[int]
    MODES_WIDENED_FIELD_NUMBER: _ClassVar[int]
    HARD_LINKS_SPLIT_FIELD_NUMBER: _ClassVar[int]
    IN_PLACE_FIELD_NUMBER: _ClassVar[int]
    ALARM_ID_FIELD_NUMBER: _ClassVar[int]
    file: FileInfo
    revision: Revision
    backup_revision: int
    operation_id: str
    request_id: str
    trace_id: str
    stages: _containers.RepeatedCompositeFieldContainer[StageTiming]
    replayed: bool
    validated_only: bool
    owners_not_kept: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    attributes_not_kept: int
    modes_widened: int
    hard_links_split: int
    in_place: bool
    alarm_id: str
    def __init__(self, file: _Optional[_Union[FileInfo, _Mapping]] = ..., revision: _Optional[_Union[Revision, _Mapping]] = ..., backup_revision: _Optional[int] = ..., operation_id: _Optional[str] = ..., request_id: _Optional[str] = ..., trace_id: _Optional[str] = ..., stages: _Optional[_Iterable[_Union[StageTiming, _Mapping]]] = ..., replayed: _Optional[bool] = ..., validated_only: _Optional[bool] = ..., owners_not_kept: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., attributes_not_kept: _Optional[int] = ..., modes_widened: _Optional[int] = ..., hard_links_split: _Optional[int] = ..., in_place: _Optional[bool] = ..., alarm_id: _Optional[str] = ...) -> None: ...

class ContentHeader(_message.Message):
    __slots__ = ("file", "revision", "offset", "size_bytes", "warnings", "point_note", "unsteady_paths", "unsteady_count", "revision_ownership", "default_ownership", "exclude_warnings", "size_estimated")
    FILE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    POINT_NOTE_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_PATHS_FIELD_NUMBER: _ClassVar[int]
    UNSTEADY_COUNT_FIELD_NUMBER: _ClassVar[int]
    REVISION_OWNERSHIP_FIELD_NUMBER: _ClassVar[int]
    DEFAULT_OWNERSHIP_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_WARNINGS_FIELD_NUMBER: _ClassVar[int]
    SIZE_ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    file: FileInfo
    revision: Revision
    offset: int
    size_bytes: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    point_note: str
    unsteady_paths: _containers.RepeatedScalarFieldContainer[str]
    unsteady_count: int
    revision_ownership: Ownership
    default_ownership: Ownership
    exclude_warnings: _containers.RepeatedScalarFieldContainer[str]
    size_estimated: bool
    def __init__(self, file: _Optional[_Union[FileInfo, _Mapping]] = ..., revision: _Optional[_Union[Revision, _Mapping]] = ..., offset: _Optional[int] = ..., size_bytes: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., point_note: _Optional[str] = ..., unsteady_paths: _Optional[_Iterable[str]] = ..., unsteady_count: _Optional[int] = ..., revision_ownership: _Optional[_Union[Ownership, _Mapping]] = ..., default_ownership: _Optional[_Union[Ownership, _Mapping]] = ..., exclude_warnings: _Optional[_Iterable[str]] = ..., size_estimated: _Optional[bool] = ...) -> None: ...

class Ownership(_message.Message):
    __slots__ = ("uid", "gid", "selinux_type")
    UID_FIELD_NUMBER: _ClassVar[int]
    GID_FIELD_NUMBER: _ClassVar[int]
    SELINUX_TYPE_FIELD_NUMBER: _ClassVar[int]
    uid: int
    gid: int
    selinux_type: str
    def __init__(self, uid: _Optional[int] = ..., gid: _Optional[int] = ..., selinux_type: _Optional[str] = ...) -> None: ...

class ContentChunk(_message.Message):
    __slots__ = ("data", "offset", "crc32c")
    DATA_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    CRC32C_FIELD_NUMBER: _ClassVar[int]
    data: bytes
    offset: int
    crc32c: int
    def __init__(self, data: _Optional[bytes] = ..., offset: _Optional[int] = ..., crc32c: _Optional[int] = ...) -> None: ...

class ContentTrailer(_message.Message):
    __slots__ = ("sha256", "size_bytes", "warnings")
    SHA256_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    sha256: bytes
    size_bytes: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, sha256: _Optional[bytes] = ..., size_bytes: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class Incident(_message.Message):
    __slots__ = ("incident_id", "volume", "kind", "create_time", "resolve_time", "incarnation", "subject_incarnation", "operation_id", "outcome", "path", "revision", "message", "trace_id", "alarm")
    INCIDENT_ID_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    RESOLVE_TIME_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    SUBJECT_INCARNATION_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    ALARM_FIELD_NUMBER: _ClassVar[int]
    incident_id: str
    volume: str
    kind: IncidentKind
    create_time: _timestamp_pb2.Timestamp
    resolve_time: _timestamp_pb2.Timestamp
    incarnation: str
    subject_incarnation: str
    operation_id: str
    outcome: Outcome
    path: str
    revision: int
    message: str
    trace_id: str
    alarm: Alarm
    def __init__(self, incident_id: _Optional[str] = ..., volume: _Optional[str] = ..., kind: _Optional[_Union[IncidentKind, str]] = ..., create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., resolve_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., incarnation: _Optional[str] = ..., subject_incarnation: _Optional[str] = ..., operation_id: _Optional[str] = ..., outcome: _Optional[_Union[Outcome, str]] = ..., path: _Optional[str] = ..., revision: _Optional[int] = ..., message: _Optional[str] = ..., trace_id: _Optional[str] = ..., alarm: _Optional[_Union[Alarm, _Mapping]] = ...) -> None: ...

class Alarm(_message.Message):
    __slots__ = ("files", "files_deleted", "files_rewritten", "gone", "capture_id", "snapshot", "snapshot_time", "command", "evidence", "later_snapshot", "restore_path", "unsettled")
    FILES_FIELD_NUMBER: _ClassVar[int]
    FILES_DELETED_FIELD_NUMBER: _ClassVar[int]
    FILES_REWRITTEN_FIELD_NUMBER: _ClassVar[int]
    GONE_FIELD_NUMBER: _ClassVar[int]
    CAPTURE_ID_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_TIME_FIELD_NUMBER: _ClassVar[int]
    COMMAND_FIELD_NUMBER: _ClassVar[int]
    EVIDENCE_FIELD_NUMBER: _ClassVar[int]
    LATER_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    RESTORE_PATH_FIELD_NUMBER: _ClassVar[int]
    UNSETTLED_FIELD_NUMBER: _ClassVar[int]
    files: int
    files_deleted: int
    files_rewritten: int
    gone: bool
    capture_id: str
    snapshot: str
    snapshot_time: _timestamp_pb2.Timestamp
    command: str
    evidence: _containers.RepeatedCompositeFieldContainer[AlarmEvidence]
    later_snapshot: str
    restore_path: str
    unsettled: bool
    def __init__(self, files: _Optional[int] = ..., files_deleted: _Optional[int] = ..., files_rewritten: _Optional[int] = ..., gone: _Optional[bool] = ..., capture_id: _Optional[str] = ..., snapshot: _Optional[str] = ..., snapshot_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., command: _Optional[str] = ..., evidence: _Optional[_Iterable[_Union[AlarmEvidence, _Mapping]]] = ..., later_snapshot: _Optional[str] = ..., restore_path: _Optional[str] = ..., unsettled: _Optional[bool] = ...) -> None: ...

class AlarmEvidence(_message.Message):
    __slots__ = ("kind", "files", "path", "example", "suffix", "description")
    KIND_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    EXAMPLE_FIELD_NUMBER: _ClassVar[int]
    SUFFIX_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    kind: AlarmEvidenceKind
    files: int
    path: str
    example: str
    suffix: str
    description: str
    def __init__(self, kind: _Optional[_Union[AlarmEvidenceKind, str]] = ..., files: _Optional[int] = ..., path: _Optional[str] = ..., example: _Optional[str] = ..., suffix: _Optional[str] = ..., description: _Optional[str] = ...) -> None: ...

class Point(_message.Message):
    __slots__ = ("time", "operation", "snapshot")
    TIME_FIELD_NUMBER: _ClassVar[int]
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    time: _timestamp_pb2.Timestamp
    operation: str
    snapshot: str
    def __init__(self, time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., operation: _Optional[str] = ..., snapshot: _Optional[str] = ...) -> None: ...

class HistoryPart(_message.Message):
    __slots__ = ("kind", "revisions", "revision_bytes", "stored_bytes", "holders")
    KIND_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    REVISION_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    kind: HolderKind
    revisions: int
    revision_bytes: int
    stored_bytes: int
    holders: _containers.RepeatedCompositeFieldContainer[Holder]
    def __init__(self, kind: _Optional[_Union[HolderKind, str]] = ..., revisions: _Optional[int] = ..., revision_bytes: _Optional[int] = ..., stored_bytes: _Optional[int] = ..., holders: _Optional[_Iterable[_Union[Holder, _Mapping]]] = ...) -> None: ...

class Holder(_message.Message):
    __slots__ = ("path", "revision", "snapshot", "restore_point", "older_snapshots", "revision_bytes", "stored_bytes")
    PATH_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
    RESTORE_POINT_FIELD_NUMBER: _ClassVar[int]
    OLDER_SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    REVISION_BYTES_FIELD_NUMBER: _ClassVar[int]
    STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    path: str
    revision: int
    snapshot: str
    restore_point: bool
    older_snapshots: int
    revision_bytes: int
    stored_bytes: int
    def __init__(self, path: _Optional[str] = ..., revision: _Optional[int] = ..., snapshot: _Optional[str] = ..., restore_point: _Optional[bool] = ..., older_snapshots: _Optional[int] = ..., revision_bytes: _Optional[int] = ..., stored_bytes: _Optional[int] = ...) -> None: ...
