import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { DeliveryOracle } from './delivery-oracle.ts'
import type { RateOracle } from './rate-oracle.ts'
import type { ShareOptions } from './share-options.ts'

/** What the clients of a group have in common. */
export interface ShareContext {
  readonly cluster: ReplicationCluster
  readonly options: ShareOptions
  /** By partition. */
  readonly oracles: readonly DeliveryOracle[]
  readonly rate: RateOracle
  /** The cases that have occurred in the run. */
  readonly coverage: Set<string>
  /** Whether the members have stopped failing healthy records. */
  readonly isDraining: boolean
  /** Brings the oracles up to date with the committed dead letters. */
  readDeadLetters(): void
}
