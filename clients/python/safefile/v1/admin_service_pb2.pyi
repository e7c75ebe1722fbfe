import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from safefile.v1 import common_pb2 as _common_pb2
from safefile.v1 import errors_pb2 as _errors_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ReplicaState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPLICA_STATE_UNSPECIFIED: _ClassVar[ReplicaState]
    REPLICA_STATE_RECOVERING: _ClassVar[ReplicaState]
    REPLICA_STATE_SERVING: _ClassVar[ReplicaState]
    REPLICA_STATE_DRAINING: _ClassVar[ReplicaState]
    REPLICA_STATE_FAILED: _ClassVar[ReplicaState]
    REPLICA_STATE_DEAD: _ClassVar[ReplicaState]
    REPLICA_STATE_STOPPED: _ClassVar[ReplicaState]

class OutageKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OUTAGE_KIND_UNSPECIFIED: _ClassVar[OutageKind]
    OUTAGE_KIND_REPLICA_DEAD: _ClassVar[OutageKind]
    OUTAGE_KIND_REPLICA_SILENT: _ClassVar[OutageKind]
    OUTAGE_KIND_REDIS_UNREACHABLE: _ClassVar[OutageKind]

class PurgeStage(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PURGE_STAGE_UNSPECIFIED: _ClassVar[PurgeStage]
    PURGE_STAGE_WAITING: _ClassVar[PurgeStage]
    PURGE_STAGE_SELECTING: _ClassVar[PurgeStage]
    PURGE_STAGE_REMOVING: _ClassVar[PurgeStage]
    PURGE_STAGE_SEARCHING: _ClassVar[PurgeStage]
    PURGE_STAGE_FINISHING: _ClassVar[PurgeStage]

class EventSeverity(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    EVENT_SEVERITY_UNSPECIFIED: _ClassVar[EventSeverity]
    EVENT_SEVERITY_INFO: _ClassVar[EventSeverity]
    EVENT_SEVERITY_WARNING: _ClassVar[EventSeverity]
    EVENT_SEVERITY_ERROR: _ClassVar[EventSeverity]

class AuditCalls(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    AUDIT_CALLS_UNSPECIFIED: _ClassVar[AuditCalls]
    AUDIT_CALLS_CONTENT_READS: _ClassVar[AuditCalls]
    AUDIT_CALLS_WITHOUT_LOOKUPS: _ClassVar[AuditCalls]
REPLICA_STATE_UNSPECIFIED: ReplicaState
REPLICA_STATE_RECOVERING: ReplicaState
REPLICA_STATE_SERVING: ReplicaState
REPLICA_STATE_DRAINING: ReplicaState
REPLICA_STATE_FAILED: ReplicaState
REPLICA_STATE_DEAD: ReplicaState
REPLICA_STATE_STOPPED: ReplicaState
OUTAGE_KIND_UNSPECIFIED: OutageKind
OUTAGE_KIND_REPLICA_DEAD: OutageKind
OUTAGE_KIND_REPLICA_SILENT: OutageKind
OUTAGE_KIND_REDIS_UNREACHABLE: OutageKind
PURGE_STAGE_UNSPECIFIED: PurgeStage
PURGE_STAGE_WAITING: PurgeStage
PURGE_STAGE_SELECTING: PurgeStage
PURGE_STAGE_REMOVING: PurgeStage
PURGE_STAGE_SEARCHING: PurgeStage
PURGE_STAGE_FINISHING: PurgeStage
EVENT_SEVERITY_UNSPECIFIED: EventSeverity
EVENT_SEVERITY_INFO: EventSeverity
EVENT_SEVERITY_WARNING: EventSeverity
EVENT_SEVERITY_ERROR: EventSeverity
AUDIT_CALLS_UNSPECIFIED: AuditCalls
AUDIT_CALLS_CONTENT_READS: AuditCalls
AUDIT_CALLS_WITHOUT_LOOKUPS: AuditCalls

class GetVersionRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetVersionResponse(_message.Message):
    __slots__ = ("version", "readable_paths", "may_administer", "has_mirror", "store_inode", "store_create_time")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    READABLE_PATHS_FIELD_NUMBER: _ClassVar[int]
    MAY_ADMINISTER_FIELD_NUMBER: _ClassVar[int]
    HAS_MIRROR_FIELD_NUMBER: _ClassVar[int]
    STORE_INODE_FIELD_NUMBER: _ClassVar[int]
    STORE_CREATE_TIME_FIELD_NUMBER: _ClassVar[int]
    version: str
    readable_paths: _containers.RepeatedScalarFieldContainer[str]
    may_administer: bool
    has_mirror: bool
    store_inode: int
    store_create_time: _timestamp_pb2.Timestamp
    def __init__(self, version: _Optional[str] = ..., readable_paths: _Optional[_Iterable[str]] = ..., may_administer: _Optional[bool] = ..., has_mirror: _Optional[bool] = ..., store_inode: _Optional[int] = ..., store_create_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class GetReportRequest(_message.Message):
    __slots__ = ("volume", "window", "include_series", "availability_only", "purge_progress_id")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_SERIES_FIELD_NUMBER: _ClassVar[int]
    AVAILABILITY_ONLY_FIELD_NUMBER: _ClassVar[int]
    PURGE_PROGRESS_ID_FIELD_NUMBER: _ClassVar[int]
    volume: str
    window: _duration_pb2.Duration
    include_series: bool
    availability_only: bool
    purge_progress_id: str
    def __init__(self, volume: _Optional[str] = ..., window: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., include_series: _Optional[bool] = ..., availability_only: _Optional[bool] = ..., purge_progress_id: _Optional[str] = ...) -> None: ...

class DurationSummary(_message.Message):
    __slots__ = ("count", "mean_ms", "p50_ms", "p95_ms", "p99_ms", "max_ms")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MEAN_MS_FIELD_NUMBER: _ClassVar[int]
    P50_MS_FIELD_NUMBER: _ClassVar[int]
    P95_MS_FIELD_NUMBER: _ClassVar[int]
    P99_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_MS_FIELD_NUMBER: _ClassVar[int]
    count: int
    mean_ms: float
    p50_ms: float
    p95_ms: float
    p99_ms: float
    max_ms: float
    def __init__(self, count: _Optional[int] = ..., mean_ms: _Optional[float] = ..., p50_ms: _Optional[float] = ..., p95_ms: _Optional[float] = ..., p99_ms: _Optional[float] = ..., max_ms: _Optional[float] = ...) -> None: ...

class ResultSummary(_message.Message):
    __slots__ = ("name", "succeeded", "rejected", "failed", "success_rate", "duration", "reasons")
    class ReasonsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    REJECTED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    SUCCESS_RATE_FIELD_NUMBER: _ClassVar[int]
    DURATION_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    name: str
    succeeded: int
    rejected: int
    failed: int
    success_rate: float
    duration: DurationSummary
    reasons: _containers.ScalarMap[str, int]
    def __init__(self, name: _Optional[str] = ..., succeeded: _Optional[int] = ..., rejected: _Optional[int] = ..., failed: _Optional[int] = ..., success_rate: _Optional[float] = ..., duration: _Optional[_Union[DurationSummary, _Mapping]] = ..., reasons: _Optional[_Mapping[str, int]] = ...) -> None: ...

class Activity(_message.Message):
    __slots__ = ("calls", "operations", "lock_wait", "lock_hold", "locks_contended", "contention_rate", "recoveries", "recovery_rate", "written_bytes", "processor_seconds", "memory_bytes_max", "event_loop_delay_ms_max", "uptime_seconds")
    CALLS_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    LOCK_WAIT_FIELD_NUMBER: _ClassVar[int]
    LOCK_HOLD_FIELD_NUMBER: _ClassVar[int]
    LOCKS_CONTENDED_FIELD_NUMBER: _ClassVar[int]
    CONTENTION_RATE_FIELD_NUMBER: _ClassVar[int]
    RECOVERIES_FIELD_NUMBER: _ClassVar[int]
    RECOVERY_RATE_FIELD_NUMBER: _ClassVar[int]
    WRITTEN_BYTES_FIELD_NUMBER: _ClassVar[int]
    PROCESSOR_SECONDS_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_MAX_FIELD_NUMBER: _ClassVar[int]
    EVENT_LOOP_DELAY_MS_MAX_FIELD_NUMBER: _ClassVar[int]
    UPTIME_SECONDS_FIELD_NUMBER: _ClassVar[int]
    calls: ResultSummary
    operations: ResultSummary
    lock_wait: DurationSummary
    lock_hold: DurationSummary
    locks_contended: int
    contention_rate: float
    recoveries: int
    recovery_rate: float
    written_bytes: int
    processor_seconds: float
    memory_bytes_max: int
    event_loop_delay_ms_max: float
    uptime_seconds: float
    def __init__(self, calls: _Optional[_Union[ResultSummary, _Mapping]] = ..., operations: _Optional[_Union[ResultSummary, _Mapping]] = ..., lock_wait: _Optional[_Union[DurationSummary, _Mapping]] = ..., lock_hold: _Optional[_Union[DurationSummary, _Mapping]] = ..., locks_contended: _Optional[int] = ..., contention_rate: _Optional[float] = ..., recoveries: _Optional[int] = ..., recovery_rate: _Optional[float] = ..., written_bytes: _Optional[int] = ..., processor_seconds: _Optional[float] = ..., memory_bytes_max: _Optional[int] = ..., event_loop_delay_ms_max: _Optional[float] = ..., uptime_seconds: _Optional[float] = ...) -> None: ...

class ActivityStep(_message.Message):
    __slots__ = ("start_time", "activity")
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    start_time: _timestamp_pb2.Timestamp
    activity: Activity
    def __init__(self, start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., activity: _Optional[_Union[Activity, _Mapping]] = ...) -> None: ...

class ReplicaReport(_message.Message):
    __slots__ = ("incarnation", "host", "version", "state", "start_time", "heartbeat_time", "operations_active", "operations_waiting", "streams_open", "memory_bytes", "journal_bytes", "replay_bytes", "activity", "calls_per_second", "operations_per_second", "processor_cores", "tasks", "address", "silent")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_TIME_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_WAITING_FIELD_NUMBER: _ClassVar[int]
    STREAMS_OPEN_FIELD_NUMBER: _ClassVar[int]
    MEMORY_BYTES_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPLAY_BYTES_FIELD_NUMBER: _ClassVar[int]
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    CALLS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    PROCESSOR_CORES_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    SILENT_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    host: str
    version: str
    state: ReplicaState
    start_time: _timestamp_pb2.Timestamp
    heartbeat_time: _timestamp_pb2.Timestamp
    operations_active: int
    operations_waiting: int
    streams_open: int
    memory_bytes: int
    journal_bytes: int
    replay_bytes: int
    activity: Activity
    calls_per_second: float
    operations_per_second: float
    processor_cores: float
    tasks: _containers.RepeatedCompositeFieldContainer[TaskReport]
    address: str
    silent: bool
    def __init__(self, incarnation: _Optional[str] = ..., host: _Optional[str] = ..., version: _Optional[str] = ..., state: _Optional[_Union[ReplicaState, str]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., heartbeat_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., operations_active: _Optional[int] = ..., operations_waiting: _Optional[int] = ..., streams_open: _Optional[int] = ..., memory_bytes: _Optional[int] = ..., journal_bytes: _Optional[int] = ..., replay_bytes: _Optional[int] = ..., activity: _Optional[_Union[Activity, _Mapping]] = ..., calls_per_second: _Optional[float] = ..., operations_per_second: _Optional[float] = ..., processor_cores: _Optional[float] = ..., tasks: _Optional[_Iterable[_Union[TaskReport, _Mapping]]] = ..., address: _Optional[str] = ..., silent: _Optional[bool] = ...) -> None: ...

class TaskReport(_message.Message):
    __slots__ = ("name", "age", "waits_for", "wait")
    NAME_FIELD_NUMBER: _ClassVar[int]
    AGE_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    name: str
    age: _duration_pb2.Duration
    waits_for: str
    wait: _duration_pb2.Duration
    def __init__(self, name: _Optional[str] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., waits_for: _Optional[str] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class RedisReport(_message.Message):
    __slots__ = ("address", "role", "reachable", "voting", "latency")
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    VOTING_FIELD_NUMBER: _ClassVar[int]
    LATENCY_FIELD_NUMBER: _ClassVar[int]
    address: str
    role: str
    reachable: bool
    voting: bool
    latency: _duration_pb2.Duration
    def __init__(self, address: _Optional[str] = ..., role: _Optional[str] = ..., reachable: _Optional[bool] = ..., voting: _Optional[bool] = ..., latency: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class VolumeReport(_message.Message):
    __slots__ = ("volume", "volume_id", "format_version", "file_system", "reachable", "read_only", "bytes_total", "bytes_free", "paths", "revisions", "store_bytes", "logical_bytes", "count_time", "latency", "history_bytes_total", "history_bytes_free")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    VOLUME_ID_FIELD_NUMBER: _ClassVar[int]
    FORMAT_VERSION_FIELD_NUMBER: _ClassVar[int]
    FILE_SYSTEM_FIELD_NUMBER: _ClassVar[int]
    REACHABLE_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_FIELD_NUMBER: _ClassVar[int]
    BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    BYTES_FREE_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_FIELD_NUMBER: _ClassVar[int]
    STORE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LOGICAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    COUNT_TIME_FIELD_NUMBER: _ClassVar[int]
    LATENCY_FIELD_NUMBER: _ClassVar[int]
    HISTORY_BYTES_TOTAL_FIELD_NUMBER: _ClassVar[int]
    HISTORY_BYTES_FREE_FIELD_NUMBER: _ClassVar[int]
    volume: str
    volume_id: str
    format_version: int
    file_system: str
    reachable: bool
    read_only: bool
    bytes_total: int
    bytes_free: int
    paths: int
    revisions: int
    store_bytes: int
    logical_bytes: int
    count_time: _timestamp_pb2.Timestamp
    latency: _duration_pb2.Duration
    history_bytes_total: int
    history_bytes_free: int
    def __init__(self, volume: _Optional[str] = ..., volume_id: _Optional[str] = ..., format_version: _Optional[int] = ..., file_system: _Optional[str] = ..., reachable: _Optional[bool] = ..., read_only: _Optional[bool] = ..., bytes_total: _Optional[int] = ..., bytes_free: _Optional[int] = ..., paths: _Optional[int] = ..., revisions: _Optional[int] = ..., store_bytes: _Optional[int] = ..., logical_bytes: _Optional[int] = ..., count_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., latency: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., history_bytes_total: _Optional[int] = ..., history_bytes_free: _Optional[int] = ...) -> None: ...

class Outage(_message.Message):
    __slots__ = ("kind", "address", "message", "incarnation", "last_seen_time", "replicas")
    KIND_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_TIME_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    kind: OutageKind
    address: str
    message: str
    incarnation: str
    last_seen_time: _timestamp_pb2.Timestamp
    replicas: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, kind: _Optional[_Union[OutageKind, str]] = ..., address: _Optional[str] = ..., message: _Optional[str] = ..., incarnation: _Optional[str] = ..., last_seen_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., replicas: _Optional[_Iterable[str]] = ...) -> None: ...

class Availability(_message.Message):
    __slots__ = ("replicas_serving", "outages")
    REPLICAS_SERVING_FIELD_NUMBER: _ClassVar[int]
    OUTAGES_FIELD_NUMBER: _ClassVar[int]
    replicas_serving: int
    outages: _containers.RepeatedCompositeFieldContainer[Outage]
    def __init__(self, replicas_serving: _Optional[int] = ..., outages: _Optional[_Iterable[_Union[Outage, _Mapping]]] = ...) -> None: ...

class CallerReport(_message.Message):
    __slots__ = ("caller", "work_seconds", "work_share", "refusals", "reasons")
    class ReasonsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    CALLER_FIELD_NUMBER: _ClassVar[int]
    WORK_SECONDS_FIELD_NUMBER: _ClassVar[int]
    WORK_SHARE_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    REASONS_FIELD_NUMBER: _ClassVar[int]
    caller: str
    work_seconds: float
    work_share: float
    refusals: int
    reasons: _containers.ScalarMap[str, int]
    def __init__(self, caller: _Optional[str] = ..., work_seconds: _Optional[float] = ..., work_share: _Optional[float] = ..., refusals: _Optional[int] = ..., reasons: _Optional[_Mapping[str, int]] = ...) -> None: ...

class GetReportResponse(_message.Message):
    __slots__ = ("snapshot_time", "volume", "replicas", "redis", "incidents_unresolved", "locks_held", "locks_waiting", "restores_active", "window_start_time", "activity", "methods", "kinds", "step", "series", "incidents", "warnings", "availability", "busiest_callers", "refused_callers", "purge_progress")
    class IncidentsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    SNAPSHOT_TIME_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    REDIS_FIELD_NUMBER: _ClassVar[int]
    INCIDENTS_UNRESOLVED_FIELD_NUMBER: _ClassVar[int]
    LOCKS_HELD_FIELD_NUMBER: _ClassVar[int]
    LOCKS_WAITING_FIELD_NUMBER: _ClassVar[int]
    RESTORES_ACTIVE_FIELD_NUMBER: _ClassVar[int]
    WINDOW_START_TIME_FIELD_NUMBER: _ClassVar[int]
    ACTIVITY_FIELD_NUMBER: _ClassVar[int]
    METHODS_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    SERIES_FIELD_NUMBER: _ClassVar[int]
    INCIDENTS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    AVAILABILITY_FIELD_NUMBER: _ClassVar[int]
    BUSIEST_CALLERS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_CALLERS_FIELD_NUMBER: _ClassVar[int]
    PURGE_PROGRESS_FIELD_NUMBER: _ClassVar[int]
    snapshot_time: _timestamp_pb2.Timestamp
    volume: VolumeReport
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaReport]
    redis: _containers.RepeatedCompositeFieldContainer[RedisReport]
    incidents_unresolved: int
    locks_held: int
    locks_waiting: int
    restores_active: int
    window_start_time: _timestamp_pb2.Timestamp
    activity: Activity
    methods: _containers.RepeatedCompositeFieldContainer[ResultSummary]
    kinds: _containers.RepeatedCompositeFieldContainer[ResultSummary]
    step: _duration_pb2.Duration
    series: _containers.RepeatedCompositeFieldContainer[ActivityStep]
    incidents: _containers.ScalarMap[str, int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    availability: Availability
    busiest_callers: _containers.RepeatedCompositeFieldContainer[CallerReport]
    refused_callers: _containers.RepeatedCompositeFieldContainer[CallerReport]
    purge_progress: PurgeProgress
    def __init__(self, snapshot_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., volume: _Optional[_Union[VolumeReport, _Mapping]] = ..., replicas: _Optional[_Iterable[_Union[ReplicaReport, _Mapping]]] = ..., redis: _Optional[_Iterable[_Union[RedisReport, _Mapping]]] = ..., incidents_unresolved: _Optional[int] = ..., locks_held: _Optional[int] = ..., locks_waiting: _Optional[int] = ..., restores_active: _Optional[int] = ..., window_start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., activity: _Optional[_Union[Activity, _Mapping]] = ..., methods: _Optional[_Iterable[_Union[ResultSummary, _Mapping]]] = ..., kinds: _Optional[_Iterable[_Union[ResultSummary, _Mapping]]] = ..., step: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., series: _Optional[_Iterable[_Union[ActivityStep, _Mapping]]] = ..., incidents: _Optional[_Mapping[str, int]] = ..., warnings: _Optional[_Iterable[str]] = ..., availability: _Optional[_Union[Availability, _Mapping]] = ..., busiest_callers: _Optional[_Iterable[_Union[CallerReport, _Mapping]]] = ..., refused_callers: _Optional[_Iterable[_Union[CallerReport, _Mapping]]] = ..., purge_progress: _Optional[_Union[PurgeProgress, _Mapping]] = ...) -> None: ...

class PurgeProgress(_message.Message):
    __slots__ = ("stage", "revisions_done", "revisions_total")
    STAGE_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_DONE_FIELD_NUMBER: _ClassVar[int]
    REVISIONS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    stage: PurgeStage
    revisions_done: int
    revisions_total: int
    def __init__(self, stage: _Optional[_Union[PurgeStage, str]] = ..., revisions_done: _Optional[int] = ..., revisions_total: _Optional[int] = ...) -> None: ...

class WatchEventsRequest(_message.Message):
    __slots__ = ("volume", "severity_min", "resume_token", "include_audit")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_MIN_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_AUDIT_FIELD_NUMBER: _ClassVar[int]
    volume: str
    severity_min: EventSeverity
    resume_token: str
    include_audit: bool
    def __init__(self, volume: _Optional[str] = ..., severity_min: _Optional[_Union[EventSeverity, str]] = ..., resume_token: _Optional[str] = ..., include_audit: _Optional[bool] = ...) -> None: ...

class ReplicaChange(_message.Message):
    __slots__ = ("incarnation", "state_before", "state")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    STATE_BEFORE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    state_before: ReplicaState
    state: ReplicaState
    def __init__(self, incarnation: _Optional[str] = ..., state_before: _Optional[_Union[ReplicaState, str]] = ..., state: _Optional[_Union[ReplicaState, str]] = ...) -> None: ...

class LimitNotice(_message.Message):
    __slots__ = ("limit", "limit_value", "actual_value")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_VALUE_FIELD_NUMBER: _ClassVar[int]
    ACTUAL_VALUE_FIELD_NUMBER: _ClassVar[int]
    limit: str
    limit_value: str
    actual_value: str
    def __init__(self, limit: _Optional[str] = ..., limit_value: _Optional[str] = ..., actual_value: _Optional[str] = ...) -> None: ...

class EventGap(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class EventHeartbeat(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WatchEventsResponse(_message.Message):
    __slots__ = ("resume_token", "event_time", "severity", "message", "incident", "replica", "limit", "audit", "gap", "heartbeat", "audit_anchor")
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    EVENT_TIME_FIELD_NUMBER: _ClassVar[int]
    SEVERITY_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    INCIDENT_FIELD_NUMBER: _ClassVar[int]
    REPLICA_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    AUDIT_FIELD_NUMBER: _ClassVar[int]
    GAP_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    AUDIT_ANCHOR_FIELD_NUMBER: _ClassVar[int]
    resume_token: str
    event_time: _timestamp_pb2.Timestamp
    severity: EventSeverity
    message: str
    incident: _common_pb2.Incident
    replica: ReplicaChange
    limit: LimitNotice
    audit: AuditEvent
    gap: EventGap
    heartbeat: EventHeartbeat
    audit_anchor: str
    def __init__(self, resume_token: _Optional[str] = ..., event_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., severity: _Optional[_Union[EventSeverity, str]] = ..., message: _Optional[str] = ..., incident: _Optional[_Union[_common_pb2.Incident, _Mapping]] = ..., replica: _Optional[_Union[ReplicaChange, _Mapping]] = ..., limit: _Optional[_Union[LimitNotice, _Mapping]] = ..., audit: _Optional[_Union[AuditEvent, _Mapping]] = ..., gap: _Optional[_Union[EventGap, _Mapping]] = ..., heartbeat: _Optional[_Union[EventHeartbeat, _Mapping]] = ..., audit_anchor: _Optional[str] = ...) -> None: ...

class ListAuditEventsRequest(_message.Message):
    __slots__ = ("volume", "path", "identity", "method", "start_time", "end_time", "page_size", "page_token", "calls")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    END_TIME_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CALLS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    path: str
    identity: str
    method: str
    start_time: _timestamp_pb2.Timestamp
    end_time: _timestamp_pb2.Timestamp
    page_size: int
    page_token: str
    calls: AuditCalls
    def __init__(self, volume: _Optional[str] = ..., path: _Optional[str] = ..., identity: _Optional[str] = ..., method: _Optional[str] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., end_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., calls: _Optional[_Union[AuditCalls, str]] = ...) -> None: ...

class AuditEvent(_message.Message):
    __slots__ = ("event_id", "event_time", "identity", "peer", "method", "volume", "paths", "path_count", "operation_id", "request_id", "trace_id", "code", "reason", "outcome", "note", "rule", "call_count", "begun", "recovered", "replayed", "lock_id", "dry_run", "possible_read")
    EVENT_ID_FIELD_NUMBER: _ClassVar[int]
    EVENT_TIME_FIELD_NUMBER: _ClassVar[int]
    IDENTITY_FIELD_NUMBER: _ClassVar[int]
    PEER_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    PATHS_FIELD_NUMBER: _ClassVar[int]
    PATH_COUNT_FIELD_NUMBER: _ClassVar[int]
    OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    RULE_FIELD_NUMBER: _ClassVar[int]
    CALL_COUNT_FIELD_NUMBER: _ClassVar[int]
    BEGUN_FIELD_NUMBER: _ClassVar[int]
    RECOVERED_FIELD_NUMBER: _ClassVar[int]
    REPLAYED_FIELD_NUMBER: _ClassVar[int]
    LOCK_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    POSSIBLE_READ_FIELD_NUMBER: _ClassVar[int]
    event_id: str
    event_time: _timestamp_pb2.Timestamp
    identity: str
    peer: str
    method: str
    volume: str
    paths: _containers.RepeatedScalarFieldContainer[str]
    path_count: int
    operation_id: str
    request_id: str
    trace_id: str
    code: int
    reason: _errors_pb2.ErrorReason
    outcome: _common_pb2.Outcome
    note: str
    rule: str
    call_count: int
    begun: bool
    recovered: bool
    replayed: bool
    lock_id: str
    dry_run: bool
    possible_read: bool
    def __init__(self, event_id: _Optional[str] = ..., event_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., identity: _Optional[str] = ..., peer: _Optional[str] = ..., method: _Optional[str] = ..., volume: _Optional[str] = ..., paths: _Optional[_Iterable[str]] = ..., path_count: _Optional[int] = ..., operation_id: _Optional[str] = ..., request_id: _Optional[str] = ..., trace_id: _Optional[str] = ..., code: _Optional[int] = ..., reason: _Optional[_Union[_errors_pb2.ErrorReason, str]] = ..., outcome: _Optional[_Union[_common_pb2.Outcome, str]] = ..., note: _Optional[str] = ..., rule: _Optional[str] = ..., call_count: _Optional[int] = ..., begun: _Optional[bool] = ..., recovered: _Optional[bool] = ..., replayed: _Optional[bool] = ..., lock_id: _Optional[str] = ..., dry_run: _Optional[bool] = ..., possible_read: _Optional[bool] = ...) -> None: ...

class ListAuditEventsResponse(_message.Message):
    __slots__ = ("events", "next_page_token", "damaged_files", "recording", "recording_reads")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_FILES_FIELD_NUMBER: _ClassVar[int]
    RECORDING_FIELD_NUMBER: _ClassVar[int]
    RECORDING_READS_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[AuditEvent]
    next_page_token: str
    damaged_files: _containers.RepeatedScalarFieldContainer[str]
    recording: bool
    recording_reads: bool
    def __init__(self, events: _Optional[_Iterable[_Union[AuditEvent, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., damaged_files: _Optional[_Iterable[str]] = ..., recording: _Optional[bool] = ..., recording_reads: _Optional[bool] = ...) -> None: ...

class VerifyAuditRequest(_message.Message):
    __slots__ = ("volume", "anchors")
    VOLUME_FIELD_NUMBER: _ClassVar[int]
    ANCHORS_FIELD_NUMBER: _ClassVar[int]
    volume: str
    anchors: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, volume: _Optional[str] = ..., anchors: _Optional[_Iterable[str]] = ...) -> None: ...

class VerifyAuditResponse(_message.Message):
    __slots__ = ("problems", "problem_count", "chain_count", "event_count", "start_time", "removed_time", "anchor")
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_COUNT_FIELD_NUMBER: _ClassVar[int]
    CHAIN_COUNT_FIELD_NUMBER: _ClassVar[int]
    EVENT_COUNT_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    REMOVED_TIME_FIELD_NUMBER: _ClassVar[int]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    problems: _containers.RepeatedScalarFieldContainer[str]
    problem_count: int
    chain_count: int
    event_count: int
    start_time: _timestamp_pb2.Timestamp
    removed_time: _timestamp_pb2.Timestamp
    anchor: str
    def __init__(self, problems: _Optional[_Iterable[str]] = ..., problem_count: _Optional[int] = ..., chain_count: _Optional[int] = ..., event_count: _Optional[int] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., removed_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., anchor: _Optional[str] = ...) -> None: ...

class DrainReplicaRequest(_message.Message):
    __slots__ = ("incarnation", "drain_wait", "reason", "request_id")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    DRAIN_WAIT_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    drain_wait: _duration_pb2.Duration
    reason: str
    request_id: str
    def __init__(self, incarnation: _Optional[str] = ..., drain_wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., reason: _Optional[str] = ..., request_id: _Optional[str] = ...) -> None: ...

class DrainReplicaResponse(_message.Message):
    __slots__ = ("incarnation", "operations_finished", "operations_aborted", "request_id")
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FINISHED_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_ABORTED_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    incarnation: str
    operations_finished: int
    operations_aborted: int
    request_id: str
    def __init__(self, incarnation: _Optional[str] = ..., operations_finished: _Optional[int] = ..., operations_aborted: _Optional[int] = ..., request_id: _Optional[str] = ...) -> None: ...
