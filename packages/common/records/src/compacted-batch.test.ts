import { expect, it } from 'vitest'
import { hasDeleteHorizon } from './attributes.ts'
import { isCrcValid, readBatchHeader } from './batch-header.ts'
import { emptiedBatch, fillerBatch, retainRecords } from './compacted-batch.ts'
import { compressionTypes } from './compression.ts'
import { encodeBatch, recordsOf } from './record-batch.ts'

const headers = [{ key: 'h', value: Buffer.from('v') }]
const record = (key: string, value: string | null, timestamp: bigint) => {
  return {
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
    headers,
    timestamp,
  }
}
const records = [record('a', 'one', 500n), record('b', null, 700n), record('c', 'three', 600n)]
const producer = { producerId: 7n, producerEpoch: 2, baseSequence: 40 }
const position = { baseOffset: 100n, leaderEpoch: 5 }
const deleteHorizonMs = 90_000n

/** Filters a copy, since the input may be overwritten. Returns `batch` itself if unchanged. */
function retain(batch: Buffer, keys: string): Buffer | undefined {
  const copy = Buffer.from(batch)
  const retained = retainRecords(copy, readBatchHeader(copy), {
    shouldRetain: ({ bytes, keyStart, keyEnd }) =>
      keys.includes(bytes.toString('latin1', keyStart, keyEnd)),
    deleteHorizonMs,
  })
  if (retained !== undefined) expect(isCrcValid(retained, 0, retained.length)).toBe(true)
  return retained === copy ? batch : retained
}

it.each(compressionTypes)(
  'retains the selected records unchanged with %s compression',
  (compression) => {
    const batch = encodeBatch(records, { ...position, ...producer, compression })
    const retained = retain(batch, 'c') as Buffer
    expect([...recordsOf(retained)]).toEqual([{ ...records[2], offset: 102n }])
    const { sizeBytes, ...header } = readBatchHeader(retained)
    expect(sizeBytes).toBeLessThan(batch.length)
    expect({ ...readBatchHeader(batch), ...header }).toMatchObject({
      ...position,
      ...producer,
      lastOffset: 102n,
      recordCount: 1,
      maxTimestamp: 600n,
    })
    expect(retain(batch, '')).toBeUndefined()
  },
)

it('sets the delete horizon once and preserves record timestamps (KIP-534)', () => {
  const batch = encodeBatch(records, position)
  const marked = retain(batch, 'abc') as Buffer
  const header = readBatchHeader(marked)
  expect(hasDeleteHorizon(header.attributes)).toBe(true)
  expect(header).toMatchObject({ baseTimestamp: deleteHorizonMs, maxTimestamp: 700n })
  expect([...recordsOf(marked)]).toEqual([...recordsOf(batch)])
  expect(retain(marked, 'abc')).toBe(marked)
  expect([...recordsOf(retain(marked, 'b') as Buffer)]).toEqual([{ ...records[1], offset: 101n }])
})

it('returns the original batch if all records are retained', () => {
  const batch = encodeBatch([record('a', '1', 5n), record('c', '2', 6n)], position)
  expect(retain(batch, 'ac')).toBe(batch)
})

it('builds empty batches for producer state and offset gaps', () => {
  const batch = encodeBatch(records, { ...position, ...producer })
  const emptied = emptiedBatch(readBatchHeader(batch))
  const expected = {
    ...position,
    ...producer,
    lastOffset: 102n,
    recordCount: 0,
    maxTimestamp: 700n,
  }
  expect(readBatchHeader(emptied)).toMatchObject(expected)
  const filler = fillerBatch({ ...position, lastOffsetDelta: 9_999 })
  const expectedFiller = { ...position, lastOffset: 10_099n, recordCount: 0, producerId: -1n }
  expect(readBatchHeader(filler)).toMatchObject(expectedFiller)
  for (const empty of [emptied, filler]) {
    expect(isCrcValid(empty, 0, empty.length)).toBe(true)
    expect([...recordsOf(empty)]).toEqual([])
  }
})
