/** Reads a range of a topic, or follows it, and keeps the records that match a filter. */
import { type Clock, sleep, TimeSlicer } from '@naru/base'
import type { BatchRecord, GapError } from '@naru/client'
import type { ReadBudget } from '@naru/client/internal'
import type { Caller } from '@naru/service-kit'
import type { RecordsFrame, TopicRecord } from '../api-types.ts'
import { type Decoded, RecordMatcher } from './matcher.ts'
import { type PayloadDecoder, truncate } from './payloads.ts'
import type { Search } from './search-request.ts'
import { SearchedPartitions } from './searched-partitions.ts'

/** With a budget, a reader holds about one batch per broker. */
export const readOptions = { fetchMaxBytes: 1 << 20 }

const previewLength = 300
const frameIntervalMs = 100
/** With the interval, this limits a stream to what a browser can display. */
const maxFrameRecords = 500

export interface Reader {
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
  const matcher = new RecordMatcher(topic, search, decoder)
  const gaps: string[] = []
  const onGap = ({ message }: GapError) => void gaps.push(message)
  await using consumer = client.partitionConsumer({ ...readOptions, budget, onGap })
  const partitions = new SearchedPartitions({ client, consumer, topic, search })
  await partitions.assignAvailable()
  if (follow) void partitions.assignOnRecovery(clock, signal)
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
    (!follow && partitions.remaining === 0)
  const slicer = new TimeSlicer(clock)
  let progress = partitions.progress()
  yield { records: [], scanned: 0, undecoded: 0, gaps: [], ...progress }
  while (!isDone()) {
    const records: TopicRecord[] = []
    let scanned = 0
    const undecodedBefore = matcher.undecoded
    const deadlineMs = clock.monotonic() + frameIntervalMs
    while (!isDone() && records.length < maxFrameRecords && clock.monotonic() < deadlineMs) {
      const maxRecords = Math.min(maxFrameRecords - records.length, limit - matches)
      for (const batch of await poll(maxRecords)) {
        for (const record of batch.records) {
          if (slicer.shouldYield()) await slicer.yield()
          const match = await matcher.match(batch.partition, record)
          if (match === undefined) continue
          records.push(previewOf(batch.partition, record, match))
          matches++
        }
        scanned += batch.records.length
      }
    }
    const hasRecovered = partitions.unavailable.length < progress.unavailable.length
    if (scanned > 0 || gaps.length > 0 || hasRecovered || isDone()) {
      progress = partitions.progress()
      const undecoded = matcher.undecoded - undecodedBefore
      yield { records, scanned, undecoded, gaps: gaps.splice(0), ...progress }
    }
    await sleep(clock, Math.max(0, deadlineMs - clock.monotonic()), signal)
  }
  if (failure !== undefined) throw failure
}

function previewOf(partition: number, record: BatchRecord, { key, value }: Decoded): TopicRecord {
  return {
    partition,
    offset: String(record.offset),
    timestampMs: Number(record.timestamp),
    key: truncate(key, previewLength),
    value: truncate(value, previewLength),
  }
}
