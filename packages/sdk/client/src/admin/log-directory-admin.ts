/** Moves of replicas between the log directories of a broker (KIP-113), and cordons (KIP-1066). */

import {
  cordonKey,
  type KafkaError,
  kafkaErrorByCode,
  kafkaErrors,
  moveThrottleKey,
  resourceTypes,
} from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { brokerError, checkErrorCode } from '../errors.ts'
import {
  byTopic,
  formatPartition,
  partitionFields,
  type TopicPartition,
} from '../partition-views.ts'
import { checkArguments, checkOptions, is } from '../validation.ts'
import { ClusterAdmin } from './cluster-admin.ts'
import type { LogDirectoryView } from './cluster-views.ts'

/** A replica, and the log directory of its broker to which it moves. */
export interface ReplicaMove extends TopicPartition {
  /** The target, an entry of the broker's `log.dirs`. */
  readonly path: string
}

/** The options of `LogDirectoryAdmin.drain`. */
export interface DrainOptions {
  /** Replaces the broker's limit for all its moves, and is removed when the drain completes. */
  readonly bytesPerSecond?: number | undefined
  /** Called with the state of the directory after each poll. */
  readonly onProgress?: (directory: LogDirectoryView) => void
}

/** How often a drain starts the move of one replica. */
const maxAttempts = 3
/** The broker creates a directory for each move before it responds. */
const maxMovesPerRequest = 200
/** Added to the size of each replica, so that empty ones are spread too. */
const replicaWeightBytes = 1n << 20n
const configOperations = { set: 0, delete: 1, append: 2, subtract: 3 }

/**
 * Administers the log directories of brokers. `admin.cluster.logDirectories` describes them.
 *
 * @example
 * ```ts
 * import { connect } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * await client.admin.logDirectories.drain(1, '/disk2/naru', { bytesPerSecond: 50_000_000 })
 * ```
 */
export class LogDirectoryAdmin {
  readonly #cluster: Cluster

  /** @internal */
  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Starts moving replicas of a broker, and resolves with the rejected moves. Naming the current
   * directory of a replica cancels its move.
   */
  async move(
    nodeId: number,
    moves: readonly ReplicaMove[],
  ): Promise<(TopicPartition & { readonly error: KafkaError })[]> {
    checkArguments('move', arguments, {
      nodeId: is.int32,
      moves: is.arrayOf(is.shape({ ...partitionFields, path: is.string })),
    })
    if (moves.length === 0) return []
    const dirs = [...Map.groupBy(moves, ({ path }) => path)].map(([path, entries]) => ({
      path,
      topics: byTopic(entries).map(([name, selection]) => {
        return { name, partitions: selection.map(({ partition }) => partition) }
      }),
    }))
    const connection = await this.#cluster.refreshedBroker(nodeId)
    const { results } = await connection.request(apis.alterReplicaLogDirs, { dirs })
    return results.flatMap(({ topicName: topic, partitions }) =>
      partitions
        .filter(({ errorCode }) => errorCode !== 0)
        .map(({ partitionIndex: partition, errorCode }) => {
          return { topic, partition, error: kafkaErrorByCode(errorCode) }
        }),
    )
  }

  /**
   * Cordons a directory and moves its replicas to the broker's other directories, favoring those
   * with the most free space. Resolves once it is empty. Rejects if there is no other directory or
   * a replica cannot be moved. The cordon and the other moves then remain, and the call may be
   * repeated.
   */
  async drain(nodeId: number, path: string, options: DrainOptions = {}): Promise<void> {
    checkArguments('drain', arguments, { nodeId: is.int32, path: is.string, options: is.options })
    const rules = { bytesPerSecond: is.number(0), onProgress: is.function }
    const { bytesPerSecond, onProgress } = checkOptions('drain', options, rules)
    const operation = `drain ${path} of broker ${nodeId}`
    const before = await this.#describe(nodeId, path, operation)
    if (!isEmpty(before.source)) requireTargets(before.others, operation)
    if (!before.source.isCordoned) {
      // A dynamic value hides the static one, so the existing cordons are repeated.
      const paths = [...cordonedPaths(before.others), before.source.path]
      await this.#configure(nodeId, cordonKey, 'append', paths)
    }
    if (bytesPerSecond !== undefined) await this.#throttle(nodeId, bytesPerSecond)
    const attempts = new Map<string, number>()
    for (let polls = 0; ; polls++) {
      const { source, others } = await this.#describe(nodeId, path, operation)
      if (!source.isCordoned) {
        const message = 'the directory was uncordoned'
        throw brokerError(kafkaErrors.INVALID_REPLICA_ASSIGNMENT, operation, { message })
      }
      onProgress?.(source)
      if (isEmpty(source)) break
      const moves = planMoves(source, others, operation)
      for (const name of moves.map(formatPartition)) {
        attempts.set(name, (attempts.get(name) ?? 0) + 1)
        if ((attempts.get(name) ?? 0) <= maxAttempts) continue
        const message = `${name} could not be moved; the broker's log has the cause`
        throw brokerError(kafkaErrors.KAFKA_STORAGE_ERROR, operation, { message })
      }
      await this.#start(nodeId, moves)
      await this.#cluster.backOff(polls)
    }
    if (bytesPerSecond !== undefined) await this.#throttle(nodeId, Number.POSITIVE_INFINITY)
  }

  /**
   * Uncordons a directory, cancels the unfinished moves out of it, and removes the throttle.
   * Rejects with LOG_DIR_NOT_FOUND if the broker has no such directory.
   */
  async cancelDrain(nodeId: number, path: string): Promise<void> {
    checkArguments('cancelDrain', arguments, { nodeId: is.int32, path: is.string })
    const operation = `cancel the drain of ${path} of broker ${nodeId}`
    const { source, others } = await this.#describe(nodeId, path, operation)
    if (source.isCordoned) await this.#configure(nodeId, cordonKey, 'set', cordonedPaths(others))
    const current = await this.#describe(nodeId, path, operation)
    const moving = movingReplicas(current.others)
    const moves = current.source.replicas
      .filter((replica) => moving.has(formatPartition(replica)))
      .map(({ topic, partition }) => ({ topic, partition, path: source.path }))
    const [rejected] = await this.move(nodeId, moves)
    if (rejected !== undefined) throw brokerError(rejected.error, operation)
    await this.#throttle(nodeId, Number.POSITIVE_INFINITY)
  }

  /** Cordons all directories of a broker, which then receives no new replicas. */
  async cordonAll(nodeId: number): Promise<void> {
    checkArguments('cordonAll', arguments, { nodeId: is.int32 })
    return this.#configure(nodeId, cordonKey, 'append', ['*'])
  }

  /** Restores the cordons that the broker had before {@link cordonAll}. */
  async cancelCordonAll(nodeId: number): Promise<void> {
    checkArguments('cancelCordonAll', arguments, { nodeId: is.int32 })
    return this.#configure(nodeId, cordonKey, 'subtract', ['*'])
  }

  async #describe(nodeId: number, path: string, operation: string) {
    const admin = new ClusterAdmin(this.#cluster)
    const directories = await this.#cluster.retry(() => admin.logDirectories(nodeId))
    const source = directories.find((entry) => entry.path === path || `${entry.path}/` === path)
    if (source === undefined) {
      const paths = directories.map((directory) => directory.path).join(', ')
      const message = `the log directories of the broker are ${paths}`
      throw brokerError(kafkaErrors.LOG_DIR_NOT_FOUND, operation, { message })
    }
    if (source.failure !== undefined)
      throw brokerError(source.failure, operation, { message: 'the directory is offline' })
    return { source, others: directories.filter((directory) => directory !== source) }
  }

  /** A move that is rejected with a retriable error is planned again. */
  async #start(nodeId: number, moves: readonly ReplicaMove[]): Promise<void> {
    for (let from = 0; from < moves.length; from += maxMovesPerRequest) {
      const slice = moves.slice(from, from + maxMovesPerRequest)
      const rejected = await this.#cluster.retry(() => this.move(nodeId, slice))
      const fatal = rejected.find(({ error }) => !error.retriable)
      if (fatal !== undefined) throw brokerError(fatal.error, `move ${formatPartition(fatal)}`)
    }
  }

  #throttle(nodeId: number, bytesPerSecond: number): Promise<void> {
    const operation = Number.isFinite(bytesPerSecond) ? 'set' : 'delete'
    return this.#configure(nodeId, moveThrottleKey, operation, [String(bytesPerSecond)])
  }

  async #configure(
    nodeId: number,
    name: string,
    operation: keyof typeof configOperations,
    values: readonly string[],
  ): Promise<void> {
    const configs = [
      { name, configOperation: configOperations[operation], value: values.join(',') },
    ]
    const connection = await this.#cluster.refreshedBroker(nodeId)
    const { responses } = await connection.request(apis.incrementalAlterConfigs, {
      resources: [{ resourceType: resourceTypes.broker, resourceName: String(nodeId), configs }],
      validateOnly: false,
    })
    const { errorCode = -1, errorMessage: message } = responses[0] ?? {}
    checkErrorCode(errorCode, `set ${name} of broker ${nodeId}`, { message })
  }
}

/** Assigns each replica that is not moving yet, largest first, to the emptiest directory. */
function planMoves(
  source: LogDirectoryView,
  others: readonly LogDirectoryView[],
  operation: string,
): ReplicaMove[] {
  const moving = movingReplicas(others)
  const idle = source.replicas.filter((replica) => !moving.has(formatPartition(replica)))
  if (idle.length === 0) return []
  const targets = requireTargets(others, operation).map(({ path, usableBytes = 0n }) => {
    return { path, usableBytes }
  })
  idle.sort((a, b) => Number(b.sizeBytes - a.sizeBytes))
  return idle.map(({ topic, partition, sizeBytes }) => {
    const target = targets.reduce((a, b) => (b.usableBytes > a.usableBytes ? b : a))
    target.usableBytes -= sizeBytes + replicaWeightBytes
    return { topic, partition, path: target.path }
  })
}

function requireTargets(others: readonly LogDirectoryView[], operation: string) {
  const targets = others.filter(({ failure, isCordoned }) => failure === undefined && !isCordoned)
  if (targets.length > 0) return targets
  throw brokerError(kafkaErrors.INVALID_REPLICA_ASSIGNMENT, operation, {
    message: 'the broker has no other log directory that is online and not cordoned',
    hint: 'Add one to log.dirs, or move the replicas to other brokers with: naru broker decommission',
  })
}

function isEmpty({ replicas, futureReplicas }: LogDirectoryView): boolean {
  return replicas.length + futureReplicas.length === 0
}

function movingReplicas(directories: readonly LogDirectoryView[]): Set<string> {
  return new Set(directories.flatMap(({ futureReplicas }) => futureReplicas.map(formatPartition)))
}

function cordonedPaths(directories: readonly LogDirectoryView[]): string[] {
  return directories.filter(({ isCordoned }) => isCordoned).map(({ path }) => path)
}
