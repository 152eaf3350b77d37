import { expect, it, vi } from 'vitest'
import { systemClock } from './system-clock.ts'

it('fires an overdue timer without a warning', async () => {
  using warn = vi.spyOn(process, 'emitWarning')
  await new Promise<void>((resolve) => systemClock.setTimer(-5, resolve))
  expect(warn).not.toHaveBeenCalled()
})
