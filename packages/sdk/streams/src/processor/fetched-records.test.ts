import { wrapRun } from '@naru/client/internal'
import { encodeBatch, readBatchHeader, recordRunsOf } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { decoded, runsOf } from './fetched-records.ts'

const bytes = fc.option(fc.uint8Array({ maxLength: 40 }).map((data) => Buffer.from(data)))
const record = fc.record({
  key: bytes,
  value: bytes,
  headers: fc.array(fc.record({ key: fc.string(), value: bytes }), { maxLength: 3 }),
  timestamp: fc.oneof(fc.constant(-1), fc.maxSafeNat()),
})

it('runs decode to the records that were written, from any offset', async () => {
  const records = fc.array(record, { minLength: 1, maxLength: 30 })
  await fc.assert(
    fc.property(records, fc.nat(30), fc.integer({ min: 1, max: 8 }), (all, skip, maxRecords) => {
      const baseOffset = 2n ** 60n
      const written = all.map((it) => ({ ...it, timestamp: BigInt(it.timestamp) }))
      const batch = encodeBatch(written, { baseOffset })
      const limits = { fromOffset: baseOffset + BigInt(skip), maxRecords }
      const fetched = [...recordRunsOf(batch, readBatchHeader(batch), limits)].map(wrapRun)
      const expected = all.map((it, index) => ({ ...it, offset: baseOffset + BigInt(index) }))
      expect([...decoded(fetched)]).toEqual(expected.slice(skip))
      for (const run of runsOf(fetched)) expect([...run]).toHaveLength(run.length)
    }),
  )
})
