import { isError } from '@naru/model'
import {
  assignOffset,
  batchesOf,
  decodeMarker,
  encodeBatch,
  encodeMarker,
  fillerBatch,
  isControl,
  readBatchHeader,
  validateMirroredBatches,
} from '@naru/records'
import { expect, it } from 'vitest'
import { DivergenceError } from '../errors.ts'
import { AppendPlanner } from './append-planner.ts'

function data(baseOffset: bigint, producerId = 9n): Buffer {
  const record = { key: null, value: Buffer.from('v'), headers: [], timestamp: 1n }
  const producer = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  return encodeBatch([record], { baseOffset, ...producer })
}

function commit(baseOffset: bigint, producerId: bigint): Buffer {
  const bytes = encodeMarker(
    { producerId, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0 },
    1n,
  )
  assignOffset(bytes, 0, { baseOffset, leaderEpoch: 0 })
  return bytes
}

const empty = (baseOffset: bigint, lastOffsetDelta: number) =>
  fillerBatch({ baseOffset, lastOffsetDelta, leaderEpoch: 0 })
const orphans = (...ids: bigint[]) => ids.map((producerId) => ({ producerId, producerEpoch: 0 }))

/** Describes the planned batches, after checking that a broker would accept each append. */
function plan(planner: AppendPlanner, ...batches: Buffer[]): string[] {
  const appends = [...planner.copy(Buffer.concat(batches))]
  expect(appends.map(validateMirroredBatches).filter((result) => isError(result))).toEqual([])
  return Array.from(batchesOf(Buffer.concat(appends)), (batch) => {
    const header = readBatchHeader(batch)
    const { baseOffset, lastOffset, producerId } = header
    if (header.recordCount === 0) return `gap ${baseOffset}-${lastOffset}`
    if (!isControl(header.attributes)) return `data ${baseOffset}`
    return `${decodeMarker(batch, header)?.isCommit ? 'commit' : 'abort'} ${producerId}`
  })
}

it('passes contiguous batches through without copying, and omits a partial one', () => {
  const bytes = Buffer.concat([data(0n), data(1n), data(2n).subarray(0, 65)])
  const appends = [...new AppendPlanner(0n).copy(bytes)]
  expect(appends).toEqual([Buffer.concat([data(0n), data(1n)])])
  expect(appends[0]?.byteOffset).toBe(bytes.byteOffset)
})

it('fills gaps, and trims empty batches that straddle the log end', () => {
  const planned = plan(new AppendPlanner(3n), empty(0n, 4), data(8n), empty(9n, 1))
  expect(planned).toEqual(['gap 3-7', 'data 8', 'gap 9-10'])
})

it("splits appends at the broker's limits", () => {
  const planner = new AppendPlanner(0n)
  expect(plan(planner, data(0n), data(2n ** 33n))).toHaveLength(7)
  const many = Array.from({ length: 5001 }, (_, i) => data(planner.endOffset + 2n * BigInt(i)))
  expect(plan(planner, ...many)).toHaveLength(10_001)
})

it('rejects a batch that overlaps the target, or a corrupt empty one', () => {
  expect(() => plan(new AppendPlanner(1n), data(0n))).toThrow(DivergenceError)
  expect(() => plan(new AppendPlanner(0n), data(0n).fill(0, 57, 61))).toThrow('corrupt')
})

it('aborts a transaction whose marker may have been in a gap', () => {
  const planned = plan(new AppendPlanner(5n, orphans(1n, 2n)), commit(5n, 2n), data(9n, 1n))
  expect(planned).toEqual(['commit 2', 'abort 1', 'gap 7-8', 'data 9'])
})

it('stops if a gap has no room for the marker that it may have held', () => {
  const planner = new AppendPlanner(5n, orphans(1n, 2n))
  expect(plan(planner, data(6n))).toEqual(['abort 1', 'data 6'])
  expect(() => plan(planner, data(7n, 2n))).toThrow('marker of producer 2')
})
