import { batchesOf, readBatchHeader } from '@naru/records'
import { expect, it } from 'vitest'
import { TestLog } from '../testing/test-log.ts'
import { readRecords } from './readable-records.ts'

it.each([
  ['leader epochs', (index: number) => ({ leaderEpoch: index })],
  [
    'producers',
    (index: number) => ({ producerId: BigInt(index), producerEpoch: 0, baseSequence: 0 }),
  ],
])('hides the empty batches that preserve %s, except a final one', async (_, optionsOf) => {
  const test = await TestLog.open()
  for (const [index, key] of [...'axxbxxx'].entries()) await test.append(key, 1n, optionsOf(index))
  test.log.roll()
  await test.clean()
  const read = async (offset: bigint, upTo: bigint, maxBytes = 4_000) => {
    const reading = readRecords(test.log, { offset, upTo, maxBytes, minOneBatch: true })
    const headers = [...batchesOf(await test.clock.drive(reading))].map((batch) =>
      readBatchHeader(batch),
    )
    return headers.map(({ baseOffset, recordCount }) => `${baseOffset}:${recordCount}`)
  }
  expect(await read(0n, 7n)).toEqual(['0:1', '3:1', '6:1'])
  expect(await read(1n, 7n, 1)).toEqual(['3:1'])
  expect(await read(1n, 6n)).toEqual(['3:1', '5:0'])
  expect(await read(4n, 6n)).toEqual(['5:0'])
})
