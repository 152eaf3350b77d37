import type { ConnectRecord } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { expect, it } from 'vitest'
import { encodeWritable } from './truncations.ts'

it('drops only the truncate events of compacted topics', async () => {
  const schema = { type: 'struct', name: 't.Envelope', fields: [] } as const
  const event = (topic: string, op: string) => ({
    topic,
    key: nullData,
    value: { schema, value: { op } },
  })
  const dropped: string[] = []
  const records = await encodeWritable(
    [event('log', 't'), event('state', 't'), event('state', 'c')],
    {
      encode: async (all: readonly ConnectRecord[]) =>
        all.map(({ topic, value }) => ({ topic, value: JSON.stringify(value.value) })),
      isCompacted: async (topic) => topic === 'state',
      drop: (subject) => void dropped.push(subject),
    },
  )
  expect(records.map(({ topic, value }) => `${topic} ${value}`)).toEqual([
    'log {"op":"t"}',
    'state {"op":"c"}',
  ])
  expect(dropped).toEqual(['a truncate event for topic state'])
})

it('gives a truncate event its spare key only in a compacted topic', async () => {
  const schema = { type: 'struct', name: 't.Envelope', fields: [] } as const
  const headers = [{ key: '__naru.truncate.key', schema: null, value: 'spare' }]
  const value = { schema, value: { op: 't' } }
  const records = await encodeWritable(
    ['log', 'state'].map((topic) => ({ topic, key: nullData, value, headers })),
    {
      encode: async (all: readonly ConnectRecord[]) =>
        all.map(({ topic, key, headers }) => ({
          topic,
          key: key.value as string | null,
          value: `${headers?.length} headers`,
        })),
      isCompacted: async (topic) => topic === 'state',
      drop: () => expect.unreachable(),
    },
  )
  expect(records.map(({ key, value }) => `${key}, ${value}`)).toEqual([
    'null, 0 headers',
    'spare, 0 headers',
  ])
})
