import type { Clock } from '@naru/base'
import type { KafkaError, TopicId, TopicPartition } from '@naru/model'
import { type Leadership, RejectedBatches } from '@naru/partition'
import { type BatchHeader, batchHeaderBytes, readBatchHeader } from '@naru/records'

/**
 * Remembers the batches that this broker has rejected with a retriable error. A producer may have
 * further batches in flight, and the cause may clear before they arrive. They are then *held back*
 * with a retriable error too, so that they do not overtake the rejected one. {@link
 * RejectedBatches} makes the decisions. See rule D20 in docs/internals/REPLICATION.md.
 */
export class Rejections {
  readonly #clock: Clock
  readonly #batches = new RejectedBatches()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Records the error of a batch, which need not be valid. Must run before the producer's next
   * batch is appended. `target.topic` is the topic's id if this broker does not know its name.
   */
  record(target: TopicPartition, bytes: Buffer, error: KafkaError): void {
    if (bytes.length < batchHeaderBytes) return
    this.#batches.record(target, readBatchHeader(bytes), error, this.#clock.monotonic())
  }

  /** See {@link RejectedBatches.holdBack}. */
  holdBack(
    target: TopicPartition & { readonly topicId: TopicId },
    header: BatchHeader,
  ): KafkaError | undefined {
    const nowMs = this.#clock.monotonic()
    const byId = { topic: target.topicId, partition: target.partition }
    return (
      this.#batches.holdBack(target, header, nowMs) ?? this.#batches.holdBack(byId, header, nowMs)
    )
  }

  /** See {@link RejectedBatches.inferRejection}. */
  infer(
    target: TopicPartition,
    header: BatchHeader,
    leadership: Leadership,
  ): KafkaError | undefined {
    return this.#batches.inferRejection(target, header, leadership, this.#clock.monotonic())
  }
}
