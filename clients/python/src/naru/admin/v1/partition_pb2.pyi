import datetime

from google.protobuf import timestamp_pb2 as _timestamp_pb2
from naru.admin.v1 import operation_pb2 as _operation_pb2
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
    REPLICA_STATE_LEADER: _ClassVar[ReplicaState]
    REPLICA_STATE_IN_SYNC: _ClassVar[ReplicaState]
    REPLICA_STATE_ELIGIBLE: _ClassVar[ReplicaState]
    REPLICA_STATE_LAST_KNOWN_ELIGIBLE: _ClassVar[ReplicaState]
    REPLICA_STATE_OUT_OF_SYNC: _ClassVar[ReplicaState]

class ElectionType(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ELECTION_TYPE_UNSPECIFIED: _ClassVar[ElectionType]
    ELECTION_TYPE_PREFERRED: _ClassVar[ElectionType]
    ELECTION_TYPE_UNCLEAN: _ClassVar[ElectionType]
REPLICA_STATE_UNSPECIFIED: ReplicaState
REPLICA_STATE_LEADER: ReplicaState
REPLICA_STATE_IN_SYNC: ReplicaState
REPLICA_STATE_ELIGIBLE: ReplicaState
REPLICA_STATE_LAST_KNOWN_ELIGIBLE: ReplicaState
REPLICA_STATE_OUT_OF_SYNC: ReplicaState
ELECTION_TYPE_UNSPECIFIED: ElectionType
ELECTION_TYPE_PREFERRED: ElectionType
ELECTION_TYPE_UNCLEAN: ElectionType

class ExplainPartitionRequest(_message.Message):
    __slots__ = ("topic", "partition")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ...) -> None: ...

class ExplainPartitionResponse(_message.Message):
    __slots__ = ("topic", "partition", "leader_id", "leader_epoch", "partition_epoch", "min_insync_replicas", "replicas", "last_election", "last_isr_change", "explanation")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    PARTITION_EPOCH_FIELD_NUMBER: _ClassVar[int]
    MIN_INSYNC_REPLICAS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    LAST_ELECTION_FIELD_NUMBER: _ClassVar[int]
    LAST_ISR_CHANGE_FIELD_NUMBER: _ClassVar[int]
    EXPLANATION_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    leader_id: int
    leader_epoch: int
    partition_epoch: int
    min_insync_replicas: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaExplanation]
    last_election: LeaderElection
    last_isr_change: IsrChange
    explanation: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., partition_epoch: _Optional[int] = ..., min_insync_replicas: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaExplanation, _Mapping]]] = ..., last_election: _Optional[_Union[LeaderElection, _Mapping]] = ..., last_isr_change: _Optional[_Union[IsrChange, _Mapping]] = ..., explanation: _Optional[_Iterable[str]] = ...) -> None: ...

class ReplicaExplanation(_message.Message):
    __slots__ = ("node_id", "state", "is_available", "is_adding", "is_removing", "reason")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    IS_AVAILABLE_FIELD_NUMBER: _ClassVar[int]
    IS_ADDING_FIELD_NUMBER: _ClassVar[int]
    IS_REMOVING_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    state: ReplicaState
    is_available: bool
    is_adding: bool
    is_removing: bool
    reason: str
    def __init__(self, node_id: _Optional[int] = ..., state: _Optional[_Union[ReplicaState, str]] = ..., is_available: _Optional[bool] = ..., is_adding: _Optional[bool] = ..., is_removing: _Optional[bool] = ..., reason: _Optional[str] = ...) -> None: ...

class LeaderElection(_message.Message):
    __slots__ = ("leader_id", "previous_leader_id", "leader_epoch", "time", "cause", "is_unclean")
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    IS_UNCLEAN_FIELD_NUMBER: _ClassVar[int]
    leader_id: int
    previous_leader_id: int
    leader_epoch: int
    time: _timestamp_pb2.Timestamp
    cause: str
    is_unclean: bool
    def __init__(self, leader_id: _Optional[int] = ..., previous_leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[str] = ..., is_unclean: _Optional[bool] = ...) -> None: ...

class IsrChange(_message.Message):
    __slots__ = ("left_ids", "joined_ids", "time", "cause")
    LEFT_IDS_FIELD_NUMBER: _ClassVar[int]
    JOINED_IDS_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    left_ids: _containers.RepeatedScalarFieldContainer[int]
    joined_ids: _containers.RepeatedScalarFieldContainer[int]
    time: _timestamp_pb2.Timestamp
    cause: str
    def __init__(self, left_ids: _Optional[_Iterable[int]] = ..., joined_ids: _Optional[_Iterable[int]] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[str] = ...) -> None: ...

class GetProgressRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetProgressResponse(_message.Message):
    __slots__ = ("partitions",)
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    partitions: _containers.RepeatedCompositeFieldContainer[PartitionProgress]
    def __init__(self, partitions: _Optional[_Iterable[_Union[PartitionProgress, _Mapping]]] = ...) -> None: ...

class PartitionProgress(_message.Message):
    __slots__ = ("topic", "partition", "log_end_offset", "high_watermark", "size_bytes", "followers")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
    FOLLOWERS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    log_end_offset: int
    high_watermark: int
    size_bytes: int
    followers: _containers.RepeatedCompositeFieldContainer[FollowerProgress]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., log_end_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ..., size_bytes: _Optional[int] = ..., followers: _Optional[_Iterable[_Union[FollowerProgress, _Mapping]]] = ...) -> None: ...

class FollowerProgress(_message.Message):
    __slots__ = ("node_id", "log_end_offset")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    log_end_offset: int
    def __init__(self, node_id: _Optional[int] = ..., log_end_offset: _Optional[int] = ...) -> None: ...

class ElectLeadersRequest(_message.Message):
    __slots__ = ("kind", "topic", "partitions", "validate_only")
    KIND_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    kind: ElectionType
    topic: str
    partitions: _containers.RepeatedScalarFieldContainer[int]
    validate_only: bool
    def __init__(self, kind: _Optional[_Union[ElectionType, str]] = ..., topic: _Optional[str] = ..., partitions: _Optional[_Iterable[int]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class ElectLeadersResponse(_message.Message):
    __slots__ = ("outcomes",)
    OUTCOMES_FIELD_NUMBER: _ClassVar[int]
    outcomes: _containers.RepeatedCompositeFieldContainer[ElectionResult]
    def __init__(self, outcomes: _Optional[_Iterable[_Union[ElectionResult, _Mapping]]] = ...) -> None: ...

class ElectionResult(_message.Message):
    __slots__ = ("topic", "partition", "reason", "message")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    reason: str
    message: str
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class MovePartitionRequest(_message.Message):
    __slots__ = ("topic", "partition", "replica_ids", "validate_only")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REPLICA_IDS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    replica_ids: _containers.RepeatedScalarFieldContainer[int]
    validate_only: bool
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., replica_ids: _Optional[_Iterable[int]] = ..., validate_only: _Optional[bool] = ...) -> None: ...

class MovePartitionResponse(_message.Message):
    __slots__ = ("operation",)
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    operation: _operation_pb2.Operation
    def __init__(self, operation: _Optional[_Union[_operation_pb2.Operation, _Mapping]] = ...) -> None: ...
