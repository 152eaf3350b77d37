/**
 * Checks the operation log of one partition against a log reconstructed from all consumers' reads.
 */
import type { Anomaly, Finding } from './finding.ts'
import { type Poll, recordValue, type Send } from './operation-log.ts'

interface ProducerState {
  isIdempotent: boolean
  /** The number of records sent. */
  sent: number
  /** Offsets by sequence number; the first occurrence if a record is duplicated. */
  readonly offsets: number[]
}

interface Gap {
  readonly client: string
  readonly from: number
  readonly to: number
}

export class PartitionChecker {
  readonly #partition: number
  readonly #log: (string | undefined)[] = []
  readonly #sends: Send[] = []
  readonly #producers = new Map<string, ProducerState>()
  /** The position of each standalone consumer. */
  readonly #positions = new Map<string, number>()
  readonly #gaps: Gap[] = []
  readonly #findings: Finding[] = []
  /** The times at which standalone consumers received records. */
  readonly readMs: number[] = []

  constructor(partition: number) {
    this.#partition = partition
  }

  onSend(send: Send): void {
    this.#sends.push(send)
    const { client, isIdempotent, first, count } = send
    const producer = this.#producers.get(client) ?? { isIdempotent, sent: 0, offsets: [] }
    producer.sent = Math.max(producer.sent, first + count)
    this.#producers.set(client, producer)
  }

  onAssign(client: string): void {
    this.#positions.set(client, 0)
  }

  onPoll({ client, group, endMs, highWatermark = Infinity, records }: Poll): void {
    if (group === undefined) this.readMs.push(endMs)
    for (const [offset, value] of records) {
      const detail = `${value} by ${client}`
      // GroupChecker validates the positions of group members.
      if (group === undefined) this.#advance(client, offset, detail)
      if (offset >= highWatermark) {
        this.#report('beyond-high-watermark', offset, `${detail}, high watermark ${highWatermark}`)
      }
      const existing = this.#log[offset]
      if (existing === undefined) this.#log[offset] = value
      else if (existing !== value) this.#report('changed', offset, `${detail}, was ${existing}`)
    }
  }

  /** The log end offset implied by all reads and acknowledgements. */
  get end(): number {
    const acknowledged = this.#sends.filter(({ offset = -1 }) => offset >= 0)
    const ends = acknowledged.map((send) => offsetOf(send) + send.count)
    return ends.reduce((max, end) => Math.max(max, end), this.#log.length)
  }

  findings(isHealed: boolean): Finding[] {
    this.#findMisplaced()
    this.#findSkipped()
    for (const send of this.#sends) {
      if (send.result === 'rejected') this.#findRejected(send)
      if (send.result === 'acknowledged') this.#findLost(send, isHealed)
    }
    this.#checkRealTimeOrder()
    if (isHealed) this.#findUnseen()
    return this.#findings
  }

  #advance(client: string, offset: number, detail: string): void {
    const next = this.#positions.get(client) ?? 0
    if (offset < next)
      this.#report('non-monotonic', offset, `${detail}, whose position was ${next}`)
    if (offset > next) this.#gaps.push({ client, from: next, to: offset })
    this.#positions.set(client, Math.max(next, offset + 1))
  }

  #report(error: Anomaly, offset: number, detail: string): void {
    this.#findings.push({ error, partition: this.#partition, offset, detail })
  }

  /** Indexes the offset of each record and reports unsent, duplicate and reordered records. */
  #findMisplaced(): void {
    const lastSequences = new Map<ProducerState, number>()
    for (const [offset, value] of this.#log.entries()) {
      if (value === undefined) continue
      const [client = '', digits] = value.split(':')
      const sequence = Number(digits)
      const producer = this.#producers.get(client)
      if (producer === undefined || !(sequence < producer.sent)) {
        this.#report('unsent', offset, value)
        continue
      }
      const { offsets, isIdempotent } = producer
      const previous = lastSequences.get(producer) ?? -1
      const firstOffset = offsets[sequence]
      offsets[sequence] = firstOffset ?? offset
      lastSequences.set(producer, Math.max(previous, sequence))
      if (!isIdempotent) continue
      if (firstOffset !== undefined)
        this.#report('duplicate', offset, `${value}, also at ${firstOffset}`)
      else if (sequence < previous) this.#report('reordered', offset, `${value} after ${previous}`)
    }
  }

  /** Reports skipped offsets that another consumer read. A gap in the log itself is legal. */
  #findSkipped(): void {
    for (const { client, from, to } of this.#gaps) {
      let offset = from
      while (offset < to && this.#log[offset] === undefined) offset++
      if (offset === to) continue
      this.#report('skipped', offset, `${this.#log[offset]} by ${client}, from ${from} to ${to}`)
    }
  }

  #findRejected({ client, first, count }: Send): void {
    for (let sequence = first; sequence < first + count; sequence++) {
      const offset = this.#producers.get(client)?.offsets[sequence]
      if (offset !== undefined) this.#report('rejected', offset, recordValue(client, sequence))
    }
  }

  #findLost({ client, first, count, offset = -1 }: Send, isHealed: boolean): void {
    for (let sequence = first; sequence < first + count; sequence++) {
      const value = recordValue(client, sequence)
      const actual = this.#producers.get(client)?.offsets[sequence]
      const expected = offset < 0 ? actual : offset + sequence - first
      if (expected === undefined ? !isHealed : this.#log[expected] === value) continue
      // No consumer reached this offset, so the record is at worst unseen, not lost.
      if (actual === undefined && expected !== undefined && expected >= this.#log.length) continue
      this.#report(
        'lost',
        expected ?? -1,
        `${value} is ${actual === undefined ? 'missing' : `at ${actual}`}`,
      )
    }
  }

  /** Real-time order: a record acknowledged before another is sent must have the lower offset. */
  #checkRealTimeOrder(): void {
    const acknowledged = this.#sends.filter(({ offset = -1 }) => offset >= 0)
    const byEnd = acknowledged.toSorted((a, b) => a.endMs - b.endMs)
    let last: Send | undefined
    let index = 0
    for (const send of acknowledged.toSorted((a, b) => a.beginMs - b.beginMs)) {
      for (; (byEnd[index]?.endMs ?? Infinity) < send.beginMs; index++) {
        const completed = byEnd[index] as Send
        if (offsetOf(completed) > offsetOf(last)) last = completed
      }
      if (last === undefined || offsetOf(last) < offsetOf(send)) continue
      const [value, previous] = [send, last].map(({ client, first }) => recordValue(client, first))
      const detail = `${value} precedes ${previous} at ${offsetOf(last)}, which was acknowledged first`
      this.#report('reordered', offsetOf(send), detail)
    }
  }

  #findUnseen(): void {
    const { end } = this
    const positions = this.#positions.size === 0 ? [['(no consumer)', 0] as const] : this.#positions
    for (const [client, next] of positions) {
      if (next < end) this.#report('unseen', next, `${client} is at ${next} of ${end}`)
    }
  }
}

function offsetOf(send: Send | undefined): number {
  return send?.offset ?? -1
}
