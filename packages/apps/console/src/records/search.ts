/** Reads a range of a topic, or follows it, and keeps the records that match a filter. */
import { type Clock, max, min, sleep, TimeSlicer } from '@naru/base'
import type { BatchRecord, Position, ReadBudget } from '@naru/client'
import { type Caller, HttpError, type Static, Type } from '@naru/service-kit'
import type { RecordsFrame, TopicRecord } from '../api-types.ts'
import { type PayloadDecoder, payloadFormats, truncate } from './payloads.ts'

export const offsetShape = Type.String({ pattern: '^\\d{1,18}$' })
const formatShape = Type.Optional(Type.Union(payloadFormats.map((name) => Type.Literal(name))))
export const formatsShape = Type.Object({ keyFormat: formatShape, valueFormat: formatShape })

export const searchShape = Type.Object({
  ...formatsShape.properties,
  from: Type.Union([
    Type.Literal('newest'),
    Type.Literal('oldest'),
    Type.Object({ timestampMs: Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }) }),
    Type.Object({ offset: offsetShape }),
    Type.Object({ position: Type.Record(Type.String(), offsetShape) }),
  ]),
  partition: Type.Optional(Type.Integer({ minimum: 0 })),
  /** Matches the key, the value or a header, ignoring case. */
  filter: Type.Optional(Type.String({ maxLength: 1000 })),
  follow: Type.Optional(Type.Boolean()),
  /** Ends the search after this many matches. */
  limit: Type.Optional(Type.Integer({ minimum: 1 })),
})
type Search = Static<typeof searchShape>

/** With a budget, a reader holds about one batch per broker. */
export const readOptions = {
  isolationLevel: 'read_committed',
  fetchMaxBytes: 1 << 20,
} as const

const previewLength = 300
const frameIntervalMs = 100
/** With the interval, this limits a stream to what a browser can display. */
const maxFrameRecords = 500
/** How far before the end of the topic `newest` starts. */
const backlog = { unfiltered: 200, filtered: 20_000 }

interface Reader {
  readonly caller: Caller
  readonly decoder: PayloadDecoder
  readonly budget: ReadBudget
  readonly clock: Clock
  readonly signal: AbortSignal
}

export async function* searchRecords(
  topic: string,
  search: Search,
  { caller: { client }, decoder, budget, clock, signal }: Reader,
): AsyncGenerator<RecordsFrame> {
  const { follow = false, limit = Infinity } = search
  const { starts, ends } = await rangeOf(client, topic, search)
  const partitions = [...starts.keys()].map((partition) => ({ topic, partition }))
  await using consumer = client.partitionConsumer({
    ...readOptions,
    budget,
    autoOffsetReset: 'earliest',
  })
  await consumer.assign(
    partitions.map((entry) => ({ ...entry, offset: starts.get(entry.partition) })),
  )
  const remainingOf = (entry: (typeof partitions)[number]) => {
    const end = (follow ? consumer.endOffset(entry) : undefined) ?? ends.get(entry.partition) ?? 0n
    return Math.max(0, Number(end - consumer.position(entry)))
  }
  const frameOf = (records: TopicRecord[], scanned: number): RecordsFrame => ({
    records,
    scanned,
    position: Object.fromEntries(
      partitions.map((entry) => [entry.partition, String(consumer.position(entry))]),
    ),
    remaining: partitions.reduce((total, entry) => total + remainingOf(entry), 0),
  })
  let matches = 0
  /** Thrown after the last frame, so that the records before an unreadable batch are shown. */
  let failure: unknown
  const poll = (maxRecords: number) =>
    consumer.poll({ maxRecords, timeoutMs: frameIntervalMs, signal }).catch((error: unknown) => {
      failure = error
      return []
    })
  const isDone = () =>
    signal.aborted ||
    failure !== undefined ||
    matches >= limit ||
    (!follow && partitions.every((entry) => remainingOf(entry) === 0))
  const slicer = new TimeSlicer(clock)
  yield frameOf([], 0)
  while (!isDone()) {
    const records: TopicRecord[] = []
    let scanned = 0
    const deadlineMs = clock.monotonic() + frameIntervalMs
    while (!isDone() && records.length < maxFrameRecords && clock.monotonic() < deadlineMs) {
      const maxRecords = Math.min(maxFrameRecords - records.length, limit - matches)
      for (const batch of await poll(maxRecords)) {
        for (const record of batch.records) {
          if (slicer.shouldYield()) await slicer.yield()
          const match = await previewOf(batch.partition, record, search, decoder)
          if (match === undefined) continue
          records.push(match)
          matches++
        }
        scanned += batch.records.length
      }
    }
    if (scanned > 0 || isDone()) yield frameOf(records, scanned)
    await sleep(clock, Math.max(0, deadlineMs - clock.monotonic()), signal)
  }
  if (failure !== undefined) throw failure
}

/** Returns undefined if the record does not match the filter. */
async function previewOf(
  partition: number,
  record: BatchRecord,
  { keyFormat = 'auto', valueFormat = 'auto', filter = '' }: Search,
  decoder: PayloadDecoder,
): Promise<TopicRecord | undefined> {
  const key = await decoder.decode(record.key, keyFormat)
  const value = await decoder.decode(record.value, valueFormat)
  if (filter !== '') {
    const texts = [
      key?.text,
      value?.text,
      ...record.headers.map((header) => `${header.key}=${header.value}`),
    ]
    if (!texts.some((text) => text?.toLowerCase().includes(filter.toLowerCase()))) return undefined
  }
  return {
    partition,
    offset: String(record.offset),
    timestampMs: Number(record.timestamp),
    key: truncate(key, previewLength),
    value: truncate(value, previewLength),
  }
}

/** The offsets at which the search starts and, unless it follows the topic, ends. */
async function rangeOf(
  client: Caller['client'],
  topic: string,
  { from, partition, filter }: Search,
) {
  const all = (await client.admin.describeTopic(topic)).partitions.map((entry) => entry.partition)
  if (partition !== undefined && !all.includes(partition))
    throw new HttpError(404, `Topic ${topic} has no partition ${partition}`)
  const partitions = partition === undefined ? all : [partition]
  const resolve = (position: Position) =>
    client.offsets(topic, position, partitions, readOptions.isolationLevel)
  const [earliest, ends] = await Promise.all([resolve('earliest'), resolve('latest')])
  const isTime = typeof from === 'object' && 'timestampMs' in from
  const byTime = isTime ? await resolve({ timestamp: BigInt(from.timestampMs) }) : earliest
  const perPartition = Math.ceil(backlog[filter ? 'filtered' : 'unfiltered'] / partitions.length)
  const requested = (id: number, end: bigint) => {
    if (from === 'newest') return end - BigInt(perPartition)
    if (typeof from === 'object' && 'offset' in from) return min(BigInt(from.offset), end)
    if (typeof from === 'object' && 'position' in from) return BigInt(from.position[id] ?? 0)
    return byTime.get(id) ?? end
  }
  const starts = new Map(
    [...ends].map(([id, end]) => [id, max(requested(id, end), earliest.get(id) ?? 0n)]),
  )
  return { starts, ends }
}
