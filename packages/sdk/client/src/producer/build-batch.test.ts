import { encodeBatch } from '@naru/records'
import { expect, it } from 'vitest'
import { buildBatch } from './build-batch.ts'

it.each([10, 100_000])('builds the same gzip batch of %d bytes as encodeBatch', async (size) => {
  const records = [{ key: null, value: Buffer.alloc(size), headers: [], timestamp: 1n }]
  const options = { compression: 'gzip', producerId: 7n, baseSequence: 3 } as const
  expect(await buildBatch(records, options)).toEqual(encodeBatch(records, options))
})
