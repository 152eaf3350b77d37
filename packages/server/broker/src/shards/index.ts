/** The configuration of a host, for a supervisor. Loads none of the broker's components. */
export type { BrokerConfig } from '../config/config.ts'
export { environmentSettings } from '../config/environment.ts'
export { addressesOf } from '../listeners/listen-addresses.ts'
export { resolveHostConfig } from '../node/host-config.ts'
export { rejectUnusedVolumes } from '../node/host-defaults.ts'
export {
  nodeIdOf,
  planShards,
  shardDirectory,
  shardIdOfDirectory,
} from './shard-layout.ts'
