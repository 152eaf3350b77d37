import type { BrokerHealth, PartitionAdmin } from '@naru/admin'
import type { lockDirectory, MetadataRuntime } from '@naru/consensus'
import type { StateStore } from '@naru/coordinators'
import type { LogDirectory } from '@naru/log'
import type { Partitions, ScrubPace } from '@naru/replicas'
import type { ClusterRestorer, TieringSettings } from '@naru/tiering'

/** What `naru cluster health` and `naru partition` call. */
export interface OperatorServices {
  readonly health: BrokerHealth
  readonly partitionAdmin: PartitionAdmin
}

/**
 * Lets the simulator replace LevelDB, whose I/O bypasses the injected file system, and observe the
 * components that its invariants cover.
 */
export interface TestHooks {
  readonly lockDirectory: typeof lockDirectory
  readonly openMetadata: typeof MetadataRuntime.open
  readonly openLogDirectory: typeof LogDirectory.open
  /** `cacheBytes` replaces the memory for idle state of each type of coordinator. */
  readonly coordinators?: { readonly store: StateStore; readonly cacheBytes: number | undefined }
  /** Called before the first replica is loaded. */
  readonly onPartitions: (partitions: Partitions) => void
  /** The simulator has no gRPC listener through which to request a restore. */
  readonly onRestorer?: (restorer: ClusterRestorer) => void
  /** Called once the broker has joined the cluster. */
  readonly onJoined?: (services: OperatorServices) => void
  readonly scrubPace?: ScrubPace | undefined
  readonly tieringSettings?: Partial<TieringSettings>
}
