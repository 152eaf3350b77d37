import type { MessageNetwork, MessageStream } from '@naru/base'
import { beforeEach, expect, it } from 'vitest'
import { SeededRandom } from './seeded-random.ts'
import { SimulatedClock } from './simulated-clock.ts'
import { SimulatedNetwork } from './simulated-network.ts'

let clock: SimulatedClock
let network: SimulatedNetwork
const hosts = new Map<string, MessageNetwork>()

const run = (ms: number) => clock.drive(clock.sleep(ms))

function limit(host: string, bytesPerSecond: number): void {
  network.links.setBandwidth(host, {
    egressBytesPerSecond: bytesPerSecond,
    ingressBytesPerSecond: bytesPerSecond,
    maxQueueMs: 50,
  })
}

async function connect(from: string, to: string) {
  /** By message, rounded to 10 ms. */
  const latenciesMs: number[] = []
  let drains = 0
  const events = {
    message(message: object) {
      const { sentMs } = message as { sentMs: number }
      latenciesMs.push(10 * Math.round((clock.monotonic() - sentMs) / 10))
    },
    drain: () => drains++,
    close() {},
  }
  let receiver!: MessageStream
  const server = await (hosts.get(to) as MessageNetwork).listen({ host: to, port: 0 }, (stream) => {
    receiver = stream
    stream.handle(events)
  })
  const sender = (hosts.get(from) as MessageNetwork).open(server.address, 'peer')
  sender.handle(events)
  await run(1_000)
  const send = (bytes: number) =>
    sender.send({ sentMs: clock.monotonic(), data: Buffer.alloc(bytes) })
  return { sender, receiver, send, latenciesMs, drains: () => drains }
}

beforeEach(() => {
  clock = new SimulatedClock()
  network = new SimulatedNetwork(clock, new SeededRandom(1))
  for (const name of ['a', 'b', 'c']) hosts.set(name, network.start(name).network)
  limit('a', 1e6)
})

it('delivers messages in order, after their transmission and half a round trip', async () => {
  network.links.setRoundTrip('a', 'b', 60)
  const { send, latenciesMs } = await connect('a', 'b')
  for (const bytes of [100_000, 1, 200_000]) send(bytes)
  await run(1_000)
  expect(latenciesMs).toEqual([130, 130, 330])
  expect(network.links.trafficOf('a').sentBytes).toBeCloseTo(300_000, -3)
})

it.each([
  ['share the egress of a host', 'a', 'b', 'a', 'c', [200, 400]],
  ['share the ingress of a host', 'b', 'a', 'c', 'a', [200, 400]],
  ['in opposite directions share nothing', 'a', 'b', 'b', 'a', [100, 300]],
  ['within a host take no bandwidth', 'a', 'a', 'a', 'b', [0, 300]],
])('connections %s', async (_, from, to, otherFrom, otherTo, expected) => {
  const [first, second] = [await connect(from, to), await connect(otherFrom, otherTo)]
  first.send(100_000)
  second.send(300_000)
  await run(1_000)
  expect([...first.latenciesMs, ...second.latenciesMs]).toEqual(expected)
})

it('gives the bandwidth that a slow receiver leaves to other connections', async () => {
  limit('b', 1e5)
  const [slow, fast] = [await connect('a', 'b'), await connect('a', 'c')]
  slow.send(100_000)
  fast.send(450_000)
  await run(2_000)
  expect([slow.latenciesMs, fast.latenciesMs]).toEqual([[1_000], [500]])
})

it('delays other connections by the backlog, up to the size of the queue', async () => {
  const [bulk, quiet] = [await connect('a', 'b'), await connect('a', 'c')]
  for (const bytes of [20_000, 900_000, 0]) {
    bulk.send(bytes)
    quiet.send(1)
    await run(1_000)
  }
  expect(quiet.latenciesMs).toEqual([20, 50, 0])
})

it('applies a new bandwidth to a message in progress', async () => {
  const { send, latenciesMs } = await connect('a', 'b')
  send(200_000)
  await run(100)
  limit('a', 1e5)
  await run(2_000)
  expect(latenciesMs).toEqual([1_100])
})

it('frees the bandwidth of a stream that is reset', async () => {
  const [first, second] = [await connect('a', 'b'), await connect('a', 'c')]
  first.send(500_000)
  second.send(500_000)
  await run(200)
  first.sender.reset()
  await run(1_000)
  expect([first.latenciesMs, second.latenciesMs]).toEqual([[], [600]])
})

it('counts received bytes within a message, except while the link is blocked', async () => {
  const { send, receiver } = await connect('a', 'b')
  send(500_000)
  await run(100)
  expect(receiver.receivedBytes).toBeCloseTo(100_000, -3)
  network.block('a', 'b')
  await run(1_000)
  expect(receiver.receivedBytes).toBeCloseTo(100_000, -3)
  network.heal('a', 'b')
  await run(1_000)
  expect(receiver.receivedBytes).toBeCloseTo(500_000, -3)
})

it('drains when the send buffer empties, unless delivery has stalled', async () => {
  limit('a', 1e9)
  network.links.setRoundTrip('a', 'b', 100)
  const { send, drains } = await connect('a', 'b')
  expect(send(2e6)).toBe(false)
  await run(10)
  expect(drains()).toBe(1)
  network.block('a', 'b')
  await run(100)
  expect(send(1)).toBe(false)
  await run(100)
  expect(drains()).toBe(1)
  network.heal('a', 'b')
  await run(100)
  expect(drains()).toBe(2)
})
