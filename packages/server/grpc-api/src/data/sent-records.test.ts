import { expect, it } from 'vitest'
import { consumerCodecs } from './record-codecs.ts'

it('a serialized record no longer refers to its batch', () => {
  const record = { offset: 7n, timestamp: 0n, key: null, value: Buffer.from('abc'), headers: [] }
  const message = { batch: { topic: 't', partition: 0, records: [record] }, cursor: '' }
  expect(String(consumerCodecs.Tail.response(message))).toContain('abc')
  expect(record).toMatchObject({ offset: 7n, value: null })
})
