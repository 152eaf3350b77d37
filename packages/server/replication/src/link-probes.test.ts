import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, SimulatedNetwork } from '@naru/fakes'
import { FollowerLinks } from '@naru/partition'
import { expect, it } from 'vitest'
import { LinkProbes, linkProbeTickMs } from './link-probes.ts'
import { ReplicationServer } from './replication-server.ts'
import { Throttle } from './throttle.ts'

const addressOf = (nodeId: number) => ({ host: `host-${nodeId}`, port: 9094 })

/** Broker 1, which has a replication stream with broker 2, and none with broker 3. */
async function setUp() {
  const clock = new SimulatedClock()
  const network = new SimulatedNetwork(clock, new SeededRandom(1))
  for (const nodeId of [2, 3]) {
    const server = new ReplicationServer({
      clock,
      logger: silentLogger,
      self: () => ({ clusterId: 'c', nodeId, brokerEpoch: 1n, incarnationId: 'i' }),
      replicas: { leaderReplica: () => undefined },
      throttle: new Throttle(clock),
      links: new FollowerLinks(5_000),
    })
    const address = addressOf(nodeId)
    const host = network.start(address.host).network
    await clock.drive(host.listen(address, (stream) => server.accept(stream)))
  }
  const stream = { peer: 2, isWaiting: false, progress: 0 }
  const state = { peers: [2, 3], isRequested: false, isDemoted: false, hasLease: true, opened: 0 }
  const own = network.start('host-1').network
  const probes = new LinkProbes({
    nodeId: 1,
    network: {
      listen: own.listen,
      open: (address, service) => {
        state.opened++
        return own.open(address, service)
      },
    },
    addressOf,
    peers: () => state.peers,
    streams: () => [stream],
  })
  const run = async (durationMs: number, onTick = () => {}) => {
    for (let elapsedMs = 0; elapsedMs < durationMs; elapsedMs += linkProbeTickMs) {
      onTick()
      probes.tick(state)
      await clock.drive(clock.sleep(linkProbeTickMs))
    }
    return { reachable: probes.reachable, unreachable: probes.unreachable }
  }
  return { network, stream, state, run }
}

it('sends no probes while a busy stream makes progress', async () => {
  const { stream, state, run } = await setUp()
  stream.isWaiting = true
  await run(30_000, () => stream.progress++)
  expect(state.opened).toBe(0)
})

it('finds the link of a follower with a hung disk working, and stops with the stall', async () => {
  const { stream, state, run } = await setUp()
  stream.isWaiting = true
  expect(await run(30_000)).toEqual({ reachable: [2, 3], unreachable: [] })
  expect(state.opened).toBe(2)
  stream.isWaiting = false
  expect(await run(6_000)).toEqual({ reachable: [], unreachable: [] })
})

it('reports a link as broken until a probe passes, even if the peer restarts', async () => {
  const { network, stream, state, run } = await setUp()
  network.block('host-2', 'host-1')
  stream.isWaiting = true
  expect(await run(4_750)).toEqual({ reachable: [3], unreachable: [] })
  expect(await run(750)).toEqual({ reachable: [3], unreachable: [2] })
  stream.isWaiting = false
  state.peers = [3]
  await run(30_000)
  state.peers = [2, 3]
  expect(await run(30_000)).toEqual({ reachable: [3], unreachable: [2] })
  network.healAll()
  expect((await run(30_000)).unreachable).toEqual([])
})

it('does not count the silence of a peer while no controller could fence it', async () => {
  const { network, stream, state, run } = await setUp()
  network.block('host-2', 'host-1')
  stream.isWaiting = true
  state.hasLease = false
  expect((await run(30_000)).unreachable).toEqual([])
  state.hasLease = true
  expect((await run(3_500)).unreachable).toEqual([])
  expect((await run(1_000)).unreachable).toEqual([2])
})

it('reports the broken links of a demoted broker that has no stalled stream', async () => {
  const { network, state, run } = await setUp()
  network.blockLarge('host-1', 'host-2', 1_400)
  state.isDemoted = true
  expect(await run(5_000)).toEqual({ reachable: [3], unreachable: [2] })
})

it('does not report a link that fails probes while replication works', async () => {
  const { network, state, run } = await setUp()
  network.block('host-1', 'host-2')
  state.isRequested = true
  expect(await run(30_000)).toEqual({ reachable: [3], unreachable: [] })
})
