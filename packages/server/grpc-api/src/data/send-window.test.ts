import { SeededRandom } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { EncodedRecords } from './encoded-records.ts'
import { StreamWindow } from './send-window.ts'

const windowBytes = 8 << 20
let windowCount = 0

function streamOf(partitionCount: number, creditRecords?: number) {
  return new StreamWindow({
    creditRecords,
    maxAdaptiveRecords: 2_000,
    windowBytes,
    queueBytes: 1 << 20,
    partitionCount: () => partitionCount,
  })
}

/** A partition with an endless backlog, whose offsets have gaps. Each record names its offset. */
function partitionOf(stream: StreamWindow, { name = `t-${windowCount++}`, recordBytes = 0 } = {}) {
  const window = stream.open(name)
  const state = { window, nextOffset: 0n, acknowledged: 0n, send }
  const reservation = {
    deliver:
      () =>
      (offset = -1n) => {
        state.acknowledged = offset
      },
  }
  function fill(): void {
    const firstOffset = state.nextOffset
    const offsetDeltas = Int32Array.from({ length: 50 }, (_, index) => 2 * index)
    const texts = Array.from(offsetDeltas, (delta) =>
      `<<${firstOffset + BigInt(delta)}>>`.padEnd(recordBytes),
    )
    const slice: EncodedRecords['slice'] = (from, to) => {
      return { records: Buffer.from(texts.slice(from, to).join('')) }
    }
    window.add({ firstOffset, offsetDeltas, slice }, reservation, '')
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
    const stream = streamOf(partitions)
    const all = Array.from({ length: partitions }, () => partitionOf(stream))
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
    const partition = partitionOf(streamOf(1, credit))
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
  const partition = partitionOf(streamOf(1, 3))
  expect(partition.send(0)).toEqual([0n, 2n, 4n])
  partition.window.markProcessed(1_000n, 1)
  expect([partition.acknowledged, partition.send(1)]).toEqual([0n, []])
})

it('lends a partition the bytes that the others leave, and keeps a share for each', () => {
  const recordBytes = 1_000
  const stream = streamOf(8, 1_000_000)
  const bytesOf = (name: string) =>
    partitionOf(stream, { name, recordBytes }).send(0).length * recordBytes
  const share = expect.closeTo(windowBytes / 8, -5.5)
  const all = expect.closeTo(windowBytes, -6)
  expect([bytesOf('a'), bytesOf('b'), bytesOf('c')]).toEqual([all, share, share])
  stream.close('b')
  stream.close('c')
  // As after a seek, whose earlier records are never acknowledged.
  expect(bytesOf('a')).toEqual(all)
})

it('starts a partition with the room that the client has shown on another', () => {
  const stream = streamOf(200)
  const first = partitionOf(stream)
  expect(partitionOf(stream).send(0)).toHaveLength(1)
  for (let nowMs = 0; nowMs < 10; nowMs++)
    first.window.markProcessed(first.send(nowMs).at(-1)! + 1n, nowMs + 1)
  expect(partitionOf(stream).send(10)).toHaveLength(1_999)
  expect(partitionOf(stream).send(10)).toHaveLength(1)
})

it('says that the window is full when a batch leaves no room for a partition that has borrowed', () => {
  const stream = streamOf(2, 1_000_000)
  const send = (name: string, bytes: number) => {
    const window = stream.open(name)
    const slice = () => ({ records: Buffer.alloc(bytes) })
    const reservation = { deliver: () => () => {} }
    window.add({ firstOffset: 0n, offsetDeltas: Int32Array.of(0), slice }, reservation, '')
    return window.next(0)?.isWindowFull
  }
  expect([send('a', 0.8 * windowBytes), send('b', 0.3 * windowBytes)]).toEqual([false, true])
})
