/**
 * Carries event time through a repartition topic. The topic interleaves tasks of different speeds,
 * so if its reader went by timestamps alone, the fastest task would make the others' records late.
 *
 * Each sink of each task therefore writes a channel of its own, whose rows have two times. The
 * *time* is that of the writer's slowest input, and closes windows. The merge time is that of its
 * fastest input, and orders the record among other channels. At a commit, the writer also sends a
 * progress record to every partition. A reader that gets no data from this channel can thus still
 * advance.
 */
import { closure } from '../topology/graph.ts'
import type { TimePlan } from '../topology/time-plan.ts'
import type { InputRecord, OutputRecord } from './ports.ts'

const headerKey = 'naru.time'
/**
 * The offset at which each field of the header ends. A stored header may omit trailing fields:
 * `mergeTime` defaults to the record's timestamp, `position` to none, and `time` to `mergeTime`.
 */
const sizes = { channel: 4, mergeTime: 12, position: 20, time: 28 }
const noPosition = -1n

/** A record of a repartition topic, without the header. */
export interface StampedRecord extends InputRecord {
  readonly channel: number
  /** The `Input.time` and `Input.mergeTime` that had reached the sink. */
  readonly time: number
  readonly mergeTime: number
  /**
   * Only in a progress record: the sum of the offsets that the upstream task, and the tasks before
   * it, have processed in the application's input topics.
   */
  readonly position: bigint | undefined
}

function headerOf(channel: number, mergeTime: number, time: number, position: bigint) {
  const value = Buffer.allocUnsafe(sizes.time)
  value.writeUInt32BE(channel)
  value.writeDoubleBE(mergeTime, sizes.channel)
  value.writeBigInt64BE(position, sizes.mergeTime)
  value.writeDoubleBE(time, sizes.position)
  return { key: headerKey, value }
}

const validSizes = new Set(Object.values(sizes))
const noHeaders = Object.freeze([])

/** Returns undefined for a block, and for a row that was written without watermarks. */
export function readStamp(record: InputRecord): StampedRecord | undefined {
  const { offset, key, value, timestamp, headers } = record
  let at = headers.length - 1
  while (at >= 0 && headers[at]?.key !== headerKey) at--
  const data = at < 0 ? undefined : headers[at]?.value
  if (!data || !validSizes.has(data.length)) return undefined
  const { length } = data
  const position = length < sizes.position ? noPosition : data.readBigInt64BE(sizes.mergeTime)
  if (position !== noPosition && (key !== null || value !== null)) return undefined
  const mergeTime = length < sizes.mergeTime ? Number(timestamp) : data.readDoubleBE(sizes.channel)
  return {
    offset,
    key,
    value,
    timestamp,
    headers: headers.length === 1 ? noHeaders : headers.toSpliced(at, 1),
    channel: data.readUInt32BE(0),
    time: length < sizes.time ? mergeTime : data.readDoubleBE(sizes.position),
    mergeTime,
    position: position === noPosition ? undefined : position,
  }
}

/** Where a sink reads its progress. */
export interface SinkProgress {
  /** @param timestamp That of the record that is being written, or -1. */
  mergeTime(timestamp: number): number
  /** Undefined if no watermark reaches the sink. */
  time(): number | undefined
  /** Undefined while results of the processed input are still to come. */
  position(): bigint | undefined
}

/** The upstream end of a channel. */
export class ProgressWriter {
  readonly channel: number
  readonly #topic: string
  readonly #partitionCount: number
  readonly #progress: SinkProgress
  #published = { time: -1, mergeTime: -1, position: 0n }
  #mustRepeat = true

  constructor(topic: string, partitionCount: number, channel: number, progress: SinkProgress) {
    this.#topic = topic
    this.#partitionCount = partitionCount
    this.channel = channel
    this.#progress = progress
  }

  /** The merge time of a row that is written now. */
  mergeTimeAt(timestamp: number): number {
    return this.#progress.mergeTime(timestamp)
  }

  /** The time of such a row. Undefined if no watermark reaches the sink. */
  get time(): number | undefined {
    return this.#progress.time()
  }

  /** Makes the next `publish` write records even without progress. */
  repeat(): void {
    this.#mustRepeat = true
  }

  publish(now: number): OutputRecord[] {
    const previous = this.#published
    const mergeTime = Math.max(previous.mergeTime, this.#progress.mergeTime(-1))
    const time = Math.max(previous.time, this.#progress.time() ?? mergeTime)
    const position = this.#progress.position() ?? previous.position
    const hasAdvanced =
      time > previous.time || mergeTime > previous.mergeTime || position !== previous.position
    if (!this.#mustRepeat && !hasAdvanced) return []
    this.#published = { time, mergeTime, position }
    this.#mustRepeat = false
    const headers = [headerOf(this.channel, mergeTime, time, position)]
    return Array.from({ length: this.#partitionCount }, (_, partition) => ({
      topic: this.#topic,
      partition,
      key: null,
      value: null,
      timestamp: now,
      headers,
    }))
  }
}

/** Numbers the channels of the repartition topics: one for each task of each sink. */
export class ChannelLayout {
  readonly #writers: TimePlan['writers']
  readonly #partitionCountOf: (topic: string) => number

  constructor(plan: TimePlan | undefined, partitionCountOf = (_topic: string) => 1) {
    this.#writers = plan?.writers ?? new Map()
    this.#partitionCountOf = partitionCountOf
  }

  /** Zero unless the topic carries watermarks. */
  countOf(topic: string): number {
    const writers = this.#writers.get(topic) ?? []
    const inputs = writers.flatMap(({ topics }) => topics)
    return writers.length * Math.max(0, ...inputs.map((input) => this.#partitionCountOf(input)))
  }

  /**
   * The channels that report the time of their sources. That excludes a task whose partition those
   * sources lack. Empty if a processor before the topic sets timestamps of its own.
   */
  timedChannelsOf(topic: string): number[] {
    const writers = this.#writers.get(topic) ?? []
    if (!writers.every(({ hasWatermark }) => hasWatermark)) return []
    return Array.from({ length: this.countOf(topic) }, (_, channel) => channel).filter((channel) =>
      writers[channel % writers.length]?.topics.some(
        (input) => Math.floor(channel / writers.length) < this.#partitionCountOf(input),
      ),
    )
  }

  /** The input topics whose records reach `topic`, which may be one itself. */
  inputsBefore(topic: string): string[] {
    const feedersOf = (name: string) =>
      this.#writers.get(name)?.flatMap(({ topics }) => topics) ?? []
    return [...closure([topic], feedersOf)].filter((name) => !this.#writers.has(name))
  }

  /** Undefined unless the topic carries watermarks. */
  writerOf(topic: string, sink: string, partition: number, progress: SinkProgress) {
    const writers = this.#writers.get(topic)
    if (writers === undefined) return undefined
    const channel = partition * writers.length + writers.findIndex((it) => it.sink === sink)
    return new ProgressWriter(topic, this.#partitionCountOf(topic), channel, progress)
  }

  /**
   * Returns the position that each channel reports once nothing upstream of it has a backlog. No
   * offset exceeds its end, so the sums are equal only if all their terms are.
   */
  finalPositions(endOf: (topic: string, partition: number) => bigint) {
    const known = new Map<string, bigint[]>()
    const sum = (terms: readonly bigint[]) => terms.reduce((a, b) => a + b, 0n)
    const endOfInput = (topic: string, partition: number) => {
      if (partition >= this.#partitionCountOf(topic)) return 0n
      return this.#writers.has(topic) ? sum(positionsOf(topic)) : endOf(topic, partition)
    }
    const positionsOf = (topic: string): bigint[] => {
      const writers = this.#writers.get(topic) ?? []
      const positions =
        known.get(topic) ??
        Array.from({ length: this.countOf(topic) }, (_, channel) => {
          const partition = Math.floor(channel / writers.length)
          const inputs = writers[channel % writers.length]?.topics ?? []
          return sum(inputs.map((input) => endOfInput(input, partition)))
        })
      known.set(topic, positions)
      return positions
    }
    return positionsOf
  }
}
