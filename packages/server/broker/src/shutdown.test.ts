import { SimulatedClock } from '@naru/fakes'
import { DiskQueue } from '@naru/log'
import { expect, it } from 'vitest'
import { shutDown } from './shutdown.ts'

/** Each step but the handover is one operation of `operationMs` on the second disk. */
async function stepsOfShutdown(operationMs: number): Promise<string[]> {
  const clock = new SimulatedClock()
  const disk = new DiskQueue(clock)
  const diskQueues = new Map([
    ['/a', new DiskQueue(clock)],
    ['/b', disk],
  ])
  const steps: string[] = []
  const step = (name: string) => async () => {
    if (name !== 'leave') await disk.run(() => clock.sleep(operationMs))
    steps.push(name)
  }
  const stopped = shutDown(
    { clock, diskQueues },
    { prepare: step('prepare'), leave: step('leave'), close: step('close') },
  )
  await clock.drive(stopped.catch((error: Error) => void steps.push(error.message)))
  return steps
}

it('a broker writes its last stamp before it hands over', async () => {
  expect(await stepsOfShutdown(10)).toEqual(['prepare', 'leave', 'close'])
})

it('a slow disk delays the end of a shutdown, but not the handover', async () => {
  expect(await stepsOfShutdown(15_000)).toEqual(['leave', 'prepare', 'close'])
})

it('a shutdown hands over and gives up if a disk hangs', async () => {
  expect(await stepsOfShutdown(3_600_000)).toEqual([
    'leave',
    'Cannot shut down cleanly: the disk of /b has not responded for 20000 ms',
  ])
})
