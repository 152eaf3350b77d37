/**
 * The transactional ids that this broker coordinates: those in the partitions of
 * `__transaction_state` that it leads.
 */
import type { ClusterTime } from '@naru/base'
import type { MetadataRuntime } from '@naru/consensus'
import { firstProducerIdOf } from '@naru/metadata'
import {
  isError,
  type KafkaError,
  kafkaErrors,
  type NodeId,
  type Result,
  type TopicPartition,
} from '@naru/model'
import type { LocalReplica } from '@naru/replicas'
import {
  type AddPartitionsRequest,
  type EndTransactionRequest,
  type InitProducerRequest,
  type ProducerIdAndEpoch,
  type StoredListing,
  type Transaction,
  TransactionCoordinator,
  type TransactionListing,
  type TransactionRecord,
  type TransactionSettings,
  toListing,
  transactionRecordCodec,
} from '@naru/transaction-coordinator'
import {
  type CoordinatorCommand,
  CoordinatorHost,
  type CoordinatorHostOptions,
  type CoordinatorMemory,
  type PartitionCounts,
  type ShardContext,
} from '../hosting/coordinator-host.ts'
import { enforceRetention, type Retention } from '../hosting/idle-state.ts'
import type { Selector } from '../runtime/coordinator-runtime.ts'
import type { MarkerChannel } from './marker-channel.ts'
import type { PartitionErrors } from './partitions-operation.ts'
import type { ProducerIds } from './producer-ids.ts'

export interface TransactionCoordinatorsOptions extends CoordinatorHostOptions {
  readonly clusterTime: ClusterTime
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'image'>
  readonly settings: TransactionSettings
  readonly producerIds: ProducerIds
  readonly markers: Pick<MarkerChannel, 'write'>
}

type Command<T> = CoordinatorCommand<TransactionCoordinator, T>

const warningIntervalMs = 10_000
const noProducerIdReserved = kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS.withMessage(
  'Waiting for the controller to allocate producer ids',
)

export class TransactionCoordinators {
  readonly #options: TransactionCoordinatorsOptions
  readonly #host: CoordinatorHost<TransactionCoordinator, TransactionRecord, StoredListing>

  constructor(options: TransactionCoordinatorsOptions) {
    this.#options = options
    const { settings, clock, logger } = options
    const retention: Retention<TransactionCoordinator> = {
      retentionMs: settings.idExpirationMs,
      checkIntervalMs: settings.idExpirationCheckMs,
      firstCheckMs: 0,
      apply: (core, transactionalId, time) => core.applyRetention(transactionalId, time),
    }
    let lastWarningMs = Number.NEGATIVE_INFINITY
    this.#host = new CoordinatorHost(options, {
      codec: transactionRecordCodec,
      maxStateBytes: settings.maxStateBytes,
      createCore: (shard) =>
        new TransactionCoordinator(settings, {
          allocateProducerId: () => options.producerIds.take() ?? noProducerIdReserved,
          firstProducerId: () => firstProducerIdOf(options.metadata.image),
          usedBytes: (owner) =>
            this.#host.shards.values().reduce((bytes, { core }) => bytes + core.heldBy(owner), 0),
          onLimitReached: (principal) => {
            if (clock.monotonic() < lastWarningMs + warningIntervalMs) return
            lastWarningMs = clock.monotonic()
            const { usedBytes } = this.memory
            logger.warn('transaction-state-limit-reached', { usedBytes, principal })
          },
          writeMarkers: (prepared) => void this.#complete(prepared, shard),
        }),
      onCreated: (runtime) => void enforceRetention(runtime, retention, options),
    })
  }

  get memory(): CoordinatorMemory {
    return this.#host.memory
  }

  get partitionCounts(): PartitionCounts {
    return this.#host.partitionCounts
  }

  get failedCheckpoints(): number {
    return this.#host.failedCheckpoints
  }

  /** The broker that coordinates a transactional id. */
  async find(transactionalId: string): Promise<Result<NodeId>> {
    return this.#options.topic.findLeader(transactionalId)
  }

  async initProducer(request: InitProducerRequest): Promise<Result<ProducerIdAndEpoch>> {
    const { transactionalId } = request
    return (
      this.#validateDiskSpace(transactionalId) ??
      this.#execute<ProducerIdAndEpoch>(transactionalId, (core, respond, time) =>
        core.initProducer(request, respond, time),
      )
    )
  }

  /** Adds all partitions or none. With `verifyOnly`, checks that they have been added. */
  async addPartitions(
    request: AddPartitionsRequest & { readonly verifyOnly: boolean },
  ): Promise<PartitionErrors> {
    const { transactionalId, partitions } = request
    const { topics } = this.#options.metadata.image
    const exists = ({ topic, partition }: TopicPartition) =>
      topics.get(topic)?.partitions[partition] !== undefined
    if (!partitions.every(exists)) {
      return partitions.map((partition) =>
        exists(partition)
          ? kafkaErrors.OPERATION_NOT_ATTEMPTED
          : kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION,
      )
    }
    if (request.verifyOnly) return this.#verifyPartitions(request)
    const error =
      this.#validateDiskSpace(transactionalId) ??
      (await this.#execute<undefined>(transactionalId, (core, respond, time) =>
        core.addPartitions(request, respond, time),
      ))
    return partitions.map(() => error)
  }

  endTransaction(request: EndTransactionRequest): Promise<Result<ProducerIdAndEpoch>> {
    return this.#execute(request.transactionalId, (core, respond, time) =>
      core.endTransaction(request, respond, time),
    )
  }

  describe(transactionalId: string): Promise<Result<Transaction>> {
    return this.#execute(transactionalId, (core, respond) =>
      core.describe(transactionalId, respond),
    )
  }

  /**
   * Fails if any partition that this broker leads is not loaded. A partial list would make the
   * omitted transactions look like hanging ones, which no coordinator knows.
   */
  async list<L>(select: Selector<TransactionListing, L>): Promise<Result<L[]>> {
    const { topic, nodeId } = this.#options
    const lists: L[][] = []
    for (const { partition, leader } of topic.image?.partitions ?? []) {
      if (leader !== nodeId) continue
      const runtime = await this.#host.getRuntime(partition)
      const result = await runtime?.list<TransactionListing, L>(
        (core, respond) => core.list(respond),
        ({ id, summary }) => toListing(id, summary),
        select,
      )
      if (result === undefined || isError(result)) return kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS
      lists.push(result)
    }
    return ([] as L[]).concat(...lists)
  }

  /** Loads the coordinators eagerly at startup, so that unfinished transactions complete. */
  start(): Promise<void> {
    return this.#host.start()
  }

  /** Called when a local replica becomes leader or its assignment changes. */
  onElection(replica: LocalReplica): void {
    this.#host.onElection(replica)
  }

  stop(): void {
    this.#host.stop()
  }

  async #verifyPartitions(request: AddPartitionsRequest): Promise<PartitionErrors> {
    const result = await this.#execute<boolean[]>(request.transactionalId, (core, respond) =>
      core.verifyPartitions(request, respond),
    )
    if (isError(result)) return request.partitions.map(() => result)
    return result.map((isAdded) => (isAdded ? undefined : kafkaErrors.TRANSACTION_ABORTABLE))
  }

  async #execute<T>(transactionalId: string, command: Command<T>): Promise<Result<T>> {
    if (transactionalId === '') return kafkaErrors.INVALID_REQUEST
    for (;;) {
      const result = await this.#host.execute(transactionalId, command)
      if (result !== noProducerIdReserved) return result
      if (isError(await this.#options.producerIds.reserve())) return result
    }
  }

  /** On a full disk, transactions can still end, but none can begin. */
  #validateDiskSpace(transactionalId: string): KafkaError | undefined {
    return this.#host.isDiskExhausted(transactionalId)
      ? kafkaErrors.COORDINATOR_NOT_AVAILABLE
      : undefined
  }

  async #complete(prepared: Transaction, shard: ShardContext): Promise<void> {
    const { producerId, producerEpoch, transactionVersion, state } = prepared
    const marker = {
      producerId,
      producerEpoch,
      transactionVersion,
      coordinatorEpoch: shard.leaderEpoch,
      isCommit: state === 'PrepareCommit',
    }
    const partitions = [...prepared.partitions].flatMap(([topic, indexes]) =>
      Array.from(indexes, (partition) => ({ topic, partition })),
    )
    await this.#options.markers.write(marker, partitions, shard.signal)
    if (shard.signal.aborted) return
    // The host's `execute` rejects commands while this broker is out of touch with the controller.
    // Nothing would retry this one, so it goes to the runtime directly.
    const runtime = this.#host.shards.get(shard.partition)?.runtime
    await runtime?.execute(prepared.transactionalId, (core, respond, time) => {
      core.onMarkersWritten(prepared, time)
      respond(undefined)
    })
  }
}
