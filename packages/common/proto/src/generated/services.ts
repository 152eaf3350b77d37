// Generated from proto/ by `npm run docs`. Do not edit.
import type * as admin from './admin.ts'
import type * as internal from './internal.ts'
import type * as v1 from './v1.ts'

export interface Services {
  'naru.admin.v1.BrokerService': {
    CheckSafeToStop: { kind: 'Unary'; request: admin.CheckSafeToStopRequest; response: admin.CheckSafeToStopResponse }
    DemoteBroker: { kind: 'Unary'; request: admin.DemoteBrokerRequest; response: admin.DemoteBrokerResponse }
    GetBroker: { kind: 'Unary'; request: admin.GetBrokerRequest; response: admin.GetBrokerResponse }
    ListBrokers: { kind: 'Unary'; request: admin.ListBrokersRequest; response: admin.ListBrokersResponse }
    ReinstateBroker: { kind: 'Unary'; request: admin.ReinstateBrokerRequest; response: admin.ReinstateBrokerResponse }
    UnregisterBroker: { kind: 'Unary'; request: admin.UnregisterBrokerRequest; response: admin.UnregisterBrokerResponse }
  }
  'naru.admin.v1.ClusterService': {
    AddVoter: { kind: 'Unary'; request: admin.AddVoterRequest; response: admin.AddVoterResponse }
    GetHealth: { kind: 'Unary'; request: admin.GetHealthRequest; response: admin.GetHealthResponse }
    GetQuorum: { kind: 'Unary'; request: admin.GetQuorumRequest; response: admin.GetQuorumResponse }
    RemoveVoter: { kind: 'Unary'; request: admin.RemoveVoterRequest; response: admin.RemoveVoterResponse }
    RestoreCluster: { kind: 'Unary'; request: admin.RestoreClusterRequest; response: admin.RestoreClusterResponse }
    TransferQuorumLeader: { kind: 'Unary'; request: admin.TransferQuorumLeaderRequest; response: admin.TransferQuorumLeaderResponse }
    WatchEvents: { kind: 'ServerStreaming'; request: admin.WatchEventsRequest; response: admin.WatchEventsResponse }
  }
  'naru.admin.v1.ConfigService': {
    DescribeConfigs: { kind: 'Unary'; request: admin.DescribeConfigsRequest; response: admin.DescribeConfigsResponse }
    UpdateConfigs: { kind: 'Unary'; request: admin.UpdateConfigsRequest; response: admin.UpdateConfigsResponse }
  }
  'naru.admin.v1.OperationService': {
    CancelOperation: { kind: 'Unary'; request: admin.CancelOperationRequest; response: admin.CancelOperationResponse }
    GetOperation: { kind: 'Unary'; request: admin.GetOperationRequest; response: admin.GetOperationResponse }
    ListOperations: { kind: 'Unary'; request: admin.ListOperationsRequest; response: admin.ListOperationsResponse }
    WatchOperation: { kind: 'ServerStreaming'; request: admin.WatchOperationRequest; response: admin.WatchOperationResponse }
  }
  'naru.admin.v1.PartitionService': {
    ElectLeaders: { kind: 'Unary'; request: admin.ElectLeadersRequest; response: admin.ElectLeadersResponse }
    ExplainPartition: { kind: 'Unary'; request: admin.ExplainPartitionRequest; response: admin.ExplainPartitionResponse }
    GetProgress: { kind: 'Unary'; request: admin.GetProgressRequest; response: admin.GetProgressResponse }
    MovePartition: { kind: 'Unary'; request: admin.MovePartitionRequest; response: admin.MovePartitionResponse }
  }
  'naru.admin.v1.StorageService': {
    EraseDeletedTopic: { kind: 'Unary'; request: admin.EraseDeletedTopicRequest; response: admin.EraseDeletedTopicResponse }
    GetStorageStatus: { kind: 'Unary'; request: admin.GetStorageStatusRequest; response: admin.GetStorageStatusResponse }
    ListDeletedTopics: { kind: 'Unary'; request: admin.ListDeletedTopicsRequest; response: admin.ListDeletedTopicsResponse }
    RepairStorage: { kind: 'Unary'; request: admin.RepairStorageRequest; response: admin.RepairStorageResponse }
    ReplaceStore: { kind: 'Unary'; request: admin.ReplaceStoreRequest; response: admin.ReplaceStoreResponse }
    VerifyStorage: { kind: 'ServerStreaming'; request: admin.VerifyStorageRequest; response: admin.VerifyStorageResponse }
  }
  'naru.admin.v1.TopicService': {
    CreateTopic: { kind: 'Unary'; request: admin.CreateTopicRequest; response: admin.CreateTopicResponse }
    DeleteTopic: { kind: 'Unary'; request: admin.DeleteTopicRequest; response: admin.DeleteTopicResponse }
    TrimTopic: { kind: 'Unary'; request: admin.TrimTopicRequest; response: admin.TrimTopicResponse }
    UpdateTopic: { kind: 'Unary'; request: admin.UpdateTopicRequest; response: admin.UpdateTopicResponse }
  }
  'naru.internal.v1.PeerService': {
    Connect: { kind: 'BidiStreaming'; request: internal.ConnectRequest; response: internal.ConnectResponse }
  }
  'naru.internal.v1.ReplicationService': {
    Replicate: { kind: 'BidiStreaming'; request: internal.ReplicateRequest; response: internal.ReplicateResponse }
  }
  'naru.v1.ConsumerService': {
    CommitOffsets: { kind: 'Unary'; request: v1.CommitOffsetsRequest; response: v1.CommitOffsetsResponse }
    Consume: { kind: 'BidiStreaming'; request: v1.ConsumeRequest; response: v1.ConsumeResponse }
    Fetch: { kind: 'Unary'; request: v1.FetchRequest; response: v1.FetchResponse }
    Tail: { kind: 'ServerStreaming'; request: v1.TailRequest; response: v1.TailResponse }
  }
  'naru.v1.GroupService': {
    DeleteGroup: { kind: 'Unary'; request: v1.DeleteGroupRequest; response: v1.DeleteGroupResponse }
    DeleteGroupOffsets: { kind: 'Unary'; request: v1.DeleteGroupOffsetsRequest; response: v1.DeleteGroupOffsetsResponse }
    GetGroup: { kind: 'Unary'; request: v1.GetGroupRequest; response: v1.GetGroupResponse }
    GetGroupOffsets: { kind: 'Unary'; request: v1.GetGroupOffsetsRequest; response: v1.GetGroupOffsetsResponse }
    ListGroups: { kind: 'Unary'; request: v1.ListGroupsRequest; response: v1.ListGroupsResponse }
    SeekGroup: { kind: 'Unary'; request: v1.SeekGroupRequest; response: v1.SeekGroupResponse }
    WatchGroup: { kind: 'ServerStreaming'; request: v1.WatchGroupRequest; response: v1.WatchGroupResponse }
  }
  'naru.v1.KafkaService': {
    Connect: { kind: 'BidiStreaming'; request: v1.ConnectRequest; response: v1.ConnectResponse }
  }
  'naru.v1.MetadataService': {
    GetCluster: { kind: 'Unary'; request: v1.GetClusterRequest; response: v1.GetClusterResponse }
    GetTopic: { kind: 'Unary'; request: v1.GetTopicRequest; response: v1.GetTopicResponse }
    ListOffsets: { kind: 'Unary'; request: v1.ListOffsetsRequest; response: v1.ListOffsetsResponse }
    ListTopics: { kind: 'Unary'; request: v1.ListTopicsRequest; response: v1.ListTopicsResponse }
    LocatePartitions: { kind: 'Unary'; request: v1.LocatePartitionsRequest; response: v1.LocatePartitionsResponse }
    WatchMetadata: { kind: 'ServerStreaming'; request: v1.WatchMetadataRequest; response: v1.WatchMetadataResponse }
  }
  'naru.v1.ProducerService': {
    Produce: { kind: 'Unary'; request: v1.ProduceRequest; response: v1.ProduceResponse }
    ProduceStream: { kind: 'BidiStreaming'; request: v1.ProduceRequest; response: v1.ProduceResponse }
    Transact: { kind: 'BidiStreaming'; request: v1.TransactRequest; response: v1.TransactResponse }
  }
  'naru.v1.QueueService': {
    Receive: { kind: 'BidiStreaming'; request: v1.ReceiveRequest; response: v1.ReceiveResponse }
  }
}

export const serviceFiles = {
  'naru.admin.v1.BrokerService': 'naru/admin/v1/broker.proto',
  'naru.admin.v1.ClusterService': 'naru/admin/v1/cluster.proto',
  'naru.admin.v1.ConfigService': 'naru/admin/v1/config.proto',
  'naru.admin.v1.OperationService': 'naru/admin/v1/operation.proto',
  'naru.admin.v1.PartitionService': 'naru/admin/v1/partition.proto',
  'naru.admin.v1.StorageService': 'naru/admin/v1/storage.proto',
  'naru.admin.v1.TopicService': 'naru/admin/v1/topic.proto',
  'naru.internal.v1.PeerService': 'naru/internal/v1/peer.proto',
  'naru.internal.v1.ReplicationService': 'naru/internal/v1/replication.proto',
  'naru.v1.ConsumerService': 'naru/v1/consumer.proto',
  'naru.v1.GroupService': 'naru/v1/group.proto',
  'naru.v1.KafkaService': 'naru/v1/kafka.proto',
  'naru.v1.MetadataService': 'naru/v1/metadata.proto',
  'naru.v1.ProducerService': 'naru/v1/producer.proto',
  'naru.v1.QueueService': 'naru/v1/queue.proto',
}
