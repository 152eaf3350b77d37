import type { Clock, Logger, MessageNetwork, MessageStream, Random } from '@naru/base'
import type {
  CheckedClock,
  ControllerSettings,
  LivenessTiming,
  LogEnds,
  MetadataRecord,
  PrepareHandovers,
  SupportedFeature,
  TimelineEvent,
} from '@naru/metadata'
import type { PeerHandshake } from './peers/frame.ts'
import type { QuorumSettings } from './quorum/quorum-settings.ts'
import type { LogLimits } from './quorum/raft-node.ts'
import type { LocalStamp } from './quorum/restore-detector.ts'
import type { RaftStorage } from './storage/raft-storage.ts'
import type { TimelineFiles } from './timeline/timeline.ts'

export interface MetadataNodeOptions {
  readonly nodeId: number
  /** ID of the log directory that holds the metadata log. */
  readonly directoryId: string
  /** The cluster that the node's directories belong to, if they have joined one. */
  readonly directoryClusterId?: string | undefined
  readonly openStorage: () => Promise<RaftStorage>
  /** Recognizes a metadata log that was restored from a copy. */
  readonly localStamp?: LocalStamp
  /**
   * Called every few seconds while the startup finds no controller, with the voters that a clean
   * copy waits for. Empty if the wait has another cause.
   */
  readonly onAwaitingVoters?: (voterIds: readonly number[]) => void
  /** Called before this node bootstraps a new cluster. Throws to prevent that. */
  readonly beforeNewCluster?: () => void
  /** Called when a peer shows that the quorum was recovered without this node's metadata log. */
  readonly onSuperseded?: ((peer: PeerHandshake) => void) | undefined
  /** Where a broker stores timeline events. If omitted, they are not stored. */
  readonly timeline?: TimelineFiles
  readonly quorum: QuorumSettings
  readonly logLimits?: LogLimits
  readonly controller: ControllerSettings
  readonly liveness: LivenessTiming
  /** Interval between preferred leader elections. Undefined disables them. */
  readonly rebalanceIntervalMs?: number | undefined
  /** The feature levels that this build supports. */
  readonly features: readonly SupportedFeature[]
  /** The records that bootstrap a new cluster. */
  readonly bootstrapRecords: () => readonly MetadataRecord[]
  /** Called with cluster events, starting from the beginning of the local log. */
  readonly onEvents?: (events: readonly TimelineEvent[]) => void
  /** Work on the records of a snapshot that is done in steps, before `onApplied` may get them. */
  readonly prepareSnapshot?: (records: readonly MetadataRecord[]) => Iterable<void>
  /** Called with newly applied records, or with all records after a snapshot is restored. */
  readonly onApplied?: (records: readonly MetadataRecord[]) => void
  readonly network: MessageNetwork
  /** Accepts replication streams from partition followers. If omitted, they are reset. */
  readonly acceptReplication?: (stream: MessageStream) => void
  /** Serves `callPeer` of other nodes. Returns undefined for an operation that it does not know. */
  readonly handlePeerCall?: (operation: string, payload: Buffer) => Promise<Buffer> | undefined
  /** Queries the log end offsets of replicas. Required for automatic unclean elections. */
  readonly logEnds?: LogEnds
  /** Without it, a planned leader change does not wait for the new leader to catch up. */
  readonly prepareHandovers?: PrepareHandovers
  readonly clock: Clock
  /** Supplies the time for heartbeats, and receives the controller's comparisons of the clocks. */
  readonly clusterTime?: CheckedClock
  readonly random: Random
  readonly logger: Logger
  /** Called when metadata storage fails. The process must exit. */
  readonly onFatal: (error: unknown) => void
}
