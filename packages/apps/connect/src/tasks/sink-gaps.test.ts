import { silentLogger } from '@naru/base'
import { expect, it, vi } from 'vitest'
import { reportGap } from './sink-gaps.ts'

it('stops a mirror at deleted records unless its config accepts that, and logs other gaps', () => {
  const logger = { ...silentLogger, warn: vi.fn() }
  const skipTo = (next: bigint, isMirror: boolean, resolved = {}) => {
    const plan = { resolved, connector: { requiresAllRecords: () => isMirror } } as never
    reportGap({ plan, logger }, { topic: 't', partition: 0, offset: 3n }, next)
  }
  expect(() => skipTo(5n, true)).toThrow('Offsets 3 to 4 of t:0 were deleted')
  skipTo(4n, true)
  skipTo(5n, false)
  skipTo(5n, true, { 'consumer.override.auto.offset.reset': 'earliest' })
  expect(logger.warn).toHaveBeenCalledTimes(3)
})
