// Tests half-open connections between brokers.
import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { Frame, PeerHandshake } from './frame.ts'
import { Peers } from './peers.ts'

const address = (nodeId: number) => ({ host: `n${nodeId}`, port: 1 })

async function startPeers(
  hosts: SimulatedNetwork,
  nodeId: number,
  received: Frame[],
  down: (peer: PeerHandshake) => void = () => {},
) {
  const { process, network } = hosts.start(`n${nodeId}`)
  const self: PeerHandshake = {
    clusterId: '',
    nodeId,
    directoryId: 'd',
    incarnationId: `i${nodeId}`,
    isEmpty: true,
    recoveredAtMs: '0',
    ...address(nodeId),
  }
  const peers = new Peers({
    network,
    clock: process,
    logger: silentLogger,
    self: () => self,
    addressOf: address,
  })
  peers.handle({
    handshake() {},
    undelivered() {},
    frame: (_, frame) => received.push(frame),
    down,
  })
  await peers.listen(address(nodeId))
  return peers
}

it('responds on the link that it receives from, not on a newer half-open link', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const clock = new SimulatedClock()
    const hosts = new SimulatedNetwork(clock, new SeededRandom(seed))
    const receivedBy1: Frame[] = []
    const receivedBy2: Frame[] = []
    const broker1 = await startPeers(hosts, 1, receivedBy1)
    const broker2 = await startPeers(hosts, 2, receivedBy2)
    await clock.drive(broker2.handshake(address(1)))
    await clock.drive(broker1.handshake(address(2)))
    await clock.drive(clock.sleep(10))
    const [, newer] = hosts.streams
    // Only broker 2 observes the failure.
    newer?.makeHalfOpen(0)
    await clock.drive(clock.sleep(100))
    receivedBy1.length = 0
    receivedBy2.length = 0
    broker2.post(1, {
      isShuttingDown: false,
      calls: [{ id: 1, operation: 'a', payload: Buffer.alloc(0) }],
    })
    await clock.drive(clock.sleep(100))
    expect(receivedBy1).toHaveLength(1)
    broker1.post(2, { results: [{ id: 1, index: 0n, payload: Buffer.alloc(0) }] })
    await clock.drive(clock.sleep(100))
    expect(receivedBy2).toHaveLength(1)
  }
})

it('reconnects when the existing link is unresponsive', async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const clock = new SimulatedClock()
    const hosts = new SimulatedNetwork(clock, new SeededRandom(seed))
    const received: Frame[] = []
    const broker1 = await startPeers(hosts, 1, [])
    await startPeers(hosts, 2, received)
    await clock.drive(broker1.handshake(address(2)))
    await clock.drive(clock.sleep(10))
    hosts.streams[0]?.makeHalfOpen(0)
    await clock.drive(clock.sleep(100))
    received.length = 0
    for (let second = 0; second < 8; second++) {
      broker1.post(2, { calls: [{ id: 1, operation: 'a', payload: Buffer.alloc(0) }] })
      await clock.drive(clock.sleep(1_000))
    }
    expect(received.length).toBeGreaterThan(0)
  }
})

it('does not monitor itself when its own address is a bootstrap server', async () => {
  const clock = new SimulatedClock()
  const hosts = new SimulatedNetwork(clock, new SeededRandom(1))
  const downPeers: PeerHandshake[] = []
  const broker1 = await startPeers(hosts, 1, [], (peer) => downPeers.push(peer))
  await clock.drive(broker1.handshake(address(1)))
  await clock.drive(clock.sleep(1_000))
  // Monitoring itself would cause an endless handshake loop.
  expect(downPeers).toEqual([])
  expect(hosts.streams).toEqual([])
})

it('uses a new link regardless of how long the old one was unresponsive', async () => {
  const clock = new SimulatedClock()
  const hosts = new SimulatedNetwork(clock, new SeededRandom(1))
  const received: Frame[] = []
  const broker1 = await startPeers(hosts, 1, [])
  const broker2 = await startPeers(hosts, 2, received)
  const request = { calls: [{ id: 1, operation: 'a', payload: Buffer.alloc(0) }] }
  await clock.drive(broker1.handshake(address(2)))
  await clock.drive(clock.sleep(10))
  hosts.streams[0]?.makeHalfOpen(0)
  broker1.post(2, request)
  await clock.drive(clock.sleep(10_000))
  await clock.drive(broker2.handshake(address(1)))
  received.length = 0
  broker1.post(2, request)
  await clock.drive(clock.sleep(100))
  expect(received).toHaveLength(1)
})

it('keeps a healthy link whatever messages go unanswered and however long it is idle', async () => {
  const payload = Buffer.alloc(0)
  const frames: Frame[] = [
    { calls: [{ id: 1, operation: 'slow', payload }] },
    { results: [{ id: 1, index: 0n, payload }] },
    {
      session: {
        brokerEpoch: 1n,
        sequence: 1n,
        isFenced: false,
        shouldShutDown: false,
        isStale: false,
      },
    },
  ]
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed)
    const clock = new SimulatedClock()
    const hosts = new SimulatedNetwork(clock, random)
    const received: Frame[] = []
    const downPeers: PeerHandshake[] = []
    const start = (nodeId: number) =>
      startPeers(hosts, nodeId, received, (peer) => downPeers.push(peer))
    const brokers = [await start(1), await start(2)]
    for (let step = 0; step < 40; step++) {
      const from = random.pick([1, 2])
      const broker = brokers[from - 1] as Peers
      // The frame may arrive on a link that the receiver has just replaced.
      if (random.chance(0.3)) void brokers[2 - from]?.handshake(address(from))
      await clock.drive(clock.sleep(random.pick([0, 1, 2, 3, 4, 5])))
      broker.post(3 - from, random.pick(frames))
      await clock.drive(clock.sleep(random.pick([100, 3_000, 12_000])))
    }
    const delivered = received.filter((f) => f.calls?.length || f.results?.length || f.session)
    expect({ seed, delivered: delivered.length, downPeers }).toEqual({
      seed,
      delivered: 40,
      downPeers: [],
    })
    await clock.drive(clock.sleep(10_000))
    // An acknowledgement is not acknowledged in turn.
    expect(hosts.usage).toMatchObject({ messages: 0, timers: 0 })
  }
})

it('stays on its link when an acknowledgement arrives on another', async () => {
  const clock = new SimulatedClock()
  const hosts = new SimulatedNetwork(clock, new SeededRandom(1))
  const received: Frame[] = []
  const broker1 = await startPeers(hosts, 1, [])
  const broker2 = await startPeers(hosts, 2, received)
  const request = { calls: [{ id: 1, operation: 'a', payload: Buffer.alloc(0) }] }
  await clock.drive(broker1.handshake(address(2)))
  broker1.post(2, request)
  await clock.drive(clock.sleep(100))
  await clock.drive(broker2.handshake(address(1)))
  await clock.drive(clock.sleep(2_000))
  hosts.streams[0]?.makeHalfOpen(1)
  received.length = 0
  broker1.post(2, request)
  await clock.drive(clock.sleep(100))
  expect(received).toMatchObject([request])
})
