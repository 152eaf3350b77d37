/**
 * Runs one coordinator for each partition of an internal topic that this broker leads. Group,
 * transaction and share coordinators all use this class.
 *
 * Each of these shards consists of a core, and of a *runtime* that connects the core to the log.
 * Idle state, such as a group without members, is only cached in memory, and otherwise lives in a
 * checkpoint on disk (`../checkpoints/checkpoint.ts`).
 */
import type { Clock, Logger } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import {
  type LocalReplica,
  offsetForTimestamp,
  type Partitions,
  storageError,
} from '@naru/replicas'
import type { CheckpointStorage } from '../checkpoints/checkpoint.ts'
import { checkpointedLog } from '../checkpoints/checkpointed-log.ts'
import { Checkpointer } from '../checkpoints/checkpointer.ts'
import type {
  ClockReading,
  CoordinatorCore,
  RecordCodec,
  Responder,
} from '../runtime/coordinator-core.ts'
import { CoordinatorRuntime } from '../runtime/coordinator-runtime.ts'
import { StateCache } from '../runtime/state-cache.ts'
import { coordinatorLog } from './coordinator-log.ts'
import type { CoordinatorTopic } from './coordinator-topic.ts'

/** The most time between a command and the timestamp of its records. */
const maxWriteDelayMs = 5_000n

export interface CoordinatorHostOptions {
  readonly partitions: Pick<Partitions, 'get' | 'getTrustedLeader'>
  readonly topic: CoordinatorTopic
  readonly storage: CheckpointStorage
  /** The memory for idle state. Default: `cacheShare` of `maxStateBytes`. */
  readonly cacheBytes?: number | undefined
  /** How long a response waits for its records to be replicated. */
  readonly commitTimeoutMs: number
  readonly clock: Clock
  readonly logger: Logger
}

export type CoordinatorCommand<C, T> = (core: C, respond: Responder<T>, time: ClockReading) => void

/** One partition in one leader epoch of this broker. */
export interface ShardContext {
  readonly partition: number
  readonly leaderEpoch: number
  /** The offset of the first record that the shard writes. */
  readonly logEndOffset: bigint
  /** Aborts when the shard is unloaded. */
  readonly signal: AbortSignal
}

export interface CoordinatorShard<C extends CoordinatorCore<R>, R, S> {
  readonly core: C
  readonly runtime: CoordinatorRuntime<C, R, S>
  readonly leader: LocalReplica['leader']
  readonly lifetime: AbortController
  /** Whether the shard replaces one that has failed. */
  readonly isRetry: boolean
}

/** What distinguishes the types of coordinators. */
interface CoordinatorType<C extends CoordinatorCore<R>, R, S> {
  readonly codec: RecordCodec<R, S>
  /** The memory at which the cores refuse to grow. */
  readonly maxStateBytes: number
  createCore(context: ShardContext): C
  /** Called when a shard starts loading. */
  onCreated?(runtime: CoordinatorRuntime<C, R, S>): void
}

/** The memory of a broker's coordinators of one type. */
export interface CoordinatorMemory {
  readonly usedBytes: number
  readonly maxBytes: number
}

/**
 * The partitions of a broker's coordinators of one type, by state. One that has failed counts as
 * `failed` until it has loaded again.
 */
export type PartitionCounts = Readonly<Record<'loading' | 'active' | 'failed', number>>

/** The fraction of `maxStateBytes` that idle state may take. */
const cacheShare = 1 / 4
/** The part of the limit that idle state may take in addition while checkpoints are stalled. */
const pinnedShare = 1 / 8
/** A checkpoint advances once its log has grown by this fraction of the cache's capacity. */
const tailShare = 1 / 256
/** Delay before a failed coordinator is reloaded. A failed load is likely to fail again. */
const reloadDelayMs = { running: 100, loading: 5_000 }
const warningIntervalMs = 10_000

export class CoordinatorHost<C extends CoordinatorCore<R>, R, S> {
  readonly #options: CoordinatorHostOptions
  readonly #type: CoordinatorType<C, R, S>
  readonly #shards = new Map<number, CoordinatorShard<C, R, S>>()
  readonly #cache: StateCache
  readonly #checkpointer: Checkpointer<R, S>
  #isStopped = false

  constructor(options: CoordinatorHostOptions, type: CoordinatorType<C, R, S>) {
    this.#options = options
    this.#type = type
    const capacityBytes = options.cacheBytes ?? type.maxStateBytes * cacheShare
    const shards = () => Array.from(this.#shards.values(), ({ runtime }) => runtime)
    const maxPinnedBytes = type.maxStateBytes * pinnedShare
    this.#cache = new StateCache({ capacityBytes, maxPinnedBytes, shards, clock: options.clock })
    const minTailBytes = capacityBytes * tailShare
    this.#checkpointer = new Checkpointer({ ...options, codec: type.codec, minTailBytes })
  }

  /** By partition. */
  get shards(): ReadonlyMap<number, CoordinatorShard<C, R, S>> {
    return this.#shards
  }

  get memory(): CoordinatorMemory {
    return { usedBytes: this.#cache.sizeBytes, maxBytes: this.#type.maxStateBytes }
  }

  get partitionCounts(): PartitionCounts {
    const counts = { loading: 0, active: 0, failed: 0 }
    for (const { runtime, isRetry } of this.#shards.values()) {
      if (runtime.isActive) counts.active++
      else if (isRetry || runtime.signal.aborted) counts.failed++
      else counts.loading++
    }
    return counts
  }

  /** The local replicas, in any role, whose checkpoint could not be updated at the last attempt. */
  get failedCheckpoints(): number {
    return this.#checkpointer.failedCount
  }

  /** Runs `command` on the coordinator of `key`, or returns NOT_COORDINATOR. */
  async execute<T>(key: string, command: CoordinatorCommand<C, T>): Promise<Result<T>> {
    const runtime = await this.getRuntime(this.#options.topic.partitionFor(key))
    return runtime?.execute(key, command) ?? kafkaErrors.NOT_COORDINATOR
  }

  /** The leader epoch of the record that the key's partition got at `timestamp`, or -1. */
  async leaderEpochAt(key: string, timestamp: bigint): Promise<Result<number>> {
    const { topic, partitions } = this.#options
    const replica = partitions.getTrustedLeader(topic.name, topic.partitionFor(key))
    if (isError(replica)) return replica
    const search = offsetForTimestamp(replica, timestamp, replica.log.logEndOffset)
    const record = await search.catch((error: unknown) => storageError(error))
    if (isError(record)) return record
    // The search finds the first record at or after `timestamp`. One with a much later time may be
    // an older record from a clock that was ahead, possibly from before a restore of the cluster.
    return record.timestamp - timestamp <= maxWriteDelayMs ? record.leaderEpoch : -1
  }

  /** Whether the disk of the key's partition is full and its reserve is exhausted too. */
  isDiskExhausted(key: string): boolean {
    const { topic, partitions } = this.#options
    const replica = partitions.getTrustedLeader(topic.name, topic.partitionFor(key))
    return !isError(replica) && replica.directory.reserve?.isExhausted === true
  }

  /** Loads the coordinators eagerly, so that their timeouts run. */
  async start(): Promise<void> {
    this.#checkpointer.start()
    for (const { partition } of this.#options.topic.image?.partitions ?? []) {
      await this.getRuntime(partition)
    }
  }

  /** Called when a local replica becomes leader or its assignment changes. */
  onElection(replica: LocalReplica): void {
    if (replica.topic === this.#options.topic.name) this.#load(replica, { isRetry: false })
  }

  stop(): void {
    this.#isStopped = true
    this.#checkpointer.stop()
    for (const partition of [...this.#shards.keys()]) this.#unload(partition)
  }

  /** Loads the coordinator on first use. Undefined if this broker is not the leader. */
  async getRuntime(partition: number): Promise<CoordinatorRuntime<C, R, S> | undefined> {
    // Many responses require no replication, so a possibly deposed leader must not serve them.
    const replica = this.#options.partitions.getTrustedLeader(this.#options.topic.name, partition)
    if (isError(replica)) return undefined
    try {
      if (replica.leader === undefined) await replica.openAsLeader()
    } catch (error) {
      storageError(error)
    }
    return this.#shards.get(partition)?.runtime
  }

  #load(replica: LocalReplica, { isRetry }: { isRetry: boolean }): void {
    const { leader, partition } = replica
    if (leader === undefined || this.#isStopped) return
    if (this.#shards.get(partition)?.leader === leader) return
    this.#unload(partition)
    const lifetime = new AbortController()
    const { signal } = lifetime
    const unwatch = replica.watch(() => {
      if (replica.leader !== leader) this.#unload(partition)
    })
    signal.addEventListener('abort', unwatch)
    const { leaderEpoch } = leader
    const { logEndOffset } = replica.log
    const core = this.#type.createCore({ partition, leaderEpoch, logEndOffset, signal })
    const runtime = this.#createRuntime(replica, core)
    this.#shards.set(partition, { core, runtime, leader, lifetime, isRetry })
    this.#type.onCreated?.(runtime)
  }

  #createRuntime(replica: LocalReplica, core: C): CoordinatorRuntime<C, R, S> {
    const { storage, clock, logger, commitTimeoutMs } = this.#options
    let lastWarningMs = Number.NEGATIVE_INFINITY
    const runtime = new CoordinatorRuntime({
      core,
      codec: this.#type.codec,
      log: coordinatorLog(replica, commitTimeoutMs),
      checkpoint: this.#checkpointer.checkpointOf(replica),
      cache: this.#cache,
      slicer: storage.slicer,
      isOverLimit: () => this.#cache.sizeBytes > this.#type.maxStateBytes,
      clock,
      logger: logger.child(`${replica.topic}-${replica.partition}`),
      onBlocked: (err) => {
        if (clock.monotonic() < lastWarningMs + warningIntervalMs) return
        lastWarningMs = clock.monotonic()
        const { topic, partition } = replica
        const reason = err === undefined ? stallReason(replica, storage) : 'store-failed'
        logger.warn('coordinator-checkpoint-stalled', { topic, partition, reason, err })
      },
      onFailed: (err, phase) => {
        const { topic, partition } = replica
        logger.error('coordinator-failed', { topic, partition, phase, err })
        clock.setTimer(reloadDelayMs[phase], () => this.#reload(replica, runtime))
      },
    })
    return runtime
  }

  #reload(replica: LocalReplica, failed: CoordinatorRuntime<C, R, S>): void {
    if (this.#shards.get(replica.partition)?.runtime !== failed) return
    this.#unload(replica.partition)
    this.#load(replica, { isRetry: true })
  }

  #unload(partition: number): void {
    const shard = this.#shards.get(partition)
    if (shard === undefined) return
    this.#shards.delete(partition)
    shard.lifetime.abort()
    shard.runtime.close()
  }
}

/** Why the checkpoint of a replica does not advance, although its store works. */
function stallReason(replica: LocalReplica, storage: CheckpointStorage): string {
  if (!storage.hasSpace()) return 'disk-full'
  const { lastStableOffset, highWatermark } = checkpointedLog(replica)
  return lastStableOffset < highWatermark ? 'open-transaction' : 'log-stalled'
}
