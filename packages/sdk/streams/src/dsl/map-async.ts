import { serdes } from '@naru/client'
import { checkInteger } from '../errors.ts'
import type { NodeContext } from '../processor/node-context.ts'
import type { Step } from '../processor/step-runner.ts'
import type { AsyncStage } from '../processor/task-scope.ts'
import type { Codec } from '../state/codec.ts'
import type { Processor, StreamRecord } from '../topology/processor-api.ts'
import { continuationOf, derive, type StreamFlow } from './graph-builder.ts'
import type { AsyncMapper, AsyncOptions } from './options.ts'
import { apply } from './stateless.ts'

/** How far calls may run ahead of a slow one, as a multiple of the concurrency. */
const lookahead = 4

interface Call<K, V> {
  readonly record: StreamRecord<K, V>
  readonly origin: Step
  /** The event time at which it was queued. */
  readonly time: number
  /** An identity that is equal for calls that must not overlap. */
  readonly identity: unknown
  /** Emits the result or throws the failure. Set once the call has settled. */
  finish?: () => void
}

/** Emits results in input order, so that latency cannot make records late or reorder a replay. */
class AsyncProcessor<K, V> implements Processor<K, V>, AsyncStage {
  readonly #context: NodeContext
  readonly #mapper: AsyncMapper<K, V, unknown>
  readonly #concurrency: number
  readonly #keys: Codec<unknown>
  readonly #timeoutMs: number
  readonly #calls: Call<K, V>[] = []
  readonly #unstarted = new Set<Call<K, V>>()
  /** The calls in flight, by identity. */
  readonly #inFlight = new Map<unknown, AbortController>()
  /** The call whose result, with all that it causes, is being emitted. */
  #emitting: Call<K, V> | undefined

  constructor(
    context: NodeContext,
    mapper: AsyncMapper<K, V, unknown>,
    { concurrency, timeoutMs }: Required<Omit<AsyncOptions, 'name'>>,
    keys: Codec<unknown>,
  ) {
    this.#context = context
    this.#mapper = mapper
    this.#concurrency = concurrency
    this.#timeoutMs = timeoutMs
    this.#keys = keys
    context.task.asyncStages.push(this)
    context.time?.addBound(() => (this.#emitting ?? this.#calls[0])?.time ?? Infinity)
  }

  get isEmpty(): boolean {
    return this.#calls.length === 0
  }

  get isFull(): boolean {
    return this.#calls.length >= this.#concurrency * lookahead
  }

  /** Only queues the call, because the step may yet be rolled back. */
  process(record: StreamRecord<K, V>): void {
    const call = {
      record,
      origin: this.#context.currentStep(),
      time: this.#context.time?.time ?? Infinity,
      identity: this.#identityOf(record.key),
    }
    this.#calls.push(call)
    this.#unstarted.add(call)
    this.#context.task.runner.onRollback(() => {
      this.#calls.pop()
      this.#unstarted.delete(call)
    })
  }

  poll(): Step | undefined {
    const first = this.#calls[0]
    this.#emitting = undefined
    if (first?.finish !== undefined) {
      this.#emitting = this.#calls.shift()
      return continuationOf(first.origin, first.finish)
    }
    let remaining = this.#concurrency * lookahead
    for (const call of this.#unstarted) {
      if (this.#inFlight.size === this.#concurrency || remaining-- === 0) break
      if (!this.#inFlight.has(call.identity)) void this.#start(call)
    }
    return undefined
  }

  close(): void {
    for (const abort of this.#inFlight.values()) abort.abort()
  }

  #identityOf(key: K): unknown {
    if (key === null) return Symbol()
    return typeof key === 'object' ? this.#keys.encode(key) : key
  }

  /** Rejects at the timeout even if the mapper ignores its signal. */
  #invoke({ key, value }: StreamRecord<K, V>, abort: AbortController): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers()
    const timer = this.#context.task.options.clock.setTimer(this.#timeoutMs, () => {
      const message = `${this.#context.name} timed out after ${this.#timeoutMs} ms`
      const error = new DOMException(message, 'TimeoutError')
      reject(error)
      abort.abort(error)
    })
    Promise.try(this.#mapper, value, key, abort.signal).then(resolve, reject)
    return promise.finally(() => timer.cancel())
  }

  async #start(call: Call<K, V>): Promise<void> {
    const { record, identity } = call
    this.#unstarted.delete(call)
    const abort = new AbortController()
    this.#inFlight.set(identity, abort)
    try {
      const { name, task } = this.#context
      const value = await task.runner.tracing.call(call.origin, name, () =>
        this.#invoke(record, abort),
      )
      call.finish = () => this.#context.emit(derive(record, record.key, value))
    } catch (error) {
      call.finish = () => {
        throw error
      }
    }
    this.#inFlight.delete(identity)
    this.#context.task.wake()
  }
}

export function mapAsync<K, V>(
  stream: StreamFlow,
  mapper: AsyncMapper<K, V, unknown>,
  options: AsyncOptions = {},
): StreamFlow {
  const concurrency = checkInteger('concurrency', options.concurrency ?? 16, 1)
  const timeoutMs = checkInteger('timeoutMs', options.timeoutMs ?? 30_000, 1)
  const keySerde = stream.keySerde ?? serdes.json()
  const operator = (context: NodeContext) =>
    new AsyncProcessor(
      context,
      mapper,
      { concurrency, timeoutMs },
      context.codec(keySerde, context.name, 'key'),
    )
  return apply(stream, { kind: 'map-async', changes: 'value', operator }, options)
}
