import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedObjectStore, trustedTime } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { encodeBatch } from '@naru/records'
import { type Manifest, manifestCodec } from '@naru/remote-log'
import type { QueuePositions } from '@naru/replicas'
import {
  appendFromCoordinator,
  type LocalReplica,
  type Partitions,
  RetentionTask,
} from '@naru/replicas'
import { assignment, startReplica } from '@naru/replicas/testing'
import type { LeaderRemoteLog } from '../leader/leader-remote-log.ts'
import { LeaderRemoteLogs } from '../leader-remote-logs.ts'
import type { Bucket, StartOffsetRegistry } from '../ports.ts'
import { currentLeadership, ownBucket } from './test-broker.ts'

export const prefix = 'logs/id/0/'
export const manifestKey = `${prefix}manifest`
export const soleLeader = { ...assignment, leader: 1, replicas: [1], isr: [1] }
const settings = {
  segmentBytes: 1_000,
  chunkBytes: 500,
  pageSize: 2,
  cacheBytes: 1 << 20,
  taskIntervalMs: 100,
  sweepIntervalMs: 3_000,
}
/** Each record is a batch of this size, which fills a remote segment. */
export const batchBytes = 1_070

/** Replicas of one partition, each the sole leader in its own epoch, and their bucket. */
export class TestPartition {
  readonly clock = new SimulatedClock()
  readonly store = new SimulatedObjectStore(this.clock, new SeededRandom(1))
  readonly #random = new SeededRandom(2)
  readonly #registered = new Set<number>()
  /** While set, the metadata does not change. */
  isControllerDown = false
  /** Each round of a remote log looks up its registration. */
  lookups = 0
  bucket: Bucket | undefined
  leadership = currentLeadership
  settings = settings
  readonly aheadReports: number[] = []
  /** The log start offset in the metadata. */
  recordedOffset = 0n
  queues: QueuePositions | undefined
  isClockConfirmed = true
  readonly #startOffsets: StartOffsetRegistry = {
    get: () => this.recordedOffset,
    update: async ({ startOffset, isInManifest }) => {
      if (this.isControllerDown) return kafkaErrors.REQUEST_TIMED_OUT
      this.recordedOffset = isInManifest ? 0n : startOffset
      return undefined
    },
  }

  get manifest(): Manifest {
    return manifestCodec.decode(this.store.read(manifestKey) as Buffer)
  }

  async lead(leaderEpoch: number, configs: object = {}, change: object = {}) {
    const { clock } = this
    const remoteLogs = new LeaderRemoteLogs({
      bucket: this.bucket ?? {
        ...ownBucket(this.store.connect()),
        reportAhead: async () => void this.aheadReports.push(leaderEpoch),
      },
      settings: this.settings,
      clock,
      random: this.#random,
      logger: silentLogger,
      idOf: () => 'id',
      leadership: this.leadership,
      startOffsets: this.#startOffsets,
      manifests: {
        has: ({ partition }) => {
          this.lookups++
          return this.#registered.has(partition)
        },
        add: async ({ partition }) => this.isControllerDown || this.#registered.add(partition),
      },
      onFatal: (error) => {
        throw error
      },
    })
    const all = {
      'segment.bytes': 2_500,
      'local.retention.bytes': 0,
      'retention.ms': -1,
      ...configs,
    }
    const chosen = Object.entries(all).filter(([, value]) => value !== undefined)
    const expiryTimeMs = () => (this.isClockConfirmed ? clock.now() : -Infinity)
    const clusterTime = { ...trustedTime(clock), expiryTimeMs }
    const topicDefaults = new Map(chosen.map(([name, value]) => [name, String(value)]))
    const start = { ...soleLeader, leaderEpoch, ...change }
    const overrides = { remoteLogs, topicDefaults, clusterTime, queues: () => this.queues }
    const started = startReplica(clock, start, undefined, overrides)
    return (await clock.drive(started)).replica
  }

  async write(replica: LocalReplica, count: number, timestamp = BigInt(this.clock.now())) {
    const record = { key: null, value: Buffer.alloc(1_000), headers: [], timestamp }
    for (let index = 0; index < count; index++)
      appendFromCoordinator(replica, encodeBatch([record]))
    await this.run(replica, 1_000)
  }

  /** Lets time pass, with a retention check every 100 ms. */
  async run(replica: LocalReplica, durationMs: number): Promise<void> {
    const { clock } = this
    const task = new RetentionTask({
      partitions: { all: () => [replica] } as unknown as Partitions,
      clock,
      logger: silentLogger,
      intervalMs: 100,
      producerExpirationMs: () => 1e9,
    })
    task.start()
    await clock.drive(clock.sleep(durationMs).then(() => task.stop()))
  }
}

export const failureOf = (replica: LocalReplica) => (replica.remoteLog as LeaderRemoteLog).failure
