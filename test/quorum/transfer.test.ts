// `naru quorum transfer` uses gRPC, and discovers the endpoint through any broker's Kafka port.
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { naru } from '../support/naru.ts'
import { prepareCluster, startCluster } from '../support/reported-cluster.ts'
import { reservePorts } from '../support/reserved-ports.ts'

const listeners = 'naru.grpc.listeners'

function transfer(broker: ClusterBroker, ...args: readonly string[]) {
  return naru(['quorum', 'transfer', ...args, '-b', broker.bootstrap])
}

it('transfers leadership through any bootstrap broker if one broker serves gRPC', async () => {
  await using cluster = await prepareCluster()
  const [kafkaOnly, misadvertised, reachable] = cluster.brokers as [
    ClusterBroker,
    ClusterBroker,
    ClusterBroker,
  ]
  const [boundPort, reachablePort] = (await reservePorts(2)) as [number, number]
  const [unusedPort] = (await reservePorts(1)) as [number]
  misadvertised.settings.set(listeners, `127.0.0.1:${boundPort}`)
  misadvertised.settings.set('naru.grpc.advertised.listeners', `127.0.0.1:${unusedPort}`)
  reachable.settings.set(listeners, `127.0.0.1:${reachablePort}`)
  await cluster.startAll()
  const oldLeader = await cluster.controller()
  const [next] = cluster.others(oldLeader) as [ClusterBroker]

  const dryRun = await transfer(kafkaOnly, String(next.id), '--dry-run', '--format', 'json')
  expect(dryRun).toMatchObject({ code: 0, stderr: '' })
  expect(JSON.parse(dryRun.stdout)).toEqual({
    apiVersion: 'naru/v1',
    kind: 'LeaderTransfer',
    applied: false,
    items: [{ id: next.id, before: oldLeader.id, term: expect.any(Number) }],
    errors: [],
  })
  const unconfirmed = await transfer(kafkaOnly, String(next.id))
  expect(unconfirmed.code).toBe(5)
  expect(unconfirmed.stderr).toContain('Add --yes')
  expect((await cluster.controller()).id).toBe(oldLeader.id)

  const transferred = await transfer(kafkaOnly, String(next.id), '--yes')
  expect(transferred).toMatchObject({ code: 0, stderr: '' })
  expect(transferred.stdout).toMatch(
    new RegExp(
      `^✓ voter ${next.id} is the leader\n  term \\d+, previous leader ${oldLeader.id}\n$`,
    ),
  )
  expect((await cluster.controller()).id).toBe(next.id)

  const redundant = await transfer(kafkaOnly, String(next.id), '--yes', '--format', 'json')
  expect(redundant.code).toBe(1)
  expect(JSON.parse(redundant.stdout).error).toMatchObject({
    code: 'KAFKA-84',
    reason: 'ELECTION_NOT_NEEDED',
    message: `Cannot transfer leadership to voter ${next.id}: voter ${next.id} is already the leader (ELECTION_NOT_NEEDED, 84)`,
  })
  const unknownVoter = await transfer(kafkaOnly, '9', '--yes')
  expect(unknownVoter.code).toBe(1)
  expect(unknownVoter.stderr).toContain('is not a voter (VOTER_NOT_FOUND, 127)')
  expect(unknownVoter.stderr).toContain('hint: Current voters: 1, 2, 3')

  // The only remaining gRPC endpoint is advertised on an unused port.
  await reachable.kill()
  const leader = await cluster.controller()
  const other = [kafkaOnly, misadvertised].find((broker) => broker !== leader) as ClusterBroker
  const unreachable = await transfer(kafkaOnly, String(other.id), '--yes')
  expect(unreachable.code).toBe(3)
  expect(unreachable.stderr).toContain(`gRPC at 127.0.0.1:${unusedPort} cannot be reached`)
  expect(unreachable.stderr).toContain(`where: broker 127.0.0.1:${unusedPort}, discovered via`)
})

it('reports a missing gRPC listener and a missing controller', async () => {
  await using cluster = await startCluster({ size: 2 })
  const oldLeader = await cluster.controller()
  const [next] = cluster.others(oldLeader) as [ClusterBroker]
  const noGrpcError = await transfer(next, String(next.id), '--yes')
  expect(noGrpcError.code).toBe(1)
  expect(noGrpcError.stderr).toContain('no reachable broker has a gRPC listener')
  expect(noGrpcError.stderr).toContain('hint: Set naru.grpc.listeners on a broker')
  expect(noGrpcError.stderr).toContain('code: NARU-API-004')
  await oldLeader.kill()
  const leaderless = await transfer(next, String(next.id), '--yes')
  expect(leaderless.code).toBe(4)
  expect(leaderless.stderr).toContain('No controller responded')
})
