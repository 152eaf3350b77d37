import { type Client, NaruError } from '@naru/client'
import { expect, it } from 'vitest'
import { readGroups, readTopics } from './read-cluster.ts'

const unsupported = () => Promise.reject(new NaruError('NARU_UNSUPPORTED', 'The broker is too old'))
const oldKafka = {
  admin: {
    listTopics: async () => [{ name: 'orders', partitions: [] }],
    partitions: { withAdding: async (topics: unknown) => topics },
    configs: { list: unsupported, describe: async () => [] },
    transactions: { list: unsupported },
    groups: { list: async () => ['classic', 'consumer'].map((type) => ({ groupId: type, type })) },
  },
} as unknown as Client

it('reads a cluster that can list neither configs nor transactions', async () => {
  const { topics } = await readTopics(oldKafka, new Set(), true, [])
  expect([...topics.keys()]).toEqual(['orders'])
  expect([...(await readGroups(oldKafka, [], true)).keys()]).toEqual(['consumer'])
})
