export { type BrokerRow, brokerRows } from './broker-rows.ts'
export {
  type BrokerStats,
  type ClusterSnapshot,
  clusterSnapshot,
  type Rate,
  type TopicStats,
  totalRate,
} from './cluster-snapshot.ts'
export {
  fetchClusterState,
  fetchDirectories,
  isBeingCreated,
  sampleCluster,
} from './cluster-state.ts'
export { eventCause, eventSubject, eventText } from './event-text.ts'
export { failoverTimeline, findEvent, recoveryTime } from './failover-phases.ts'
export {
  brokerFaults,
  type ClusterState,
  type HealthCheck,
  healthChecks,
  healthSummary,
  overallStatus,
} from './health-checks.ts'
export { atLeast, exactValue, type Measure, maxOf, measured, sumOf } from './measure.ts'
export { groupOutages } from './outages.ts'
export { type ClusterSample, directoryBytes, partitionLogs } from './partition-logs.ts'
export { impairedText, type QuorumRow, quorumRows, votersText } from './quorum-rows.ts'
