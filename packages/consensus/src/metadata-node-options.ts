import type { Clock, Logger, MessageNetwork, MessageStream, Random } from '@naru/base'
import type {
  ControllerSettings,
  LivenessTiming,
  LogEnds,
  MetadataRecord,
  SupportedFeature,
  TimelineEvent,
} from '@naru/metadata'
import type { QuorumSettings } from './quorum/quorum-settings.ts'
import type { LogLimits } from './quorum/raft-node.ts'
import type { RaftStorage } from './storage/raft-storage.ts'
import type { TimelineFiles } from './timeline/timeline.ts'

export interface MetadataNodeOptions {
  readonly nodeId: number
  /** Of the log directory that holds the metadata. */
  readonly directoryId: string
  readonly openStorage: () => Promise<RaftStorage>
  /** Called before this node bootstraps a new cluster. Throws to prevent that. */
  readonly beforeNewCluster?: () => void
  /** Where a voter stores events. Default: nowhere. */
  readonly timeline?: TimelineFiles
  readonly quorum: QuorumSettings
  readonly logLimits?: LogLimits
  readonly controller: ControllerSettings
  readonly liveness: LivenessTiming
  /** How often preferred leaders are elected. Undefined: never. */
  readonly rebalanceMs?: number | undefined
  /** What this program can read and write. */
  readonly features: readonly SupportedFeature[]
  /** What a new cluster begins with. */
  readonly firstRecords: () => readonly MetadataRecord[]
  /** Called with the events of the cluster, since the beginning of the log on this node. */
  readonly onEvents?: (events: readonly TimelineEvent[]) => void
  /** Called after changes of the metadata; after a snapshot, with everything. */
  readonly onApplied?: (records: readonly MetadataRecord[]) => void
  readonly network: MessageNetwork
  /** Takes streams of followers of partitions on this broker. Without it they are refused. */
  readonly acceptReplication?: (stream: MessageStream) => void
  /** Answers requests of other brokers. Undefined for an unknown operation. */
  readonly answerBroker?: (operation: string, payload: Buffer) => Promise<Buffer> | undefined
  /** Asks replicas for the ends of their logs. Without it there are no unclean elections except by command. */
  readonly logEnds?: LogEnds
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** The disk of the metadata has failed. The process has to end. */
  readonly onFatal: (error: unknown) => void
}
