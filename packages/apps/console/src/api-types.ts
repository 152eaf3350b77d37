/**
 * The responses of the API, shared with the UI. Offsets are decimal strings, because they may
 * exceed 2^53. Times are epoch milliseconds.
 */

export type ServiceName = 'registry' | 'connect' | 'mirror' | 'sql'

export interface Session {
  /** Absent if the console does not authenticate its users. */
  readonly principal: string | undefined
  readonly services: readonly ServiceName[]
}

export interface Rate {
  readonly records: number
  readonly bytes: number
}

export interface Broker {
  readonly nodeId: number
  readonly address: string
  readonly rack: string | null
  readonly state: 'alive' | 'fenced' | 'unreachable'
  readonly quorum: 'leader' | 'voter' | 'observer' | undefined
  readonly leaders: number
  readonly replicas: number
  readonly inSync: number
  readonly rate: Rate
  readonly lag: number
}

export interface Cluster {
  readonly clusterId: string
  /** `critical`: partitions are offline, or the quorum has no leader. */
  readonly health: 'healthy' | 'degraded' | 'critical'
  readonly summary: string
  /** The brokers have not responded in time, so this is the last known state. */
  readonly isStale: boolean
  readonly brokers: readonly Broker[]
  readonly topics: number
  readonly partitions: number
  readonly underReplicated: number
  readonly sizeBytes: number
  readonly rate: Rate
}

export interface HistoryPoint extends Rate {
  readonly atMs: number
  readonly underReplicated: number
  /** Records per second, by the node id of the leader. */
  readonly byBroker: Readonly<Record<number, number>>
}

export interface TopicSummary {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly state: 'healthy' | 'under-replicated' | 'offline'
  readonly sizeBytes: number
  readonly rate: Rate
}

export interface Partition {
  readonly partition: number
  /** The leader's node id, or -1 if there is none. */
  readonly leader: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /** The replicas that a reassignment is adding. */
  readonly adding?: readonly number[]
  readonly start: string | undefined
  readonly end: string | undefined
  readonly sizeBytes: number | undefined
}

export interface Topic {
  readonly partitions: readonly Partition[]
  readonly rate: Rate | undefined
}

export interface Config {
  readonly name: string
  readonly value: string | null
  readonly source: string | undefined
  readonly isSensitive: boolean
  readonly documentation: string | null
}

export interface Reassignment {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly target: readonly number[]
  readonly copiedBytes: number
  readonly totalBytes: number
}

/** A key, a value or the value of a header. */
export interface Payload {
  readonly format: string
  readonly isJson: boolean
  readonly text: string
  readonly sizeBytes: number
  readonly isTruncated: boolean
  readonly schemaId?: number
  /** Why the bytes are shown in another format than they seem to have. */
  readonly problem?: string
}

export interface TopicRecord {
  readonly partition: number
  readonly offset: string
  readonly timestampMs: number
  readonly key: Payload | null
  readonly value: Payload | null
}

export interface RecordDetails extends TopicRecord {
  /** The first of `headerCount` headers, with long names and values truncated. */
  readonly headers: readonly { readonly key: string; readonly value: Payload | null }[]
  readonly headerCount: number
}

export interface RecordsFrame {
  readonly records: readonly TopicRecord[]
  /**
   * The next offset by partition, or null if it has been unavailable from the start. A search that
   * is given this position continues without a gap.
   */
  readonly position: Readonly<Record<number, string | null>>
  /** The partitions that are skipped because they have no leader that responds. */
  readonly unavailable: readonly number[]
  readonly scanned: number
  /** Records between `position` and the end of the topic. */
  readonly remaining: number
}

export interface GroupSummary {
  readonly groupId: string
  readonly state: string
  readonly protocol: string
  readonly members: number
  readonly topics: readonly string[]
  readonly lag: number
}

export interface GroupPage {
  readonly total: number
  readonly groups: readonly GroupSummary[]
}

export interface Group extends Omit<GroupSummary, 'members'> {
  readonly coordinator: number
  readonly members: readonly {
    readonly memberId: string
    readonly clientId: string
    readonly host: string
    readonly assigned: readonly string[]
  }[]
  readonly offsets: readonly {
    readonly topic: string
    readonly partition: number
    readonly committed: string | undefined
    readonly end: string | undefined
    readonly lag: number | undefined
  }[]
}

export interface OffsetChange {
  readonly topic: string
  readonly partition: number
  readonly before: string | undefined
  readonly after: string
}

export type BrokerPhase = 'active' | 'stopping' | 'down' | 'starting'

/** Each list is in time order, and an entry lasts until the next. The first starts at 0. */
export interface BrokerTrack {
  readonly nodeId: number
  readonly phases: readonly { readonly atMs: number; readonly phase: BrokerPhase }[]
  readonly counts: readonly {
    readonly atMs: number
    readonly leaders: number
    readonly inSync: number
  }[]
}

export interface FailoverStep {
  readonly stage: 'failover' | 'recovery'
  readonly label: string
  readonly detail: string
  /** Since the start of the failover. */
  readonly elapsedMs: number
}

export interface Failover {
  /** The metadata log index of the fencing. */
  readonly id: string
  readonly nodeId: number
  /** `failure`: the moment of the failure is unknown, so times count from its detection. */
  readonly kind: 'exit' | 'shutdown' | 'failure'
  readonly startMs: number
  readonly durationMs: number
  readonly movedLeaders: number
  readonly offlinePartitions: number
  readonly isRecovered: boolean
  readonly steps: readonly FailoverStep[]
}

export interface TimelineEvent {
  readonly atMs: number | undefined
  readonly type: string
  readonly subject: string
  readonly text: string
  readonly cause: string
}

export interface Timeline {
  readonly nowMs: number
  readonly tracks: readonly BrokerTrack[]
  readonly controllers: readonly { readonly atMs: number; readonly nodeId: number }[]
  /** Newest first, as are `events`. */
  readonly failovers: readonly Failover[]
  readonly events: readonly TimelineEvent[]
  /** The brokers whose process is running. Absent if the console cannot control them. */
  readonly running: readonly number[] | undefined
}

export interface Acl {
  readonly principal: string
  readonly permission: string
  readonly operation: string
  readonly resourceType: string
  readonly resourceName: string
  readonly patternType: string
  readonly host: string
}

export interface User {
  readonly name: string
  readonly mechanisms: readonly string[]
}
