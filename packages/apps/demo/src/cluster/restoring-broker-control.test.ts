import type { BrokerControl } from '@naru/launcher'
import { expect, it } from 'vitest'
import { RestoringBrokerControl } from './restoring-broker-control.ts'

it('restarts a broker that was still stopping when the demo was interrupted', async () => {
  const stopped = Promise.withResolvers<void>()
  const calls: string[] = []
  const brokers: BrokerControl = {
    kill: async (nodeId) => calls.push(`kill ${nodeId}`),
    stop: (nodeId) => stopped.promise.then(() => void calls.push(`stop ${nodeId}`)),
    restart: async (nodeId) => void calls.push(`restart ${nodeId}`),
    pause: () => Promise.reject(new Error('unused')),
  }
  const control = new RestoringBrokerControl(brokers)
  await control.kill(1)
  await control.restart(1)
  const scenario = control.stop(2).then(() => control.kill(3))
  const disposal = control[Symbol.asyncDispose]()
  stopped.resolve()
  await expect(scenario).rejects.toThrow('The demo has ended')
  await disposal
  expect(calls).toEqual(['kill 1', 'restart 1', 'stop 2', 'restart 2'])
})
