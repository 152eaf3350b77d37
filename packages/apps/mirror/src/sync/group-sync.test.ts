import { batchApi } from '@naru/client/internal'
import { expect, it } from 'vitest'
import type { Comparison } from '../comparison/comparison.ts'
import type { Mirror } from '../mirror.ts'
import { type GroupCommit, syncGroups } from './group-sync.ts'

it.each([
  ['copies a rewind of the source', false, [90n]],
  ['does not rewind a group that a promotion has set during the pass', true, []],
])('%s', async (_, isOvertaken, expected) => {
  const committed: bigint[] = []
  const commit = async (groups: readonly GroupCommit[]) => {
    for (const { offsets } of groups) committed.push(...offsets.map(({ offset }) => offset))
    return groups.map(() => undefined)
  }
  const groups = () => ({ commit, alterStartOffsets: commit })
  const copiedOffsets = Object.assign(new Map([['m/billing', { 'id/0': 100 }]]), { record() {} })
  const mirror = {
    definition: { name: 'm', mode: 'preserve' },
    activeLinks: [{ targetTopic: 'orders' }],
    context: {
      target: { withSignal: () => ({ [batchApi]: { groups } }) },
      store: { copiedOffsets, configs: { catchUp() {} }, report() {} },
    },
  } as unknown as Mirror
  const at = { key: 'id/0', topic: 'orders', partition: 0 }
  const group = {
    groupId: 'billing',
    isQueue: false,
    translated: [{ ...at, offset: 90n }],
    target: { isQueue: false, members: [], offsets: [{ ...at, offset: 100n }] },
  }
  const comparison = { source: {}, target: {}, groups: [group] } as unknown as Comparison
  const before = new Map(isOvertaken ? [['m/billing', { 'id/0': 80 }]] : copiedOffsets)
  const { unfinished } = await syncGroups(mirror, comparison, before)
  expect(committed).toEqual(expected)
  expect(unfinished).toEqual(new Set(isOvertaken ? ['billing'] : []))
})
