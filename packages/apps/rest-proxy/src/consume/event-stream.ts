/** A topic as Server-Sent Events. The proxy keeps no state between connections. */
import { type MemoryHolder, type MemoryKind, sleep } from '@naru/base'
import { GapError, NaruError } from '@naru/client'
import { batchApi, isReadOutage, type TopicReader } from '@naru/client/internal'
import { addGauge, CallerLimit, HttpError, Type } from '@naru/service-kit'
import { type CallerContext, forCaller, type ProxyContext, stages } from '../context.ts'
import { codes, errorBody, toProxyError } from '../errors.ts'
import { type Format, formats, schemaTypes } from '../formats.ts'
import { MeteredResponse } from '../http/metered-response.ts'
import { acts, int32, listOf, name, oneOf, toTimestamp } from '../http/shapes.ts'
import { renderGap, renderOpenTransaction } from './notices.ts'
import { fetchMaxBytes, memoryBackoffMs } from './record-reader.ts'
import { renderRecord } from './render.ts'
import { SheddingBudget } from './shedding-budget.ts'

/** An event ends with the record that reaches this size. */
const targetEventBytes = 64 << 10
/** Keeps an event id within Node's limit of 16 KiB for request headers. */
const maxPartitions = 512
/** How long an unavailable partition can delay the resumption of the others. */
const previewTimeoutMs = 5_000
const positionFields = 'event: position\ndata: {}'

const schema = {
  summary: 'Stream records as Server-Sent Events',
  produces: ['text/event-stream'],
  params: Type.Object({ topic: name }),
  headers: Type.Object({ 'last-event-id': Type.Optional(Type.String()) }),
  querystring: Type.Partial(
    Type.Object({
      format: oneOf(formats),
      from: Type.String({ examples: ['earliest', 'latest', '2026-01-01T00:00:00Z'] }),
      partition: listOf(int32),
      limit: int32,
      on_gap: oneOf(['fail', 'continue']),
      last_event_id: Type.String(),
    }),
  ),
}

export function addEventStream(context: ProxyContext): void {
  const { app, config } = context
  const streams = new CallerLimit(config, 'max.streams', 'event streams')
  addGauge(context.metrics, 'naru_rest_streams', 'Open event streams.', () => streams.used)
  const route = { config: { ...acts('read', 'topic', 'topic'), isLongLived: true }, schema }
  app.get('/topics/:topic/events', route, async (request, reply) => {
    const { params, query, headers, caller } = request
    const { format = 'binary', from = 'latest', limit = Infinity } = query
    const cursor = headers['last-event-id'] || query.last_event_id || ''
    using response = new MeteredResponse(context, reply)
    try {
      await caller.requireTopics('READ', [params.topic])
      using _slot = streams.acquire(caller)
      if (schemaTypes[format] !== undefined) context.schemas.requireRegistry()
      using budget = new SheddingBudget(context.memory)
      const isNamed = from === 'earliest' || from === 'latest'
      using reader = await caller.client[batchApi].topicReader({
        topic: params.topic,
        partitions: query.partition,
        maxPartitions,
        cursor,
        from: isNamed ? from : { timestamp: toTimestamp('from', from) },
        isolationLevel: config['consumer.isolation.level'],
        signal: response.signal,
        fetchMaxBytes,
        budget,
      })
      const continuesAtGaps = query.on_gap === 'continue'
      using stream = new EventStream(forCaller(context, request), {
        reader,
        budget,
        format,
        continuesAtGaps,
      })
      if (cursor !== '') await stream.requireResumable()
      await stream.sendTo(response, limit)
    } catch (cause) {
      const error = toStreamError(cause)
      const body = failureBody(error, cause)
      if (!response.hasBegun && cause instanceof GapError) {
        await reply.code(error.statusCode).type('application/json').send(body)
        return
      }
      const isReconnecting = headers['last-event-id'] !== undefined
      if (!response.hasBegun && !(isReconnecting && isReadOutage(cause))) throw error
      if (response.hasBegun && error.statusCode >= 500)
        context.logger.error('stream-failed', { topic: params.topic, err: error })
      // An EventSource gives up at an error status, but reconnects when a stream ends.
      response.begin('text/event-stream')
      await response.write(`event: failure\ndata: ${body}\n\n`)
    }
  })
}

interface Source {
  readonly reader: TopicReader
  readonly budget: SheddingBudget
  readonly format: Format
  readonly continuesAtGaps: boolean
}

class EventStream implements MemoryHolder<MemoryKind>, Disposable {
  transferredBytes = 0
  readonly #context: CallerContext
  readonly #source: Source
  readonly #unwatch: () => void
  #isWriting = false

  constructor(context: CallerContext, source: Source) {
    this.#context = context
    this.#source = source
    this.#unwatch = context.memory.watch(this)
  }

  /**
   * Rejects if the next record of any partition is lost or unreadable. Only an error status stops
   * an EventSource: after status 200 it would reconnect and fail at the same record forever.
   */
  async requireResumable(): Promise<void> {
    const { reader, format } = this.#source
    try {
      for await (const {
        cursor,
        records: [first],
      } of reader.preview(previewTimeoutMs))
        if (first) await renderRecord(cursor, first, format, this.#context.schemas)
    } catch (error) {
      if (this.#maySkip(error)) return
      // The error of a schema registry that is busy or down says nothing about the record.
      const isRegistryBusy =
        !NaruError.is(error) && [429, 503].includes(toProxyError(error).statusCode)
      if (!isTemporary(error) && !isRegistryBusy) throw error
    }
  }

  async sendTo(response: MeteredResponse, limit: number): Promise<void> {
    const { clock, config } = this.#context
    const { reader } = this.#source
    let sentId = ''
    let heartbeatMs = 0
    const send = async (fields: string) => {
      sentId = reader.cursor
      this.#isWriting = true
      await response.write(`id: ${sentId}\n${fields}\n\n`)
      this.#isWriting = false
      this.transferredBytes += fields.length
      heartbeatMs = clock.monotonic() + config['stream.heartbeat.ms']
    }
    response.begin('text/event-stream')
    // Without this id, a client that reconnects before the first record would skip ahead.
    await send(positionFields)
    for (let remaining = limit; remaining > 0 && !response.signal.aborted;) {
      const { records, error } = await this.#read(remaining, heartbeatMs - clock.monotonic())
      remaining -= records.length
      if (error !== undefined && !this.#maySkip(error)) this.#dropReadAhead()
      if (records.length > 0) await send(`data: [${records}]`)
      else if (clock.monotonic() >= heartbeatMs || reader.cursor !== sentId)
        await send(positionFields)
      const open = reader.takeOpenTransactions().map(renderOpenTransaction)
      if (open.length > 0) await send(`event: open_transaction\ndata: [${open}]`)
      if (this.#maySkip(error))
        await send(`event: gap\ndata: [${(await reader.skip(error)).map(renderGap)}]`)
      else if (isTemporary(error)) await sleep(clock, memoryBackoffMs, response.signal)
      else if (error !== undefined) throw error
    }
  }

  heldBytes(kind: MemoryKind): number {
    return this.#isWriting ? this.#source.budget.heldBytes(kind) : 0
  }

  /** The stream stays open, and may be evicted again. */
  evict(): void {
    if (this.#isWriting) this.#dropReadAhead()
    this.#context.memory.watch(this)
  }

  [Symbol.dispose](): void {
    this.#unwatch()
  }

  /** Renders the records of one event. Those that precede an error are returned with it. */
  async #read(
    maxRecords: number,
    timeoutMs: number,
  ): Promise<{ records: string[]; error?: unknown }> {
    const { memory, schemas, slicer } = this.#context
    const { reader, format } = this.#source
    const records: string[] = []
    using rendered = memory.charge(stages.sending, 0)
    const isFull = () => records.length >= maxRecords || rendered.bytes >= targetEventBytes
    try {
      while (!isFull()) {
        const before = records.length
        const pending = await reader.peek(before > 0 ? 0 : timeoutMs)
        if (pending === undefined) break
        try {
          for (const record of pending.records) {
            if (slicer.shouldYield()) await slicer.yield()
            const json = await renderRecord(pending.cursor, record, format, schemas)
            rendered.resize(rendered.bytes + Buffer.byteLength(json))
            records.push(json)
            if (isFull()) break
          }
        } finally {
          reader.advance(pending, pending.records.slice(0, records.length - before))
        }
      }
      return { records }
    } catch (error) {
      return { records, error }
    }
  }

  #maySkip(error: unknown): error is GapError {
    return error instanceof GapError && this.#source.continuesAtGaps
  }

  #dropReadAhead(): void {
    this.#source.reader.dropReadAhead()
    this.#source.budget.releaseDecoded()
  }
}

/** An open stream outlives these errors: it keeps its position, and goes on sending heartbeats. */
function isTemporary(error: unknown): boolean {
  return isReadOutage(error) || NaruError.is(error, 'NARU_OVERLOADED')
}

function failureBody(error: HttpError, cause: unknown): string {
  const json = JSON.stringify(errorBody(error))
  return cause instanceof GapError ? `${json.slice(0, -1)},"gap":${renderGap(cause)}}` : json
}

function toStreamError(cause: unknown): HttpError {
  const error = toProxyError(cause)
  const kafka = NaruError.is(cause) ? cause.kafka : undefined
  if (error.errorCode === codes.topicNotFound && kafka?.details.metadata?.['partition'])
    return new HttpError(codes.partitionNotFound, error.message)
  return error
}
