import { silentLogger } from '@naru/base'
import { expect, it, vi } from 'vitest'
import { isLoss } from './sink-gaps.ts'

it('stops a copying sink at deleted records unless its config accepts that, and logs other gaps', () => {
  const logger = { ...silentLogger, warn: vi.fn() }
  const skipTo = (next: bigint, keepsCopies: boolean, resolved = {}) => {
    const plan = { resolved, connector: { requiresAllRecords: () => keepsCopies } } as never
    return isLoss({ plan, logger }, { topic: 't', partition: 0, offset: 3n }, next)
  }
  expect(skipTo(5n, true)).toBe(true)
  expect(skipTo(4n, true)).toBe(false)
  expect(skipTo(5n, false)).toBe(false)
  expect(skipTo(5n, true, { 'consumer.override.auto.offset.reset': 'earliest' })).toBe(false)
  expect(logger.warn).toHaveBeenCalledTimes(3)
})
