export { SessionError } from './broker-session.ts'
export { ConsensusError, MetadataStoreError } from './errors.ts'
export { internalAddressOf, registeredAddressOf } from './internal-addresses.ts'
export { IsolationMonitor } from './isolation/isolation-monitor.ts'
export type { MetadataNodeOptions } from './metadata-node-options.ts'
export { MetadataRuntime } from './metadata-runtime.ts'
export type { MetadataFollower } from './metadata-state-machine.ts'
export { noNetwork } from './peers/no-network.ts'
export type { QuorumChange } from './quorum/quorum-operations.ts'
export { internalListener, type QuorumSettings } from './quorum/quorum-settings.ts'
export { type LogLimits, RaftNode } from './quorum/raft-node.ts'
export type { LocalStamp } from './quorum/restore-detector.ts'
export type { StateMachine } from './quorum/state-machine.ts'
export {
  clearOfflineLog,
  installRecovery,
  type OfflineLog,
  readOfflineLog,
} from './recovery/offline-log.ts'
export { findRunningPeers, type RunningPeer } from './recovery/running-peers.ts'
export { isLevelLogCorrupt } from './storage/level-logs.ts'
export { assertHardStateIntact } from './storage/level-raft-storage.ts'
export { assertUnlocked, lockDirectory } from './storage/level-store.ts'
export { MemoryDisk, MemoryRaftStorage } from './storage/memory-raft-storage.ts'
export { isObserverLog, openMetadataStorage } from './storage/metadata-storage.ts'
export type { RaftStorage } from './storage/raft-storage.ts'
export type { TimelineItem, TimelinePage, TimelinePosition } from './timeline/timeline-item.ts'
