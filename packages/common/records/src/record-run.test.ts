import { expect, it } from 'vitest'
import { readBatchHeader } from './batch-header.ts'
import { encodeBatch } from './record-batch.ts'
import { recordRunsOf } from './record-run.ts'

it.each(['none', 'gzip'] as const)('limits a %s record to half of maxBytes', (compression) => {
  const read = (...sizes: number[]) => {
    const record = { key: null, headers: [], timestamp: 0n }
    const records = sizes.map((size) => ({ ...record, value: Buffer.alloc(size) }))
    const batch = encodeBatch(records, { compression })
    const limits = { fromOffset: 0n, maxRecords: 10, maxBytes: 10_000 }
    return [...recordRunsOf(batch, readBatchHeader(batch), limits)]
  }
  expect(read(4_900, 4_900)[0]).toHaveLength(2)
  expect(() => read(10, 5_000)).toThrow('A record of 5009 bytes exceeds the limit of 5000 bytes')
})
