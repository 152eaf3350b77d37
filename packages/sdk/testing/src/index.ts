export type { Broker, BrokerConfig, Cluster, ClusterOptions } from './cluster.ts'
export { startCluster } from './cluster.ts'
