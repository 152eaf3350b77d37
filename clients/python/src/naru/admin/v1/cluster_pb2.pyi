import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from naru.admin.v1 import storage_pb2 as _storage_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RestoreSource(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RESTORE_SOURCE_UNSPECIFIED: _ClassVar[RestoreSource]
    RESTORE_SOURCE_DISKS: _ClassVar[RestoreSource]
    RESTORE_SOURCE_STORE: _ClassVar[RestoreSource]

class RecordSource(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    RECORD_SOURCE_UNSPECIFIED: _ClassVar[RecordSource]
    RECORD_SOURCE_NONE: _ClassVar[RecordSource]
    RECORD_SOURCE_REMOTE_LOG: _ClassVar[RecordSource]
    RECORD_SOURCE_BACKUP: _ClassVar[RecordSource]
RESTORE_SOURCE_UNSPECIFIED: RestoreSource
RESTORE_SOURCE_DISKS: RestoreSource
RESTORE_SOURCE_STORE: RestoreSource
RECORD_SOURCE_UNSPECIFIED: RecordSource
RECORD_SOURCE_NONE: RecordSource
RECORD_SOURCE_REMOTE_LOG: RecordSource
RECORD_SOURCE_BACKUP: RecordSource

class GetHealthRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetHealthResponse(_message.Message):
    __slots__ = ("quorum_leader_id", "alive_broker_ids", "fenced_broker_ids", "offline_partitions", "under_replicated_partitions")
    QUORUM_LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    ALIVE_BROKER_IDS_FIELD_NUMBER: _ClassVar[int]
    FENCED_BROKER_IDS_FIELD_NUMBER: _ClassVar[int]
    OFFLINE_PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    UNDER_REPLICATED_PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    quorum_leader_id: int
    alive_broker_ids: _containers.RepeatedScalarFieldContainer[int]
    fenced_broker_ids: _containers.RepeatedScalarFieldContainer[int]
    offline_partitions: int
    under_replicated_partitions: int
    def __init__(self, quorum_leader_id: _Optional[int] = ..., alive_broker_ids: _Optional[_Iterable[int]] = ..., fenced_broker_ids: _Optional[_Iterable[int]] = ..., offline_partitions: _Optional[int] = ..., under_replicated_partitions: _Optional[int] = ...) -> None: ...

class GetQuorumRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetQuorumResponse(_message.Message):
    __slots__ = ("leader_id", "leader_epoch", "high_watermark", "voters", "observers")
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    OBSERVERS_FIELD_NUMBER: _ClassVar[int]
    leader_id: int
    leader_epoch: int
    high_watermark: int
    voters: _containers.RepeatedCompositeFieldContainer[QuorumReplica]
    observers: _containers.RepeatedCompositeFieldContainer[QuorumReplica]
    def __init__(self, leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., high_watermark: _Optional[int] = ..., voters: _Optional[_Iterable[_Union[QuorumReplica, _Mapping]]] = ..., observers: _Optional[_Iterable[_Union[QuorumReplica, _Mapping]]] = ...) -> None: ...

class QuorumReplica(_message.Message):
    __slots__ = ("node_id", "directory_id", "log_end_offset", "last_fetch_time", "last_caught_up_time")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
    LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAST_FETCH_TIME_FIELD_NUMBER: _ClassVar[int]
    LAST_CAUGHT_UP_TIME_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    directory_id: str
    log_end_offset: int
    last_fetch_time: _timestamp_pb2.Timestamp
    last_caught_up_time: _timestamp_pb2.Timestamp
    def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ..., log_end_offset: _Optional[int] = ..., last_fetch_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_caught_up_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class TransferQuorumLeaderRequest(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class TransferQuorumLeaderResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class AddVoterRequest(_message.Message):
    __slots__ = ("node_id", "directory_id")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    directory_id: str
    def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ...) -> None: ...

class AddVoterResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RemoveVoterRequest(_message.Message):
    __slots__ = ("node_id", "directory_id")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    directory_id: str
    def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ...) -> None: ...

class RemoveVoterResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class WatchEventsRequest(_message.Message):
    __slots__ = ("from_index", "max_age", "follow")
    FROM_INDEX_FIELD_NUMBER: _ClassVar[int]
    MAX_AGE_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    from_index: int
    max_age: _duration_pb2.Duration
    follow: bool
    def __init__(self, from_index: _Optional[int] = ..., max_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., follow: _Optional[bool] = ...) -> None: ...

class WatchEventsResponse(_message.Message):
    __slots__ = ("events", "next_index")
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_INDEX_FIELD_NUMBER: _ClassVar[int]
    events: _containers.RepeatedCompositeFieldContainer[ClusterEvent]
    next_index: int
    def __init__(self, events: _Optional[_Iterable[_Union[ClusterEvent, _Mapping]]] = ..., next_index: _Optional[int] = ...) -> None: ...

class ClusterEvent(_message.Message):
    __slots__ = ("index", "time", "cause", "events_missing", "leader_elected", "isr_shrunk", "isr_expanded", "unclean_election", "reassignment_started", "reassignment_ended", "broker_registered", "broker_fenced", "broker_unfenced", "broker_shutting_down", "broker_unregistered", "directories_failed", "topic_created", "topic_deleted", "feature_changed", "quorum_leader_elected", "broker_demoted", "broker_reinstated")
    INDEX_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    EVENTS_MISSING_FIELD_NUMBER: _ClassVar[int]
    LEADER_ELECTED_FIELD_NUMBER: _ClassVar[int]
    ISR_SHRUNK_FIELD_NUMBER: _ClassVar[int]
    ISR_EXPANDED_FIELD_NUMBER: _ClassVar[int]
    UNCLEAN_ELECTION_FIELD_NUMBER: _ClassVar[int]
    REASSIGNMENT_STARTED_FIELD_NUMBER: _ClassVar[int]
    REASSIGNMENT_ENDED_FIELD_NUMBER: _ClassVar[int]
    BROKER_REGISTERED_FIELD_NUMBER: _ClassVar[int]
    BROKER_FENCED_FIELD_NUMBER: _ClassVar[int]
    BROKER_UNFENCED_FIELD_NUMBER: _ClassVar[int]
    BROKER_SHUTTING_DOWN_FIELD_NUMBER: _ClassVar[int]
    BROKER_UNREGISTERED_FIELD_NUMBER: _ClassVar[int]
    DIRECTORIES_FAILED_FIELD_NUMBER: _ClassVar[int]
    TOPIC_CREATED_FIELD_NUMBER: _ClassVar[int]
    TOPIC_DELETED_FIELD_NUMBER: _ClassVar[int]
    FEATURE_CHANGED_FIELD_NUMBER: _ClassVar[int]
    QUORUM_LEADER_ELECTED_FIELD_NUMBER: _ClassVar[int]
    BROKER_DEMOTED_FIELD_NUMBER: _ClassVar[int]
    BROKER_REINSTATED_FIELD_NUMBER: _ClassVar[int]
    index: int
    time: _timestamp_pb2.Timestamp
    cause: str
    events_missing: EventsMissing
    leader_elected: LeaderElected
    isr_shrunk: IsrShrunk
    isr_expanded: IsrExpanded
    unclean_election: UncleanElection
    reassignment_started: ReassignmentStarted
    reassignment_ended: ReassignmentEnded
    broker_registered: BrokerRegistered
    broker_fenced: BrokerFenced
    broker_unfenced: BrokerUnfenced
    broker_shutting_down: BrokerShuttingDown
    broker_unregistered: BrokerUnregistered
    directories_failed: DirectoriesFailed
    topic_created: TopicCreated
    topic_deleted: TopicDeleted
    feature_changed: FeatureChanged
    quorum_leader_elected: QuorumLeaderElected
    broker_demoted: BrokerDemoted
    broker_reinstated: BrokerReinstated
    def __init__(self, index: _Optional[int] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., cause: _Optional[str] = ..., events_missing: _Optional[_Union[EventsMissing, _Mapping]] = ..., leader_elected: _Optional[_Union[LeaderElected, _Mapping]] = ..., isr_shrunk: _Optional[_Union[IsrShrunk, _Mapping]] = ..., isr_expanded: _Optional[_Union[IsrExpanded, _Mapping]] = ..., unclean_election: _Optional[_Union[UncleanElection, _Mapping]] = ..., reassignment_started: _Optional[_Union[ReassignmentStarted, _Mapping]] = ..., reassignment_ended: _Optional[_Union[ReassignmentEnded, _Mapping]] = ..., broker_registered: _Optional[_Union[BrokerRegistered, _Mapping]] = ..., broker_fenced: _Optional[_Union[BrokerFenced, _Mapping]] = ..., broker_unfenced: _Optional[_Union[BrokerUnfenced, _Mapping]] = ..., broker_shutting_down: _Optional[_Union[BrokerShuttingDown, _Mapping]] = ..., broker_unregistered: _Optional[_Union[BrokerUnregistered, _Mapping]] = ..., directories_failed: _Optional[_Union[DirectoriesFailed, _Mapping]] = ..., topic_created: _Optional[_Union[TopicCreated, _Mapping]] = ..., topic_deleted: _Optional[_Union[TopicDeleted, _Mapping]] = ..., feature_changed: _Optional[_Union[FeatureChanged, _Mapping]] = ..., quorum_leader_elected: _Optional[_Union[QuorumLeaderElected, _Mapping]] = ..., broker_demoted: _Optional[_Union[BrokerDemoted, _Mapping]] = ..., broker_reinstated: _Optional[_Union[BrokerReinstated, _Mapping]] = ...) -> None: ...

class EventPartition(_message.Message):
    __slots__ = ("topic", "topic_id", "partition")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: str
    partition: int
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[str] = ..., partition: _Optional[int] = ...) -> None: ...

class EventsMissing(_message.Message):
    __slots__ = ("from_index", "reason")
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        REASON_UNSPECIFIED: _ClassVar[EventsMissing.Reason]
        REASON_SNAPSHOT: _ClassVar[EventsMissing.Reason]
        REASON_OBSERVER: _ClassVar[EventsMissing.Reason]
        REASON_OVERLOAD: _ClassVar[EventsMissing.Reason]
        REASON_DISK: _ClassVar[EventsMissing.Reason]
        REASON_UNREADABLE: _ClassVar[EventsMissing.Reason]
        REASON_RETENTION: _ClassVar[EventsMissing.Reason]
    REASON_UNSPECIFIED: EventsMissing.Reason
    REASON_SNAPSHOT: EventsMissing.Reason
    REASON_OBSERVER: EventsMissing.Reason
    REASON_OVERLOAD: EventsMissing.Reason
    REASON_DISK: EventsMissing.Reason
    REASON_UNREADABLE: EventsMissing.Reason
    REASON_RETENTION: EventsMissing.Reason
    FROM_INDEX_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    from_index: int
    reason: EventsMissing.Reason
    def __init__(self, from_index: _Optional[int] = ..., reason: _Optional[_Union[EventsMissing.Reason, str]] = ...) -> None: ...

class LeaderElected(_message.Message):
    __slots__ = ("partition", "leader_id", "previous_leader_id", "leader_epoch")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    leader_id: int
    previous_leader_id: int
    leader_epoch: int
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., leader_id: _Optional[int] = ..., previous_leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...

class IsrShrunk(_message.Message):
    __slots__ = ("partition", "isr_ids", "left_ids")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    ISR_IDS_FIELD_NUMBER: _ClassVar[int]
    LEFT_IDS_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    isr_ids: _containers.RepeatedScalarFieldContainer[int]
    left_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., isr_ids: _Optional[_Iterable[int]] = ..., left_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class IsrExpanded(_message.Message):
    __slots__ = ("partition", "isr_ids", "joined_ids")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    ISR_IDS_FIELD_NUMBER: _ClassVar[int]
    JOINED_IDS_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    isr_ids: _containers.RepeatedScalarFieldContainer[int]
    joined_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., isr_ids: _Optional[_Iterable[int]] = ..., joined_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class UncleanElection(_message.Message):
    __slots__ = ("partition", "leader_id", "is_manual", "election_cause")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    IS_MANUAL_FIELD_NUMBER: _ClassVar[int]
    ELECTION_CAUSE_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    leader_id: int
    is_manual: bool
    election_cause: str
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., leader_id: _Optional[int] = ..., is_manual: _Optional[bool] = ..., election_cause: _Optional[str] = ...) -> None: ...

class ReassignmentStarted(_message.Message):
    __slots__ = ("partition", "replica_ids")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REPLICA_IDS_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    replica_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., replica_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class ReassignmentEnded(_message.Message):
    __slots__ = ("partition", "replica_ids")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    REPLICA_IDS_FIELD_NUMBER: _ClassVar[int]
    partition: EventPartition
    replica_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, partition: _Optional[_Union[EventPartition, _Mapping]] = ..., replica_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class BrokerRegistered(_message.Message):
    __slots__ = ("node_id", "broker_epoch")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    BROKER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    broker_epoch: int
    def __init__(self, node_id: _Optional[int] = ..., broker_epoch: _Optional[int] = ...) -> None: ...

class BrokerFenced(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class BrokerUnfenced(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class BrokerShuttingDown(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class BrokerUnregistered(_message.Message):
    __slots__ = ("node_id",)
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    def __init__(self, node_id: _Optional[int] = ...) -> None: ...

class DirectoriesFailed(_message.Message):
    __slots__ = ("node_id", "directory_ids")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_IDS_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    directory_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node_id: _Optional[int] = ..., directory_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class BrokerDemoted(_message.Message):
    __slots__ = ("node_id", "reason", "directory")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    reason: str
    directory: str
    def __init__(self, node_id: _Optional[int] = ..., reason: _Optional[str] = ..., directory: _Optional[str] = ...) -> None: ...

class BrokerReinstated(_message.Message):
    __slots__ = ("node_id", "reason", "directory")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    reason: str
    directory: str
    def __init__(self, node_id: _Optional[int] = ..., reason: _Optional[str] = ..., directory: _Optional[str] = ...) -> None: ...

class TopicCreated(_message.Message):
    __slots__ = ("topic", "topic_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: str
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[str] = ...) -> None: ...

class TopicDeleted(_message.Message):
    __slots__ = ("topic", "topic_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: str
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[str] = ...) -> None: ...

class FeatureChanged(_message.Message):
    __slots__ = ("name", "level", "previous_level")
    NAME_FIELD_NUMBER: _ClassVar[int]
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_LEVEL_FIELD_NUMBER: _ClassVar[int]
    name: str
    level: int
    previous_level: int
    def __init__(self, name: _Optional[str] = ..., level: _Optional[int] = ..., previous_level: _Optional[int] = ...) -> None: ...

class QuorumLeaderElected(_message.Message):
    __slots__ = ("node_id", "leader_epoch")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    leader_epoch: int
    def __init__(self, node_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...

class RestoreClusterRequest(_message.Message):
    __slots__ = ("validate_only", "source")
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    validate_only: bool
    source: RestoreSource
    def __init__(self, validate_only: _Optional[bool] = ..., source: _Optional[_Union[RestoreSource, str]] = ...) -> None: ...

class RestoreConflict(_message.Message):
    __slots__ = ("lost_by", "topic", "partition", "offsets", "description")
    LOST_BY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSETS_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    lost_by: RestoreSource
    topic: str
    partition: int
    offsets: _storage_pb2.OffsetRange
    description: str
    def __init__(self, lost_by: _Optional[_Union[RestoreSource, str]] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., offsets: _Optional[_Union[_storage_pb2.OffsetRange, _Mapping]] = ..., description: _Optional[str] = ...) -> None: ...

class RestoreClusterResponse(_message.Message):
    __slots__ = ("report", "loading_partition_count", "loading_partitions")
    REPORT_FIELD_NUMBER: _ClassVar[int]
    LOADING_PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    LOADING_PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    report: RestoreReport
    loading_partition_count: int
    loading_partitions: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, report: _Optional[_Union[RestoreReport, _Mapping]] = ..., loading_partition_count: _Optional[int] = ..., loading_partitions: _Optional[_Iterable[str]] = ...) -> None: ...

class RestoreReport(_message.Message):
    __slots__ = ("previous_cluster_id", "metadata_time", "topics", "unknown_remote_log_ids", "unknown_backup_ids", "changed_topic_defaults", "unenforced_acl_count", "conflicts", "complete")
    PREVIOUS_CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    METADATA_TIME_FIELD_NUMBER: _ClassVar[int]
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_REMOTE_LOG_IDS_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_BACKUP_IDS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_TOPIC_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    UNENFORCED_ACL_COUNT_FIELD_NUMBER: _ClassVar[int]
    CONFLICTS_FIELD_NUMBER: _ClassVar[int]
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    previous_cluster_id: str
    metadata_time: _timestamp_pb2.Timestamp
    topics: _containers.RepeatedCompositeFieldContainer[RestoredTopic]
    unknown_remote_log_ids: _containers.RepeatedScalarFieldContainer[str]
    unknown_backup_ids: _containers.RepeatedScalarFieldContainer[str]
    changed_topic_defaults: _containers.RepeatedCompositeFieldContainer[ChangedTopicDefault]
    unenforced_acl_count: int
    conflicts: _containers.RepeatedCompositeFieldContainer[RestoreConflict]
    complete: bool
    def __init__(self, previous_cluster_id: _Optional[str] = ..., metadata_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., topics: _Optional[_Iterable[_Union[RestoredTopic, _Mapping]]] = ..., unknown_remote_log_ids: _Optional[_Iterable[str]] = ..., unknown_backup_ids: _Optional[_Iterable[str]] = ..., changed_topic_defaults: _Optional[_Iterable[_Union[ChangedTopicDefault, _Mapping]]] = ..., unenforced_acl_count: _Optional[int] = ..., conflicts: _Optional[_Iterable[_Union[RestoreConflict, _Mapping]]] = ..., complete: _Optional[bool] = ...) -> None: ...

class ChangedTopicDefault(_message.Message):
    __slots__ = ("name", "previous_value", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_VALUE_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    previous_value: str
    value: str
    def __init__(self, name: _Optional[str] = ..., previous_value: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...

class RestoredTopic(_message.Message):
    __slots__ = ("name", "source", "replication_factor", "previous_replication_factor", "partitions", "copy_disabled")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    REPLICATION_FACTOR_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_REPLICATION_FACTOR_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    COPY_DISABLED_FIELD_NUMBER: _ClassVar[int]
    name: str
    source: RecordSource
    replication_factor: int
    previous_replication_factor: int
    partitions: _containers.RepeatedCompositeFieldContainer[RestoredPartition]
    copy_disabled: bool
    def __init__(self, name: _Optional[str] = ..., source: _Optional[_Union[RecordSource, str]] = ..., replication_factor: _Optional[int] = ..., previous_replication_factor: _Optional[int] = ..., partitions: _Optional[_Iterable[_Union[RestoredPartition, _Mapping]]] = ..., copy_disabled: _Optional[bool] = ...) -> None: ...

class RestoredPartition(_message.Message):
    __slots__ = ("start_offset", "end_offset", "last_record_time", "expired_count", "missing", "unlisted_end_offset", "lost_end_offset", "damaged_ranges", "kept")
    START_OFFSET_FIELD_NUMBER: _ClassVar[int]
    END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAST_RECORD_TIME_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_COUNT_FIELD_NUMBER: _ClassVar[int]
    MISSING_FIELD_NUMBER: _ClassVar[int]
    UNLISTED_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LOST_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    DAMAGED_RANGES_FIELD_NUMBER: _ClassVar[int]
    KEPT_FIELD_NUMBER: _ClassVar[int]
    start_offset: int
    end_offset: int
    last_record_time: _timestamp_pb2.Timestamp
    expired_count: int
    missing: bool
    unlisted_end_offset: int
    lost_end_offset: int
    damaged_ranges: _containers.RepeatedCompositeFieldContainer[_storage_pb2.OffsetRange]
    kept: bool
    def __init__(self, start_offset: _Optional[int] = ..., end_offset: _Optional[int] = ..., last_record_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., expired_count: _Optional[int] = ..., missing: _Optional[bool] = ..., unlisted_end_offset: _Optional[int] = ..., lost_end_offset: _Optional[int] = ..., damaged_ranges: _Optional[_Iterable[_Union[_storage_pb2.OffsetRange, _Mapping]]] = ..., kept: _Optional[bool] = ...) -> None: ...
