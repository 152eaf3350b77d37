/** `Tail`: streams the records of a topic without a consumer group. */

import type { Clock, TimeSlicer } from '@naru/base'
import { type Client, GapError } from '@naru/client'
import {
  batchApi,
  isReadOutage,
  type TopicReader,
  type TopicReaderOptions,
  unwrapRuns,
  wrapRun,
} from '@naru/client/internal'
import { isError, kafkaErrors, type Result } from '@naru/model'
import type { TailRequest } from '@naru/proto/v1'
import { invalidField } from '../calls/rejection.ts'
import type { CursorUpdate, TailResponse } from './codec-types.ts'
import {
  type Encoding,
  encodeRuns,
  messageBytes,
  parseEncoding,
  takeRuns,
} from './encoded-records.ts'
import { gapMessage, openTransactionMessage } from './notice-messages.ts'
import { parseIsolation, parsePosition } from './position.ts'
import { recordFields } from './record-codecs.ts'

type Messages = AsyncGenerator<Result<TailResponse>, void>
type TailOptions = Pick<TopicReaderOptions, 'signal' | 'fetchMaxBytes' | 'budget' | 'syncMetadata'>

interface TailPorts {
  readonly client: Client
  readonly clock: Clock
  readonly slicer: TimeSlicer
}

const firstKeepaliveMs = 1_000
/** Leaves a margin within the three seconds that the API promises. */
const keepaliveMs = 2_500

/** Repeats the last cursor whenever reading is silent, be it for a lookup, memory or records. */
export async function* tail(
  ports: TailPorts,
  request: TailRequest,
  options: TailOptions,
): Messages {
  const { clock } = ports
  const messages = read(ports, request, options)
  let { cursor } = request
  let wake = () => {}
  let isSettled = false
  // One listener per message: racing a promise again and again would leak on an idle stream.
  const onSettled = () => {
    isSettled = true
    wake()
  }
  try {
    for (let delayMs = firstKeepaliveMs; ; delayMs = keepaliveMs) {
      isSettled = false
      const pending = messages.next()
      pending.then(onSettled, onSettled)
      for (; !isSettled; delayMs = keepaliveMs) {
        const timer = clock.setTimer(delayMs, () => wake())
        await new Promise<void>((resolve) => {
          wake = resolve
        })
        timer.cancel()
        if (!isSettled) yield { cursor: request.incrementalCursor ? '' : cursor, cursorUpdates: [] }
      }
      const next = await pending
      if (next.done) return
      if (!isError(next.value)) cursor = next.value.cursor
      yield next.value
    }
  } finally {
    await messages.return()
  }
}

async function* read(
  { client, slicer }: TailPorts,
  request: TailRequest,
  options: TailOptions,
): Messages {
  const { topic, cursor, untilEnd } = request
  if (topic === '') return yield invalidField('topic', 'A topic name is required in field "topic"')
  if (Number(request.limit) < 0)
    return yield invalidField('limit', `limit must be >= 0, got ${request.limit}`)
  const from = parsePosition(request.position, 'position')
  if (isError(from)) return yield from
  const isolationLevel = parseIsolation(request.isolationLevel)
  if (isError(isolationLevel)) return yield isolationLevel
  const encoding = parseEncoding(request.recordFormat, recordFields.tail)
  if (isError(encoding)) return yield encoding
  const partitions = request.partitions.length > 0 ? request.partitions : undefined
  const selection = { topic, partitions, cursor, from, untilEnd, isolationLevel }
  try {
    using reader = await client[batchApi].topicReader({ ...options, ...selection, asRuns: true })
    yield* messagesOf(reader, request, { signal: options.signal, encoding, slicer })
  } catch (error) {
    if (!isReadOutage(error)) throw error
    // If this broker is cut off from the leaders, the caller must resume at another one.
    yield kafkaErrors.BROKER_NOT_AVAILABLE.withMessage(error.message)
  }
}

interface Output {
  readonly signal: AbortSignal
  readonly encoding: Encoding
  readonly slicer: TimeSlicer
}

async function* messagesOf(reader: TopicReader, request: TailRequest, output: Output): Messages {
  let remaining = Number(request.limit) || Infinity

  // A generator of its own, so that its variables keep no fetch alive while the stream is idle.
  async function* nextMessages(): Messages {
    const pending = await reader.peek().catch((error: unknown) => {
      if (error instanceof GapError && request.continueAtGaps) return error
      throw error
    })
    yield* openTransactionsOf(reader, request)
    if (pending instanceof GapError) {
      const gaps = (await reader.skip(pending)).map(gapMessage)
      return yield { gaps, ...positionOf(reader, request) }
    }
    if (pending === undefined) {
      const updates = reader.takeCursorUpdates()
      if (updates?.length !== 0) yield cursorFields(reader, request, updates)
      return
    }
    const { topic, partition, offset } = pending.cursor
    const rest = unwrapRuns(pending.records, offset)
    while (rest.length > 0 && remaining > 0) {
      const limits = { maxRecords: remaining, maxBytes: messageBytes, allowsOversized: true }
      const runs = takeRuns(rest, limits)
      const records = await encodeRuns(runs, output.encoding, output.slicer)
      reader.advance(pending, runs.map(wrapRun))
      remaining -= records.offsetDeltas.length
      yield { batch: { topic, partition, ...records.slice() }, ...positionOf(reader, request) }
    }
  }

  yield positionOf(reader, request)
  while (!output.signal.aborted && !reader.isAtEnd && remaining > 0) yield* nextMessages()
  if (remaining > 0) yield* openTransactionsOf(reader, request)
}

function openTransactionsOf(reader: TopicReader, request: TailRequest): TailResponse[] {
  const openTransactions = reader.takeOpenTransactions().map(openTransactionMessage)
  return openTransactions.length > 0 ? [{ openTransactions, ...positionOf(reader, request) }] : []
}

/** The cursor fields of the next message, which must be sent. */
function positionOf(reader: TopicReader, request: TailRequest): TailResponse {
  return cursorFields(reader, request, reader.takeCursorUpdates())
}

function cursorFields(
  reader: TopicReader,
  { incrementalCursor }: TailRequest,
  cursorUpdates: CursorUpdate[] | undefined,
): TailResponse {
  if (incrementalCursor && cursorUpdates !== undefined) return { cursor: '', cursorUpdates }
  return { cursor: reader.cursor, cursorUpdates: [] }
}
