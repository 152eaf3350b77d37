from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetStorageStatusRequest(_message.Message):
    __slots__ = ("topic",)
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    topic: str
    def __init__(self, topic: _Optional[str] = ...) -> None: ...

class GetStorageStatusResponse(_message.Message):
    __slots__ = ("partitions", "problems", "requests", "uncounted_broker_ids", "untiered_topics")
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    REQUESTS_FIELD_NUMBER: _ClassVar[int]
    UNCOUNTED_BROKER_IDS_FIELD_NUMBER: _ClassVar[int]
    UNTIERED_TOPICS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[PartitionStorage]
    problems: _containers.RepeatedScalarFieldContainer[str]
    requests: _containers.RepeatedCompositeFieldContainer[StoreRequests]
    uncounted_broker_ids: _containers.RepeatedScalarFieldContainer[int]
    untiered_topics: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, partitions: _Optional[_Iterable[_Union[PartitionStorage, _Mapping]]] = ..., problems: _Optional[_Iterable[str]] = ..., requests: _Optional[_Iterable[_Union[StoreRequests, _Mapping]]] = ..., uncounted_broker_ids: _Optional[_Iterable[int]] = ..., untiered_topics: _Optional[_Iterable[str]] = ...) -> None: ...

class StoreRequests(_message.Message):
    __slots__ = ("kind", "count", "failures", "bytes", "per_month", "throttled_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    PER_MONTH_FIELD_NUMBER: _ClassVar[int]
    THROTTLED_MS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    count: int
    failures: int
    bytes: int
    per_month: int
    throttled_ms: int
    def __init__(self, kind: _Optional[str] = ..., count: _Optional[int] = ..., failures: _Optional[int] = ..., bytes: _Optional[int] = ..., per_month: _Optional[int] = ..., throttled_ms: _Optional[int] = ...) -> None: ...

class PartitionStorage(_message.Message):
    __slots__ = ("topic", "partition", "leader_id", "state", "reason", "local_bytes", "remote_bytes", "log_start_offset", "local_start_offset", "uploaded_end_offset", "log_end_offset", "lag_bytes", "lag_ms")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    LOCAL_BYTES_FIELD_NUMBER: _ClassVar[int]
    REMOTE_BYTES_FIELD_NUMBER: _ClassVar[int]
    LOG_START_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LOCAL_START_OFFSET_FIELD_NUMBER: _ClassVar[int]
    UPLOADED_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAG_BYTES_FIELD_NUMBER: _ClassVar[int]
    LAG_MS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    leader_id: int
    state: str
    reason: str
    local_bytes: int
    remote_bytes: int
    log_start_offset: int
    local_start_offset: int
    uploaded_end_offset: int
    log_end_offset: int
    lag_bytes: int
    lag_ms: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., leader_id: _Optional[int] = ..., state: _Optional[str] = ..., reason: _Optional[str] = ..., local_bytes: _Optional[int] = ..., remote_bytes: _Optional[int] = ..., log_start_offset: _Optional[int] = ..., local_start_offset: _Optional[int] = ..., uploaded_end_offset: _Optional[int] = ..., log_end_offset: _Optional[int] = ..., lag_bytes: _Optional[int] = ..., lag_ms: _Optional[int] = ...) -> None: ...

class VerifyStorageRequest(_message.Message):
    __slots__ = ("topic", "deep")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    DEEP_FIELD_NUMBER: _ClassVar[int]
    topic: str
    deep: bool
    def __init__(self, topic: _Optional[str] = ..., deep: _Optional[bool] = ...) -> None: ...

class VerifyStorageResponse(_message.Message):
    __slots__ = ("topic", "partition", "segments", "size_bytes", "missing", "corrupt", "unreferenced", "findings")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    SEGMENTS_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    CORRUPT_FIELD_NUMBER: _ClassVar[int]
    UNREFERENCED_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    segments: int
    size_bytes: int
    missing: int
    corrupt: int
    unreferenced: int
    findings: _containers.RepeatedCompositeFieldContainer[StorageFinding]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., segments: _Optional[int] = ..., size_bytes: _Optional[int] = ..., missing: _Optional[int] = ..., corrupt: _Optional[int] = ..., unreferenced: _Optional[int] = ..., findings: _Optional[_Iterable[_Union[StorageFinding, _Mapping]]] = ...) -> None: ...

class StorageFinding(_message.Message):
    __slots__ = ("kind", "key", "reason")
    KIND_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    kind: str
    key: str
    reason: str
    def __init__(self, kind: _Optional[str] = ..., key: _Optional[str] = ..., reason: _Optional[str] = ...) -> None: ...

class RepairStorageRequest(_message.Message):
    __slots__ = ("topic", "partition", "skip", "validate_only")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    SKIP_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    skip: _containers.RepeatedCompositeFieldContainer[OffsetRange]
    validate_only: bool
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., skip: _Optional[_Iterable[_Union[OffsetRange, _Mapping]]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class RepairStorageResponse(_message.Message):
    __slots__ = ("object_count", "reuploaded", "skipped")
    OBJECT_COUNT_FIELD_NUMBER: _ClassVar[int]
    REUPLOADED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    object_count: int
    reuploaded: _containers.RepeatedCompositeFieldContainer[OffsetRange]
    skipped: _containers.RepeatedCompositeFieldContainer[OffsetRange]
    def __init__(self, object_count: _Optional[int] = ..., reuploaded: _Optional[_Iterable[_Union[OffsetRange, _Mapping]]] = ..., skipped: _Optional[_Iterable[_Union[OffsetRange, _Mapping]]] = ...) -> None: ...

class ReplaceStoreRequest(_message.Message):
    __slots__ = ("url", "validate_only")
    URL_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    url: str
    validate_only: bool
    def __init__(self, url: _Optional[str] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ReplaceStoreResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListDeletedTopicsRequest(_message.Message):
    __slots__ = ("topic",)
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    topic: str
    def __init__(self, topic: _Optional[str] = ...) -> None: ...

class ListDeletedTopicsResponse(_message.Message):
    __slots__ = ("topics", "delete_delay_ms", "erasure_warning")
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    DELETE_DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    ERASURE_WARNING_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[DeletedTopic]
    delete_delay_ms: int
    erasure_warning: str
    def __init__(self, topics: _Optional[_Iterable[_Union[DeletedTopic, _Mapping]]] = ..., delete_delay_ms: _Optional[int] = ..., erasure_warning: _Optional[str] = ...) -> None: ...

class DeletedTopic(_message.Message):
    __slots__ = ("topic", "topic_id", "partitions", "deleted_at_ms", "expires_at_ms", "restoring")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    DELETED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RESTORING_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: str
    partitions: int
    deleted_at_ms: int
    expires_at_ms: int
    restoring: bool
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[str] = ..., partitions: _Optional[int] = ..., deleted_at_ms: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., restoring: _Optional[bool] = ...) -> None: ...

class EraseDeletedTopicRequest(_message.Message):
    __slots__ = ("topic", "topic_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: str
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[str] = ...) -> None: ...

class EraseDeletedTopicResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class OffsetRange(_message.Message):
    __slots__ = ("start_offset", "end_offset")
    START_OFFSET_FIELD_NUMBER: _ClassVar[int]
    END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    start_offset: int
    end_offset: int
    def __init__(self, start_offset: _Optional[int] = ..., end_offset: _Optional[int] = ...) -> None: ...
