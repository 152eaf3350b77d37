import type { Client } from '@naru/client'
import { expect, it } from 'vitest'
import { withHiddenTopics } from './hidden-topics.ts'

it.each([
  ['no other topic', ['a'], [], 'ok'],
  ['a new topic', ['a', 'b'], ['DESCRIBE'], 'ok'],
  ['a hidden topic', ['a', 'b'], [], 'unknown'],
])('reports the health of partitions with %s', async (_, names, operations, status) => {
  const topicOperations = async (topics: string[]) => new Map(topics.map((it) => [it, operations]))
  const admin = { configs: { list: async () => names }, acls: { topicOperations } }
  const checks = await withHiddenTopics(
    { admin } as unknown as Client,
    [{ name: 'a' }],
    [
      { check: 'brokers', status: 'ok', detail: '' },
      { check: 'offline-partitions', status: 'ok', detail: '' },
    ],
  )
  expect(checks).toMatchObject([{ status: 'ok' }, { status }])
})
