import type { NodeId } from '@naru/model'
import type { SupportedFeature } from './settings/feature-levels.ts'

/** Defaults for new topics. */
export interface TopicDefaults {
  readonly partitions: number
  readonly replicationFactor: number
  /** If false, the default replication factor is capped at the number of known hosts. */
  readonly isReplicationFactorSet: boolean
}

/** A batch of this size takes about 10 ms to compute, and less to replay. */
export const defaultChangesPerBatch = 4_096

/** The broker configs that controller commands depend on. */
export interface ControllerSettings {
  /** The controller's node. Its dynamic broker configs supply the defaults for all topics. */
  readonly nodeId: NodeId
  /** Whether the node is no broker, and inherits the static configs of brokers. Default: false. */
  readonly isDedicated?: boolean
  readonly defaults: TopicDefaults
  readonly isDeletionEnabled: boolean
  /** Whether `confluent.schema.registry.url` is set. Default: false. */
  readonly hasSchemaRegistry?: boolean
  /** `remote.log.storage.system.enable`. Default: false. */
  readonly hasRemoteStorage?: boolean
  /** `naru.remote.storage.default.enable`. Default: false. */
  readonly isTieredByDefault?: boolean
  /** Maximum partition changes per batch. Larger changes are split so other requests interleave. */
  readonly changesPerBatch: number
  /** A topic config's default: the controller's static value, otherwise Kafka's. */
  configDefault(name: string): string
}

/** Additional command inputs. The same image, command and context always give the same result. */
export interface DecideContext {
  /** Index of the log entry that will hold the records. */
  readonly index: bigint
  readonly nowMs: number
  readonly settings: ControllerSettings
  /** Feature levels that the controller's build supports. */
  readonly features: readonly SupportedFeature[]
  /** Node ids of the quorum's voters. One that has not registered yet counts as a broker. */
  readonly voterIds?: readonly NodeId[]
}
