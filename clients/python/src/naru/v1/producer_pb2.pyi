from naru.v1 import record_pb2 as _record_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Acks(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACKS_UNSPECIFIED: _ClassVar[Acks]
    ACKS_ALL: _ClassVar[Acks]
    ACKS_LEADER: _ClassVar[Acks]

class Compression(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    COMPRESSION_UNSPECIFIED: _ClassVar[Compression]
    COMPRESSION_NONE: _ClassVar[Compression]
    COMPRESSION_GZIP: _ClassVar[Compression]
    COMPRESSION_SNAPPY: _ClassVar[Compression]
    COMPRESSION_LZ4: _ClassVar[Compression]
    COMPRESSION_ZSTD: _ClassVar[Compression]

class TransactionEnd(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TRANSACTION_END_UNSPECIFIED: _ClassVar[TransactionEnd]
    TRANSACTION_END_COMMIT: _ClassVar[TransactionEnd]
    TRANSACTION_END_ABORT: _ClassVar[TransactionEnd]
ACKS_UNSPECIFIED: Acks
ACKS_ALL: Acks
ACKS_LEADER: Acks
COMPRESSION_UNSPECIFIED: Compression
COMPRESSION_NONE: Compression
COMPRESSION_GZIP: Compression
COMPRESSION_SNAPPY: Compression
COMPRESSION_LZ4: Compression
COMPRESSION_ZSTD: Compression
TRANSACTION_END_UNSPECIFIED: TransactionEnd
TRANSACTION_END_COMMIT: TransactionEnd
TRANSACTION_END_ABORT: TransactionEnd

class ProduceRequest(_message.Message):
    __slots__ = ("topic", "partition", "records", "idempotency_key", "acks", "compression", "is_replacement")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    COMPRESSION_FIELD_NUMBER: _ClassVar[int]
    IS_REPLACEMENT_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
    idempotency_key: str
    acks: Acks
    compression: Compression
    is_replacement: bool
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ..., idempotency_key: _Optional[str] = ..., acks: _Optional[_Union[Acks, str]] = ..., compression: _Optional[_Union[Compression, str]] = ..., is_replacement: _Optional[bool] = ...) -> None: ...

class ProduceResponse(_message.Message):
    __slots__ = ("records", "errors")
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    ERRORS_FIELD_NUMBER: _ClassVar[int]
    records: _containers.RepeatedCompositeFieldContainer[RecordMetadata]
    errors: _containers.RepeatedCompositeFieldContainer[ProduceError]
    def __init__(self, records: _Optional[_Iterable[_Union[RecordMetadata, _Mapping]]] = ..., errors: _Optional[_Iterable[_Union[ProduceError, _Mapping]]] = ...) -> None: ...

class RecordMetadata(_message.Message):
    __slots__ = ("partition", "offset")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    partition: int
    offset: int
    def __init__(self, partition: _Optional[int] = ..., offset: _Optional[int] = ...) -> None: ...

class PartialWrite(_message.Message):
    __slots__ = ("written", "unknown")
    WRITTEN_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    written: bytes
    unknown: bytes
    def __init__(self, written: _Optional[bytes] = ..., unknown: _Optional[bytes] = ...) -> None: ...

class ProduceError(_message.Message):
    __slots__ = ("reason", "message", "is_retriable", "is_outcome_unknown", "record_errors", "partition")
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    IS_RETRIABLE_FIELD_NUMBER: _ClassVar[int]
    IS_OUTCOME_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    RECORD_ERRORS_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    reason: str
    message: str
    is_retriable: bool
    is_outcome_unknown: bool
    record_errors: _containers.RepeatedCompositeFieldContainer[RecordError]
    partition: int
    def __init__(self, reason: _Optional[str] = ..., message: _Optional[str] = ..., is_retriable: _Optional[bool] = ..., is_outcome_unknown: _Optional[bool] = ..., record_errors: _Optional[_Iterable[_Union[RecordError, _Mapping]]] = ..., partition: _Optional[int] = ...) -> None: ...

class RecordError(_message.Message):
    __slots__ = ("index", "message")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    index: int
    message: str
    def __init__(self, index: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class TransactRequest(_message.Message):
    __slots__ = ("start", "step")
    START_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    start: TransactStart
    step: TransactStep
    def __init__(self, start: _Optional[_Union[TransactStart, _Mapping]] = ..., step: _Optional[_Union[TransactStep, _Mapping]] = ...) -> None: ...

class TransactStart(_message.Message):
    __slots__ = ("transactional_id", "transaction_timeout_ms", "compression", "group")
    TRANSACTIONAL_ID_FIELD_NUMBER: _ClassVar[int]
    TRANSACTION_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    COMPRESSION_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    transactional_id: str
    transaction_timeout_ms: int
    compression: Compression
    group: str
    def __init__(self, transactional_id: _Optional[str] = ..., transaction_timeout_ms: _Optional[int] = ..., compression: _Optional[_Union[Compression, str]] = ..., group: _Optional[str] = ...) -> None: ...

class TransactStep(_message.Message):
    __slots__ = ("writes", "offsets", "member", "end")
    WRITES_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    END_FIELD_NUMBER: _ClassVar[int]
    writes: _containers.RepeatedCompositeFieldContainer[TopicWrite]
    offsets: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    member: _record_pb2.MemberEpoch
    end: TransactionEnd
    def __init__(self, writes: _Optional[_Iterable[_Union[TopicWrite, _Mapping]]] = ..., offsets: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ..., member: _Optional[_Union[_record_pb2.MemberEpoch, _Mapping]] = ..., end: _Optional[_Union[TransactionEnd, str]] = ...) -> None: ...

class TopicWrite(_message.Message):
    __slots__ = ("topic", "partition", "records")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ...) -> None: ...

class TransactResponse(_message.Message):
    __slots__ = ("last_offsets",)
    LAST_OFFSETS_FIELD_NUMBER: _ClassVar[int]
    last_offsets: _containers.RepeatedCompositeFieldContainer[_record_pb2.PartitionOffset]
    def __init__(self, last_offsets: _Optional[_Iterable[_Union[_record_pb2.PartitionOffset, _Mapping]]] = ...) -> None: ...
