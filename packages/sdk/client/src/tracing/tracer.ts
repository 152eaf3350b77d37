/** Spans by OpenTelemetry's semantic conventions for messaging and for Kafka. */
import { isUtf8 } from 'node:buffer'
import type { RecordHeader } from '@naru/records'
import type { TopicPartition } from '../partition-views.ts'
import {
  type Attributes,
  type Contexts,
  maxLinks,
  registeredContexts,
  type Span,
  type SpanOptions,
  type TraceContext,
} from './opentelemetry.ts'

/** What a span says about a record. */
export interface TracedRecord {
  readonly topic: string
  readonly partition?: number | undefined
  readonly offset?: bigint | undefined
  readonly key?: unknown
  readonly value?: unknown
  readonly headers: readonly RecordHeader[]
}

export interface TracedBatch extends TopicPartition {
  readonly records: readonly { readonly headers: readonly RecordHeader[] }[]
}

const maxKeyLength = 256

/** The open span of each record that a loop is processing. */
const iterated = new WeakMap<object, Span>()

/** The tracing of one client, producer or consumer. */
export class Tracing {
  readonly #attributes: Attributes
  readonly #capturesKeys: boolean

  /** @param attributes Set on every span. */
  constructor(attributes: Attributes, capturesKeys: boolean) {
    this.#capturesKeys = capturesKeys
    this.#attributes = attributes
  }

  /** Undefined while no SDK is registered. Read it once per call or batch, and do not keep it. */
  get tracer(): Tracer | undefined {
    const contexts = registeredContexts()
    return contexts && new Tracer(contexts, this.#attributes, this.#capturesKeys)
  }

  /** Undefined if the consumer's options disable tracing. */
  forConsumer(options: {
    readonly groupId?: string | undefined
    readonly tracing?: boolean | undefined
  }): Tracing | undefined {
    if (options.tracing === false) return undefined
    return new Tracing(
      { ...this.#attributes, 'messaging.consumer.group.name': options.groupId },
      this.#capturesKeys,
    )
  }

  /** Returns a handler that runs in the `process` span of its first argument. */
  wrap<Args extends [TracedRecord | TracedBatch, ...unknown[]]>(
    handle: (...args: Args) => unknown,
  ): (...args: Args) => unknown {
    return (...args) => this.tracer?.process(args[0], () => handle(...args)) ?? handle(...args)
  }
}

export class Tracer {
  readonly contexts: Contexts
  readonly #attributes: Attributes
  readonly #capturesKeys: boolean

  constructor(contexts: Contexts, attributes: Attributes, capturesKeys: boolean) {
    this.contexts = contexts
    this.#attributes = attributes
    this.#capturesKeys = capturesKeys
  }

  attributesOf({ partition, offset, key, value }: Partial<TracedRecord>): Attributes {
    return {
      'messaging.destination.partition.id': partition === undefined ? undefined : String(partition),
      'messaging.kafka.offset': offset === undefined ? undefined : Number(offset),
      'messaging.kafka.message.key': this.#capturesKeys ? keyText(key) : undefined,
      'messaging.kafka.message.tombstone': value === null ? true : undefined,
    }
  }

  /** Starts the span `<operation> <topic>`. Without a topic, the span is named `<operation>`. */
  startSpan(
    operation: string,
    topic: string | undefined,
    parent: TraceContext,
    options: SpanOptions,
  ): Span {
    const attributes = {
      'messaging.system': 'kafka',
      'messaging.operation.name': operation,
      'messaging.destination.name': topic,
      ...this.#attributes,
      ...options.attributes,
    }
    const name = topic === undefined ? operation : `${operation} ${topic}`
    return parent.startSpan(name, { ...options, attributes })
  }

  /**
   * Starts the span in which a record is processed. Its default parent is the record's context. The
   * active context is ignored: it is that of a loop, which outlives many unrelated records.
   */
  startProcess(record: TracedRecord, parent = this.contexts.root.extract(record.headers)): Span {
    const attributes = { 'messaging.operation.type': 'process', ...this.attributesOf(record) }
    return this.startSpan('process', record.topic, parent, {
      kind: 'CONSUMER',
      attributes,
      links: [parent],
    })
  }

  /** Calls `operation` in the `process` span of a record, or in that of a batch. */
  process<T>(input: TracedRecord | TracedBatch, operation: () => T): Promise<Awaited<T>> {
    const open = iterated.get(input)
    if (open !== undefined) return runInSpan(open, operation, { ends: false })
    if (!('records' in input)) return runInSpan(this.startProcess(input), operation)
    const span = this.startSpan('process', input.topic, this.contexts.root, {
      kind: 'CONSUMER',
      ...this.#describeBatch('process', input),
    })
    return runInSpan(span, operation)
  }

  /** Yields a record, within a `process` span that ends when the loop continues or ends. */
  *iterate<R extends TracedRecord>(record: R): Generator<R, void> {
    const span = this.startProcess(record)
    iterated.set(record, span)
    try {
      yield record
    } finally {
      iterated.delete(record)
      span.end()
    }
  }

  /** Records the moment at which a batch is passed to the application. */
  receive(batch: TracedBatch): void {
    this.startSpan('poll', batch.topic, this.contexts.active, {
      kind: 'CLIENT',
      ...this.#describeBatch('receive', batch),
    }).end()
  }

  /**
   * The context in which a record with these headers is sent. A record that belongs to another
   * trace than the `current` context stays in its own.
   */
  parentOf(headers: readonly RecordHeader[], current: TraceContext): TraceContext {
    if (headers.length === 0) return current
    const carried = current.extract(headers)
    const traceId = carried.ids?.traceId
    return traceId === undefined || traceId === current.ids?.traceId ? current : carried
  }

  /** The distinct contexts of the first records that have one. */
  #linksOf(records: TracedBatch['records']): TraceContext[] {
    const links = new Map<string, TraceContext>()
    for (const { headers } of records) {
      if (headers.length === 0) continue
      const context = this.contexts.root.extract(headers)
      const { ids } = context
      if (ids !== undefined) links.set(ids.traceId + ids.spanId, context)
      if (links.size === maxLinks) break
    }
    return [...links.values()]
  }

  #describeBatch(type: 'process' | 'receive', { partition, records }: TracedBatch) {
    const attributes = {
      'messaging.operation.type': type,
      'messaging.destination.partition.id': String(partition),
      'messaging.batch.message_count': records.length,
    }
    return { attributes, links: this.#linksOf(records) }
  }
}

/** Calls `operation` with `span` active, records its failure, and by default ends the span. */
export async function runInSpan<T>(
  span: Span,
  operation: () => T,
  { ends = true } = {},
): Promise<Awaited<T>> {
  try {
    return await span.run(operation)
  } catch (error) {
    span.fail(error)
    throw error
  } finally {
    if (ends) span.end()
  }
}

/** Undefined for a key that is long, or has no unambiguous text. */
function keyText(key: unknown): string | undefined {
  if (typeof key === 'number' || typeof key === 'bigint') return String(key)
  if (typeof key === 'string') return key.length <= maxKeyLength ? key : undefined
  if (!Buffer.isBuffer(key) || key.length > maxKeyLength || !isUtf8(key)) return undefined
  const text = key.toString()
  return /\p{Cc}/u.test(text) ? undefined : text
}
