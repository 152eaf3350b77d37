import { SeededRandom, SimulatedClock, SimulatedProcess } from '@naru/fakes'
import { expect, it } from 'vitest'
import { ClientConnection } from './client-connection.ts'
import { SimulatedBroker } from './simulated-broker.ts'

it('a resumed process reads requests in order', async () => {
  const clock = new SimulatedClock()
  const random = new SeededRandom(1)
  const process = new SimulatedProcess(clock)
  const node = { random } as never as ClientConnection['node']
  const incarnation = { node, process } as never as SimulatedBroker['incarnation']
  const broker = new SimulatedBroker(incarnation, { cluster: {} as never, disks: [], bootId: '' })
  broker.partitions = {} as never
  Object.assign(node, { incarnation: Object.assign(incarnation, { services: broker }) })
  const cluster = { clock, dataOptions: { lossChance: 0, maxClientLatencyMs: 0 } } as never
  const connection = new ClientConnection(cluster, node, random)
  const received: number[] = []
  const send = (id: number) =>
    connection.send(
      100,
      () => received.push(id),
      () => {},
    )
  process.stop()
  send(1)
  await clock.drive(clock.sleep(10))
  process.resume(5)
  send(2)
  await clock.drive(clock.sleep(10))
  expect(received).toEqual([1, 2])
})
