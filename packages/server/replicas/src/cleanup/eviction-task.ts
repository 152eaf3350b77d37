/**
 * Frees a disk that is short of space by *evicting* segments of tiered topics: deleting local
 * copies of uploaded records before their local retention ends. Only a leader knows what is
 * uploaded, so a follower asks it to advance the local log start offset, which all replicas then
 * adopt.
 *
 * The *margin* is the space that should stay free above the level at which writes are rejected. The
 * *shortfall* is how much of the margin is in use. See `DiskReserve`.
 */
import { mapConcurrently, runSliced } from '@naru/async'
import { type Clock, type Logger, min, sleep, TimeSlicer } from '@naru/base'
import { type DiskReserve, describeSegments, type LogDirectory, LogDirectoryError } from '@naru/log'
import type { NodeId } from '@naru/model'
import { array, int32, int64, string, struct, uuid, type ValueOf } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { advanceStartOffset } from '../partitions/record-deletion.ts'
import { parallelLogs } from '../partitions/replica-logs.ts'
import { type EvictableLog, planEviction } from './eviction-plan.ts'

const eviction = struct({ topic: string, topicId: uuid, partition: int32, startOffset: int64 })

/**
 * Deletes the local records below each `startOffset` that are in remote segments, and schedules a
 * segment for the others. With 0, it is only a query.
 */
const evictSegments = defineOperation({
  name: 'evictSegments',
  request: struct({ partitions: array(eviction) }),
  /** In request order. 0 if the broker does not lead, or has not read the manifest. */
  response: struct({ uploadedEndOffsets: array(int64) }),
  timeoutMs: 2_000,
})

/** The pause after a pass that has found enough segments, in which followers delete theirs. */
const settleMs = 100
const retryBackoffMs = 1_000
/** The part of the disk's margin that is freed in addition, so that passes are rare. */
const extraShare = 1 / 4
/** A shortfall of this part of the margin is urgent: writes will soon be refused. */
const urgentShare = 3 / 4
/**
 * The part of the margin from which an active segment is rolled in order to be evicted. A smaller
 * one frees too little to be worth its upload.
 */
const rolledShares = { normal: 1 / 64, urgent: 1 / 4_096 }

export interface EvictionTaskOptions {
  readonly partitions: Pick<Partitions, 'all' | 'get'>
  readonly operations: Pick<BrokerOperations, 'call' | 'register'>
  readonly clock: Clock
  readonly logger: Logger
  readonly onFatal: (error: unknown) => void
}

interface Candidate extends EvictableLog {
  readonly replica: LocalReplica
}

export class EvictionTask implements Disposable {
  readonly #options: EvictionTaskOptions
  readonly #slicer: TimeSlicer
  readonly #closing = new AbortController()
  readonly #running = new Set<LogDirectory>()

  constructor(options: EvictionTaskOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
  }

  /** Serves the evictions of all brokers, and starts to watch `directories`. */
  start(directories: Iterable<LogDirectory>): void {
    this.#options.operations.register(evictSegments, async ({ partitions }) => ({
      uploadedEndOffsets: await mapConcurrently(partitions, parallelLogs, (it) => this.#serve(it)),
    }))
    for (const directory of directories) {
      const { reserve } = directory
      reserve?.watchShortage(() => void this.#run(directory, reserve).catch(this.#options.onFatal))
    }
  }

  [Symbol.dispose](): void {
    this.#closing.abort()
  }

  get #isClosed(): boolean {
    return this.#closing.signal.aborted
  }

  async #serve({ topic, topicId, partition, startOffset }: ValueOf<typeof eviction>) {
    const replica = this.#options.partitions.get(topic, partition)
    if (replica?.topicId !== topicId || this.#isClosed) return 0n
    const { leader, remoteLog, config, log } = replica
    // A mirror reversal needs the local records in order to find the open transactions.
    if (leader === undefined || config.mirrorState === 'demoting') return 0n
    const uploadedEndOffset = min(remoteLog?.evictableEndOffset ?? 0n, leader.highWatermark)
    remoteLog?.requestSegment(startOffset)
    const offset = min(startOffset, uploadedEndOffset)
    if (offset > log.logStartOffset)
      await advanceStartOffset(replica, offset).catch(ignoreDiskError)
    return uploadedEndOffset
  }

  async #run(directory: LogDirectory, reserve: DiskReserve): Promise<void> {
    if (this.#running.has(directory)) return
    this.#running.add(directory)
    while (reserve.shortfallBytes > 0 && !this.#isClosed && directory.offline === undefined) {
      const isEnough = await this.#evict(directory, reserve).catch(ignoreDiskError)
      await sleep(this.#options.clock, isEnough ? settleMs : retryBackoffMs, this.#closing.signal)
    }
    this.#running.delete(directory)
  }

  /** Resolves with whether the shortage is about to end. */
  async #evict(directory: LogDirectory, reserve: DiskReserve): Promise<boolean> {
    const { partitions, logger } = this.#options
    const replicas = await runSliced(tieredReplicas(partitions, directory), this.#slicer)
    if (replicas.length === 0 || this.#isClosed) return false
    // Removing the files of earlier deletions without their delay may free enough.
    await directory.reclaimSpace()
    await reserve.refresh()
    const { shortfallBytes, marginBytes } = reserve
    if (shortfallBytes <= 0) return true
    const candidates = await this.#describe(replicas)
    if (this.#isClosed) return false
    const neededBytes = shortfallBytes + marginBytes * extraShare
    const { startOffsets, freedBytes } = planEviction(candidates, neededBytes)
    const isEnough = freedBytes >= shortfallBytes
    const urgency = shortfallBytes >= marginBytes * urgentShare ? 'urgent' : 'normal'
    for (const candidate of candidates) {
      const { log, isRemoved, isOnline } = candidate.replica
      const { baseOffset, sizeBytes } = log.activeSegment
      const isEvicted = baseOffset < (startOffsets.get(candidate) ?? 0n)
      // An active segment is seldom fully uploaded. Rolling it gets it uploaded for a later pass.
      const isNext =
        !isEnough &&
        sizeBytes >= marginBytes * rolledShares[urgency] &&
        baseOffset <= candidate.uploadedEndOffset
      if ((isEvicted || isNext) && isOnline && !isRemoved) log.roll()
    }
    const wanted = isEnough ? startOffsets : closedEnds(candidates)
    await this.#askLeaders(new Map([...wanted].map(([it, offset]) => [it.replica, offset])))
    if (startOffsets.size === 0) return false
    const fields = { directory: directory.path, logs: startOffsets.size, bytes: freedBytes }
    logger.warn('segments-evicted', fields)
    return isEnough
  }

  async #describe(replicas: readonly LocalReplica[]): Promise<Candidate[]> {
    const ends = await this.#askLeaders(new Map(replicas.map((replica) => [replica, 0n])))
    const candidates: Candidate[] = []
    for (const [replica, uploadedEndOffset] of ends) {
      if (this.#slicer.shouldYield()) await this.#slicer.yield()
      const { log, isRemoved } = replica
      if (isRemoved || this.#isClosed || log.sizeBytes === 0) continue
      // A segment with a future timestamp counts from its last write.
      const segments = await describeSegments(log, { maxTimestampMs: this.#options.clock.now() })
      candidates.push({ replica, segments, endOffset: log.logEndOffset, uploadedEndOffset })
    }
    return candidates
  }

  /** Resolves with the uploaded end offsets of the replicas whose leaders have responded. */
  async #askLeaders(startOffsets: ReadonlyMap<LocalReplica, bigint>) {
    const ends = new Map<LocalReplica, bigint>()
    const ask = async (leader: NodeId, replicas: readonly LocalReplica[]) => {
      const partitions = replicas.map((replica) => {
        const { topic, topicId, partition } = replica
        return { topic, topicId, partition, startOffset: startOffsets.get(replica) ?? 0n }
      })
      const response = await this.#options.operations.call(leader, evictSegments, { partitions })
      for (const [index, replica] of replicas.entries())
        ends.set(replica, response?.uploadedEndOffsets[index] ?? 0n)
    }
    const byLeader = Map.groupBy(startOffsets.keys(), leaderOf)
    await Promise.all(
      [...byLeader].map(([leader, replicas]) => leader < 0 || ask(leader, replicas)),
    )
    return ends
  }
}

function* tieredReplicas(partitions: Pick<Partitions, 'all'>, directory: LogDirectory) {
  const replicas: LocalReplica[] = []
  for (const replica of partitions.all()) {
    if (replica.directory === directory && replica.isTiered) replicas.push(replica)
    yield
  }
  return replicas
}

/**
 * The end of the closed segments of each log that has any. The leaders are asked to upload that
 * far, because they do not notice when a follower rolls its segment.
 */
function closedEnds(candidates: readonly Candidate[]): Map<Candidate, bigint> {
  const ends = candidates.map((it) => [it, it.replica.log.activeSegment.baseOffset] as const)
  return new Map(ends.filter(([{ replica }, offset]) => offset > replica.log.logStartOffset))
}

/** -1 while the replica has no role. */
function leaderOf({ leader, followerReplica, deps }: LocalReplica): NodeId {
  return leader === undefined ? (followerReplica?.core.leader ?? -1) : deps.nodeId
}

/** A failed directory is reported where it goes offline. */
function ignoreDiskError(error: unknown): undefined {
  if (!(error instanceof LogDirectoryError)) throw error
  return undefined
}
