import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from naru.v1 import record_pb2 as _record_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GapKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    GAP_KIND_UNSPECIFIED: _ClassVar[GapKind]
    GAP_KIND_DELETED: _ClassVar[GapKind]
    GAP_KIND_TRUNCATED: _ClassVar[GapKind]
    GAP_KIND_RECREATED: _ClassVar[GapKind]
GAP_KIND_UNSPECIFIED: GapKind
GAP_KIND_DELETED: GapKind
GAP_KIND_TRUNCATED: GapKind
GAP_KIND_RECREATED: GapKind

class FetchRequest(_message.Message):
    __slots__ = ("topic", "partition", "offset", "max_bytes", "max_wait", "isolation_level", "record_format")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_WAIT_FIELD_NUMBER: _ClassVar[int]
    ISOLATION_LEVEL_FIELD_NUMBER: _ClassVar[int]
    RECORD_FORMAT_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    offset: int
    max_bytes: int
    max_wait: _duration_pb2.Duration
    isolation_level: _record_pb2.IsolationLevel
    record_format: _record_pb2.RecordFormat
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., max_bytes: _Optional[int] = ..., max_wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., isolation_level: _Optional[_Union[_record_pb2.IsolationLevel, str]] = ..., record_format: _Optional[_Union[_record_pb2.RecordFormat, str]] = ...) -> None: ...

class FetchResponse(_message.Message):
    __slots__ = ("records", "next_offset", "high_watermark", "log_start_offset", "last_stable_offset", "packed")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    LOG_START_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAST_STABLE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
    next_offset: int
    high_watermark: int
    log_start_offset: int
    last_stable_offset: int
    packed: _record_pb2.PackedRecords
    def __init__(self, records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ..., next_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ..., log_start_offset: _Optional[int] = ..., last_stable_offset: _Optional[int] = ..., packed: _Optional[_Union[_record_pb2.PackedRecords, _Mapping]] = ...) -> None: ...

class TailRequest(_message.Message):
    __slots__ = ("topic", "partitions", "position", "until_end", "limit", "isolation_level", "cursor", "continue_at_gaps", "record_format", "incremental_cursor")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    UNTIL_END_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    ISOLATION_LEVEL_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    CONTINUE_AT_GAPS_FIELD_NUMBER: _ClassVar[int]
    RECORD_FORMAT_FIELD_NUMBER: _ClassVar[int]
    INCREMENTAL_CURSOR_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partitions: _containers.RepeatedScalarFieldContainer[int]
    position: _record_pb2.Position
    until_end: bool
    limit: int
    isolation_level: _record_pb2.IsolationLevel
    cursor: str
    continue_at_gaps: bool
    record_format: _record_pb2.RecordFormat
    incremental_cursor: bool
    def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[int]] = ..., position: _Optional[_Union[_record_pb2.Position, _Mapping]] = ..., until_end: _Optional[bool] = ..., limit: _Optional[int] = ..., isolation_level: _Optional[_Union[_record_pb2.IsolationLevel, str]] = ..., cursor: _Optional[str] = ..., continue_at_gaps: _Optional[bool] = ..., record_format: _Optional[_Union[_record_pb2.RecordFormat, str]] = ..., incremental_cursor: _Optional[bool] = ...) -> None: ...

class TailResponse(_message.Message):
    __slots__ = ("batch", "cursor", "gaps", "open_transactions", "cursor_updates")
    BATCH_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    GAPS_FIELD_NUMBER: _ClassVar[int]
    OPEN_TRANSACTIONS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_UPDATES_FIELD_NUMBER: _ClassVar[int]
    batch: _record_pb2.PartitionRecords
    cursor: str
    gaps: _containers.RepeatedCompositeFieldContainer[Gap]
    open_transactions: _containers.RepeatedCompositeFieldContainer[OpenTransaction]
    cursor_updates: _containers.RepeatedCompositeFieldContainer[CursorUpdate]
    def __init__(self, batch: _Optional[_Union[_record_pb2.PartitionRecords, _Mapping]] = ..., cursor: _Optional[str] = ..., gaps: _Optional[_Iterable[_Union[Gap, _Mapping]]] = ..., open_transactions: _Optional[_Iterable[_Union[OpenTransaction, _Mapping]]] = ..., cursor_updates: _Optional[_Iterable[_Union[CursorUpdate, _Mapping]]] = ...) -> None: ...

class CursorUpdate(_message.Message):
    __slots__ = ("index", "item")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    ITEM_FIELD_NUMBER: _ClassVar[int]
    index: int
    item: str
    def __init__(self, index: _Optional[int] = ..., item: _Optional[str] = ...) -> None: ...

class Gap(_message.Message):
    __slots__ = ("topic", "partition", "kind", "offset", "next_offset")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    kind: GapKind
    offset: int
    next_offset: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., kind: _Optional[_Union[GapKind, str]] = ..., offset: _Optional[int] = ..., next_offset: _Optional[int] = ...) -> None: ...

class OpenTransaction(_message.Message):
    __slots__ = ("topic", "partition", "last_stable_offset", "high_watermark")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LAST_STABLE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    last_stable_offset: int
    high_watermark: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., last_stable_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ...) -> None: ...

class ConsumeRequest(_message.Message):
    __slots__ = ("start", "processed", "commit", "pause", "resume", "seek", "released", "idle")
    START_FIELD_NUMBER: _ClassVar[int]
    PROCESSED_FIELD_NUMBER: _ClassVar[int]
    COMMIT_FIELD_NUMBER: _ClassVar[int]
    PAUSE_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    SEEK_FIELD_NUMBER: _ClassVar[int]
    RELEASED_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    start: ConsumeStart
    processed: Processed
    commit: Commit
    pause: Pause
    resume: Resume
    seek: Seek
    released: Released
    idle: Idle
    def __init__(self, start: _Optional[_Union[ConsumeStart, _Mapping]] = ..., processed: _Optional[_Union[Processed, _Mapping]] = ..., commit: _Optional[_Union[Commit, _Mapping]] = ..., pause: _Optional[_Union[Pause, _Mapping]] = ..., resume: _Optional[_Union[Resume, _Mapping]] = ..., seek: _Optional[_Union[Seek, _Mapping]] = ..., released: _Optional[_Union[Released, _Mapping]] = ..., idle: _Optional[_Union[Idle, _Mapping]] = ...) -> None: ...

class ConsumeStart(_message.Message):
    __slots__ = ("group", "topics", "auto_offset_reset", "credit_records", "instance_id", "rack", "isolation_level", "processing_timeout", "manual_commit", "member_id", "record_format")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    AUTO_OFFSET_RESET_FIELD_NUMBER: _ClassVar[int]
    CREDIT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    RACK_FIELD_NUMBER: _ClassVar[int]
    ISOLATION_LEVEL_FIELD_NUMBER: _ClassVar[int]
    PROCESSING_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    MANUAL_COMMIT_FIELD_NUMBER: _ClassVar[int]
    MEMBER_ID_FIELD_NUMBER: _ClassVar[int]
    RECORD_FORMAT_FIELD_NUMBER: _ClassVar[int]
    group: str
    topics: _containers.RepeatedScalarFieldContainer[str]
    auto_offset_reset: _record_pb2.Position
    credit_records: int
    instance_id: str
    rack: str
    isolation_level: _record_pb2.IsolationLevel
    processing_timeout: _duration_pb2.Duration
    manual_commit: bool
    member_id: str
    record_format: _record_pb2.RecordFormat
    def __init__(self, group: _Optional[str] = ..., topics: _Optional[_Iterable[str]] = ..., auto_offset_reset: _Optional[_Union[_record_pb2.Position, _Mapping]] = ..., credit_records: _Optional[int] = ..., instance_id: _Optional[str] = ..., rack: _Optional[str] = ..., isolation_level: _Optional[_Union[_record_pb2.IsolationLevel, str]] = ..., processing_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., manual_commit: _Optional[bool] = ..., member_id: _Optional[str] = ..., record_format: _Optional[_Union[_record_pb2.RecordFormat, str]] = ...) -> None: ...

class Processed(_message.Message):
    __slots__ = ("offsets",)
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    offsets: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    def __init__(self, offsets: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ...) -> None: ...

class Commit(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Pause(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ...) -> None: ...

class Resume(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ...) -> None: ...

class Seek(_message.Message):
    __slots__ = ("partition", "to")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    partition: _record_pb2.TopicPartition
    to: _record_pb2.Position
    def __init__(self, partition: _Optional[_Union[_record_pb2.TopicPartition, _Mapping]] = ..., to: _Optional[_Union[_record_pb2.Position, _Mapping]] = ...) -> None: ...

class Released(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ...) -> None: ...

class ConsumeResponse(_message.Message):
    __slots__ = ("assigned", "batch", "revoking", "revoked", "committed", "idle", "gap", "open_transaction", "auto_committed")
    ASSIGNED_FIELD_NUMBER: _ClassVar[int]
    BATCH_FIELD_NUMBER: _ClassVar[int]
    REVOKING_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    GAP_FIELD_NUMBER: _ClassVar[int]
    OPEN_TRANSACTION_FIELD_NUMBER: _ClassVar[int]
    AUTO_COMMITTED_FIELD_NUMBER: _ClassVar[int]
    assigned: Assigned
    batch: ConsumedBatch
    revoking: Revoking
    revoked: Revoked
    committed: Committed
    idle: Idle
    gap: Gap
    open_transaction: OpenTransaction
    auto_committed: AutoCommitted
    def __init__(self, assigned: _Optional[_Union[Assigned, _Mapping]] = ..., batch: _Optional[_Union[ConsumedBatch, _Mapping]] = ..., revoking: _Optional[_Union[Revoking, _Mapping]] = ..., revoked: _Optional[_Union[Revoked, _Mapping]] = ..., committed: _Optional[_Union[Committed, _Mapping]] = ..., idle: _Optional[_Union[Idle, _Mapping]] = ..., gap: _Optional[_Union[Gap, _Mapping]] = ..., open_transaction: _Optional[_Union[OpenTransaction, _Mapping]] = ..., auto_committed: _Optional[_Union[AutoCommitted, _Mapping]] = ...) -> None: ...

class Assigned(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ...) -> None: ...

class ConsumedBatch(_message.Message):
    __slots__ = ("topic", "partition", "records", "member", "origin", "is_window_full", "packed")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_FIELD_NUMBER: _ClassVar[int]
    IS_WINDOW_FULL_FIELD_NUMBER: _ClassVar[int]
    PACKED_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
    member: _record_pb2.MemberEpoch
    origin: str
    is_window_full: bool
    packed: _record_pb2.PackedRecords
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ..., member: _Optional[_Union[_record_pb2.MemberEpoch, _Mapping]] = ..., origin: _Optional[str] = ..., is_window_full: _Optional[bool] = ..., packed: _Optional[_Union[_record_pb2.PackedRecords, _Mapping]] = ...) -> None: ...

class Revoking(_message.Message):
    __slots__ = ("partitions", "deadline")
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    deadline: _timestamp_pb2.Timestamp
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ..., deadline: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class Revoked(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[_record_pb2.TopicPartition]
    def __init__(self, partitions: _Optional[_Iterable[_Union[_record_pb2.TopicPartition, _Mapping]]] = ...) -> None: ...

class Committed(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class AutoCommitted(_message.Message):
    __slots__ = ("offsets",)
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    offsets: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    def __init__(self, offsets: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ...) -> None: ...

class Idle(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CommitOffsetsRequest(_message.Message):
    __slots__ = ("group", "offsets")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    group: str
    offsets: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    def __init__(self, group: _Optional[str] = ..., offsets: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ...) -> None: ...

class CommitOffsetsResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
