// Generated from proto/ by `npm run docs`. Do not edit.

export interface Accepted {
  readonly id: number
  readonly logStartOffset: string
  readonly highWatermark: string
}

export interface Acknowledgement {
  readonly id: number
  readonly logEndOffset: string
  readonly flushedOffset: string
  readonly durableStartOffset?: string | undefined
}

export interface Append {
  readonly prevIndex: string
  readonly prevTerm: string
  readonly entries: readonly Entry[]
  readonly commitIndex: string
}

export interface AppendReply {
  readonly matchIndex: string
  readonly rejected?: Rejection | null | undefined
  readonly isRecovering: boolean
  readonly recoveryEpoch: number
  readonly isRestored: boolean
}

export interface Batches {
  readonly id: number
  readonly logStartOffset: string
  readonly highWatermark: string
  readonly records: Buffer
  readonly isFragment: boolean
}

export interface Call {
  readonly id: number
  readonly operation: string
  readonly payload: Buffer
}

export interface CallResult {
  readonly id: number
  readonly metadataIndex: string
  readonly payload?: Buffer | undefined
  readonly failure?: string | undefined
}

export interface ClockComparison {
  readonly majorityMs?: string | undefined
  readonly outliers: readonly ClockReading[]
}

export interface ClockReading {
  readonly nodeId: number
  readonly timeMs: string
}

export interface ConnectRequest {
  readonly frame?: Frame | null | undefined
}

export interface ConnectResponse {
  readonly frame?: Frame | null | undefined
}

export interface Credit {
  readonly id: number
  readonly bytes: number
}

export interface DemotionWarning {
  readonly reason: string
  readonly directory: string
}

export interface DiskReport {
  readonly directoryId: string
  readonly path: string
  readonly isFull: boolean
  readonly latencyMs: number
  readonly stalledMs: number
}

export interface Divergence {
  readonly id: number
  readonly epoch: number
  readonly endOffset: string
}

export interface Entry {
  readonly index: string
  readonly term: string
  readonly data?: Buffer | undefined
  readonly noop?: Noop | undefined
  readonly voters?: Voters | undefined
}

export interface Flow {
  readonly sentBytes: number
  readonly receivedBytes: number
  readonly fragments: readonly Fragment[]
  readonly queuedResults: readonly number[]
  readonly receiptMs: number
}

export interface FollowerFrame {
  readonly handshake?: ReplicationHandshake | null | undefined
  readonly subscriptions: readonly Subscription[]
  readonly acknowledgements: readonly Acknowledgement[]
  readonly cancelled: readonly number[]
  readonly credits: readonly Credit[]
  readonly probe?: LinkProbe | null | undefined
  readonly supportsReceipts: boolean
  readonly receipts: readonly number[]
}

export interface Fragment {
  readonly channel: number
  readonly totalBytes: number
  readonly data: Buffer
}

export interface Frame {
  readonly handshake?: PeerHandshake | null | undefined
  readonly raft: readonly RaftMessage[]
  readonly heartbeat?: SessionHeartbeat | null | undefined
  readonly session?: SessionState | null | undefined
  readonly calls: readonly Call[]
  readonly results: readonly CallResult[]
  readonly shutdown?: ShutdownNotice | null | undefined
  readonly addresses: readonly NodeAddress[]
  readonly flow?: Flow | null | undefined
}

export interface HealthReport {
  readonly disks: readonly DiskReport[]
  readonly reachablePeers: readonly number[]
  readonly unreachablePeers: readonly number[]
  readonly appliedIndex: string
}

export interface Heartbeat {
  readonly commitIndex: string
  readonly round: string
  readonly recoveryTarget?: RecoveryTarget | null | undefined
}

export interface HeartbeatReply {
  readonly round: string
}

export interface LastEntry {
  readonly lastIndex: string
  readonly lastTerm: string
}

export interface LeaderFrame {
  readonly handshake?: ReplicationHandshake | null | undefined
  readonly accepted: readonly Accepted[]
  readonly diverging: readonly Divergence[]
  readonly rejected: readonly SubscriptionError[]
  readonly batches: readonly Batches[]
  readonly nextFrameBytes: number
  readonly probe?: LinkProbe | null | undefined
  readonly wantsReceipt: boolean
}

export interface LinkProbe {
  readonly nodeId: number
  readonly padding: Buffer
}

export interface NodeAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
}

export interface Noop {
}

export interface Observe {
}

export interface PeerHandshake {
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
  readonly incarnationId: string
  readonly isEmpty: boolean
  readonly host: string
  readonly port: number
  readonly recoveredAtMs: string
}

export interface RaftMessage {
  readonly from: string
  readonly to: string
  readonly term: string
  readonly preVote?: LastEntry | undefined
  readonly preVoteReply?: Vote | undefined
  readonly vote?: LastEntry | undefined
  readonly voteReply?: Vote | undefined
  readonly append?: Append | undefined
  readonly appendReply?: AppendReply | undefined
  readonly heartbeat?: Heartbeat | undefined
  readonly heartbeatReply?: HeartbeatReply | undefined
  readonly snapshot?: SnapshotChunk | undefined
  readonly snapshotReply?: SnapshotReply | undefined
  readonly timeoutNow?: TimeoutNow | undefined
  readonly observe?: Observe | undefined
  readonly redirect?: Redirect | undefined
  readonly toStamp: string
}

export interface RecoveryTarget {
  readonly recoveryEpoch: number
  readonly index: string
}

export interface Redirect {
  readonly leader: string
}

export interface Rejection {
  readonly prevIndex: string
  readonly hintIndex: string
  readonly hintTerm: string
}

export interface ReplicateRequest {
  readonly frame?: FollowerFrame | null | undefined
}

export interface ReplicateResponse {
  readonly frame?: LeaderFrame | null | undefined
}

export interface ReplicationHandshake {
  readonly clusterId: string
  readonly nodeId: number
  readonly expectedNodeId: number
  readonly brokerEpoch: string
  readonly incarnationId: string
}

export interface SessionHeartbeat {
  readonly brokerEpoch: string
  readonly metadataOffset: string
  readonly wantFence: boolean
  readonly wantShutdown: boolean
  readonly offlineDirectories: readonly string[]
  readonly peersDown: readonly number[]
  readonly sequence: string
  readonly health?: HealthReport | null | undefined
  readonly wallTimeMs?: string | undefined
}

export interface SessionState {
  readonly brokerEpoch: string
  readonly isFenced: boolean
  readonly shouldShutDown: boolean
  readonly sequence: string
  readonly isStale: boolean
  readonly unreachablePeers: readonly number[]
  readonly warnings: readonly DemotionWarning[]
  readonly clocks?: ClockComparison | null | undefined
}

export interface ShutdownNotice {
}

export interface SnapshotChunk {
  readonly snapshot?: SnapshotPosition | null | undefined
  readonly offset: string
  readonly data: Buffer
  readonly crc: number
  readonly isLast: boolean
}

export interface SnapshotPosition {
  readonly index: string
  readonly term: string
  readonly voters?: Voters | null | undefined
}

export interface SnapshotReply {
  readonly index: string
  readonly nextOffset: string
}

export interface Subscription {
  readonly id: number
  readonly topicId: string
  readonly partition: number
  readonly leaderEpoch: number
  readonly logEndOffset: string
  readonly flushedOffset: string
  readonly lastEpoch: number
  readonly logStartOffset?: string | undefined
}

export interface SubscriptionError {
  readonly id: number
  readonly errorCode: number
  readonly logStartOffset: string
}

export interface TimeoutNow {
}

export interface Vote {
  readonly granted: boolean
  readonly restoredEpoch: number
}

export interface Voters {
  readonly keys: readonly string[]
}
