import { SerialQueue } from '@naru/async'
import type { Timer } from '@naru/base'
import { addGauge, type Caller, HttpError } from '@naru/service-kit'
import { forCaller, type ProxyContext } from '../context.ts'
import { codes } from '../errors.ts'
import { ConsumerInstance, type InstanceOptions } from './consumer-instance.ts'

/** Each principal has its own instances, and cannot reach those of others. */
export interface InstanceId {
  readonly caller: Caller
  readonly params: { readonly group: string; readonly instance: string }
}

interface Entry {
  readonly id: InstanceId
  readonly consumer: ConsumerInstance
  readonly deletion: AbortController
  readonly requests: SerialQueue
  expiry?: Timer
}

const maxQueueLength = 16

/** The consumers of this process. Runs the requests of each in order, and expires idle ones. */
export class ConsumerInstances implements AsyncDisposable {
  readonly #context: ProxyContext
  readonly #entries = new Map<string, Entry>()

  constructor(context: ProxyContext) {
    this.#context = context
    addGauge(
      context.metrics,
      'naru_rest_consumers',
      'Consumer instances.',
      () => this.#entries.size,
    )
  }

  create(id: InstanceId, options: InstanceOptions): void {
    if (this.#entries.has(keyOf(id)))
      throw new HttpError(
        codes.consumerExists,
        `Consumer instance ${id.params.instance} already exists`,
      )
    if (this.#entries.size >= this.#context.config['max.consumers'])
      throw new HttpError(429, 'Too many consumer instances exist (max.consumers)')
    const consumer = new ConsumerInstance(forCaller(this.#context, id), options)
    const entry = {
      id,
      consumer,
      deletion: new AbortController(),
      requests: new SerialQueue(),
    }
    this.#entries.set(keyOf(id), entry)
    this.#scheduleExpiry(entry)
  }

  /** `deleted` aborts if the instance is deleted meanwhile. */
  async use<T>(
    id: InstanceId,
    run: (consumer: ConsumerInstance, deleted: AbortSignal) => T | Promise<T>,
  ): Promise<T> {
    const entry = this.#require(id)
    if (entry.requests.size >= maxQueueLength)
      throw new HttpError(
        429,
        `Consumer instance ${id.params.instance} has too many requests in flight`,
      )
    entry.expiry?.cancel()
    const { signal } = entry.deletion
    return entry.requests.run(async () => {
      try {
        return await run(entry.consumer, signal)
      } finally {
        const isLast = entry.requests.size === 1
        if (isLast && !signal.aborted) this.#scheduleExpiry(entry)
      }
    })
  }

  /** Unlike an expiry or a shutdown, a deletion acknowledges the last records. */
  async delete(id: InstanceId): Promise<void> {
    const entry = this.#require(id)
    const committed = entry.requests.run(() => entry.consumer.autoCommit())
    await Promise.all([committed, this.#close(entry)])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#entries.values()].map((entry) => this.#close(entry)))
  }

  /** The entry counts toward the limit until its connections are closed. */
  async #close({ id, consumer, deletion, expiry, requests }: Entry): Promise<void> {
    deletion.abort()
    expiry?.cancel()
    await requests.drain()
    await consumer.close()
    this.#entries.delete(keyOf(id))
  }

  #scheduleExpiry(entry: Entry): void {
    const { clock, config, logger } = this.#context
    entry.expiry = clock.setTimer(config['consumer.instance.timeout.ms'], () => {
      logger.info('consumer-expired', { ...entry.id.params })
      void this.#close(entry)
    })
  }

  #require(id: InstanceId): Entry {
    const entry = this.#entries.get(keyOf(id))
    if (entry !== undefined && !entry.deletion.signal.aborted) return entry
    const timeoutMs = this.#context.config['consumer.instance.timeout.ms']
    const message = `Consumer instance not found. An instance exists only on the proxy that created it, and expires after ${timeoutMs} ms without requests`
    throw new HttpError(codes.consumerNotFound, message)
  }
}

function keyOf({ caller, params: { group, instance } }: InstanceId): string {
  return JSON.stringify([caller.principal, group, instance])
}
