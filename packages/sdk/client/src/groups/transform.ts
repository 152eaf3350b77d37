/** The exactly-once consume-transform-produce loop (KIP-447). */
import { kafkaErrors } from '@naru/model'
import type { Cluster } from '../cluster.ts'
import type { ConsumedBatch } from '../consumer/consumed.ts'
import { type PollLimits, pollDefaults, rawOf } from '../consumer/reader.ts'
import { brokerError, hasKafkaError, isOutage, NaruError } from '../errors.ts'
import { formatPartition } from '../partition-views.ts'
import { type Producer, type Transaction, TransactionError } from '../producer/index.ts'
import { isFencedError } from './committed-offsets.ts'
import type { SubscribeOptions } from './group-record.ts'
import type { GroupSession } from './group-session.ts'
import type { Delivery } from './owned-partitions.ts'
import { TransactionPacer } from './transaction-pacer.ts'

export type { Transaction }

/** `maxRecords` and `maxBytes` limit the input of one transaction, which time limits too. */
export interface TransformOptions<OutK, OutV> extends SubscribeOptions, PollLimits {
  /** A producer whose `transactionalId` is unique among the running members. */
  readonly producer: Producer<OutK, OutV>
  /** Maximum consecutive aborts, except for those that an outage causes. Default: 10. */
  readonly maxRetries?: number
}

/**
 * Processes one batch, and sends its results through `transaction`. A returned promise is awaited.
 * The function is called again for the same records if the transaction aborts.
 */
export type Transformer<K, V, OutK, OutV> = (
  batch: ConsumedBatch<K, V>,
  transaction: Transaction<OutK, OutV>,
) => unknown

/** Besides fencing, the results of a rebalance, a transaction timeout or lost producer state. */
const abortErrors = [
  kafkaErrors.REBALANCE_IN_PROGRESS,
  kafkaErrors.STALE_MEMBER_EPOCH,
  kafkaErrors.INVALID_PRODUCER_EPOCH,
  kafkaErrors.INVALID_TXN_STATE,
  kafkaErrors.TRANSACTION_ABORTABLE,
  kafkaErrors.OUT_OF_ORDER_SEQUENCE_NUMBER,
]

/** The input of one transaction. */
interface Attempt {
  /** In delivery order. While they are in flight, a revocation waits for the transaction. */
  readonly deliveries: Delivery[]
  /** The offsets to commit, by partition name. */
  readonly ends: Map<string, ReturnType<typeof offsetAfter>>
  records: number
  /** Whether the first record alone has used up the transaction's time. */
  isHopeless: boolean
}

/** An input partition was lost or repositioned while its records were being transformed. */
class InputLostError extends Error {}

export class TransformLoop<K, V, OutK, OutV> {
  readonly #cluster: Cluster
  readonly #session: GroupSession<K, V>
  readonly #transform: Transformer<K, V, OutK, OutV>
  readonly #options: TransformOptions<OutK, OutV>
  readonly #pacer: TransactionPacer

  constructor(
    cluster: Cluster,
    session: GroupSession<K, V>,
    transform: Transformer<K, V, OutK, OutV>,
    options: TransformOptions<OutK, OutV>,
  ) {
    this.#cluster = cluster
    this.#session = session
    this.#transform = transform
    this.#options = options
    const { producer, maxRecords = pollDefaults.maxRecords } = options
    const limitMs = Math.min(producer.transactionTimeoutMs, session.maxPollIntervalMs)
    this.#pacer = new TransactionPacer(limitMs, maxRecords)
  }

  async run(): Promise<void> {
    const { maxRetries = 10 } = this.#options
    const { owned, groupId, signal } = this.#session
    let failures = 0
    let aborts = 0
    let wasHopeless = false
    while (await this.#session.next()) {
      const attempt: Attempt = { deliveries: [], ends: new Map(), records: 0, isHopeless: false }
      try {
        await this.#transact(attempt)
        failures = aborts = 0
      } catch (caught) {
        const error = caught instanceof InputLostError ? caught.cause : caught
        const cause = isAbortable(error) ? error.cause : error
        if (!isOutage(cause) || this.#cluster.isAborted) {
          if (!(caught instanceof InputLostError || isRepeatable(error))) throw error
          // Once may be a pause of the process or of a service that the transformer calls.
          if (wasHopeless && attempt.isHopeless) throw this.#tooSlowError(attempt, error)
          if (aborts++ >= maxRetries) throw error
        }
        failures++
        this.#cluster.report('transform', error, groupId)
        this.#rewind(attempt.deliveries)
      } finally {
        for (const delivery of attempt.deliveries) owned.end(delivery)
      }
      wasHopeless = attempt.isHopeless
      if (failures > 0) await this.#cluster.backOff(failures, signal)
    }
  }

  async #transact(attempt: Attempt): Promise<void> {
    const { clock } = this.#cluster
    const startMs = clock.monotonic()
    let open: Transaction<OutK, OutV> | undefined
    try {
      await this.#options.producer.transaction((transaction) => {
        open = transaction
        return this.#fill(transaction, attempt)
      })
    } catch (error) {
      if (open === undefined || !isInDoubt(error)) throw error
      await this.#resolveCommit(open, attempt)
    } finally {
      this.#pacer.onEnded(attempt.records, clock.monotonic() - startMs)
    }
  }

  /** Transforms buffered records until the transaction is due, and then adds their offsets. */
  async #fill(transaction: Transaction<OutK, OutV>, attempt: Attempt): Promise<void> {
    const { clock } = this.#cluster
    const session = this.#session
    const { deliveries, ends } = attempt
    const startMs = clock.monotonic()
    let { maxBytes = pollDefaults.maxBytes } = this.#options
    do {
      const callStartMs = clock.monotonic()
      const maxRecords = this.#pacer.nextRecords(attempt.records, callStartMs - startMs)
      const batches = maxRecords > 0 ? session.deliverAll({ maxRecords, maxBytes }, deliveries) : []
      if (batches.length === 0) break
      const records = batches.flatMap((batch) => batch.records.map(rawOf))
      for (const { key, value } of records) maxBytes -= (key?.length ?? 0) + (value?.length ?? 0)
      attempt.records += records.length
      try {
        for (const batch of batches) {
          if (!deliveries.every(({ cursor }) => cursor.isCurrent)) break
          ends.set(formatPartition(batch), offsetAfter(batch))
          await this.#transform(batch, transaction)
        }
      } finally {
        const durationMs = clock.monotonic() - callStartMs
        this.#pacer.onTransformed(records.length, durationMs)
        attempt.isHopeless =
          attempt.records === 1 && durationMs >= this.#options.producer.transactionTimeoutMs
      }
    } while (maxBytes > 0 && !session.isStopping && deliveries.every(isUndisturbed))
    if (!deliveries.every(({ cursor }) => cursor.isCurrent)) {
      const message = 'an input partition was lost or repositioned'
      const cause = brokerError(kafkaErrors.ILLEGAL_GENERATION, 'commit the transaction', {
        message,
      })
      throw new InputLostError(message, { cause })
    }
    const { assignment, groupMetadata } = session.owned
    const offsets = [...ends.values()].map((end) => ({
      ...end,
      sourceTopicId: assignment.topicIdOf(end),
    }))
    await transaction.sendOffsets(offsets, groupMetadata)
  }

  /**
   * Repeats a commit whose response was lost. If the coordinator no longer knows its result, the
   * committed offsets tell whether it has succeeded.
   */
  async #resolveCommit(transaction: Transaction<OutK, OutV>, attempt: Attempt): Promise<void> {
    const { producer } = this.#options
    const { owned, groupId, signal } = this.#session
    const persist = <T>(step: () => Promise<T>, canRetry = isOutage) =>
      this.#cluster.persist(step, { task: 'transform', groupId, signal, canRetry })
    try {
      await persist(() => transaction.commit(), isUnknownCommit)
    } catch (error) {
      if (!producer.discardEpoch()) throw error
      this.#cluster.report('transform', error, groupId)
      await persist(() => producer.initTransactions())
      const committed = await persist(() => owned.committed())
      const offsets = new Map(committed.map((entry) => [formatPartition(entry), entry.offset]))
      const isUncommitted = ({ cursor }: Delivery) => {
        const name = formatPartition(cursor)
        return offsets.get(name) !== attempt.ends.get(name)?.offset
      }
      this.#rewind(attempt.deliveries.filter(isUncommitted))
    }
  }

  /** Returns each partition to its first delivery, which makes the later ones stale. */
  #rewind(deliveries: readonly Delivery[]): void {
    for (const { cursor, offset, leaderEpoch } of deliveries)
      if (cursor.isCurrent) this.#session.owned.assignment.move(cursor, offset, leaderEpoch)
  }

  #tooSlowError({ deliveries }: Attempt, cause: unknown): NaruError {
    const { cursor, offset } = deliveries[0] as Delivery
    const { transactionTimeoutMs } = this.#options.producer
    const message = `Cannot transform the record at ${formatPartition(cursor)}@${offset}: it takes longer than transactionTimeoutMs (${transactionTimeoutMs} ms)`
    return new NaruError('NARU_TIMEOUT', message, { hint: 'Raise transactionTimeoutMs', cause })
  }
}

function isUndisturbed({ cursor }: Delivery): boolean {
  return cursor.isCurrent && !cursor.isSuspended
}

function offsetAfter({
  topic,
  partition,
  nextOffset,
  leaderEpoch,
}: ConsumedBatch<unknown, unknown>) {
  return { topic, partition, offset: nextOffset, leaderEpoch }
}

function isAbortable(error: unknown): error is TransactionError {
  return error instanceof TransactionError && error.kind === 'abortable'
}

function isInDoubt(error: unknown): boolean {
  return error instanceof TransactionError && error.outcome === 'unknown'
}

function isUnknownCommit(error: unknown): boolean {
  return error instanceof TransactionError && error.kind === 'unknown-commit'
}

/** Whether nothing was committed, and the same input may succeed in a new transaction. */
function isRepeatable(error: unknown): boolean {
  if (!isAbortable(error)) return false
  const isRetriable = NaruError.is(error.cause) && error.cause.isRetriable
  return isRetriable || isFencedError(error) || hasKafkaError(error, ...abortErrors)
}
