/**
 * Reads one partition of a repartition topic in the order of event time.
 *
 * The partition interleaves one channel for each upstream task (progress.ts). Records are sorted
 * into a buffer per channel, and the earliest goes first. A channel that is far ahead stops
 * buffering, and the consumer later seeks back for it. Records are thus taken out of offset order.
 * The task commits the lowest offset of any channel, and stores each channel's lead in the
 * metadata: the records by which it is ahead, and the rows that it has taken of the next block.
 */
import { max, min } from '@naru/base'
import { Channel, type ChannelRecord, type Place } from './channel.ts'
import { decoded } from './fetched-records.ts'
import type { FutureLimit } from './future-limit.ts'
import type { Idleness } from './idleness.ts'
import { type Head, type Input, type InputState, maxBufferedRecords, mustWaitFor } from './input.ts'
import type { InputQueue } from './input-queue.ts'
import type { FetchProgress, InputRecord } from './ports.ts'
import { type Block, blockOf } from './row-block.ts'
import { type SingleRecord, singleRecordOf } from './single-record.ts'
import type { Step } from './step-runner.ts'

/** The estimated heap cost of a buffered record, without its key and value. */
const recordOverheadBytes = 256

/** The fetched records of one channel. */
type Share = (Block | SingleRecord)[]

export interface RepartitionOptions {
  readonly topic: string
  /** Zero if the topic carries no watermarks. */
  readonly channelCount: number
  /** The channels whose lowest time is the partition's time. If empty, taken records advance it. */
  readonly timedChannels: readonly number[]
  /** How much of the log the buffered records of one channel may span. */
  readonly windowBytes: number
  readonly idleness: Idleness
  readonly limit: FutureLimit
  createQueue(): InputQueue<ChannelRecord>
}

export class RepartitionInput implements Input {
  readonly topic: string
  time = -1
  partitionTime = -1
  mergeTime = -1
  readonly #options: RepartitionOptions
  /** Holds the records without a stamp, and those of unknown channels. */
  readonly #plain: Channel
  readonly #stamped: Channel[] = []
  /** `#plain`, then `#stamped`. */
  readonly #channels: Channel[] = []
  /** The consumer's progress. */
  #progress: FetchProgress | undefined
  #bytesRead = 0
  /** After a seek, at least `windowBytes` are read before the next, so that seeks are rare. */
  #readUntilBytes = 0
  /** The channel of the next record. */
  #next: Channel | undefined
  #isInLogOrder = false
  /** Whether the merge waits for a channel that only further reading can fill. */
  #isStarved = false

  constructor(options: RepartitionOptions) {
    this.topic = options.topic
    this.#options = options
    this.#plain = new Channel(-1, options.createQueue(), options.idleness, options.limit)
    this.#channels.push(this.#plain)
    this.#addChannels(options.channelCount)
  }

  get size(): number {
    return this.#channels.reduce((size, { queue }) => size + queue.size, 0)
  }

  get nextOffset(): bigint | undefined {
    return this.#progress && this.#channels.map(offsetOf).reduce((a, b) => min(a, b))
  }

  get position(): bigint {
    return this.#stamped.reduce((sum, { position }) => sum + position, 0n)
  }

  /** How far each channel is beyond the committed offset. */
  get metadata(): string {
    const base = this.nextOffset ?? 0n
    const leads = this.#channels.map(({ place: { offset, index } }) =>
      [offset - base, ...(index === 0 ? [] : [index])].map((part) => part.toString(36)).join('.'),
    )
    return leads.every((lead) => lead === '0') ? '' : ` channels=${leads.join()}`
  }

  restore(offset: bigint, partitionTime: number, metadata: string): void {
    const places = channelPlacesOf(offset, metadata)
    this.#addChannels(places.length - 1)
    for (const [index, channel] of this.#channels.entries()) {
      // A channel without a stored lead is new. Its records have gone to `#plain` so far, so it
      // continues at the offset of that channel.
      channel.restore(places[index] ?? (places[0] as Place))
      channel.queue.partitionTime = partitionTime
    }
    this.partitionTime = partitionTime
    this.#progress = { nextOffset: offset, isCaughtUp: false }
  }

  add(fetched: readonly InputRecord[], progress: FetchProgress, now: number): void {
    const records = [...decoded(fetched)]
    const start = records[0]?.offset ?? progress.nextOffset
    let from = this.#progress?.nextOffset
    if (from === undefined || start < from) {
      // This is the first fetch, or the consumer was reset because the log was truncated.
      for (const channel of this.#channels) channel.reset(start)
      from = start
    }
    this.#progress = progress
    if (progress.isCaughtUp) this.#readUntilBytes = 0
    if (progress.nextOffset === from) return
    if (records.length > 0) this.#plain.idleDetector.reset()
    const batch = { fetchedAt: now, bytesBefore: this.#bytesRead }
    const shares = this.#divide(records)
    for (const [index, channel] of this.#channels.entries()) {
      const { cursor, queue } = channel
      if (cursor < from) continue
      const all = shares[index] as Share
      const share = cursor === from ? all : all.filter(({ offset }) => offset >= cursor)
      const spanBytes = queue.size === 0 ? 0 : batch.bytesBefore - queue.batch.bytesBefore
      if (share[0] !== undefined && spanBytes >= this.#options.windowBytes) {
        channel.cursor = share[0].offset
      } else channel.add(share, max(cursor, progress.nextOffset), batch)
    }
  }

  fetchOffset(): bigint | undefined {
    const current = this.#progress?.nextOffset
    if (current === undefined || this.#bytesRead < this.#readUntilBytes) return current
    const cursors = this.#channels.flatMap(({ queue, cursor }) => (queue.size === 0 ? cursor : []))
    const needed = cursors.reduce((a, b) => min(a, b), cursors[0] ?? current)
    if (needed >= current && !this.#isStarved)
      return this.size < maxBufferedRecords ? current : undefined
    if (needed !== current) {
      this.#progress = { nextOffset: needed, isCaughtUp: false }
      this.#readUntilBytes = this.#bytesRead + this.#options.windowBytes
    }
    return needed
  }

  advance(): boolean {
    const before = this.time
    let hasProgress = false
    for (const channel of this.#stamped) hasProgress = channel.advance() || hasProgress
    this.#isStarved = false
    this.#next = this.#choose()
    if (!this.#isInLogOrder) this.time = Math.max(before, this.#slowestTime())
    return hasProgress || this.time > before
  }

  peek(): Head | undefined | null {
    const channel = this.#next
    if (channel === undefined || channel.queue.size === 0) return undefined
    const { queue } = channel
    const step = queue.peek()
    if (step === undefined) return null
    const mergeTime = this.#isInLogOrder ? step.time : channel.frontier
    return { mergeTime, timestamp: step.timestamp, queue }
  }

  stateFor(head: Head, winsTies: boolean): InputState {
    if (this.#isInLogOrder) return this.#stateOfLog()
    let state: InputState = 'ahead'
    // All channels are checked, so that their timeouts run together.
    for (const channel of this.#stamped) {
      const own = channel.stateFor(head, winsTies)
      if (own !== 'ahead' && !mustWaitFor(state)) state = own
      if (mustWaitFor(own)) this.#isStarved ||= !channel.idleDetector.wasIdle(channel.position)
    }
    return state
  }

  isLoaded(head: Head): boolean {
    for (const { idleDetector, position } of this.#stamped)
      if (!idleDetector.isLoaded(head, position)) return false
    return true
  }

  take(): Step {
    const channel = this.#next as Channel
    const { frontier } = channel
    const step = channel.take()
    const mergeTime = this.#isInLogOrder ? step.time : frontier
    this.mergeTime = Math.max(this.mergeTime, mergeTime)
    this.partitionTime = Math.max(this.partitionTime, step.time)
    if (this.#isInLogOrder || this.#options.timedChannels.length === 0)
      this.time = Math.max(this.time, mergeTime)
    return step
  }

  putBack(): void {
    this.#next?.queue.putBack()
  }

  resetIdleness(): void {
    for (const channel of this.#channels) channel.idleDetector.reset()
  }

  #slowestTime(): number {
    const { timedChannels } = this.#options
    if (timedChannels.length === 0) return Math.min(...this.#stamped.map(({ time }) => time))
    let time = Infinity
    for (const index of timedChannels) time = Math.min(time, (this.#stamped[index] as Channel).time)
    return time
  }

  /** The channel with the earliest record. Records without a stamp keep their place in the log. */
  #choose(): Channel | undefined {
    let earliest: Channel | undefined
    let time = Infinity
    for (const channel of this.#stamped) {
      if (channel.queue.size === 0 || channel.frontier >= time) continue
      earliest = channel
      time = channel.frontier
    }
    const plain = this.#plain
    this.#isInLogOrder =
      this.#options.channelCount === 0 ||
      plain.queue.size > 0 ||
      plain.cursor < (earliest === undefined ? this.#highestCursor() : offsetOf(earliest))
    if (!this.#isInLogOrder) return earliest
    let first = plain
    for (const channel of this.#stamped) {
      const isTie = offsetOf(channel) === offsetOf(first) && channel.queue.size > 0
      if (isTie || offsetOf(channel) < offsetOf(first)) first = channel
    }
    this.#isStarved = first.queue.size === 0
    return first
  }

  #highestCursor(): bigint {
    return this.#stamped.reduce((highest, { cursor }) => max(highest, cursor), 0n)
  }

  /** Without watermarks, the task waits only for what the partition already has (KIP-695). */
  #stateOfLog(): InputState {
    const { idleness } = this.#options
    if (!this.#isStarved) return 'ahead'
    if (idleness.timeoutMs < 0) return 'idle'
    const isCaughtUp = this.#progress?.isCaughtUp && this.nextOffset === this.#progress.nextOffset
    if (!isCaughtUp) return 'backlog'
    return this.#plain.idleDetector.hasTimedOut() ? 'idle' : 'silent'
  }

  /** The records of each of `#channels`. */
  #divide(records: readonly InputRecord[]): Share[] {
    const shares = this.#channels.map((): Share => [])
    for (const record of records) {
      const read = parse(record)
      this.#bytesRead +=
        recordOverheadBytes + (record.key?.length ?? 0) + (record.value?.length ?? 0)
      const share = shares[read.channel + 1]
      if (share !== undefined) share.push(read)
      else if (!isProgress(read)) shares[0]?.push(read)
    }
    return shares
  }

  #addChannels(count: number): void {
    const { createQueue, idleness, limit } = this.#options
    while (this.#stamped.length < count) {
      const channel = new Channel(this.#stamped.length, createQueue(), idleness, limit)
      this.#stamped.push(channel)
      this.#channels.push(channel)
    }
  }
}

const parse = (record: InputRecord) => blockOf(record) ?? singleRecordOf(record)

const isProgress = (record: Block | SingleRecord) =>
  'position' in record && record.position !== undefined

/** Those of a partition's records that have rows which a commit does not cover. */
export function unprocessedOf(
  records: readonly InputRecord[],
  { offset = 0n, metadata }: { offset?: bigint; metadata?: string | null } = {},
): Share {
  const places = channelPlacesOf(offset, metadata ?? '')
  const startOf = (channel: number) => (places[channel + 1] ?? (places[0] as Place)).offset
  return records.map(parse).filter((it) => !isProgress(it) && it.offset >= startOf(it.channel))
}

/** Where the unstamped rows, and then each channel, continue after a commit of `offset`. */
function channelPlacesOf(offset: bigint, metadata: string): Place[] {
  const field = / channels=([\da-z.,]+)/.exec(metadata)?.[1] ?? '0'
  return field.split(',').map((text) => {
    const [lead = 0, index = 0] = text.split('.').map((part) => Number.parseInt(part, 36))
    return { offset: offset + BigInt(lead), index }
  })
}

/** The offset below which all records of the channel have been taken. */
const offsetOf = ({ queue }: Channel) => queue.nextOffset ?? 0n
