import { Semaphore } from '@naru/async'
import type { Clock, Logger, Random } from '@naru/base'
import type { TopicId } from '@naru/model'
import type { RemoteLogStart, RemoteLogs, TieredReplica } from '@naru/replicas'
import { LeaderRemoteLog } from './leader/leader-remote-log.ts'
import { PartitionObjects } from './partition-objects.ts'
import type { Bucket, TieringSettings } from './ports.ts'
import { ReadCache } from './reads/read-cache.ts'

const maxConcurrentUploads = 4
const maxConcurrentRequests = 16

export interface LeaderRemoteLogsOptions {
  readonly bucket: Bucket
  readonly settings: TieringSettings
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** See {@link RemoteLogs.idOf}. */
  readonly idOf: (topicId: TopicId) => string | undefined
  /** Called with a bug in a background task. */
  readonly onFatal: (error: unknown) => void
}

/** The remote logs of the tiered partitions that this broker leads. */
export class LeaderRemoteLogs implements RemoteLogs, Disposable {
  readonly cache: ReadCache
  readonly #options: LeaderRemoteLogsOptions
  readonly #uploads = new Semaphore(maxConcurrentUploads)
  readonly #requests = new Semaphore(maxConcurrentRequests)
  readonly #running = new Set<LeaderRemoteLog>()
  #isDisposed = false

  constructor(options: LeaderRemoteLogsOptions) {
    this.#options = options
    this.cache = new ReadCache(options.settings.cacheBytes, options.clock)
  }

  idOf(topicId: TopicId): string | undefined {
    return this.#options.idOf(topicId)
  }

  open(replica: TieredReplica, start: RemoteLogStart): LeaderRemoteLog {
    const { bucket, onFatal } = this.#options
    const objects = new PartitionObjects(bucket.store, start.id, replica.partition)
    const limits = { uploads: this.#uploads, requests: this.#requests, cache: this.cache }
    const remoteLog = new LeaderRemoteLog({
      ...this.#options,
      ...limits,
      ...start,
      replica,
      objects,
    })
    if (this.#isDisposed) remoteLog.close()
    this.#running.add(remoteLog)
    remoteLog.run().then(() => this.#running.delete(remoteLog), onFatal)
    return remoteLog
  }

  /** Does not wait for requests in flight, which the next leader's claim fences. */
  [Symbol.dispose](): void {
    this.#isDisposed = true
    for (const remoteLog of this.#running) remoteLog.close()
  }
}
