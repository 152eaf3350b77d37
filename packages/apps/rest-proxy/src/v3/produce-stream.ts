/** Streaming produce: concatenated records in, one status per record out, in the same order. */
import { PassThrough } from 'node:stream'
import { SerialQueue } from '@naru/async'
import type { MemoryHolder, MemoryKind, MemoryLease, Timer } from '@naru/base'
import { stringifyJson } from '@naru/serdes'
import { HttpError, type HttpRequest, Type } from '@naru/service-kit'
import { type ProxyContext, stages } from '../context.ts'
import { type JsonDocument, JsonSplitter, parseDocument } from '../http/json-splitter.ts'
import { MeteredResponse } from '../http/metered-response.ts'
import { acts, bodyParser, int32 } from '../http/shapes.ts'
import { idempotencyHeader, keyedRequestOf } from '../produce/key-claims.ts'
import type { RecordWriter, RecordWriters, WrittenRecord } from '../produce/record-writer.ts'
import { failureOf, prepareRecord, receiptShape, recordShape } from './produce-record.ts'
import { clusterRoute, paramsOf } from './resources.ts'

const route = `${clusterRoute}/topics/:topic_name/records`
const schema = {
  summary: 'Produce one record, or a stream of concatenated records',
  params: paramsOf(route),
  headers: idempotencyHeader,
  body: recordShape,
  response: { 200: Type.Object({ error_code: int32, ...receiptShape.properties }) },
}
const parseRecord = bodyParser(recordShape, 400)
/** Reading pauses while the records that await their status take more memory than this. */
const maxInFlightBytes = 4 << 20
/** An incomplete record beyond this size reserves memory for the largest possible one. */
const smallRecordBytes = 64 << 10
/** The statuses of about 40,000 records. */
const maxWithheldBytes = 8 << 20

export function addStreamingRoute(context: ProxyContext, writers: RecordWriters): void {
  const { app } = context
  app.removeAllContentTypeParsers()
  // The handler reads and validates the body itself. `{}` is a placeholder for the route's schema.
  app.addContentTypeParser(['application/json', 'application/x-ndjson'], async () => ({}))
  const config = { ...acts('write', 'topic', 'topic_name'), isStreaming: true, isLongLived: true }
  app.post(route, { config, schema }, async (request, reply) => {
    const writer = writers.of(request)
    const { name: topic } = await writer.topic(request.params.topic_name, [])
    using response = new MeteredResponse(context, reply)
    response.begin('application/json')
    await new ProduceStream({ context, writer, topic, request, response }).run()
  })
}

interface StreamPorts {
  readonly context: ProxyContext
  readonly writer: RecordWriter
  readonly topic: string
  readonly request: HttpRequest
  readonly response: MeteredResponse
}

class ProduceStream implements MemoryHolder<MemoryKind> {
  transferredBytes = 0
  readonly #ports: StreamPorts
  /** Sends the statuses in the order of their records. */
  readonly #reports = new SerialQueue()
  #inFlightBytes = 0
  #recordCount = 0
  #reservation: MemoryLease | undefined
  #isAwaitingInput = false
  #stallTimer: Timer | undefined
  /**
   * Statuses that are held back until the request ends, or undefined once they are sent at once.
   * nginx stops forwarding a request body when the response begins. Holding back is safe if the
   * sender has declared a Content-Length, as nginx does, because it needs no status to finish its
   * body.
   */
  #withheld: string[] | undefined
  readonly #withheldMemory: MemoryLease
  readonly #hasDeclaredLength: boolean

  constructor(ports: StreamPorts) {
    this.#ports = ports
    this.#hasDeclaredLength = ports.request.headers['content-length'] !== undefined
    this.#withheld = this.#hasDeclaredLength ? [] : undefined
    this.#withheldMemory = ports.context.memory.charge(stages.sending, 0)
  }

  async run(): Promise<void> {
    const { context, request, response } = this.#ports
    const unwatch = context.memory.watch(this)
    // Ending the iteration destroys only this stream, so the remaining statuses can be sent.
    const body = request.raw.pipe(new PassThrough({ signal: response.signal }))
    try {
      await this.#read(body)
    } catch (error) {
      if (!response.signal.aborted) this.#report(failureOf(context, error))
      request.raw.unpipe(body).resume()
    }
    this.#releaseReservation()
    this.#stallTimer?.cancel()
    await this.#reports.drain()
    await this.#sendWithheld()
    unwatch()
  }

  heldBytes(kind: MemoryKind): number {
    if (kind === stages.sending) return this.#withheldMemory.bytes
    const isWriting = this.#ports.response.unsentBytes > 0
    if (kind === stages.writing) return isWriting ? this.#inFlightBytes : 0
    const isHeld = kind === stages.receiving && (isWriting || this.#isAwaitingInput)
    return isHeld ? (this.#reservation?.bytes ?? 0) : 0
  }

  evict(): void {
    this.#ports.response.evict()
  }

  async #read(body: PassThrough): Promise<void> {
    const { memory, config } = this.#ports.context
    const { signal } = this.#ports.response
    const { principal } = this.#ports.request.caller
    const maxBytes = config['max.request.bytes']
    const splitter = new JsonSplitter(maxBytes)
    for await (const chunk of body) {
      this.#isAwaitingInput = false
      this.#stallTimer?.cancel()
      this.transferredBytes += chunk.length
      for (const document of splitter.push(chunk)) {
        const lease = await memory.acquire(stages.writing, document.footprint, signal, principal)
        if (lease === undefined) throw signal.reason
        this.#releaseReservation()
        await this.#submit(document, lease)
        if (this.#inFlightBytes > maxInFlightBytes) await this.#reports.drain()
      }
      // Reserves the maximum at once. Streams that reserved piece by piece could deadlock, each
      // holding half a record and waiting for more memory.
      if (splitter.bufferedBytes > smallRecordBytes)
        this.#reservation ??= await memory.acquire(stages.receiving, maxBytes, signal, principal)
      this.#isAwaitingInput = true
      if (this.#hasDeclaredLength) this.#failIfStalled(body)
    }
    splitter.end()
  }

  /**
   * Reports a stalled body before the idle timeout closes the connection, which a reverse proxy may
   * present to the client as a complete response.
   */
  #failIfStalled(body: PassThrough): void {
    const { clock, config } = this.#ports.context
    this.#stallTimer = clock.setTimer(config['idle.timeout.ms'] / 2, () => {
      const message = `The request body stopped arriving after ${this.#recordCount} records; send the others in a new request`
      body.destroy(new HttpError(408, message))
    })
  }

  async #submit(document: JsonDocument, lease: MemoryLease): Promise<void> {
    const { context, writer, topic, request } = this.#ports
    const index = this.#recordCount++
    try {
      const input = parseRecord(parseDocument(document))
      const record = await prepareRecord(writer.context, topic, input, (bytes) =>
        lease.resize(lease.bytes + bytes),
      )
      const keyed = keyedRequestOf(request, topic, input, index)
      const [acknowledgement] = await writer.submit(topic, [record], keyed)
      const status = (acknowledgement as Promise<WrittenRecord>).then(
        (written) => ({ error_code: 200, ...record.receipt(written) }),
        (error: unknown) => failureOf(context, error),
      )
      this.#report(status, lease)
    } catch (error) {
      this.#report(failureOf(context, error), lease)
    }
  }

  #report(status: object | Promise<object>, lease?: MemoryLease): void {
    const bytes = lease?.bytes ?? 0
    this.#inFlightBytes += bytes
    void this.#reports.run(async () => {
      await this.#send(`${stringifyJson(await status)}\r\n`)
      this.#inFlightBytes -= bytes
      this.transferredBytes += bytes
      lease?.release()
    })
  }

  async #send(line: string): Promise<void> {
    const { context, request, response } = this.#ports
    if (this.#withheld === undefined) return response.write(line)
    this.#withheld.push(line)
    const bytes = this.#withheldMemory.bytes + line.length
    this.#withheldMemory.resize(bytes)
    const isFull = bytes >= maxWithheldBytes || context.memory.available(stages.sending) === 0
    if (isFull || request.raw.complete) await this.#sendWithheld()
  }

  async #sendWithheld(): Promise<void> {
    const text = this.#withheld?.join('')
    this.#withheld = undefined
    this.#withheldMemory.release()
    if (text) await this.#ports.response.write(text)
  }

  #releaseReservation(): void {
    this.#reservation?.release()
    this.#reservation = undefined
  }
}
