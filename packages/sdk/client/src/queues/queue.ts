import type { Cluster } from '../cluster.ts'
import { closedError } from '../errors.ts'
import { checkTopics, isTopics } from '../groups/group-options.ts'
import { resolveTopics, type Topics } from '../groups/group-record.ts'
import { type CloseOptions, closeRules } from '../resources.ts'
import { isTypedTopic } from '../typed/typed-topic.ts'
import { checkArguments, checkOptions, checkValue, is } from '../validation.ts'
import {
  type QueueContext,
  type QueueOptions,
  type QueueProcessOptions,
  type QueueRecordOf,
  queueProcessRules,
  queueRules,
} from './queue-options.ts'
import { type QueueHandler, QueueWorker } from './queue-worker.ts'

/**
 * The workers of one share group (KIP-932), created by `Client.queue`. Any number of workers can
 * share a partition, and each record is acknowledged and retried on its own. A new group starts
 * at the first record, retries with a backoff, and keeps its failed jobs in the topic `dlq.GROUP`.
 * The group's configs change that: see docs/guides/QUEUES.md.
 *
 * @example
 * ```ts
 * import { connect, serdes } from '@naru/client'
 *
 * await using client = await connect('localhost:9092,localhost:9093,localhost:9094')
 * const queue = client.queue('senders', { valueDeserializer: serdes.string })
 * await queue.process(
 *   'webhooks',
 *   async ({ value: body }, { signal }) => {
 *     const response = await fetch('https://example.com/', { method: 'POST', body, signal })
 *     if (!response.ok) throw new Error(`The server responded with ${response.status}`)
 *   },
 *   { concurrency: 8, jobTimeoutMs: 30_000 },
 * )
 * ```
 */
export class Queue<K = Buffer, V = Buffer> implements AsyncDisposable {
  readonly #cluster: Cluster
  readonly #groupId: string
  readonly #options: QueueOptions<K, V>
  readonly #workers = new Set<QueueWorker<K, V>>()
  #isClosed = false

  /** @internal */
  constructor(cluster: Cluster, groupId: string, options: QueueOptions<K, V>) {
    checkValue('groupId', groupId, is.name)
    this.#cluster = cluster
    this.#groupId = groupId
    this.#options = checkOptions('queue', options, queueRules)
  }

  /**
   * Joins the group, and calls `handle` for each record that this worker acquires, at least once
   * and in no particular order. A handler that returns accepts its record. One that throws releases
   * it for another attempt, rejects it with a `RejectError`, or postpones it with a `RetryError`.
   * The record's lock is renewed while the handler runs. A worker with quick handlers fetches a few
   * records ahead, and gives back those that it cannot start within 100 ms.
   *
   * Outlives outages of any length. They are reported as `background-error` events, as is an
   * acknowledgement that has failed, after which the record may be delivered again. A topic that
   * does not exist is reported, and awaited.
   *
   * Resolves once `signal` or `close` has shut the worker down. Rejects, after the same shutdown,
   * with what `onDeserializationError` throws, with NARU_UNSUPPORTED if the cluster has no share
   * groups, or with the broker's error if an ACL denies the group or a topic, or the id belongs to
   * a consumer group. Rejects with NARU_INVALID for an invalid option.
   */
  process<T extends Topics>(
    topics: T,
    handle: (record: QueueRecordOf<T, K, V>, context: QueueContext) => unknown,
    options?: QueueProcessOptions,
  ): Promise<void>
  async process(
    topics: Topics,
    handle: QueueHandler<K, V>,
    options: QueueProcessOptions = {},
  ): Promise<void> {
    checkArguments('process', arguments, {
      topics: isTopics,
      handle: is.function,
      options: is.options,
    })
    checkTopics(topics)
    const checked = checkOptions('process', options, queueProcessRules)
    if (this.#isClosed) throw closedError('queue')
    if (this.#cluster.closed.aborted) throw closedError('client')
    const typedTopics = [topics].flat().filter(isTypedTopic)
    const given = { ...this.#options, ...checked, groupId: this.#groupId, typedTopics }
    const settings = resolveTopics<K, V, typeof given>(topics, given)
    const worker = new QueueWorker<K, V>(this.#cluster, settings, handle)
    using _ = this.#cluster.resources.addMember({
      close: (closing) => this.close(closing),
      hasOwnTimeout: true,
    })
    this.#workers.add(worker)
    try {
      await worker.run()
    } finally {
      this.#workers.delete(worker)
    }
  }

  /**
   * Stops fetching, waits for the running handlers, sends their acknowledgements and leaves the
   * group. Running calls of `process` then resolve, and later ones fail with NARU_CLOSED.
   *
   * `timeoutMs` defaults to each worker's `shutdownTimeoutMs`, and so to no limit. With a limit,
   * handlers get all but its last 2 s, and at least half. After that their signals abort and their
   * records are released, as is the record of a handler that itself awaits this call. With Naru,
   * that costs no attempt.
   */
  async close(options: CloseOptions = {}): Promise<void> {
    checkArguments('close', arguments, { options: is.options })
    const { timeoutMs } = checkOptions('close', options, closeRules)
    this.#isClosed = true
    await Promise.all([...this.#workers].map((worker) => worker.close(timeoutMs)))
  }

  /** Calls `close`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
