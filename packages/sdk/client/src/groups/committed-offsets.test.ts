import { zeroTopicId } from '@naru/model'
import { expect, it, vi } from 'vitest'
import type { Connection } from '../connection/connection.ts'
import { commitOffsets, maxVersionWithTopicNames } from './committed-offsets.ts'

it('commits by topic id even beside an offset whose topic id is unknown', async () => {
  const request = vi.fn(async (..._args: unknown[]) => ({ topics: [] }))
  const offsets = ['read', 'unread'].map((topic) => ({ topic, partition: 0, offset: 1n }))
  await commitOffsets({ request } as unknown as Connection, 'g', { offsets, topicIds: ['id'] })

  expect(request.mock.calls.map(([, body]) => body)).toMatchObject([
    { topics: [{ topicId: 'id' }] },
    { topics: [{ name: 'unread', topicId: zeroTopicId }] },
  ])
  const limits = request.mock.calls.map(([, , options]) => options)
  expect(limits).toEqual([{}, { maxVersion: maxVersionWithTopicNames }])
})
