import { type Gap, GapError } from '@naru/client'
import { expect, it } from 'vitest'
import { isLoss, startPositionOf } from './sink-gaps.ts'

const resetKey = 'consumer.override.auto.offset.reset'

function planOf(keepsCopies: boolean, reset?: string) {
  const connector = { requiresAllRecords: () => keepsCopies }
  return {
    connector,
    resolved: { [resetKey]: reset },
    settings: { [resetKey]: reset ?? 'earliest' },
  } as never
}

function loses(plan: never, gap: Partial<Gap> = {}, cleanupPolicy = 'delete', readUpTo = 0n) {
  const client = {
    admin: { configs: { describe: async () => [{ value: cleanupPolicy }] } },
  } as never
  const deleted = { topic: 't', partition: 0, kind: 'deleted', offset: 3n, nextOffset: 5n } as const
  return isLoss({ plan, client }, new GapError({ ...deleted, ...gap }), readUpTo)
}

it.each([true, false])(
  'stops at deleted records unless told otherwise (copy: %s)',
  async (isCopy) => {
    expect(await loses(planOf(isCopy))).toBe(true)
    expect(await loses(planOf(isCopy), { nextOffset: 4n })).toBe(true)
    expect(await loses(planOf(isCopy, 'earliest'))).toBe(false)
  },
)

it('passes what it has read beyond the offset in its target, but a copy only a marker', async () => {
  expect(await loses(planOf(false), {}, 'delete', 5n)).toBe(false)
  expect(await loses(planOf(false), {}, 'delete', 4n)).toBe(true)
  expect(await loses(planOf(true), {}, 'delete', 5n)).toBe(true)
  expect(await loses(planOf(true), { nextOffset: 4n }, 'delete', 4n)).toBe(false)
})

it('requires the first record of a topic for a new copy, unless the topic is compacted', async () => {
  const gap = { offset: 0n, nextOffset: 1n }
  expect([planOf(true), planOf(false)].map(startPositionOf)).toEqual([0n, 'earliest'])
  expect(await loses(planOf(true), gap)).toBe(true)
  expect(await loses(planOf(true), gap, 'compact')).toBe(false)
})

it.each(['deleted', 'truncated', 'recreated'] as const)('fails at a %s gap with none', (kind) =>
  expect(loses(planOf(false, 'none'), { kind })).rejects.toMatchObject({ kind }),
)
