// Network partitions between brokers: only the majority makes progress, and all brokers converge
// after the partition heals.

import { expect, it } from 'vitest'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations } from '../support/creation-audit.ts'
import { eventually } from '../support/eventually.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { isExtended } from '../support/run-length.ts'
import type { TestCluster } from '../support/test-cluster.ts'

/** The number of topics that the majority creates during the partition. */
const creationsDuringPartition = isExtended ? 300 : 20

async function expectFailover(
  title: string,
  direction: 'both' | 'inbound' | 'outbound',
  isReset: boolean,
): Promise<void> {
  await using cluster = await startCluster({ hasProxies: true })
  const oldController = await cluster.controller()
  const others = cluster.others(oldController)
  // Requests forwarded to the old controller must complete long before this timeout.
  await using majority = new CreateTopicsWorkload(others, {
    prefix: 'majority',
    requestTimeoutMs: 20_000,
  })
  await majority.waitForMore(20)

  cluster.network.isolate(oldController.id, direction)
  if (isReset) cluster.network.reset()
  const partitionedAtMs = performance.now()
  await using minority = new CreateTopicsWorkload([oldController], {
    prefix: 'minority',
    clients: 2,
  })
  const newController = await cluster.controller({ among: others })
  expect(newController.id).not.toBe(oldController.id)
  const gapMs = await majority.acknowledgedAfter(partitionedAtMs, 10_000)
  console.log(`controller that ${title}: next creation after ${Math.round(gapMs)} ms`)
  await majority.waitForMore(creationsDuringPartition)
  expect(minority.creations.length).toBeGreaterThan(0)
  expect(minority.acknowledged).toBe(0)

  cluster.network.heal()
  await Promise.all([majority.waitForMore(20), minority.waitForMore(5)])
  await waitForAgreement(cluster)
  const creations = [...(await majority.stop()), ...(await minority.stop())]
  expect(await auditCreations(cluster, creations)).toEqual([])
}

it.each([
  ['cannot receive', 'inbound', false],
  ['is disconnected and cannot reconnect', 'both', true],
] as const)('fails over from a controller that %s', expectFailover)

it.each([
  ['is fully isolated', 'both', false],
  ['cannot send', 'outbound', false],
] as const)('fails over from a controller that %s', expectFailover)

it('keeps the controller when it is partitioned from only one follower', async () => {
  await using cluster = await startCluster({ hasProxies: true })
  const controller = await cluster.controller()
  const [partitioned, connected] = cluster.others(controller)
  if (partitioned === undefined || connected === undefined)
    throw new Error(`Expected 3 brokers, got ${cluster.brokers.length}`)
  await using workload = new CreateTopicsWorkload([controller, connected])
  await workload.waitForMore(20)
  const term = (await cluster.quorumSeenBy(controller))?.leaderEpoch
  cluster.network.block(controller.id, partitioned.id)
  cluster.network.block(partitioned.id, controller.id)
  await workload.waitForMore(creationsDuringPartition)
  const status = await cluster.quorumSeenBy(controller)
  expect(status).toMatchObject({ leaderId: controller.id, leaderEpoch: term })
  cluster.network.heal()
  await waitForAgreement(cluster)
  expect(await auditCreations(cluster, await workload.stop())).toEqual([])
})

it('makes progress despite repeated connection resets', async () => {
  await using cluster = await startCluster({ hasProxies: true })
  await using workload = new CreateTopicsWorkload(cluster.brokers)
  for (const { id } of cluster.brokers) {
    for (const other of cluster.brokers) {
      if (other.id !== id) cluster.network.delay(id, other.id, 5)
    }
  }
  for (let round = 0; round < 50; round++) {
    await workload.waitForMore(10)
    cluster.network.reset()
  }
  await workload.waitForMore(20)
  await waitForAgreement(cluster)
  expect(await auditCreations(cluster, await workload.stop())).toEqual([])
}, 300_000)

async function waitForAgreement(cluster: TestCluster): Promise<void> {
  await eventually('all brokers agree on the controller', async () => {
    const controllerIds = await Promise.all(
      cluster.brokers.map((broker) => cluster.controllerSeenBy(broker)),
    )
    return (new Set(controllerIds).size === 1 && (controllerIds[0] ?? -1) > 0) || undefined
  })
}
