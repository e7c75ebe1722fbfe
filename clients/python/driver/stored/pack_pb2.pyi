from safefile.storage.v1 import storage_pb2 as _storage_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class PackDirectory(_message.Message):
    __slots__ = ("blocks", "content_sha256", "repeats", "revision_count")
    BLOCKS_FIELD_NUMBER: _ClassVar[int]
    CONTENT_SHA256_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    REVISION_COUNT_FIELD_NUMBER: _ClassVar[int]
    blocks: _containers.RepeatedCompositeFieldContainer[PackBlock]
    content_sha256: bytes
    repeats: _containers.RepeatedScalarFieldContainer[int]
    revision_count: int
    def __init__(self, blocks: _Optional[_Iterable[_Union[PackBlock, _Mapping]]] = ..., content_sha256: _Optional[bytes] = ..., repeats: _Optional[_Iterable[int]] = ..., revision_count: _Optional[int] = ...) -> None: ...

class PackBlock(_message.Message):
    __slots__ = ("offset", "length", "kind", "sha256", "first_key", "last_key", "due_ms", "sources", "parity")
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LENGTH_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    FIRST_KEY_FIELD_NUMBER: _ClassVar[int]
    LAST_KEY_FIELD_NUMBER: _ClassVar[int]
    DUE_MS_FIELD_NUMBER: _ClassVar[int]
    SOURCES_FIELD_NUMBER: _ClassVar[int]
    PARITY_FIELD_NUMBER: _ClassVar[int]
    offset: int
    length: int
    kind: int
    sha256: bytes
    first_key: bytes
    last_key: bytes
    due_ms: float
    sources: _containers.RepeatedScalarFieldContainer[int]
    parity: int
    def __init__(self, offset: _Optional[int] = ..., length: _Optional[int] = ..., kind: _Optional[int] = ..., sha256: _Optional[bytes] = ..., first_key: _Optional[bytes] = ..., last_key: _Optional[bytes] = ..., due_ms: _Optional[float] = ..., sources: _Optional[_Iterable[int]] = ..., parity: _Optional[int] = ...) -> None: ...

class PackedPath(_message.Message):
    __slots__ = ("path", "ranges", "periods")
    PATH_FIELD_NUMBER: _ClassVar[int]
    RANGES_FIELD_NUMBER: _ClassVar[int]
    PERIODS_FIELD_NUMBER: _ClassVar[int]
    path: str
    ranges: _containers.RepeatedCompositeFieldContainer[PackedRange]
    periods: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, path: _Optional[str] = ..., ranges: _Optional[_Iterable[_Union[PackedRange, _Mapping]]] = ..., periods: _Optional[_Iterable[int]] = ...) -> None: ...

class PackedRange(_message.Message):
    __slots__ = ("first", "last", "first_time_ms", "base_operation_id", "is_removed", "first_generation")
    FIRST_FIELD_NUMBER: _ClassVar[int]
    LAST_FIELD_NUMBER: _ClassVar[int]
    FIRST_TIME_MS_FIELD_NUMBER: _ClassVar[int]
    BASE_OPERATION_ID_FIELD_NUMBER: _ClassVar[int]
    IS_REMOVED_FIELD_NUMBER: _ClassVar[int]
    FIRST_GENERATION_FIELD_NUMBER: _ClassVar[int]
    first: int
    last: int
    first_time_ms: int
    base_operation_id: str
    is_removed: bool
    first_generation: int
    def __init__(self, first: _Optional[int] = ..., last: _Optional[int] = ..., first_time_ms: _Optional[int] = ..., base_operation_id: _Optional[str] = ..., is_removed: _Optional[bool] = ..., first_generation: _Optional[int] = ...) -> None: ...

class PackedChange(_message.Message):
    __slots__ = ("record", "body", "external_body", "generation")
    RECORD_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    EXTERNAL_BODY_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    record: bytes
    body: PackedBody
    external_body: PackedBody
    generation: int
    def __init__(self, record: _Optional[bytes] = ..., body: _Optional[_Union[PackedBody, _Mapping]] = ..., external_body: _Optional[_Union[PackedBody, _Mapping]] = ..., generation: _Optional[int] = ...) -> None: ...

class PackedBody(_message.Message):
    __slots__ = ("pieces", "is_lost", "object", "object_size_bytes", "lender", "runs", "content_pack")
    PIECES_FIELD_NUMBER: _ClassVar[int]
    IS_LOST_FIELD_NUMBER: _ClassVar[int]
    OBJECT_FIELD_NUMBER: _ClassVar[int]
    OBJECT_SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LENDER_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    CONTENT_PACK_FIELD_NUMBER: _ClassVar[int]
    pieces: _containers.RepeatedScalarFieldContainer[int]
    is_lost: bool
    object: str
    object_size_bytes: int
    lender: _storage_pb2.RevisionId
    runs: _containers.RepeatedScalarFieldContainer[int]
    content_pack: ContentPack
    def __init__(self, pieces: _Optional[_Iterable[int]] = ..., is_lost: _Optional[bool] = ..., object: _Optional[str] = ..., object_size_bytes: _Optional[int] = ..., lender: _Optional[_Union[_storage_pb2.RevisionId, _Mapping]] = ..., runs: _Optional[_Iterable[int]] = ..., content_pack: _Optional[_Union[ContentPack, _Mapping]] = ...) -> None: ...

class ContentPack(_message.Message):
    __slots__ = ("id", "size_bytes", "sha256", "content_bytes", "repeats", "key_id", "written_ms", "generation")
    ID_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    CONTENT_BYTES_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    KEY_ID_FIELD_NUMBER: _ClassVar[int]
    WRITTEN_MS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    id: str
    size_bytes: int
    sha256: bytes
    content_bytes: int
    repeats: _containers.RepeatedScalarFieldContainer[int]
    key_id: int
    written_ms: int
    generation: int
    def __init__(self, id: _Optional[str] = ..., size_bytes: _Optional[int] = ..., sha256: _Optional[bytes] = ..., content_bytes: _Optional[int] = ..., repeats: _Optional[_Iterable[int]] = ..., key_id: _Optional[int] = ..., written_ms: _Optional[int] = ..., generation: _Optional[int] = ...) -> None: ...
