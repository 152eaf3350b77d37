/** Serializes and partitions records, and appends them to the accumulator in call order. */

import type { Record as KafkaRecord } from '@naru/records'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'
import { byPartition, isPartition, type TopicPartition } from '../partition-views.ts'
import { requirePartition, type TopicView } from '../topic-view.ts'
import {
  isTypedTopic,
  nameOf,
  serializersOf,
  type TypedRecord,
  type TypedTopic,
} from '../typed/index.ts'
import { checkValue, invalidValue } from '../validation.ts'
import type { Accumulator, Delivery, WriteOptions } from './accumulator.ts'
import { partitionForKey } from './partitioner.ts'
import type { ProducerOptions } from './producer-options.ts'
import {
  type ProducerRecord,
  type RecordContent,
  type RecordMetadata,
  serializeRecord,
} from './producer-record.ts'
import { WaitGroup } from './wait-group.ts'

/** The send methods that `Producer` and `Transaction` share, for code that works with either. */
export interface RecordSink<K, V> {
  /** Resolves when the record is acknowledged. Records of a partition are stored in call order. */
  send<T extends TypedTopic = never>(
    record: ProducerRecord<K, V> | TypedRecord<T>,
  ): Promise<RecordMetadata>
  /**
   * Sends records of any topics, with one promise for all. Resolves with the last record written to
   * each partition. Rejects with the first failure, once the other records have settled too.
   */
  sendAll<T extends TypedTopic = never>(
    records: readonly (ProducerRecord<K, V> | TypedRecord<T>)[],
  ): Promise<RecordMetadata[]>
  /** Writes records atomically to one partition as a single batch. Resolves with its offset. */
  sendBatch(target: TopicPartition, records: readonly RecordContent<K, V>[]): Promise<bigint>
}

/** The target of `sendBatch`. `options` is for `@naru/kafkajs` and mirrors, which vary them. */
export interface BatchTarget extends TopicPartition {
  readonly options?: WriteOptions
}

interface Submission<K, V> {
  readonly partition: number | undefined
  /** The key and value before serialization, for the partitioner. */
  readonly key: K | null
  readonly value: V | null
  readonly records: KafkaRecord[] | Promise<KafkaRecord[]>
  readonly delivery: Delivery
}

export class RecordIntake<K, V> implements RecordSink<K, V> {
  readonly #cluster: Cluster
  readonly #accumulator: Accumulator
  readonly #options: ProducerOptions<K, V>
  readonly #lookup: { readonly create: boolean }
  /** By topic, the sends that wait for metadata, for a serializer or for an earlier such send. */
  readonly #backlogs = new Map<string, Submission<K, V>[]>()
  readonly #backlogged = new WaitGroup()
  /** The unsettled calls since the last flush. */
  #unflushed = new WaitGroup()
  #lastFlush: Promise<void> = Promise.resolve()

  constructor(cluster: Cluster, accumulator: Accumulator, options: ProducerOptions<K, V>) {
    this.#cluster = cluster
    this.#accumulator = accumulator
    this.#options = options
    this.#lookup = { create: options.allowAutoTopicCreation ?? true }
  }

  send<T extends TypedTopic = never>(
    record: ProducerRecord<K, V> | TypedRecord<T>,
  ): Promise<RecordMetadata> {
    return this.#track((resolve, fail) =>
      this.#submitRecord(record, this.#now(), {
        startMs: this.#cluster.clock.monotonic(),
        acknowledge: ({ topic, partition }, offset) => resolve({ topic, partition, offset }),
        fail,
      }),
    )
  }

  sendAll<T extends TypedTopic = never>(
    records: readonly (ProducerRecord<K, V> | TypedRecord<T>)[],
  ): Promise<RecordMetadata[]> {
    return this.#track((resolve, reject) => {
      if (!Array.isArray(records)) throw invalidValue('records', 'an array', typeof records)
      if (records.length === 0) return resolve([])
      const delivery = combinedDelivery(
        records.length,
        this.#cluster.clock.monotonic(),
        resolve,
        reject,
      )
      const now = this.#now()
      for (const record of records) this.#submitRecord(record, now, delivery)
    })
  }

  sendBatch(target: BatchTarget, contents: readonly RecordContent<K, V>[]): Promise<bigint> {
    return this.#track((resolve, fail) => {
      if (!Array.isArray(contents)) throw invalidValue('records', 'an array', typeof contents)
      // Without a partition, the records would go to that of the first key.
      checkValue('target', target, isPartition)
      const { topic, partition, options } = target
      if (contents.length === 0) throw new NaruError('NARU_INVALID', 'A batch must not be empty')
      for (const content of contents) checkRecord(content)
      const now = this.#now()
      const records = allOf(
        contents.map((content) => serializeRecord(topic, content, this.#options, now)),
      )
      const startMs = this.#cluster.clock.monotonic()
      const delivery: Delivery = {
        startMs,
        acknowledge: (_, offset) => resolve(offset),
        fail,
        options,
      }
      this.#submit(topic, { partition, key: null, value: null, records, delivery })
    })
  }

  async ready(): Promise<void> {
    const { blockedSends } = this.#accumulator
    if (!this.#backlogged.isIdle) await this.#backlogged.wait()
    if (!blockedSends.isIdle) await blockedSends.wait()
  }

  flush(): Promise<void> {
    const earlier = Promise.all([this.#lastFlush, this.#unflushed.wait()])
    this.#unflushed = new WaitGroup()
    this.#lastFlush = this.#accumulator.flushUntil(earlier)
    return this.#lastFlush
  }

  /** Whether a call since the last flush has yet to settle. */
  protected get isBusy(): boolean {
    return !this.#unflushed.isIdle
  }

  #now(): bigint {
    return BigInt(this.#cluster.clock.now())
  }

  /** Like `new Promise`, for a call that the next flush must wait for. */
  #track<T>(start: (resolve: (value: T) => void, reject: Delivery['fail']) => void): Promise<T> {
    const calls = this.#unflushed
    calls.add()
    return new Promise((resolve, reject) => {
      const succeed = (value: T) => {
        resolve(value)
        calls.done()
      }
      const fail = (error: unknown) => {
        reject(error)
        calls.done()
      }
      try {
        start(succeed, fail)
      } catch (error) {
        fail(error)
      }
    })
  }

  /** Never throws: a call that settled early would leak its records into the next transaction. */
  #submitRecord<T extends TypedTopic>(
    record: ProducerRecord<K, V> | TypedRecord<T>,
    now: bigint,
    delivery: Delivery,
  ): void {
    try {
      checkRecord(record)
      const content = record as RecordContent<K, V>
      const { key = null, value } = content
      const { topic: target, partition } = record
      const topic = nameOf(target)
      const serializers = isTypedTopic(target) ? serializersOf<K, V>(target, key) : this.#options
      const records = allOf([serializeRecord(topic, content, serializers, now)])
      this.#submit(topic, { partition, key, value, records, delivery })
    } catch (error) {
      delivery.fail(error)
    }
  }

  #submit(topic: string, submission: Submission<K, V>): void {
    const { records } = submission
    const backlog = this.#backlogs.get(topic)
    const view = this.#cluster.cachedTopic(topic, this.#lookup)
    // The rejection is reported when the submission's turn comes.
    if (records instanceof Promise) records.catch(() => {})
    if (typeof topic !== 'string') throw invalidValue('topic', 'a string or a typed topic', topic)
    if (backlog !== undefined) backlog.push(submission)
    else if (view === undefined || lacksPartition(view, submission) || records instanceof Promise)
      void this.#drain(topic, [submission])
    else this.#append(view, submission, records)
  }

  async #drain(topic: string, backlog: Submission<K, V>[]): Promise<void> {
    this.#backlogs.set(topic, backlog)
    this.#backlogged.add()
    for (let failures = 0, [first] = backlog; first !== undefined; [first] = backlog) {
      const call = this.#cluster.startCall(first.delivery.startMs)
      try {
        const cached = call.cachedTopic(topic, this.#lookup)
        const forceRefresh =
          cached !== undefined && backlog.some((next) => lacksPartition(cached, next))
        const view = await call.topic(topic, { ...this.#lookup, forceRefresh })
        for (const submission of backlog.splice(0)) {
          const { records, delivery } = submission
          if (Array.isArray(records)) this.#append(view, submission, records)
          else await records.then((ready) => this.#append(view, submission, ready), delivery.fail)
        }
      } catch (error) {
        const next = backlog.findIndex(({ delivery }) => call.canRetry(error, delivery.startMs))
        for (const { delivery } of backlog.splice(0, next < 0 ? Infinity : next))
          delivery.fail(error)
        if (next >= 0) await call.backOff(failures++)
      }
    }
    this.#backlogs.delete(topic)
    this.#backlogged.done()
  }

  #append(view: TopicView, submission: Submission<K, V>, records: KafkaRecord[]): void {
    try {
      const partition =
        submission.partition ?? this.#partition(view, submission, records[0] as KafkaRecord)
      if (!Number.isInteger(partition)) throw invalidValue('partition', 'an integer', partition)
      requirePartition(view, partition)
      this.#accumulator.append(view.name, partition, records, submission.delivery)
    } catch (error) {
      submission.delivery.fail(error)
    }
  }

  #partition(
    { name: topic, partitions }: TopicView,
    { key, value }: Submission<K, V>,
    record: KafkaRecord,
  ): number {
    const partitionCount = partitions.length
    const keyBytes = record.key
    const custom = this.#options.partitioner?.({ topic, key, value, keyBytes, partitionCount })
    if (custom !== undefined) return custom
    if (keyBytes !== null) return partitionForKey(keyBytes, partitionCount)
    return this.#accumulator.stickyPartition(topic, partitionCount, record)
  }
}

function checkRecord(record: unknown): void {
  if (typeof record !== 'object' || record === null || Array.isArray(record))
    throw invalidValue('A record', 'an object', record)
}

/** The partition may have been added since the metadata was cached. */
function lacksPartition<K, V>(view: TopicView, { partition }: Submission<K, V>): boolean {
  return partition !== undefined && partition >= view.partitions.length
}

/** Like `Promise.all`, but synchronous if no element is a promise. */
function allOf<T>(values: (T | Promise<T>)[]): T[] | Promise<T[]> {
  return values.some((value) => value instanceof Promise) ? Promise.all(values) : (values as T[])
}

/** A delivery shared by `count` records, which settles after the last of them. */
function combinedDelivery(
  count: number,
  startMs: number,
  resolve: (last: RecordMetadata[]) => void,
  reject: Delivery['fail'],
): Delivery {
  const lastOffsets = new Map<TopicPartition, bigint>()
  let failure: { readonly error: unknown } | undefined
  let remaining = count
  const settle = () => {
    if (--remaining > 0) return
    if (failure !== undefined) reject(failure.error)
    else
      resolve(
        [...lastOffsets]
          .map(([{ topic, partition }, offset]) => ({ topic, partition, offset }))
          .sort(byPartition),
      )
  }
  return {
    startMs,
    acknowledge(target, offset) {
      lastOffsets.set(target, offset)
      settle()
    },
    fail(error) {
      failure ??= { error }
      settle()
    },
  }
}
