export {
  type CopyProgress,
  copyStore,
  openStoredTopic,
  RemoteLogError,
  type StoreCopy,
  type StoredPartition,
  type StoredTopic,
} from '@naru/tiering'
export { DiskHungError } from '../shutdown.ts'
export { resolveHostConfig } from './host-config.ts'
export { openObjectStore } from './object-store.ts'
export { runOffline } from './offline-quorum.ts'
export { type NodeBrokerOptions, startBroker } from './start-broker.ts'
export { StartupError, toStartupError } from './startup-error.ts'
