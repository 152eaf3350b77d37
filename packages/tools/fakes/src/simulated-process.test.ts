import { expect, it } from 'vitest'
import { SimulatedClock } from './simulated-clock.ts'
import { SimulatedProcess } from './simulated-process.ts'

it('runs immediates in FIFO order across a pause', async () => {
  const clock = new SimulatedClock()
  const paused = new SimulatedProcess(clock)
  const trace: string[] = []
  paused.setTimer(0, () => trace.push('timer'))
  paused.setImmediate(() => trace.push('first'))
  paused.stop()
  await clock.drive(clock.sleep(100))

  paused.resume(5)
  paused.setImmediate(() => trace.push('second'))
  await clock.drive(clock.sleep(100))
  expect(trace).toEqual(['first', 'second', 'timer'])
})
