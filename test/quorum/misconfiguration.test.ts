// Common cluster misconfigurations are reported in the log and lose no data.
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFailed } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations } from '../support/creation-audit.ts'
import { eventually } from '../support/eventually.ts'
import { prepareCluster, startCluster } from '../support/reported-cluster.ts'
import { TestCluster } from '../support/test-cluster.ts'

it('rejects a broker from another cluster', async () => {
  await using cluster = await startCluster()
  await using other = await startCluster({ size: 1 })
  await using workload = new CreateTopicsWorkload(cluster.brokers)
  await workload.waitForMore(20)
  const foreignBroker = other.broker(1)
  await foreignBroker.stop()
  const addresses = cluster.brokers.map(({ internalPort }) => `127.0.0.1:${internalPort}`)
  foreignBroker.settings.set('node.id', '9')
  foreignBroker.settings.delete('controller.quorum.voters')
  foreignBroker.settings.set('controller.quorum.bootstrap.servers', addresses.join(','))
  foreignBroker.launch()
  await eventually('the cluster id mismatch is detected', () => {
    const logged = [foreignBroker, ...cluster.brokers].flatMap(({ process }) =>
      process.events('peer-cluster-id-mismatch'),
    )
    return logged.length > 0 || !foreignBroker.isRunning || undefined
  })
  await workload.waitForMore(20)
  const quorum = await cluster.quorumSeenBy(await cluster.controller())
  const replicas = [...(quorum?.currentVoters ?? []), ...(quorum?.observers ?? [])]
  expect(replicas.map(({ replicaId }) => replicaId).sort()).toEqual([1, 2, 3])
  expect(await auditCreations(cluster, await workload.stop())).toEqual([])
})

it('a node with a mismatched voter address fails startup and blocks the bootstrap', async () => {
  await using cluster = await prepareCluster()
  const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  const correctVoters = String(first.settings.get('controller.quorum.voters'))
  const addressOf = ({ internalPort }: ClusterBroker) => `127.0.0.1:${internalPort}`
  const swappedVoters = `1@${addressOf(first)},2@${addressOf(third)},3@${addressOf(second)}`
  for (const broker of cluster.brokers) {
    broker.settings.set('controller.quorum.voters', swappedVoters)
    broker.launch()
  }
  for (const broker of [second, third]) {
    expect(await broker.waitForExit()).toBe(2)
    expect(broker.process.log).toContain(
      `controller.quorum.voters lists this node as ${broker.id}@`,
    )
  }
  const logged = await first.process.waitForEvent('quorum-awaiting-voters')
  expect(logged).toMatchObject({ missing: [2, 3] })
  await first.kill()
  for (const broker of cluster.brokers)
    broker.settings.set('controller.quorum.voters', correctVoters)
  await cluster.startAll()
  await cluster.controller()
})

it('forms a quorum although one node has wrong peer addresses', async () => {
  await using cluster = await prepareCluster()
  const [first, second, third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  const addressOf = ({ internalPort }: ClusterBroker) => `127.0.0.1:${internalPort}`
  // The peers advertise their real addresses when they connect.
  first.settings.set(
    'controller.quorum.voters',
    `1@${addressOf(first)},2@${addressOf(third)},3@${addressOf(second)}`,
  )
  await cluster.startAll()
  const quorum = await cluster.quorumSeenBy(await cluster.controller())
  expect(quorum?.currentVoters.map(({ replicaId }) => replicaId).sort()).toEqual([1, 2, 3])
})

describe('a new cluster', () => {
  let cluster: TestCluster

  beforeAll(async () => {
    cluster = await TestCluster.prepare()
  })
  beforeEach(() => onTestFailed(() => console.error(cluster.report)))
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  it('logs the missing voters while waiting to bootstrap', async () => {
    const [first, second, third] = cluster.brokers
    first?.launch()
    second?.launch()
    const logged = await first?.process.waitForEvent('quorum-awaiting-voters')
    expect(logged).toMatchObject({ missing: expect.arrayContaining([3]) })
    third?.launch()
    await Promise.all(cluster.brokers.map((broker) => broker.ready()))
  })

  it('rejects a second process with the node id of a live broker', async () => {
    await cluster.startAll()
    await using workload = new CreateTopicsWorkload(cluster.brokers)
    await workload.waitForMore(20)
    await using duplicate = await cluster.duplicate(2)
    duplicate.launch()
    expect(await duplicate.waitForExit(90_000)).toBe(1)
    expect(duplicate.process.tail).toContain('Give each broker a unique node.id')
    expect(duplicate.process.tail).not.toMatch(/\.(ts|mjs):/)
    await workload.waitForMore(20)
    expect(cluster.brokers.every(({ isRunning }) => isRunning)).toBe(true)
    expect(await auditCreations(cluster, await workload.stop())).toEqual([])
  })
})
