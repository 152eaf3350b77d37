import type { Producer } from '@naru/client'
import { expect, it, onTestFinished, vi } from 'vitest'
import { NumberedLoad } from './numbered-load.ts'

it('waits for a slow backlog, and times out only when acknowledgements stop', async () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const pending: (() => void)[] = []
  const producer = { send: () => new Promise<void>((resolve) => pending.push(resolve)) }
  const options = { topic: 'orders', perSecond: 1, backlog: 10 }
  const load = new NumberedLoad(producer as unknown as Producer, options)
  const outcome = load.waitForAcks(10).catch((error: Error) => error.message)
  for (let count = 0; count < 3; count++) {
    await vi.advanceTimersByTimeAsync(20_000)
    pending.shift()?.()
  }
  await vi.advanceTimersByTimeAsync(31_000)
  expect(await outcome).toBe('Timed out after 30 s waiting for 7 more acknowledgements')
})
