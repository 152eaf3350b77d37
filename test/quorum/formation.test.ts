// A three-voter quorum accepts admin requests on every broker, and keeps acknowledged changes after
// a full crash, in any restart order.

import { connect } from '@naru/client'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFailed } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations } from '../support/creation-audit.ts'
import { eventually, within } from '../support/eventually.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { isExtended } from '../support/run-length.ts'
import { TestCluster } from '../support/test-cluster.ts'

const restartOrders = [
  [1, 2, 3],
  [1, 3, 2],
  [2, 1, 3],
  [2, 3, 1],
  [3, 1, 2],
  [3, 2, 1],
]

describe('a running cluster', () => {
  let cluster: TestCluster

  beforeAll(async () => {
    cluster = await TestCluster.start()
  })
  beforeEach(() => onTestFailed(() => console.error(cluster.report)))
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  it('forms a three-voter quorum and accepts admin requests on every broker', async () => {
    const controller = await cluster.controller()
    for (const broker of cluster.brokers) {
      await using client = await connect(broker.bootstrap)
      await client.admin.createTopic(`created-at-${broker.id}`)
    }
    const names = cluster.brokers.map(({ id }) => `created-at-${id}`)
    for (const broker of cluster.brokers) {
      const listed = await eventually('the broker lists all topics', async () => {
        const topics = await cluster.topicsSeenBy(broker)
        return topics !== undefined && topics.length >= names.length ? topics : undefined
      })
      expect(listed.map(({ name }) => name).sort()).toEqual(names)
      const quorum = await cluster.quorumSeenBy(broker)
      expect(quorum?.leaderId).toBe(controller.id)
      expect(quorum?.currentVoters.map(({ replicaId }) => replicaId).sort()).toEqual([1, 2, 3])
    }
  })

  it.each(['controller', 'follower'])(
    'a %s completes controlled shutdown promptly',
    async (role) => {
      await cluster.startAll()
      const controller = await cluster.controller()
      const [follower] = cluster.others(controller) as [ClusterBroker]
      const removedVoter = role === 'controller' ? controller : follower
      // Shorter than the controlled shutdown timeout.
      expect(await within(8_000, 'a clean shutdown', removedVoter.stop())).toBe(0)
      await cluster.controller()
    },
  )
})

it('logs that it is waiting for a controller until a majority is up', async () => {
  await using cluster = await startCluster()
  await cluster.killAll()
  const [first, second] = cluster.brokers
  first?.launch()
  await first?.process.waitForEvent('metadata-awaiting-controller')
  expect(first?.process.events('broker-ready')).toEqual([])
  second?.launch()
  await Promise.all([first?.ready(), second?.ready()])
})

it.each(restartOrders)(
  'keeps acknowledged topics after a full crash and a restart in order %i, %i, %i',
  async (...order) => {
    await using cluster = await startCluster()
    await using workload = new CreateTopicsWorkload(cluster.brokers)
    await workload.waitForMore(isExtended ? 60 : 20)
    await cluster.killAll()
    for (const id of order) {
      const { process } = { process: cluster.broker(id).launch() }
      await eventually('the first log line', () => process.log.length > 0 || undefined)
    }
    await Promise.all(cluster.brokers.map((broker) => broker.ready()))
    await workload.waitForMore(isExtended ? 60 : 20)
    expect(await auditCreations(cluster, await workload.stop())).toEqual([])
  },
)
