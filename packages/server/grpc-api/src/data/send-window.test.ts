import { SeededRandom } from '@naru/fakes'
import { encodeBatch, readBatchHeader, sliceChunksOf } from '@naru/records'
import { expect, it } from 'vitest'
import { encodeRecords } from './encoded-records.ts'
import { SendWindow } from './send-window.ts'

/** A partition with an endless backlog, whose offsets have gaps. Each value is `<offset>`. */
function partitionOf(partitionCount: number, creditRecords?: number) {
  const window = new SendWindow({
    creditRecords,
    windowBytes: 8 << 20,
    queueBytes: 1 << 20,
    partitionCount: () => partitionCount,
  })
  const state = { window, nextOffset: 0n, acknowledged: 0n, send }
  const reservation = {
    deliver:
      () =>
      (offset = -1n) => {
        state.acknowledged = offset
      },
  }
  function fill(): void {
    const records = Array.from({ length: 50 }, (_, index) => {
      const baseOffset = state.nextOffset + 2n * BigInt(index)
      const value = Buffer.from(`<<${baseOffset}>>`)
      const batch = encodeBatch([{ timestamp: 0n, key: null, value, headers: [] }], { baseOffset })
      return [...sliceChunksOf(batch, readBatchHeader(batch), { fromOffset: 0n, maxRecords: 1 })]
    }).flat(2)
    const limits = { maxRecords: 50, maxBytes: Infinity, allowsOversized: false }
    window.add(encodeRecords(records, 0, limits)!, reservation, '')
    state.nextOffset += 100n
  }
  /** Returns the offsets that the client finds in the messages. */
  function send(nowMs: number): bigint[] {
    let text = ''
    for (;;) {
      if (window.isStarved) fill()
      const bytes = window.next(nowMs)?.records
      if (bytes === undefined) break
      text += bytes.toString('latin1')
    }
    return [...text.matchAll(/<<(\d+)>>/g)].map((match) => BigInt(match[1]!))
  }
  return state
}

it.each([
  { recordMs: 100, partitions: 1 },
  { recordMs: 100, partitions: 12 },
  { recordMs: 2, partitions: 1 },
  { recordMs: 2, partitions: 50 },
])(
  'keeps about a second of work at a client with $recordMs ms per record and $partitions partitions',
  ({ recordMs, partitions }) => {
    const all = Array.from({ length: partitions }, () => partitionOf(partitions))
    const inbox = all.flatMap((from) => from.send(0).map((offset) => ({ from, offset })))
    const backlogsMs: number[] = []
    for (let nowMs = recordMs; nowMs < 30_000; nowMs += recordMs) {
      const { from, offset } = inbox.shift()!
      from.window.markProcessed(offset + 1n, nowMs)
      if (from.window.isHalfEmpty)
        inbox.push(...from.send(nowMs).map((sent) => ({ from, offset: sent })))
      if (nowMs > 10_000) backlogsMs.push(inbox.length * recordMs)
    }
    expect(Math.max(...backlogsMs)).toBeLessThan(2_500)
    expect(Math.min(...backlogsMs)).toBeGreaterThan(250)
  },
)

it.each([1, 2, 3, 4, 5])(
  'sends each record once, in order and within its credit (seed %i)',
  (seed) => {
    const random = new SeededRandom(seed)
    const upTo = (limit: number) => 1 + (random.bytes(2).readUInt16BE() % limit)
    const credit = upTo(200)
    const partition = partitionOf(1, credit)
    const received: bigint[] = []
    for (let processed = 0; processed < 2_000;) {
      received.push(...partition.send(processed))
      expect(received.length - processed).toBe(credit)
      processed += upTo(credit)
      const offset = received[processed - 1]! + 1n
      partition.window.markProcessed(offset, processed)
      expect(partition.acknowledged).toBe(offset)
    }
    expect(received).toEqual(received.map((_, index) => 2n * BigInt(index)))
  },
)

it('ignores an acknowledgement of records that it has not sent', () => {
  const partition = partitionOf(1, 3)
  expect(partition.send(0)).toEqual([0n, 2n, 4n])
  partition.window.markProcessed(1_000n, 1)
  expect([partition.acknowledged, partition.send(1)]).toEqual([0n, []])
})
