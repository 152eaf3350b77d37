import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { CallOutcome } from './frame.ts'
import { QuorumLinks } from './quorum-links.ts'

const port = 9_291
const payload = Buffer.from('response')

/** Two nodes. The test releases the responses of the second. */
async function twoNodes() {
  const clock = new SimulatedClock()
  const network = new SimulatedNetwork(clock, new SeededRandom(1))
  const inFlight: ((outcome: CallOutcome) => void)[] = []
  const settings = {
    voters: new Map(['a', 'b'].map((host, index) => [index + 1, { host, port }])),
    bootstrapServers: [],
    electionTimeoutMs: 600,
    peerAddresses: new Map(),
  }
  const start = async (nodeId: number, host: string) => {
    const links = new QuorumLinks({
      nodeId,
      network: network.start(host).network,
      settings: { ...settings, listen: { host, port }, advertised: { host, port } },
      clock,
      logger: silentLogger,
      self: () => ({
        clusterId: 'c',
        nodeId,
        directoryId: host,
        incarnationId: `${host}-1`,
        isEmpty: false,
        recoveredAtMs: '0',
      }),
      registeredAddress: () => undefined,
      hasLeader: () => true,
      events: {
        call: () => new Promise((resolve) => inFlight.push(resolve)),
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
  const [caller, callee] = [await start(1, 'a'), await start(2, 'b')]
  return { clock, network, caller, callee, inFlight }
}

const request = { operation: 'readIndex', payload: Buffer.alloc(0), timeoutMs: 5_000 }

it('responds to a call whose link was replaced while it was in flight', async () => {
  const { clock, caller, inFlight } = await twoNodes()
  await clock.drive(caller.handshake(2))
  const call = caller.calls.call(2, request)
  await clock.drive(clock.sleep(100))
  expect(inFlight).toHaveLength(1)
  await clock.drive(caller.handshake(2))
  await clock.drive(clock.sleep(100))
  inFlight[0]?.({ index: 7n, payload })
  expect(await clock.drive(call)).toMatchObject({ index: 7n, payload })
})

it('sends queued calls over the replacement link', async () => {
  const { clock, caller, inFlight } = await twoNodes()
  await clock.drive(caller.handshake(2))
  const handshake = caller.handshake(2)
  const calls = Array.from({ length: 40 }, async (_, index) => {
    await clock.sleep(0.05 * index)
    return caller.calls.call(2, request)
  })
  await clock.drive(handshake)
  const late = caller.calls.call(2, request)
  await clock.drive(clock.sleep(100))
  expect(inFlight).toHaveLength(calls.length + 1)
  for (const respond of inFlight) respond({ index: 7n, payload })
  for (const outcome of await clock.drive(Promise.all([...calls, late]))) {
    expect(outcome).toMatchObject({ index: 7n })
  }
})

it.each([
  ['closed its link', 'refused'],
  ['fell silent', 'lost'],
])('reports a refused connection to a peer that %s as %s', async (behavior, expected) => {
  const { clock, network, caller } = await twoNodes()
  await clock.drive(caller.handshake(2))
  if (behavior === 'fell silent') {
    network.partition('a', 'b')
    for (let call = 0; call < 3; call++) await clock.drive(caller.calls.call(2, request))
  }
  network.kill('b')
  network.healAll()
  await clock.drive(clock.sleep(10_000))
  expect(await clock.drive(caller.connect(2))).toBe(expected)
})
