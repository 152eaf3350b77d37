import { SimulatedClock } from '@naru/fakes'
import { errorOf, isError, type MirrorState } from '@naru/model'
import {
  assignOffset,
  type BatchOptions,
  batchesOf,
  type CompressionType,
  compress,
  encodeBatch,
  encodeMarker,
  fillerBatch,
  producerResetMarker,
  readBatchHeader,
  withCompression,
} from '@naru/records'
import { beforeEach, describe, expect, it } from 'vitest'
import { appendInOrder, clientOrigin, mirrorOrigin, type ProduceResult } from '../records/append.ts'
import { assignment, startReplica } from '../testing/single-replica.ts'
import { TestLog } from '../testing/test-log.ts'
import { appendMarker } from './leader-append.ts'
import type { LocalReplica } from './local-replica.ts'
import { appendPromotionMarkers } from './mirror-append.ts'

const alone = { ...assignment, leader: 1, replicas: [1], isr: [1] }
let clock: SimulatedClock
let replica: LocalReplica

beforeEach(async () => {
  clock = new SimulatedClock()
  replica = (await clock.drive(startReplica(clock, alone))).replica
  enter('mirroring')
})

function enter(mirrorState: MirrorState): void {
  replica.config = { ...replica.config, mirrorState }
}

function batch(baseOffset: bigint, options: BatchOptions = {}): Buffer {
  const record = { key: null, value: Buffer.from('v'), headers: [], timestamp: 1n }
  return encodeBatch([record], { baseOffset, leaderEpoch: 99, ...options })
}

function marker(baseOffset: bigint, producerId: bigint, isCommit: boolean): Buffer {
  const bytes = encodeMarker({ producerId, producerEpoch: 0, isCommit, coordinatorEpoch: 7 }, 1n)
  assignOffset(bytes, 0, { baseOffset, leaderEpoch: 99 })
  return bytes
}

/** An intact batch at offset 1 whose header declares `count` offsets and records. */
function withRecords(count: number, content: Buffer, type: CompressionType = 'zstd'): Buffer {
  const header = { ...readBatchHeader(batch(1n)), recordCount: count, lastOffsetDelta: count - 1 }
  return withCompression(header, type, [compress(type, content)])
}

/** A record without key, value or headers. The delta must be below 64. */
const recordAt = (offsetDelta: number) => Buffer.of(12, 0, 0, 2 * offsetDelta, 1, 1, 0)
const garbage = (bytes: number) => Buffer.alloc(bytes, 0xff)

const filler = (baseOffset: bigint, count: number) =>
  fillerBatch({ baseOffset, lastOffsetDelta: count - 1, leaderEpoch: -1 })
const from = (producerId: bigint) => ({ producerId, producerEpoch: 0, baseSequence: 0 })
const inTransaction = (producerId: bigint) => ({ ...from(producerId), isTransactional: true })

function send(bytes: Buffer, isMirror: boolean): Promise<ProduceResult> {
  const origin = isMirror ? mirrorOrigin : clientOrigin
  const request = { bytes, origin, produceVersion: 12, acks: -1, timeoutMs: 1000 } as const
  return clock.drive(new Promise((resolve) => appendInOrder(replica, request, resolve)))
}

const mirror = async (...batches: Buffer[]) => (await send(Buffer.concat(batches), true)).error.name

async function promote(): Promise<string> {
  const appended = appendPromotionMarkers(replica)
  if (isError(appended)) return appended.name
  const until = { acks: -1, timeoutMs: 1000 } as const
  await clock.drive(
    new Promise((done) => replica.whenAcknowledged(appended.endOffset, until, done)),
  )
  return 'NONE'
}

it('stores batches unchanged apart from the leader epoch, whatever the topic config', async () => {
  replica.config = { ...replica.config, hasLogAppendTime: true, maxMessageBytes: 1 }
  const batches = [filler(0n, 5), batch(5n, { compression: 'gzip' }), marker(6n, 3n, true)]
  expect(await mirror(...batches)).toBe('NONE')
  const request = { offset: 0n, upTo: 7n, maxBytes: 1 << 20, minOneBatch: true }
  for (const expected of batches) expected.writeInt32BE(assignment.leaderEpoch, 12)
  expect([...batchesOf(await clock.drive(replica.log.read(request)))]).toEqual(batches)
})

it('rejects an append that does not start at the log end offset', async () => {
  expect(await mirror(batch(0n), batch(1n))).toBe('NONE')
  for (const offset of [-1n, 0n, 1n, 3n])
    expect(await mirror(batch(offset))).toBe('OFFSET_OUT_OF_RANGE')
  expect(replica.log.logEndOffset).toBe(2n)
})

it('rolls segments across a gap that exceeds the range of an index', async () => {
  const size = 2 ** 31 - 1
  for (let i = 0n; i < 3n; i++) expect(await mirror(filler(i * BigInt(size), size))).toBe('NONE')
  expect(await mirror(batch(3n * BigInt(size)))).toBe('NONE')
  expect(replica.log.segments).toHaveLength(3)
})

it('accepts a batch from which compaction has removed records', async () => {
  const header = { ...readBatchHeader(batch(0n)), recordCount: 2, lastOffsetDelta: 9 }
  expect(await mirror(withCompression(header, 'none', [2, 7].map(recordAt)))).toBe('NONE')
})

it('bounds the segments that the timestamps of one append can roll', async () => {
  const batches = Array.from({ length: 200 }, (_, i) => {
    const timestamp = BigInt(i * (replica.config.segmentMs + 1))
    const record = { key: null, value: null, headers: [], timestamp }
    return encodeBatch([record], { baseOffset: BigInt(i) })
  })
  expect(await mirror(...batches)).toBe('NONE')
  expect(replica.log.segments).toHaveLength(32)
})

it.each<[string, () => Buffer[]]>([
  ['a gap', () => [batch(0n), batch(2n)]],
  ['a partial batch', () => [batch(0n), batch(1n).subarray(0, 62)]],
  ['a corrupt batch', () => [batch(0n), batch(1n).fill(1, 65)]],
  ['undecodable records', () => [batch(0n), withRecords(1, garbage(9), 'none')]],
  ['undecodable compressed records', () => [batch(0n), withRecords(1, garbage(9))]],
  ['large undecodable records', () => [batch(0n), withRecords(1, garbage(3 << 20), 'none')]],
  ['a missing record', () => [batch(0n), withRecords(2, recordAt(0))]],
  ['a record beyond its batch', () => [batch(0n), withRecords(1, recordAt(1))]],
  ['a repeated offset', () => [batch(0n), withRecords(2, Buffer.concat([0, 0].map(recordAt)))]],
  ['a negative offset delta', () => [filler(0n, 0)]],
  ['too many offsets', () => [filler(0n, 2 ** 31), batch(2n ** 31n)]],
  ['too many batches', () => Array.from({ length: 10_001 }, (_, i) => filler(BigInt(i), 1))],
  ['a transaction without a producer', () => [batch(0n, { isTransactional: true })]],
  ['a reserved producer id', () => [batch(0n, inTransaction(producerResetMarker.producerId))]],
  ['a marker without a producer', () => [marker(0n, -1n, true)]],
])('rejects an append with %s as a whole', async (_, batches) => {
  expect(await mirror(...batches())).toBe('INVALID_RECORD')
  expect(replica.log.logEndOffset).toBe(0n)
})

it.each<MirrorState>(['mirroring', 'promoting'])('is read-only while %s', async (state) => {
  enter(state)
  const { error, message } = await send(batch(0n), false)
  expect([error.name, error.retriable]).toEqual(['POLICY_VIOLATION', false])
  expect(message).toContain('Topic orders is a read-only mirror')
  const abort = { ...from(1n), isCommit: false, coordinatorEpoch: 0, transactionVersion: 0 }
  expect(errorOf(appendMarker(replica, abort))?.name).toBe('POLICY_VIOLATION')
})

it('accepts batches only while mirroring, and a promotion only while promoting', async () => {
  expect(await promote()).toBe('LEADER_NOT_AVAILABLE')
  enter('promoting')
  expect(await mirror(batch(0n))).toBe('POLICY_VIOLATION')
  enter('none')
  expect([await mirror(batch(0n)), await promote()]).toEqual(Array(2).fill('POLICY_VIOLATION'))
})

it('holds back the last stable offset until a promotion aborts open transactions', async () => {
  await mirror(batch(0n, inTransaction(1n)), batch(1n, inTransaction(2n)), marker(2n, 1n, false))
  expect(replica.lastStableOffset).toBe(1n)
  enter('promoting')
  expect(await promote()).toBe('NONE')
  expect(replica.lastStableOffset).toBe(5n)
  expect((await clock.drive(replica.state.aborted.overlapping(0n, 5n))).aborted).toEqual([
    { producerId: 1n, firstOffset: 0n, lastOffset: 2n },
    { producerId: 2n, firstOffset: 1n, lastOffset: 3n },
  ])
})

it('does not take a local producer for the source producer with the same id', async () => {
  await mirror(batch(0n, from(1n)), batch(1n, { ...from(2n), producerEpoch: 9 }))
  enter('promoting')
  await promote()
  enter('none')
  expect((await send(batch(0n, from(1n)), false)).baseOffset).toBe(3n)
  expect((await send(batch(0n, from(2n)), false)).baseOffset).toBe(4n)
})

it('retains the producer reset marker through compaction', async () => {
  const test = await TestLog.open()
  await test.append('a', 1n, from(1n))
  await test.appendMarker(producerResetMarker.producerId, false)
  for (const key of 'bcd') {
    await test.append(key, 1n)
    test.log.roll()
    await test.advance(1000)
    await test.clean()
  }
  const request = { offset: 1n, upTo: 2n, maxBytes: 1, minOneBatch: true }
  const header = readBatchHeader(await test.clock.drive(test.log.read(request)))
  expect(header).toMatchObject({ producerId: producerResetMarker.producerId, recordCount: 1 })
})

describe('a reversal', () => {
  const barrier = async () => (await send(Buffer.alloc(0), true)).error.name

  async function assign(leaderEpoch: number, offset: bigint): Promise<bigint> {
    const truncation = { offset, leaderEpoch: 5 }
    replica.applyAssignment({ ...alone, leaderEpoch, truncation })
    await clock.drive(replica.open())
    return replica.log.logEndOffset
  }

  it('lets open transactions end, and passes the barrier only once writes are rejected', async () => {
    await mirror(batch(0n, inTransaction(7n)))
    expect(await barrier()).toBe('POLICY_VIOLATION')
    enter('none')
    expect(await barrier()).toBe('LEADER_NOT_AVAILABLE')
    enter('demoting')
    expect(await barrier()).toBe('NONE')
    expect((await send(batch(0n), false)).error.name).toBe('POLICY_VIOLATION')
    expect(await mirror(batch(1n))).toBe('POLICY_VIOLATION')
    const commit = { ...from(7n), isCommit: true, coordinatorEpoch: 7, transactionVersion: 1 }
    expect(appendMarker(replica, commit)).toMatchObject({ endOffset: 2n })
  })

  it('truncates committed records and their markers once, in the new leader epoch', async () => {
    await mirror(batch(0n), batch(1n, inTransaction(7n)), marker(2n, 7n, true), batch(3n))
    expect(await assign(4, 2n)).toBe(4n)
    expect(await assign(5, 2n)).toBe(2n)
    expect(replica.lastStableOffset).toBe(1n)
    expect(await mirror(marker(2n, 7n, false), batch(3n))).toBe('NONE')
    expect(await assign(6, 2n)).toBe(4n)
    expect(replica.lastStableOffset).toBe(4n)
  })

  it('truncates a log whose records have all been deleted', async () => {
    await mirror(batch(0n), batch(1n))
    await clock.drive(replica.deleteRecords(2n))
    enter('demoting')
    expect(await barrier()).toBe('NONE')
    expect([await assign(5, 0n), replica.log.logStartOffset]).toEqual([0n, 0n])
  })
})
