import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from naru.v1 import consumer_pb2 as _consumer_pb2
from naru.v1 import record_pb2 as _record_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AcknowledgeType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACKNOWLEDGE_TYPE_UNSPECIFIED: _ClassVar[AcknowledgeType]
    ACKNOWLEDGE_TYPE_ACCEPT: _ClassVar[AcknowledgeType]
    ACKNOWLEDGE_TYPE_RELEASE: _ClassVar[AcknowledgeType]
    ACKNOWLEDGE_TYPE_REJECT: _ClassVar[AcknowledgeType]
ACKNOWLEDGE_TYPE_UNSPECIFIED: AcknowledgeType
ACKNOWLEDGE_TYPE_ACCEPT: AcknowledgeType
ACKNOWLEDGE_TYPE_RELEASE: AcknowledgeType
ACKNOWLEDGE_TYPE_REJECT: AcknowledgeType

class ReceiveRequest(_message.Message):
    __slots__ = ("start", "acknowledge", "drain", "idle")
    START_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGE_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    start: ReceiveStart
    acknowledge: Acknowledge
    drain: Drain
    idle: _consumer_pb2.Idle
    def __init__(self, start: _Optional[_Union[ReceiveStart, _Mapping]] = ..., acknowledge: _Optional[_Union[Acknowledge, _Mapping]] = ..., drain: _Optional[_Union[Drain, _Mapping]] = ..., idle: _Optional[_Union[_consumer_pb2.Idle, _Mapping]] = ...) -> None: ...

class ReceiveStart(_message.Message):
    __slots__ = ("group", "topics", "credit_records", "processing_timeout", "member_id", "attempts", "resumed_record_ids")
    GROUP_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    CREDIT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    PROCESSING_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    MEMBER_ID_FIELD_NUMBER: _ClassVar[int]
    ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    RESUMED_RECORD_IDS_FIELD_NUMBER: _ClassVar[int]
    group: str
    topics: _containers.RepeatedScalarFieldContainer[str]
    credit_records: int
    processing_timeout: _duration_pb2.Duration
    member_id: str
    attempts: int
    resumed_record_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, group: _Optional[str] = ..., topics: _Optional[_Iterable[str]] = ..., credit_records: _Optional[int] = ..., processing_timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., member_id: _Optional[str] = ..., attempts: _Optional[int] = ..., resumed_record_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class Acknowledge(_message.Message):
    __slots__ = ("type", "delivery_ids", "error", "retry_at_ms", "credit_records")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_IDS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RETRY_AT_MS_FIELD_NUMBER: _ClassVar[int]
    CREDIT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    type: AcknowledgeType
    delivery_ids: _containers.RepeatedScalarFieldContainer[int]
    error: str
    retry_at_ms: int
    credit_records: int
    def __init__(self, type: _Optional[_Union[AcknowledgeType, str]] = ..., delivery_ids: _Optional[_Iterable[int]] = ..., error: _Optional[str] = ..., retry_at_ms: _Optional[int] = ..., credit_records: _Optional[int] = ...) -> None: ...

class Drain(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ReceiveResponse(_message.Message):
    __slots__ = ("batch", "acknowledged", "drained", "idle", "started")
    BATCH_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGED_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    IDLE_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    batch: Deliveries
    acknowledged: Acknowledged
    drained: Drained
    idle: _consumer_pb2.Idle
    started: ReceiveStarted
    def __init__(self, batch: _Optional[_Union[Deliveries, _Mapping]] = ..., acknowledged: _Optional[_Union[Acknowledged, _Mapping]] = ..., drained: _Optional[_Union[Drained, _Mapping]] = ..., idle: _Optional[_Union[_consumer_pb2.Idle, _Mapping]] = ..., started: _Optional[_Union[ReceiveStarted, _Mapping]] = ...) -> None: ...

class ReceiveStarted(_message.Message):
    __slots__ = ("member_id", "credit_records", "resumed_count")
    MEMBER_ID_FIELD_NUMBER: _ClassVar[int]
    CREDIT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    RESUMED_COUNT_FIELD_NUMBER: _ClassVar[int]
    member_id: str
    credit_records: int
    resumed_count: int
    def __init__(self, member_id: _Optional[str] = ..., credit_records: _Optional[int] = ..., resumed_count: _Optional[int] = ...) -> None: ...

class Deliveries(_message.Message):
    __slots__ = ("deliveries",)
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[Delivery]
    def __init__(self, deliveries: _Optional[_Iterable[_Union[Delivery, _Mapping]]] = ...) -> None: ...

class Delivery(_message.Message):
    __slots__ = ("id", "topic", "partition", "delivery_count", "record", "record_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_COUNT_FIELD_NUMBER: _ClassVar[int]
    RECORD_FIELD_NUMBER: _ClassVar[int]
    RECORD_ID_FIELD_NUMBER: _ClassVar[int]
    id: int
    topic: str
    partition: int
    delivery_count: int
    record: _record_pb2.Record
    record_id: str
    def __init__(self, id: _Optional[int] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., delivery_count: _Optional[int] = ..., record: _Optional[_Union[_record_pb2.Record, _Mapping]] = ..., record_id: _Optional[str] = ...) -> None: ...

class Acknowledged(_message.Message):
    __slots__ = ("confirmed_ids", "failures")
    CONFIRMED_IDS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    confirmed_ids: _containers.RepeatedScalarFieldContainer[int]
    failures: _containers.RepeatedCompositeFieldContainer[AcknowledgeFailure]
    def __init__(self, confirmed_ids: _Optional[_Iterable[int]] = ..., failures: _Optional[_Iterable[_Union[AcknowledgeFailure, _Mapping]]] = ...) -> None: ...

class AcknowledgeFailure(_message.Message):
    __slots__ = ("delivery_id", "reason", "message", "is_outcome_unknown")
    DELIVERY_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    IS_OUTCOME_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    delivery_id: int
    reason: str
    message: str
    is_outcome_unknown: bool
    def __init__(self, delivery_id: _Optional[int] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ..., is_outcome_unknown: _Optional[bool] = ...) -> None: ...

class Drained(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
