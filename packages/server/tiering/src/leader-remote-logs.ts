/**
 * Runs a `LeaderRemoteLog`, which maintains a partition's records in the object store, for each
 * tiered partition that this broker leads. All of them share one read cache and the limits below.
 */
import { Semaphore, type Slicer } from '@naru/async'
import type { Clock, Logger, Random } from '@naru/base'
import type { TopicId } from '@naru/model'
import { logsRoot } from '@naru/remote-log'
import type { RemoteLogStart, RemoteLogs, TieredReplica } from '@naru/replicas'
import { LeaderRemoteLog, type Traffic } from './leader/leader-remote-log.ts'
import { Sweeper } from './leader/sweeper.ts'
import { PartitionObjects } from './partition-objects.ts'
import type {
  Bucket,
  Leadership,
  ManifestRegistry,
  StartOffsetRegistry,
  TieringSettings,
} from './ports.ts'
import type { RemoteQuota } from './quotas/remote-quota.ts'
import { ReadBudget } from './reads/read-budget.ts'
import { ReadCache } from './reads/read-cache.ts'
import { readLimitsOf } from './reads/read-limits.ts'
import { Readers } from './reads/readers.ts'
import type { SharedUploads } from './shared/shared-uploads.ts'

const maxConcurrentUploads = 4
const maxConcurrentRequests = 16
const maxConcurrentMerges = 1
/** Up to this many partitions are checked in every task interval. */
const maxPunctualLogs = 1_000
/** This is well below the upload lag at which a partition is reported as lagging. */
const maxJitterMs = 30_000

export interface LeaderRemoteLogsOptions {
  readonly bucket: Bucket
  readonly manifests: ManifestRegistry
  readonly startOffsets: StartOffsetRegistry
  readonly leadership: Leadership
  /** Combines small uploads into shared objects. If absent, every upload is a segment. */
  readonly shared?: SharedUploads
  readonly settings: TieringSettings
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly fetchQuota?: RemoteQuota | undefined
  /** See {@link RemoteLogs.idOf}. */
  readonly idOf: (topicId: TopicId) => string | undefined
  /** Called with a bug in a background task. */
  readonly onFatal: (error: unknown) => void
}

export class LeaderRemoteLogs implements RemoteLogs, Disposable {
  readonly cache: ReadCache
  readonly #readers: Readers
  readonly #options: LeaderRemoteLogsOptions
  readonly #uploads = new Semaphore(maxConcurrentUploads)
  readonly #requests = new Semaphore(maxConcurrentRequests)
  readonly #commands = new Semaphore(maxConcurrentRequests)
  readonly #merges = new Semaphore(maxConcurrentMerges)
  readonly #running = new Map<LeaderRemoteLog, TopicId>()
  /** The traffic of the remote logs that have ended, while their topic is tiered. */
  readonly #pastTraffic = new Map<TopicId, Traffic>()
  readonly #disposal = new AbortController()
  #sweeping: Promise<void> | undefined

  constructor(options: LeaderRemoteLogsOptions) {
    this.#options = options
    this.cache = new ReadCache(readLimitsOf(options.settings))
    this.#readers = new Readers(new ReadBudget(this.cache.limits, options.clock))
  }

  idOf(topicId: TopicId): string | undefined {
    return this.#options.idOf(topicId)
  }

  open(replica: TieredReplica, start: RemoteLogStart): LeaderRemoteLog {
    const { bucket, onFatal } = this.#options
    const objects = new PartitionObjects(bucket.store, start.id, replica.partition)
    const limits = {
      uploads: this.#uploads,
      requests: this.#requests,
      commands: this.#commands,
      merges: this.#merges,
      cache: this.cache,
      readers: this.#readers,
    }
    const remoteLog = new LeaderRemoteLog({
      ...this.#options,
      ...limits,
      ...start,
      replica,
      objects,
      maxJitterMs: () => this.#maxJitterMs(),
    })
    if (this.#disposal.signal.aborted) remoteLog.close()
    this.#sweeping ??= this.#sweep().catch(onFatal)
    this.#running.set(remoteLog, replica.topicId)
    remoteLog.run().then(() => this.#retire(remoteLog, replica.topicId), onFatal)
    return remoteLog
  }

  /** The totals of each topic, which a change of leader does not reset. */
  async traffic(slicer: Slicer): Promise<ReadonlyMap<TopicId, Traffic>> {
    // Copied together, so that a remote log that ends during a pause is counted once.
    const totals = new Map(this.#pastTraffic)
    for (const [{ traffic }, topicId] of [...this.#running]) {
      if (slicer.shouldYield()) await slicer.yield()
      addTraffic(totals, topicId, traffic)
    }
    return totals
  }

  /**
   * Does not wait for requests in flight. A late manifest write is conditional, so it fails once
   * the next leader has written.
   */
  [Symbol.dispose](): void {
    this.#disposal.abort()
    for (const remoteLog of this.#running.keys()) remoteLog.close()
  }

  #sweep(): Promise<void> {
    const targets = () => [...this.#running.keys()].flatMap(({ review }) => review.begin() ?? [])
    const { signal } = this.#disposal
    return new Sweeper({ ...this.#options, root: logsRoot, targets, signal }).run()
  }

  /**
   * Each remote log polls on its own timer. A millisecond of jitter for each further partition
   * bounds the polls per second, and spreads those of logs that were opened together.
   */
  #maxJitterMs(): number {
    return Math.max(0, Math.min(this.#running.size - maxPunctualLogs, maxJitterMs))
  }

  #retire(remoteLog: LeaderRemoteLog, topicId: TopicId): void {
    const past = this.#pastTraffic
    this.#running.delete(remoteLog)
    addTraffic(past, topicId, remoteLog.traffic)
    for (const id of past.keys()) if (this.idOf(id) === undefined) past.delete(id)
  }
}

function addTraffic(totals: Map<TopicId, Traffic>, topicId: TopicId, traffic: Traffic): void {
  const sum = { ...traffic }
  for (const [name, value] of Object.entries(totals.get(topicId) ?? {}))
    sum[name as keyof Traffic] += value as number
  totals.set(topicId, sum)
}
