/** Starts, cancels and describes the moves of replicas between log directories (KIP-113). */

import { mapConcurrently, SerialQueue } from '@naru/async'
import {
  type FutureLog,
  type LogDirectory,
  LogDirectoryError,
  topicPartitionOfLog,
} from '@naru/log'
import { type KafkaError, kafkaErrors, type TopicPartition, topicPartitionKey } from '@naru/model'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { ignoreDirectoryFailure, parallelLogs } from '../partitions/replica-logs.ts'
import type { DirectoryCordons } from './directory-cordons.ts'
import { type MoveDependencies, ReplicaMove } from './replica-move.ts'

/** Bounds descriptors, buffers, and the number of replicas that are paused at once. */
const maxRunningMoves = 4
const maxPreferences = 10_000

export interface ReplicaMovesOptions extends MoveDependencies {
  readonly cordons: Pick<DirectoryCordons, 'isCordoned'>
  /** Configured log directories that could not be opened. */
  readonly failedPaths: readonly string[]
  readonly onFatal: (error: unknown) => void
}

export interface RequestedMove extends TopicPartition {
  /** An entry of `log.dirs`. */
  readonly path: string
}

export interface DescribedReplica extends TopicPartition {
  readonly sizeBytes: number
  readonly isFuture: boolean
  /** For a future replica, the offsets that remain to be copied. */
  readonly offsetLag: bigint
}

interface TrackedMove {
  readonly move: ReplicaMove
  readonly unwatch: () => void
  done?: Promise<void>
}

export class ReplicaMoves {
  readonly #options: ReplicaMovesOptions
  /** By log name. */
  readonly #moves = new Map<string, TrackedMove>()
  readonly #queue = new Set<TrackedMove>()
  /** Directories that were requested for replicas that this broker does not have yet. */
  readonly #preferences = new Map<string, string>()
  #runningCount = 0
  readonly #changes = new SerialQueue()
  #isStopped = false

  constructor(options: ReplicaMovesOptions) {
    this.#options = options
  }

  /**
   * Resumes the moves of the previous process, once the replicas reflect the current metadata.
   * `uncommitted`: those that it had copied completely.
   */
  async start(uncommitted: readonly RequestedMove[]): Promise<void> {
    await this.#changes.run(async () => {
      for (const target of this.#options.directories.values()) {
        for (const future of target.recoveredFutures) await this.#resume(target, future)
      }
    })
    await this.alter(uncommitted)
  }

  /** Unfinished moves resume at the next startup. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#queue.clear()
    const tracked = [...this.#moves.values()]
    for (const { move } of tracked) move.stop()
    await Promise.all([this.#changes.drain(), ...tracked.map(({ done }) => done)])
  }

  /**
   * Durably starts each move, and resolves with one outcome per request. Naming the current
   * directory of a replica cancels its move. A partition must be listed at most once.
   */
  alter(requests: readonly RequestedMove[]): Promise<(KafkaError | undefined)[]> {
    return this.#changes.run(async () => {
      const errors: (KafkaError | undefined)[] = []
      await mapConcurrently(requests.entries(), parallelLogs, async ([index, request]) => {
        errors[index] = await this.#alter(request)
      })
      return errors
    })
  }

  /** Called when this broker gains a replica. */
  onReplicaCreated({ topic, partition, log }: LocalReplica): void {
    const path = this.#preferences.get(log.name)
    if (path !== undefined) this.alter([{ topic, partition, path }]).catch(this.#options.onFatal)
  }

  /** The current and future replicas in a directory. */
  describe(directory: LogDirectory): DescribedReplica[] {
    const replicas: DescribedReplica[] = []
    for (const log of directory.logs.values()) {
      const key = topicPartitionOfLog(log.name)
      if (key === undefined) continue
      // During a handover, both directories have the log.
      const current = this.#options.partitions.get(key.topic, key.partition)
      if (this.#moves.has(log.name) && current?.log !== log) continue
      const { topic, partition } = key
      replicas.push({ topic, partition, sizeBytes: log.sizeBytes, isFuture: false, offsetLag: 0n })
    }
    for (const { move } of this.#moves.values()) {
      const { topic, partition, log, isRemoved } = move.replica
      if (move.target !== directory || isRemoved) continue
      const offsetLag = move.future.offsetLag(log)
      replicas.push({
        topic,
        partition,
        sizeBytes: move.future.sizeBytes,
        isFuture: true,
        offsetLag,
      })
    }
    return replicas
  }

  async #alter({ topic, partition, path }: RequestedMove): Promise<KafkaError | undefined> {
    const { directories, failedPaths, cordons, partitions } = this.#options
    const { KAFKA_STORAGE_ERROR } = kafkaErrors
    const target = [...directories.values()].find((directory) => directory.path === path)
    if (failedPaths.includes(path) || target?.offline !== undefined) return KAFKA_STORAGE_ERROR
    if (target === undefined) return kafkaErrors.LOG_DIR_NOT_FOUND
    const name = topicPartitionKey(topic, partition)
    const existing = this.#moves.get(name)
    this.#preferences.delete(name)
    // Unlike in Kafka, a cordon does not prevent the cancellation of a move out of the directory.
    if (cordons.isCordoned(path) && existing?.move.replica.directory !== target)
      return kafkaErrors.INVALID_REPLICA_ASSIGNMENT
    if (existing?.move.target === target && existing.move.isActive) return undefined
    if (existing !== undefined) await this.#cancel(existing, 'Another directory was requested')
    const replica = partitions.get(topic, partition)
    if (replica === undefined || this.#isStopped) return this.#prefer({ topic, partition, path })
    if (!replica.isOnline) return KAFKA_STORAGE_ERROR
    if (replica.directory === target) return undefined
    try {
      this.#add(replica, target, await target.createFuture(replica.log, replica.topicId))
      return undefined
    } catch (error) {
      if (!(error instanceof LogDirectoryError)) throw error
      this.#options.logger.error('replica-move-failed', { log: name, to: path, err: error })
      return KAFKA_STORAGE_ERROR
    }
  }

  /** As in Kafka, the request is rejected, but applies if the replica arrives before a restart. */
  #prefer({ topic, partition, path }: RequestedMove): KafkaError {
    const { metadata, directories, nodeId } = this.#options
    const state = metadata.image.topics.get(topic)?.partitions[partition]
    const assignedId = state?.directories[state.replicas.indexOf(nodeId)]
    const assigned = directories.get(assignedId ?? '')
    if (assignedId !== undefined && (assigned === undefined || assigned.offline !== undefined))
      return kafkaErrors.KAFKA_STORAGE_ERROR
    const name = topicPartitionKey(topic, partition)
    if (topicPartitionOfLog(name)?.topic === topic) this.#preferences.set(name, path)
    const [oldest = ''] = this.#preferences.keys()
    if (this.#preferences.size > maxPreferences) this.#preferences.delete(oldest)
    return state === undefined
      ? kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION
      : kafkaErrors.REPLICA_NOT_AVAILABLE
  }

  async #resume(target: LogDirectory, future: FutureLog): Promise<void> {
    const key = topicPartitionOfLog(future.name)
    const replica = key && this.#options.partitions.get(key.topic, key.partition)
    const isMovable = replica?.topicId === future.topicId && replica.directory !== target
    if (isMovable && !this.#moves.has(future.name)) this.#add(replica, target, future)
    else await ignoreDirectoryFailure(() => target.deleteFuture(future))
  }

  #add(replica: LocalReplica, target: LogDirectory, future: FutureLog): void {
    if (this.#isStopped) return
    const move = new ReplicaMove({ replica, target, future }, this.#options)
    const cancelIfGone = () => {
      if (replica.isRemoved || !replica.isOnline)
        void this.#cancel(tracked, 'The replica was removed or is offline')
    }
    const tracked: TrackedMove = { move, unwatch: replica.watch(cancelIfGone) }
    this.#moves.set(future.name, tracked)
    this.#queue.add(tracked)
    cancelIfGone()
    this.#schedule()
  }

  /** A cancelled move only deletes its copy, so it need not wait for its turn. */
  #cancel(tracked: TrackedMove, reason: string): Promise<void> {
    tracked.move.cancel(reason)
    return this.#isStopped ? Promise.resolve() : this.#run(tracked)
  }

  #schedule(): void {
    for (const tracked of this.#queue) {
      if (this.#runningCount >= maxRunningMoves) return
      void this.#run(tracked)
    }
  }

  #run(tracked: TrackedMove): Promise<void> {
    if (tracked.done !== undefined) return tracked.done
    this.#queue.delete(tracked)
    this.#runningCount++
    tracked.done = tracked.move
      .run()
      .catch(this.#options.onFatal)
      .finally(() => {
        tracked.unwatch()
        this.#moves.delete(tracked.move.future.name)
        this.#runningCount--
        this.#schedule()
      })
    return tracked.done
  }
}
