import { type MessageStream, silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import type * as proto from '@naru/proto/internal'
import { expect, it } from 'vitest'
import { frameToWire } from './frame.ts'
import { QuorumLinks } from './quorum-links.ts'
import { emptyFlow } from './transfer-format.ts'

const addressOf = (nodeId: number) => ({ host: `n${nodeId}`, port: 1 })
const identityOf = (nodeId: number) => ({
  clusterId: 'c',
  nodeId,
  directoryId: 'd',
  incarnationId: `i${nodeId}`,
  isEmpty: false,
  recoveredAtMs: '0',
})
const large = Buffer.alloc(1 << 20, 'abcdefg')
const small = Buffer.from('small')

/** Two nodes, 100 ms apart. They echo each call, except those of the operation `hang`. */
async function twoNodes(megabits = 1, seed = 1) {
  const clock = new SimulatedClock()
  const network = new SimulatedNetwork(clock, new SeededRandom(seed))
  const served: number[] = []
  const start = async (nodeId: number) => {
    const address = addressOf(nodeId)
    const links = new QuorumLinks({
      nodeId,
      network: network.start(address.host).network,
      settings: {
        voters: new Map(),
        bootstrapServers: [],
        electionTimeoutMs: 600,
        peerAddresses: new Map(),
        listen: address,
        advertised: address,
      },
      clock,
      logger: silentLogger,
      self: () => identityOf(nodeId),
      registeredAddress: addressOf,
      hasLeader: () => true,
      events: {
        call: (operation, payload) =>
          new Promise((resolve) => {
            served.push(payload.length)
            if (operation !== 'hang') resolve({ index: 0n, payload })
          }),
        frame() {},
        handshake() {},
        down() {},
        likelyExited() {},
        exited() {},
      },
    })
    await clock.drive(links.listen())
    return links
  }
  const [caller, callee] = [await start(1), await start(2)]
  const rate = megabits * 125_000
  const bandwidth = { egressBytesPerSecond: rate, ingressBytesPerSecond: rate, maxQueueMs: 50 }
  network.links.setBandwidth('n1', bandwidth)
  network.links.setRoundTrip('n1', 'n2', 100)
  await clock.drive(caller.handshake(2))
  const run = (ms: number) => clock.drive(clock.sleep(ms))
  const call = async (operation: string, payload: Buffer, from = caller) => {
    const startMs = clock.monotonic()
    const request = { operation, payload, timeoutMs: 2_000 }
    const outcome = await from.calls.call(from === caller ? 2 : 1, request)
    const isEchoed = 'payload' in outcome && outcome.payload.equals(payload)
    return { isEchoed, ms: Math.round(clock.monotonic() - startMs) }
  }
  /** Connects to the caller as another node, whose frames the test writes. */
  const connect = async (nodeId: number, flow?: proto.Flow) => {
    const stream: MessageStream = network.start(`n${nodeId}`).network.open(addressOf(1), 'peer')
    const peer = { stream, frames: [] as proto.Frame[], isClosed: false }
    stream.handle({
      message: (frame) => peer.frames.push(frame as proto.Frame),
      drain() {},
      close() {
        peer.isClosed = true
      },
    })
    const handshake = { ...identityOf(nodeId), ...addressOf(nodeId) }
    stream.send({ ...frameToWire({ handshake }), ...(flow && { flow }) })
    await run(500)
    return peer
  }
  return { clock, network, caller, callee, served, run, call, connect }
}

it.each([
  [1, 19_000],
  [10, 3_000],
  [1_000, 1_500],
])('completes a large call at %d Mbit/s within %d ms', async (megabits, maxMs) => {
  const { clock, call } = await twoNodes(megabits)
  const { isEchoed, ms } = await clock.drive(call('echo', large))
  expect(isEchoed).toBe(true)
  expect(ms).toBeLessThan(maxMs)
})

it('completes small calls, and times out a hung handler, during a transfer', async () => {
  const { clock, call } = await twoNodes()
  void call('bulk', large)
  for (let round = 0; round < 6; round++) {
    expect((await clock.drive(call('echo', small))).ms).toBeLessThan(700)
    expect((await clock.drive(call('hang', small))).ms).toBeLessThan(2_700)
  }
})

it.each([0, 700, 1_900])(
  'completes small calls during opposite transfers, %d ms apart',
  async (ms) => {
    const { clock, callee, run, call } = await twoNodes()
    const payload = Buffer.alloc(4 << 20)
    void call('hang', payload)
    await run(ms)
    void call('hang', payload, callee)
    const latenciesMs = []
    while (clock.monotonic() < 30_000) latenciesMs.push((await clock.drive(call('echo', small))).ms)
    expect(Math.max(...latenciesMs)).toBeLessThan(1_500)
  },
)

it.each([
  ['request', 4_000],
  ['response', 12_000],
])('times out a call whose %s stops arriving', async (_, cutMs) => {
  const { clock, network, run, call } = await twoNodes()
  const outcome = call('echo', large)
  await run(cutMs)
  network.partition('n1', 'n2')
  const { isEchoed, ms } = await clock.drive(outcome)
  expect(isEchoed).toBe(false)
  expect(ms).toBeCloseTo(cutMs + 2_000, -3)
})

it('completes a burst of small calls that outlasts their timeout', async () => {
  const { clock, call } = await twoNodes()
  const calls = Array.from({ length: 500 }, () => call('echo', large.subarray(0, 2_000)))
  expect((await clock.drive(Promise.all(calls))).every(({ isEchoed }) => isEchoed)).toBe(true)
})

it('keeps the calls of one operation in order', async () => {
  const { clock, call, served } = await twoNodes()
  const sizes = [...Array.from({ length: 20 }, () => 4_000), 5_000, 1, 100_000, 2]
  for (const order of [sizes, sizes.toReversed()]) {
    await clock.drive(Promise.all(order.map((size) => call('echo', large.subarray(0, size)))))
    expect(served.splice(0)).toEqual(order)
  }
})

it('serves each call once while both nodes keep opening new links', async () => {
  for (let seed = 1; seed <= 25; seed++) {
    const random = new SeededRandom(seed)
    const { clock, caller, callee, served, run, call } = await twoNodes(random.pick([2, 100]), seed)
    const calls = []
    for (let step = 0; step < 20; step++) {
      if (random.chance(0.4)) void (random.chance(0.5) ? caller.handshake(2) : callee.handshake(1))
      await run(random.below(800))
      const payload = large.subarray(step, step + random.pick([0, 3_000, 20_000, 300_000]))
      calls.push(call('echo', payload, random.pick([caller, callee])))
    }
    const echoed = (await clock.drive(Promise.all(calls))).filter(({ isEchoed }) => isEchoed)
    expect([seed, echoed.length, served.length]).toEqual([seed, 20, 20])
  }
})

it('sends a retransmitted snapshot chunk once, even if another link opens', async () => {
  const { network, caller, callee, run } = await twoNodes()
  const snapshot = { index: 9n, term: 1n, voters: [] }
  const chunk = { snapshot, offset: 0, data: large, crc: 0, isLast: true }
  for (let attempt = 0; attempt < 20; attempt++) {
    caller.post(2, { raft: [{ type: 'snapshot', from: '1/d', to: '2/d', term: 1n, ...chunk }] })
    if (attempt === 5) void callee.handshake(1)
    await run(300)
  }
  await run(20_000)
  expect(network.links.trafficOf('n1').sentBytes / large.length).toBeCloseTo(1, 0)
})

it('exchanges whole messages with an older peer, and waits while one arrives', async () => {
  const { caller, run, connect } = await twoNodes()
  const older = await connect(3)
  older.stream.send(frameToWire({ calls: [{ id: 1, operation: 'echo', payload: large }] }))
  for (let id = 0; id < 8; id++) {
    caller.post(3, { calls: [{ id, operation: 'echo', payload: small }] })
    await run(1_000)
  }
  await run(10_000)
  expect(older.frames.at(-1)?.results[0]?.payload?.length).toBe(large.length)
})

function frameWith(fragment: Partial<proto.Fragment>): proto.Frame {
  const fragments = [{ channel: 0, totalBytes: 100, data: small, ...fragment }]
  return { ...frameToWire({}), flow: { ...emptyFlow, fragments } }
}

it.each([
  ['has an unknown channel', { channel: 3 }],
  ['announces too much', { totalBytes: 2 ** 31 }],
  ['exceeds its transfer', { totalBytes: 1 }],
  ['exceeds a frame', { totalBytes: 2 << 20, data: large }],
  ['completes no valid frame', { totalBytes: small.length }],
])('disconnects a peer whose fragment %s', async (_, fragment) => {
  const { run, connect } = await twoNodes(1_000)
  const peer = await connect(3, emptyFlow)
  peer.stream.send(frameWith(fragment))
  await run(500)
  expect(peer.isClosed).toBe(true)
})

it('disconnects the largest sender when incomplete transfers occupy too much memory', async () => {
  const { run, connect } = await twoNodes()
  const [first, second] = [await connect(3, emptyFlow), await connect(4, emptyFlow)]
  first.stream.send(frameWith({ totalBytes: 150 << 20 }))
  second.stream.send(frameWith({ totalBytes: 20 << 20 }))
  await run(500)
  expect([first.isClosed, second.isClosed]).toEqual([true, false])
})
