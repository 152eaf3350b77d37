/** Asks the coordinator to verify or add a partition, on behalf of its leader (KIP-890). */
import type { Clock } from '@naru/base'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import { boolean, int16, int64, string, struct, type ValueOf } from '@naru/protocol'
import type { TransactionVerifier, VerificationRequest } from '@naru/replicas'
import type { BrokerTransport } from '../channels/batched-operation.ts'
import { RetryBackoff } from '../channels/retry-backoff.ts'
import type { CoordinatorTopic } from '../hosting/coordinator-topic.ts'
import { type PartitionErrors, PartitionsOperation, partitionList } from './partitions-operation.ts'
import type { TransactionCoordinators } from './transaction-coordinators.ts'

export interface PartitionVerifierOptions extends BrokerTransport {
  readonly topic: Pick<CoordinatorTopic, 'leaderOf' | 'image'>
  readonly coordinators: Pick<TransactionCoordinators, 'addPartitions'>
  readonly clock: Clock
  /** `transaction.partition.verification.enable` */
  isVerificationEnabled(): boolean
}

const verifyRequest = struct({
  transactionalId: string,
  producerId: int64,
  producerEpoch: int16,
  verifyOnly: boolean,
  partitions: partitionList,
})
type VerifyRequest = ValueOf<typeof verifyRequest>

/** The partitions that one producer has started writing to in the current tick. */
interface Pending {
  readonly request: VerifyRequest
  readonly errors: Promise<PartitionErrors>
}

/** Covers a coordinator failover, which is shorter than the backoff of a producer. */
const maxRetryMs = 1_000

export class PartitionVerifier implements TransactionVerifier {
  readonly #options: PartitionVerifierOptions
  readonly #operation: PartitionsOperation<VerifyRequest>
  readonly #backoff: RetryBackoff
  /** By transactional id. */
  readonly #pending = new Map<string, Pending>()
  #endOfTick: Promise<void> | undefined

  constructor(options: PartitionVerifierOptions) {
    this.#options = options
    this.#backoff = new RetryBackoff(options.clock)
    this.#operation = new PartitionsOperation(options, {
      name: 'verifyPartitions',
      request: verifyRequest,
      handle: (request) =>
        options.coordinators.addPartitions({ ...request, transactionVersion: 2 }),
    })
  }

  async verify({ partition, ...producer }: VerificationRequest): Promise<Result<undefined>> {
    if (producer.verifyOnly && !this.#options.isVerificationEnabled()) return undefined
    if (this.#options.topic.image === undefined) return kafkaErrors.COORDINATOR_NOT_AVAILABLE
    const { request, errors } = this.#pendingFor(producer)
    const index = request.partitions.push(partition) - 1
    const error = (await errors)[index]
    // Another partition of the request is not in the coordinator's metadata.
    const isSkipped = isError(error, kafkaErrors.OPERATION_NOT_ATTEMPTED)
    return isSkipped ? kafkaErrors.COORDINATOR_NOT_AVAILABLE : error
  }

  onMetadataChanged(): void {
    this.#operation.failCallsToFencedBrokers()
    this.#backoff.wakeAll()
  }

  /** One request per producer makes the coordinator write one record for all its partitions. */
  #pendingFor(producer: Omit<VerifyRequest, 'partitions'>): Pending {
    const existing = this.#pending.get(producer.transactionalId)
    if (
      existing?.request.producerId === producer.producerId &&
      existing.request.producerEpoch === producer.producerEpoch &&
      existing.request.verifyOnly === producer.verifyOnly
    ) {
      return existing
    }
    this.#endOfTick ??= new Promise((resolve) =>
      this.#options.clock.setImmediate(() => {
        this.#endOfTick = undefined
        this.#pending.clear()
        resolve()
      }),
    )
    const request = { ...producer, partitions: [] }
    const pending = { request, errors: this.#endOfTick.then(() => this.#send(request)) }
    this.#pending.set(producer.transactionalId, pending)
    return pending
  }

  async #send(request: VerifyRequest): Promise<PartitionErrors> {
    const { clock, topic } = this.#options
    const deadlineMs = clock.monotonic() + maxRetryMs
    let failures = 0
    for (;;) {
      const coordinator = topic.leaderOf(request.transactionalId)
      const errors = isError(coordinator)
        ? request.partitions.map(() => coordinator)
        : await this.#operation.call(coordinator, request)
      if (!errors.some(shouldRetry) || clock.monotonic() >= deadlineMs) return errors
      failures = await this.#backoff.wait(failures)
    }
  }
}

/** The coordinator has already waited before it returns CONCURRENT_TRANSACTIONS. */
function shouldRetry(error: KafkaError | undefined): boolean {
  return error?.retriable === true && !isError(error, kafkaErrors.CONCURRENT_TRANSACTIONS)
}
