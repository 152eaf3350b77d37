// The oracle is the encoder of record objects, which Kafka's own clients check elsewhere.
import { encodeBatch, encodeRanges } from '@naru/records'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { receivedRequest, receivedResponse } from '../testing/produce-messages.ts'
import { responseOf } from './produce-response.ts'

const bytes = fc.option(
  fc.uint8Array({ maxLength: 200, size: 'max' }).map((array) => Buffer.from(array)),
)
const record = fc.record({
  key: bytes,
  value: bytes,
  headers: fc.array(fc.record({ key: fc.string({ unit: 'grapheme' }), value: bytes }), {
    maxLength: 2,
  }),
  timestamp: fc.option(fc.bigInt({ min: 0n, max: 2n ** 62n }), { nil: undefined }),
})
const options = {
  topic: 't',
  partition: undefined,
  acks: 0,
  compression: 0,
  idempotencyKey: '',
  isReplacement: false,
}

it('a batch of some records of a request has the bytes of a batch of their objects', async () => {
  const selection = fc.array(fc.tuple(record, fc.boolean()), { minLength: 1 })
  await fc.assert(
    fc.property(selection, (entries) => {
      const records = entries.map(([entry]) => entry)
      const indexes = [...entries.keys()].filter((index) => index === 0 || entries[index]![1])
      const { records: source } = receivedRequest({ ...options, records })
      expect(records.map((_, index) => source.at(index))).toEqual(records)
      const defaultTimestamp = 1_800_000_000_000n
      const stamped = indexes.map((index) => {
        return { ...records[index]!, timestamp: records[index]!.timestamp ?? defaultTimestamp }
      })
      const batch = encodeRanges({ source, indexes, defaultTimestamp })
      expect(batch.toString('hex')).toBe(encodeBatch(stamped).toString('hex'))
    }),
  )
})

it('a response has the exact offset of each record', async () => {
  const edge = fc.constantFrom(8n, 2n ** 31n, 2n ** 32n, 2n ** 53n, 2n ** 62n)
  await fc.assert(
    fc.property(
      edge,
      fc.array(fc.nat(2), { minLength: 1, size: 'medium' }),
      (offset, partitions) => {
        const groups = Map.groupBy(partitions.keys(), (index) => partitions[index]!)
        const results = [...groups].map(([partition, indexes]) => {
          return { partition: 200 * partition, indexes, outcome: offset - BigInt(3 * partition) }
        })
        const expected = partitions.map((partition, index) => ({
          partition: 200 * partition,
          offset: offset + BigInt(groups.get(partition)!.indexOf(index) - 3 * partition),
        }))
        expect(receivedResponse(responseOf(results)).records).toEqual(expected)
      },
    ),
  )
})
