import { emptyManifest } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { setUp } from '../testing/lost-cluster.ts'
import { logComparer } from './compare-logs.ts'

it.each([
  { cause: 'restored-disks', isBehind: true, expected: 7n },
  { cause: 'store-ahead', isBehind: false, expected: 7n },
  { cause: 'store-ahead', isBehind: true, expected: 2n },
] as const)('trusts equal leader epochs unless they may be reused: %o', async (test) => {
  const { cause, isBehind, expected } = test
  const { cluster } = (await setUp(true)).old
  cluster.runOrThrow({ type: 'startHistory', cause, parentId: 0n })
  const log = { startOffset: 2n, endOffset: 7n, isBehind, sharedEndOffset: 7n, stableEndOffset: 7n }
  const operations = { call: async () => ({ logs: [log] }) as never, register() {} }
  const name = { topicId: cluster.image.topics.get('orders')?.topicId ?? '', partition: 0 }
  const local = await logComparer(operations, cluster)(name, emptyManifest(log))
  expect(local?.sharedEndOffset).toBe(expected)
})
