/**
 * Serves a queue worker's `Receive` stream, by joining the share group on the client's behalf.
 *
 * Each record is sent as a *delivery*, and the client's credit limits the unacknowledged ones. To
 * leave in order, a client asks to *drain*, finishes its deliveries, and closes its side. If it
 * disappears instead, they count as failed attempts. If the broker ends the stream, the client is
 * probably still working, even if it is draining, so the records stay locked, and its next stream
 * *resumes* them.
 */
import { SerialQueue } from '@naru/async'
import type { Clock, MemoryPool, TimeSlicer } from '@naru/base'
import {
  type AcknowledgeType,
  type AcquiredBatch,
  type AcquiredRecord,
  type RecordIdentity,
  type ShareConsumer,
  unwrapRuns,
} from '@naru/client/internal'
import { isDeliveryTime, isError, type KafkaError, kafkaErrors } from '@naru/model'
import type { Acknowledge, ReceiveRequest } from '@naru/proto/v1'
import { relayFootprint } from '@naru/replicas'
import type { BidiStream } from '../calls/duplex-call.ts'
import { KeepaliveSender } from '../calls/keepalive-sender.ts'
import { invalidField } from '../calls/rejection.ts'
import type { Delivery, ReceiveResponse } from './codec-types.ts'
import { encodeRuns, messageBytes, takeRuns } from './encoded-records.ts'
import { QueueDeliveries } from './queue-deliveries.ts'
import { recordFields } from './record-codecs.ts'
import { formatRecordId } from './record-identity.ts'

export interface QueueMemberOptions {
  readonly clock: Clock
  readonly slicer: TimeSlicer
  readonly memory: MemoryPool
  readonly groupId: string
  /** The client's `member_id`, which its streams have in common. */
  readonly instanceId: string | undefined
  readonly topics: readonly string[]
  readonly attempts: number | undefined
  /** The records of earlier streams, which become the first deliveries. */
  readonly resumed: readonly RecordIdentity[]
  readonly creditRecords: number
  /** The largest window that the client may ask for later. */
  readonly maxCreditRecords: number
  readonly processingTimeoutMs: number
  readonly fetchMaxBytes: number
}

const acknowledgeTypes: Readonly<Partial<Record<string, AcknowledgeType>>> = {
  ACKNOWLEDGE_TYPE_ACCEPT: 'accept',
  ACKNOWLEDGE_TYPE_RELEASE: 'release',
  ACKNOWLEDGE_TYPE_REJECT: 'reject',
}
const encoding = { isPacked: false, recordsField: recordFields.delivery }
const messageLimits = { maxRecords: Infinity, maxBytes: messageBytes, allowsOversized: true }
/** Covers a long poll and the commit of the last acknowledgements. */
const closeTimeoutMs = 10_000
/** The shorter limit for a call that has already ended, because a stopping broker waits for it. */
const abortTimeoutMs = 2_000
const streamFailed = 'The stream of the worker failed before the record was acknowledged'
/** Brokers keep no more than this. */
const maxErrorLength = 1_024
const noMemory = kafkaErrors.THROTTLING_QUOTA_EXCEEDED.withMessage(
  'The broker has no memory for a large batch (queued.max.request.bytes); retry on another broker',
).withDetails({ retryAfterMs: 1_000 })

/**
 * Decodes one batch at a time within the call's memory budget, and fetches only after it has sent
 * the previous responses. Acknowledgements and renewals never wait for either.
 */
export class QueueMember {
  readonly #stream: BidiStream<ReceiveRequest, ReceiveResponse>
  readonly #options: QueueMemberOptions
  readonly #sender: KeepaliveSender<ReceiveResponse>
  readonly #deliveries: QueueDeliveries
  readonly #consumer: ShareConsumer
  readonly #decoder = new SerialQueue()
  /** The fetch responses that are not sent yet. */
  readonly #relays = new Set<Promise<void>>()
  readonly #failure = Promise.withResolvers<KafkaError>()
  #resuming: Promise<void> | undefined
  #creditRecords: number
  #isDraining = false
  #isClosing = false

  constructor(stream: BidiStream<ReceiveRequest, ReceiveResponse>, options: QueueMemberOptions) {
    const { clock, groupId, instanceId, topics, attempts, fetchMaxBytes } = options
    this.#stream = stream
    this.#options = options
    this.#creditRecords = options.creditRecords
    this.#sender = new KeepaliveSender(stream, clock, { idle: {} })
    this.#deliveries = new QueueDeliveries({
      ...options,
      report: (acknowledged) => void this.#sender.send({ acknowledged }),
    })
    this.#consumer = stream.caller.client.shareConsumer({
      groupId,
      instanceId,
      topics,
      attempts,
      fetchMaxBytes,
      onRecords: () => {},
      onBatches: (batches, sizeBytes) => this.#onBatches(batches, sizeBytes),
    })
  }

  /** Stays in the group until the client half-closes. Resolves with the rejection, if any. */
  async run(): Promise<KafkaError | undefined> {
    const consumer = this.#consumer
    using _keepalive = this.#sender.start()
    consumer.failed.addEventListener('abort', () => this.#failure.reject(consumer.failed.reason))
    const { creditRecords, resumed, instanceId } = this.#options
    for (const record of resumed) this.#deliveries.add(consumer.claim(record))
    const started = { memberId: consumer.memberId, creditRecords, resumedCount: resumed.length }
    // The join may outlast the time that a client allows for its first frame.
    void this.#sender.send({ idle: {} })
    const starting = consumer.joined.then(() =>
      this.#isClosing ? undefined : this.#sender.send({ started }),
    )
    // `started` announces the resumed deliveries, and no delivery may follow `drained`.
    if (resumed.length > 0) this.#resuming = starting
    consumer.request(creditRecords)
    const { signal } = this.#stream
    let hasDrained = false
    let hasClientFailed = false
    const receiving = this.#receiveFrames().then((rejection) => {
      // A cancellation may arrive as a half-close first, so only a drain shows a planned end.
      hasDrained = this.#isDraining && rejection === undefined && !signal.aborted
      // If the broker has ended the call, as when it stops, the signal's reason is a Kafka error.
      hasClientFailed = !hasDrained && !isError(signal.reason)
      return rejection
    })
    try {
      return await Promise.race([receiving, this.#failure.promise])
    } finally {
      this.#isClosing = true
      if (hasClientFailed) this.#deliveries.releaseAll(streamFailed)
      else if (instanceId !== undefined && !hasDrained) consumer.expectSuccessor()
      await consumer.close({ timeoutMs: signal.aborted ? abortTimeoutMs : closeTimeoutMs })
      this.#deliveries.close()
    }
  }

  async #receiveFrames(): Promise<KafkaError | undefined> {
    for await (const { acknowledge, drain, idle } of this.#stream.frames) {
      if (acknowledge !== undefined) {
        const rejection = this.#acknowledge(acknowledge)
        if (rejection !== undefined) return rejection
      } else if (drain !== undefined && !this.#isDraining) void this.#drain()
      else if (idle === undefined)
        return invalidField('frame', 'Expected acknowledge frames and one drain after start')
    }
    return undefined
  }

  #acknowledge(frame: Acknowledge): KafkaError | undefined {
    const { type: name, deliveryIds, error, retryAtMs, creditRecords } = frame
    if (creditRecords < 0) {
      const message = `acknowledge.credit_records must be >= 0, got ${creditRecords}`
      return invalidField('acknowledge.credit_records', message)
    }
    const type = acknowledgeTypes[name]
    if (type === undefined) {
      const message = `acknowledge.type must be ACCEPT, RELEASE or REJECT, got ${name}`
      return invalidField('acknowledge.type', message)
    }
    const atMs = retryAtMs === undefined ? undefined : Number(retryAtMs)
    if (atMs !== undefined && (type !== 'release' || !isDeliveryTime(atMs))) {
      const message = `acknowledge.retry_at_ms must be epoch milliseconds of a RELEASE, got ${retryAtMs} for ${name}`
      return invalidField('acknowledge.retry_at_ms', message)
    }
    const outcome = { type, retryAtMs: atMs, error: error.slice(0, maxErrorLength) || undefined }
    for (const id of deliveryIds) {
      if (this.#deliveries.acknowledge(id, outcome)) continue
      const message = `Delivery ${id} is already acknowledged, or was not sent on this stream`
      return invalidField('acknowledge.delivery_ids', message)
    }
    this.#deliveries.restartTimeoutsAfter(Math.min(...deliveryIds.map(Number)))
    const before = this.#creditRecords
    this.#creditRecords = Math.min(creditRecords || before, this.#options.maxCreditRecords)
    this.#consumer.request(deliveryIds.length + this.#creditRecords - before)
    return undefined
  }

  async #drain(): Promise<void> {
    this.#isDraining = true
    await this.#consumer.stop()
    await Promise.all([this.#resuming, ...this.#relays])
    await this.#sender.send({ drained: {} })
  }

  #onBatches(batches: readonly AcquiredBatch[], sizeBytes: number): void {
    if (!this.#mayHold(sizeBytes)) {
      this.#failure.resolve(noMemory)
      return
    }
    this.#consumer.isPaused = true
    const relay = this.#relay(batches, sizeBytes)
      .catch(this.#failure.reject)
      .finally(() => {
        this.#relays.delete(relay)
        this.#consumer.isPaused = this.#relays.size > 0
      })
    this.#relays.add(relay)
  }

  /**
   * A share fetch cannot be repeated like other fetches, so its response is kept while it waits for
   * memory. The stream quota bounds such responses, except for a first batch that is larger.
   */
  #mayHold(sizeBytes: number): boolean {
    const { memory, fetchMaxBytes } = this.#options
    if (sizeBytes <= fetchMaxBytes) return true
    using lease = memory.tryAcquire('grpc-fetch', relayFootprint(sizeBytes))
    return lease !== undefined
  }

  async #relay(batches: readonly AcquiredBatch[], sizeBytes: number): Promise<void> {
    const { budget } = this.#stream
    using _fetched = await budget.fetch(
      async () => batches,
      () => sizeBytes,
    )
    await this.#decoder.run(async () => {
      for (const batch of batches) {
        if (this.#isClosing) return
        const { records } = await budget
          .decode(
            () => batch.decode(budget.maxBatchBytes),
            (decoded) => decoded.sizeBytes,
          )
          .catch((error: Error) => {
            // This counts as a failed attempt. Otherwise a batch that cannot be decoded would end
            // the stream of every worker, forever.
            if (!this.#stream.signal.aborted) batch.release(error.message)
            throw error
          })
        this.#consumer.request(batch.count - records.length)
        if (records.length > 0) await this.#send(records, batch.leaderEpoch)
      }
      // Frees the memory of the last batch, which an idle stream would otherwise keep.
      await budget.decode(
        () => 0,
        (bytes) => bytes,
      )
    })
  }

  async #send(acquired: readonly AcquiredRecord[], leaderEpoch: number): Promise<void> {
    if (this.#isClosing) return
    // All timeouts start before the send, so they also expire if the client has stopped reading.
    const deliveries = acquired.map((entry): Omit<Delivery, 'record'> => {
      const { topic, topicId, partition, deliveryCount, record } = entry
      const id = BigInt(this.#deliveries.add(entry))
      const recordId = formatRecordId({ topicId, leaderEpoch, partition, offset: record.offset })
      return { id, topic, partition, deliveryCount, recordId }
    })
    const rest = unwrapRuns(acquired.map(({ record }) => record))
    while (rest.length > 0 && !this.#isClosing) {
      const records = await encodeRuns(
        takeRuns(rest, messageLimits),
        encoding,
        this.#options.slicer,
      )
      const sent = deliveries.splice(0, records.offsetDeltas.length).map((delivery, index) => {
        return { ...delivery, record: records.slice(index, index + 1).records as Buffer }
      })
      await this.#sender.send({ batch: { deliveries: sent } })
    }
  }
}
