export type {
  Broker,
  BrokerConfig,
  Cluster,
  ClusterOptions,
  Service,
  ServiceConfig,
} from './cluster.ts'
export { startCluster } from './cluster.ts'
