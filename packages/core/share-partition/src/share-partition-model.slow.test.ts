// Runs random operations on `SharePartition` and on a model that tracks each offset by itself.
import { deepStrictEqual, equal, ok } from 'node:assert/strict'
import * as fc from 'fast-check'
import { it } from 'vitest'
import type { Acknowledgement, AcknowledgeType } from './acknowledgements.ts'
import type { LogRead, RecordRun } from './log-read.ts'
import { OffsetModel, offsetsOf } from './offset-model.contract.ts'
import type { DeliverySettings } from './settings.ts'
import { type AcquireRequest, SharePartition } from './share-partition.ts'
import type { DeliveredRange } from './snapshot.ts'
import { StoredPartition } from './stored-partition.contract.ts'

interface LogRecord {
  readonly key: number | null
  readonly deliverAtMs: number | undefined
  readonly batch: number
}

const nat = (max: number) => fc.nat({ max })
const settings = fc.record<DeliverySettings>({
  lockDurationMs: fc.constantFrom(10, 100),
  deliveryCountLimit: fc.integer({ min: 1, max: 7 }),
  maxRecordLocks: fc.constantFrom(1, 3, 8, 100),
  maxWaitingRecords: fc.constantFrom(0, 4, 100),
  windowType: fc.constantFrom('records', 'offsets'),
  retryBackoffMs: fc.constantFrom(0, 0, 5),
  retryBackoffMaxMs: fc.constantFrom(0, 12, 1_000),
  isOrderedByKey: fc.boolean(),
  hasDeadLetterQueue: fc.boolean(),
  maxDelayMs: fc.constantFrom(0, 100, 100, 100),
  isPaused: nat(9).map((n) => n === 9),
})
const member = fc.constantFrom('a', 'b', 'c')
const request = fc.record<AcquireRequest>({
  memberId: member,
  maxRecords: fc.constantFrom(1, 1, 2, 2, 5, 5, 50, 50, 0),
  isRecordLimit: fc.boolean(),
  keepsLocks: fc.boolean(),
  isPrefetch: fc.boolean(),
})
const types = fc.array(
  fc.constantFrom<AcknowledgeType>(
    'accept',
    'release',
    'release',
    'release',
    'postpone',
    'postpone',
    'reject',
    'renew',
    'gap',
  ),
  { minLength: 1, maxLength: 3 },
)
/** 300 is beyond the limit, and NaN is a malformed header. */
const delayMs = fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 0, 7, 30, 60, 300, Number.NaN)
const batch = fc.array(fc.record({ key: fc.option(nat(3)), delayMs }), {
  minLength: 1,
  maxLength: 10,
})

class Harness {
  readonly model: OffsetModel
  partition: SharePartition
  /** Undefined at a marker, an aborted record or a compacted one. */
  readonly #log: (LogRecord | undefined)[] = []
  readonly #reads: LogRead[] = []
  readonly #acquisitions: { memberId: string; ranges: DeliveredRange[] }[] = []
  readonly #stored = new StoredPartition()
  #pageSize: number | undefined
  #logStartOffset = 0
  #time = { nowMs: 0, timestampMs: 1_000_000 }

  constructor(initial: DeliverySettings) {
    this.model = new OffsetModel(initial)
    this.partition = new SharePartition(0n, initial)
  }

  append(records: readonly { key: number | null; delayMs: number }[], isAborted: boolean): void {
    const batch = this.#log.length
    for (const { key, delayMs } of records) {
      const deliverAtMs = delayMs === 0 ? undefined : this.#time.timestampMs + delayMs
      this.#log.push(isAborted ? undefined : { key, deliverAtMs, batch })
    }
  }

  compact(position: number, count: number): void {
    const offset = this.model.startOffset + position
    this.#log.fill(undefined, offset, offset + count)
  }

  deleteRecords(count: number): void {
    this.#logStartOffset = Math.min(this.#logStartOffset + count, this.#log.length)
    this.#advanceLogStart()
  }

  truncate(count: number): void {
    this.#log.length = Math.max(this.#logStartOffset, this.#log.length - count)
    this.#reads.length = 0
    this.reload(Math.min(this.#log.length, this.model.endOffset))
  }

  /** Reads now, for an acquisition that may come after other operations. */
  read(maxOffsets: number): boolean {
    this.#advanceLogStart()
    const fromOffset = this.partition.nextRead(this.#time)?.offset
    if (fromOffset === undefined || fromOffset >= this.#log.length) return false
    const endOffset = Math.min(this.#log.length, Number(fromOffset) + maxOffsets)
    const firstOffset = BigInt(this.#log[Number(fromOffset)]?.batch ?? fromOffset)
    const bounds = { firstOffset, lastOffset: BigInt(endOffset - 1) }
    const needsKeys = this.partition.needsKeys(bounds)
    const runs: RecordRun[] = []
    for (const offset of offsetsOf(bounds)) {
      const record = this.#log[offset]
      if (record === undefined) continue
      const keyHash = needsKeys ? record.key : undefined
      const previous = this.#log[offset - 1]
      const isContinued =
        previous?.batch === record.batch &&
        previous.deliverAtMs === record.deliverAtMs &&
        (!needsKeys || (previous.key === null && record.key === null))
      const first = (isContinued ? runs.pop()?.firstOffset : undefined) ?? BigInt(offset)
      runs.push({
        firstOffset: first,
        lastOffset: BigInt(offset),
        keyHash,
        deliverAtMs: record.deliverAtMs,
      })
    }
    const reaching = runs.filter(({ lastOffset }) => lastOffset >= fromOffset)
    this.#reads.push({ fromOffset, endOffset: BigInt(endOffset), runs: reaching })
    return true
  }

  acquire(request: AcquireRequest): void {
    const read = this.#reads.pop()
    if (read === undefined) return
    const ranges = this.partition.acquire(request, read, this.#time)
    deepStrictEqual(pairsOf(ranges), this.model.acquire(request, read, this.#time))
    this.#acquisitions.push({ memberId: request.memberId, ranges })
  }

  cancel(): void {
    const { memberId = '', ranges = [] } = this.#acquisitions.pop() ?? {}
    this.partition.cancel(memberId, ranges)
    this.model.cancel(memberId, pairsOf(ranges))
  }

  /** Deals the offsets out to the types, in stretches of three. */
  acknowledge(
    memberId: string,
    offsets: readonly number[],
    types: readonly AcknowledgeType[],
  ): void {
    const list: Acknowledgement[] = []
    for (const [index, offset] of offsets.map(BigInt).entries()) {
      const type = types[Math.floor(index / 3) % types.length] as AcknowledgeType
      const isContinued = list.at(-1)?.type === type && list.at(-1)?.lastOffset === offset - 1n
      const firstOffset = (isContinued ? list.pop()?.firstOffset : undefined) ?? offset
      const retryAtMs =
        this.#time.timestampMs + ([-1, 20, 70, 300][Number(firstOffset) % 4] as number)
      const error = `Failed ${'!'.repeat(10 * (Number(firstOffset) % 5))}`
      list.push({ firstOffset, lastOffset: offset, type, retryAtMs, error })
    }
    const error = this.partition.acknowledge(memberId, list, this.#time)
    equal(error === undefined, this.model.acknowledge(memberId, list, this.#time))
  }

  releaseMember(memberId: string): void {
    this.partition.releaseMember(memberId, this.#time)
    this.model.releaseMember(memberId, this.#time)
  }

  /** The wall clock may step, and the timer may be late. */
  wait(ms: number, clockStepMs: number, isTimerFired: boolean): void {
    const { nowMs, timestampMs } = this.#time
    this.#time = { nowMs: nowMs + ms, timestampMs: timestampMs + ms + clockStepMs }
    if (!isTimerFired) return
    this.partition.expire(this.#time)
    this.model.expire(this.#time)
  }

  archive(position: number, count: number): void {
    const firstOffset = BigInt(this.model.startOffset + position)
    const bounds = { firstOffset, lastOffset: firstOffset + BigInt(count) }
    this.partition.archive([bounds])
    this.model.archive(bounds)
  }

  configure(changed: DeliverySettings): void {
    this.partition.settings = changed
    this.model.configure(changed)
  }

  upgrade(pageSize: number): void {
    this.#pageSize ??= pageSize
    this.partition.enablePages(this.#pageSize)
    this.model.isPaged = true
  }

  /** Writes the changes, and compares all that is stored by now. */
  write(): void {
    this.#stored.write(this.partition)
    const records = this.#stored.ranges.flatMap((range) => {
      const { deliveryCount, notBeforeMs, deadLetterCause, holder } = range
      const error = range.error?.startsWith('Failed') ? range.error : undefined
      const fields = { deliveryCount, notBeforeMs, deadLetterCause, holder, error }
      return offsetsOf(range).map((offset) => ({ offset, ...fields }))
    })
    deepStrictEqual(records, this.model.stored())
  }

  reload(endOffset = this.model.endOffset): void {
    this.write()
    const options = { pageSize: this.#pageSize, endOffset: BigInt(endOffset) }
    this.partition = this.#stored.load(this.model.settings, this.#time, options)
    this.model.reload(endOffset, this.#time)
  }

  /** Runs an operation, and compares everything that the shell can observe. */
  run(operation: (harness: Harness) => void): void {
    const { model, partition: previous } = this
    const { version } = previous
    const stored = JSON.stringify([model.stored(), model.endOffset, model.heldBy()])
    operation(this)
    const { partition } = this
    const nextReadOffset = partition.nextRead(this.#time)?.offset
    deepStrictEqual(
      [partition.endOffset, partition.startOffset, nextReadOffset ?? -1].map(Number),
      [model.endOffset, model.startOffset, model.nextReadOffset(this.#time) ?? -1],
    )
    equal(partition.acquiredCount, model.lockCount)
    equal(partition.unfinishedCount, model.records.size)
    equal(partition.nextDeadlineMs(this.#time), model.nextDeadlineMs(this.#time))
    deepStrictEqual(partition.deadLetters(Infinity).flatMap(offsetsOf), model.deadLetters())
    const inherited = partition.inheritedBy('a').flatMap(offsetsOf)
    deepStrictEqual(
      inherited.sort((a, b) => a - b),
      model.inheritedBy('a'),
    )
    if (partition === previous && partition.version === version)
      equal(JSON.stringify([model.stored(), model.endOffset, model.heldBy()]), stored)
  }

  /** Each round must finish a record, learn a key or let a wait end, whatever is acknowledged. */
  drain(type: 'accept' | 'release', request: AcquireRequest): void {
    this.configure({ ...this.model.settings, isPaused: false })
    const maxRounds = 30 * (this.#log.length + 1)
    for (let round = 0; this.partition.startOffset < this.#log.length; round++) {
      ok(round < maxRounds, `stuck at offset ${this.partition.startOffset}`)
      this.run(() => {
        if (this.read(5)) this.acquire(request)
        else this.wait(1_000, 0, true)
        this.acknowledge(request.memberId, this.model.heldBy(request.memberId), [type])
        this.archive(0, this.#log.length)
      })
    }
  }

  #advanceLogStart(): void {
    this.partition.advanceLogStart(BigInt(this.#logStartOffset))
    this.model.advanceLogStart(this.#logStartOffset)
  }
}

function pairsOf(ranges: readonly DeliveredRange[]): [number, number][] {
  return ranges.flatMap((range) =>
    offsetsOf(range).map((offset): [number, number] => [offset, range.deliveryCount]),
  )
}

/** An operation that prints itself in a counterexample. */
function operation<T extends unknown[]>(
  weight: number,
  parameters: { [K in keyof T]: fc.Arbitrary<T[K]> },
  run: (harness: Harness, ...values: T) => unknown,
) {
  const arbitrary = fc.tuple<T>(...parameters).map((values) => ({
    run: (harness: Harness) => void run(harness, ...values),
    toString: () => `${run} with ${JSON.stringify(values)}`,
  }))
  return { weight, arbitrary }
}

const operations = fc.oneof(
  operation(5, [batch, nat(5)], (h, records, n) => h.append(records, n === 5)),
  operation(12, [nat(20), request], (h, n, fetch) => h.read(n + 1) && h.acquire(fetch)),
  operation(2, [nat(20)], (h, n) => h.read(n + 1)),
  operation(2, [request], (h, fetch) => h.acquire(fetch)),
  operation(10, [member, nat(2), types], (h, id, skipped, list) =>
    h.acknowledge(id, h.model.acknowledgeableBy(id).slice(skipped), list),
  ),
  operation(3, [member, nat(12), nat(4), types], (h, id, position, count, list) => {
    const first = Math.max(0, h.model.startOffset + position - 3)
    h.acknowledge(
      id,
      Array.from({ length: count + 1 }, (_, index) => first + index),
      list,
    )
  }),
  operation(2, [member], (h, id) => h.releaseMember(id)),
  operation(1, [], (h) => h.cancel()),
  operation(
    4,
    [fc.constantFrom(1, 5, 10, 100), fc.constantFrom(0, 0, 0, -20, 20), fc.boolean()],
    (h, ms, stepMs, isFired) => h.wait(ms, stepMs, isFired),
  ),
  operation(2, [nat(6), nat(6)], (h, position, count) => h.archive(position, count)),
  operation(2, [nat(12), nat(4)], (h, position, count) => h.compact(position, count)),
  operation(1, [nat(6)], (h, count) => h.deleteRecords(count)),
  operation(1, [nat(8)], (h, count) => h.truncate(count)),
  operation(1, [settings], (h, changed) => h.configure(changed)),
  operation(2, [], (h) => h.reload()),
  operation(8, [], (h) => h.write()),
  operation(3, [fc.integer({ min: 1, max: 3 })], (h, pageSize) => h.upgrade(pageSize)),
)

it('agrees with a per-offset model, and then finishes every record', async () => {
  const steps = fc.array(operations, { maxLength: 120, size: 'max' })
  const outcome = fc.constantFrom('accept', 'release')
  const property = fc.property(settings, steps, outcome, request, (initial, list, type, fetch) => {
    const harness = new Harness(initial)
    for (const { run } of list) harness.run(run)
    harness.drain(type, { ...fetch, maxRecords: fetch.maxRecords || 1 })
    harness.write()
  })
  await fc.assert(property, { numRuns: 400 })
}, 600_000)
