export { type BrokerRow, brokerRows } from './broker-rows.ts'
export {
  type BrokerStats,
  type ClusterSample,
  type ClusterSnapshot,
  clusterSnapshot,
  type Rate,
  type TopicStats,
} from './cluster-snapshot.ts'
export { fetchClusterState, sampleCluster } from './cluster-state.ts'
export { eventCause, eventSubject, eventText } from './event-text.ts'
export { failoverTimeline, findEvent, recoveryTime } from './failover-phases.ts'
export {
  type ClusterState,
  type HealthCheck,
  healthChecks,
  healthSummary,
  isHealthy,
} from './health-checks.ts'
export { impairedText, type QuorumRow, quorumRows, votersText } from './quorum-rows.ts'
