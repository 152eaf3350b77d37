/**
 * The responses of the API, shared with the UI. Offsets are decimal strings, because they may
 * exceed 2^53. Times are epoch milliseconds.
 */

export type ServiceName = 'registry' | 'connect' | 'mirror' | 'sql'

/** What a page knows before a login. */
export interface Site {
  /** The name of the page's cluster. Absent if there is one cluster, and it has no name. */
  readonly cluster: string | undefined
  /** Each `href` is relative to the page. */
  readonly clusters: readonly { readonly name: string; readonly href: string }[]
  readonly hasPasswordLogin: boolean
  readonly hasSingleSignOn: boolean
}

/** A response with this header asks the page to renew its login. */
export const renewHeader = 'naru-renew-login'

/** Why single sign-on has failed. The console redirects to its page with `?problem=`. */
export type LoginProblem =
  | 'denied'
  | 'expired'
  | 'failed'
  | 'logout-incomplete'
  | 'opaque-token'
  | 'rejected-token'
  | 'too-large'
  | 'unavailable'

export interface Logout {
  /** The page to open, in order to log out of the identity provider too. */
  readonly next?: string
}

export interface Session {
  /** Absent if the console does not authenticate its users. */
  readonly principal: string | undefined
  /** The user's name according to the identity provider. */
  readonly displayName?: string | undefined
  readonly services: readonly ServiceName[]
}

/**
 * A quantity that the console may be unable to learn, because a broker is down, denies the request
 * or lacks the API. Null is unknown. Unless `isExact`, `value` is a lower bound.
 */
export type Measure = { readonly value: number; readonly isExact: boolean } | null

export interface Rate {
  readonly records: Measure
  readonly bytes: Measure
}

export interface Broker {
  readonly nodeId: number
  readonly address: string
  readonly rack: string | null
  /** Null if the broker is a host of its own. */
  readonly hostId: string | null
  readonly shardId: number
  /** `unknown`: the broker was running, but the cluster has stopped responding since. */
  readonly state: 'alive' | 'demoted' | 'fenced' | 'unreachable' | 'unknown'
  /** `label` has the reason and the directory, and `description` also the remedy. */
  readonly demotions: readonly { readonly label: string; readonly description: string }[]
  readonly quorum: 'leader' | 'voter' | 'observer' | undefined
  readonly leaders: number
  readonly replicas: number
  readonly inSync: number
  readonly rate: Rate
  readonly lag: Measure
  readonly diskBytes: Measure
}

/** A demoted broker counts as running, as in `naru cluster health`. */
export function isRunning({ state }: Pick<Broker, 'state'>): boolean {
  return state === 'alive' || state === 'demoted'
}

/** The totals of the brokers that share a `naru.host.id`. */
export interface Host
  extends Pick<
    Broker,
    'rack' | 'quorum' | 'leaders' | 'replicas' | 'inSync' | 'rate' | 'diskBytes'
  > {
  readonly hostId: string
  /** `degraded`: some of its shards are down or demoted. */
  readonly state: 'alive' | 'degraded' | 'down' | 'unknown'
  readonly shards: number
  readonly aliveShards: number
}

/** A dedicated controller. */
export interface Controller {
  readonly nodeId: number
  /** `unreachable`: the controller has not caught up with the quorum's leader. */
  readonly state: 'alive' | 'unreachable' | 'unknown'
  readonly quorum: 'leader' | 'voter' | 'observer'
}

export interface BrokerStorage {
  readonly directories: readonly {
    readonly path: string
    readonly isOnline: boolean
    readonly sizeBytes: Measure
    /** The size of the volume, which several directories may share. */
    readonly totalBytes: Measure
    readonly usableBytes: Measure
  }[]
  readonly topics: readonly { readonly name: string; readonly sizeBytes: Measure }[]
}

export interface Cluster {
  readonly clusterId: string
  /**
   * `critical`: partitions are offline, or the quorum has no leader. `unknown`: no check fails, but
   * some could not be run, or the sample is stale. `starting`: live brokers are creating replicas
   * or catching up.
   */
  readonly health: 'healthy' | 'starting' | 'unknown' | 'degraded' | 'critical'
  readonly summary: string
  /** The brokers have not responded in time, so this is the last known state. */
  readonly isStale: boolean
  readonly brokers: readonly Broker[]
  /** Empty if no broker names its host. */
  readonly hosts: readonly Host[]
  /** Empty if the state of the quorum is unknown. */
  readonly controllers: readonly Controller[]
  /** This and the following totals leave out internal topics. */
  readonly topics: number
  readonly partitions: number
  readonly underReplicated: number
  readonly sizeBytes: Measure
  readonly rate: Rate
}

export interface TopicSummary {
  readonly name: string
  readonly partitions: number
  readonly replicas: number
  readonly state: 'healthy' | 'under-replicated' | 'offline'
  /** The size on the leaders. */
  readonly sizeBytes: Measure
  /** The size of all replicas. */
  readonly diskBytes: Measure
  readonly rate: Rate
}

export interface ListedTopic extends TopicSummary {
  /** The topic belongs to the brokers or to a service. */
  readonly isInternal: boolean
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
  /** Includes the offsets of transaction markers and of compacted records. */
  readonly records: Measure
  readonly sizeBytes: Measure
  readonly diskBytes: Measure
}

export interface PartitionStorage {
  readonly partition: number
  /** As in `naru storage status`. */
  readonly state: string
  readonly reason: string
  readonly localBytes: Measure
  readonly remoteBytes: Measure
  readonly lagBytes: Measure
  readonly lagMs: Measure
}

export interface Topic {
  /** Absent unless the topic is tiered, and the user may describe the cluster. */
  readonly storage?: readonly PartitionStorage[]
  readonly partitions: readonly Partition[]
  readonly records: Measure
  readonly sizeBytes: Measure
  readonly diskBytes: Measure
  readonly rate: Rate
}

/** The offsets from `start` up to `before` will be deleted. */
export interface RecordDeletion {
  readonly topicId: string
  /** Whether that includes the jobs that a queue has not finished. */
  readonly force?: boolean | undefined
  readonly partitions: readonly {
    readonly partition: number
    /** Absent while the leader cannot reach the object store. */
    readonly start?: string | undefined
    readonly before: string
  }[]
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
  readonly copiedBytes: Measure
  readonly totalBytes: Measure
}

export interface Reassignments extends Pick<Reassignment, 'copiedBytes' | 'totalBytes'> {
  readonly moves: readonly Reassignment[]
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
  /** Scanned records that are left out because a filter could not decode them. */
  readonly undecoded: number
  /** Describes the offsets that were deleted or replaced before the search read them. */
  readonly gaps: readonly string[]
  /** Records between `position` and the end of the topic. */
  readonly remaining: number
}

/** The progress of a download or replay. */
export interface Transfer {
  /** The records in the file, or those that the target has acknowledged. */
  readonly records: number
  readonly scanned: number
  /** Present in the last frame: why records are missing. Empty if none is. */
  readonly problems?: readonly string[]
}

export interface DownloadFrame extends Transfer {
  /** The next part of the file. */
  readonly text: string
}

export interface GroupSummary {
  readonly groupId: string
  readonly state: string
  readonly protocol: string
  readonly members: Measure
  readonly topics: readonly string[]
  readonly lag: Measure
  /** The age of the oldest record that is next to be consumed in any partition. */
  readonly lagMs: Measure
  /** Whether a committed offset of a consumer group is before the start of its log. */
  readonly hasGap: boolean
  /** Only for a share group of Naru whose configs the caller may describe. */
  readonly delivery: Delivery | undefined
}

export interface Delivery {
  readonly isPaused: boolean
  /** Such as `30/m`. Absent if there is no limit. */
  readonly rateLimit: string | undefined
}

export interface QueueCounts {
  /** The jobs that are due or running. An upper bound unless `delayed` is exact. */
  readonly depth: number | undefined
  readonly delayed: Measure
  /** The offsets that were deleted unfinished since the last seek. */
  readonly deleted: number
}

export interface FailedJob {
  /** `PARTITION/OFFSET` in the dead-letter topic. */
  readonly letter: string
  readonly source: string | undefined
  readonly failedAtMs: number
  readonly attempts: number | undefined
  readonly error: string
  readonly key: Payload | null
  readonly value: Payload | null
}

/** The oldest failed jobs that have not been redriven. */
export interface FailedJobs {
  readonly topic: string
  readonly jobs: readonly FailedJob[]
  readonly isComplete: boolean
}

export interface Redrive {
  readonly sent: number
  readonly skipped: number
  readonly isComplete: boolean
  /** The error that has ended a redrive after it had made progress. */
  readonly problem?: string
}

export interface TopicConsumers {
  /** The lag covers only this topic. */
  readonly groups: readonly GroupSummary[]
  /** The number of groups that may also consume the topic, but could not be examined. */
  readonly unexamined: number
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
    readonly lag: Measure
    readonly lagMs: Measure
    /** As in `PartitionLag`. */
    readonly deleted: string | undefined
  }[]
  readonly lagByTopic: readonly { readonly topic: string; readonly lag: Measure }[]
}

export interface OffsetChange {
  readonly topic: string
  readonly partition: number
  readonly before: string | undefined
  readonly after: string
}

/** `stopped` follows a planned stop, and `down` a failure. `unknown` precedes the first event. */
export type BrokerPhase =
  'unknown' | 'starting' | 'active' | 'demoted' | 'stopping' | 'stopped' | 'down'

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
  /**
   * `shutdown`: a planned stop, in which nothing has failed. `failure`: the moment of the failure
   * is unknown, so times count from its detection.
   */
  readonly kind: 'exit' | 'shutdown' | 'failure'
  readonly startMs: number
  readonly durationMs: number
  readonly movedLeaders: number
  readonly offlinePartitions: number
  readonly isRecovered: boolean
  /** The broker was fenced again before it had recovered. */
  readonly isInterrupted: boolean
  readonly steps: readonly FailoverStep[]
}

export interface TimelineEvent {
  readonly atMs: number | undefined
  readonly type: string
  readonly subject: string
  readonly text: string
  readonly cause: string
  /** The event is part of a planned stop. */
  readonly isPlanned: boolean
}

export interface Timeline {
  readonly nowMs: number
  readonly tracks: readonly BrokerTrack[]
  /** `nodeId` is -1 while there is none. */
  readonly controllers: readonly { readonly atMs: number; readonly nodeId: number }[]
  /** Newest first, as are `events`. */
  readonly failovers: readonly Failover[]
  readonly events: readonly TimelineEvent[]
  /** The brokers whose process is running. Absent if the console cannot control them. */
  readonly running: readonly number[] | undefined
}

/** `unavailable` if no broker offers the cluster's events. */
export type TimelineFrame = Timeline | 'unavailable'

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

export const sampleTopic = 'sample-orders'
export const sampleGroup = 'sample-shipping'

/** The current or latest run of the sample traffic. */
export interface SampleProgress {
  readonly isRunning: boolean
  /** The records that the group has read. */
  readonly consumed: number
  /** The error that has ended the run. */
  readonly failure?: string | undefined
}

export interface SampleTraffic extends SampleProgress {
  /** The user may run it, and the cluster has either the sample topic or no user topic. */
  readonly isOffered: boolean
}

export interface TopicDeletion {
  /** For how long the store would retain the topic's uploaded records. 0 if not at all. */
  readonly deleteDelayMs: number
}
