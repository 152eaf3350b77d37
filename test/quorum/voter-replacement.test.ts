// Voters whose disks are replaced, paced like a StatefulSet by the readiness probe of the chart.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { naru } from '../support/naru.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { runQuorumCommand, waitForObserver } from '../support/quorum-steps.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { root } from '../support/sources.ts'

const template = readFileSync(join(root, 'deploy/helm/naru/templates/brokers.yaml'), 'utf8')
const readiness = `/healthz/${/"naru\.probes" .* "([\w-]+)"\)/.exec(template)?.[1]}`

async function replaceDisk(broker: ClusterBroker): Promise<void> {
  await broker.stop()
  broker.wipe()
  broker.launch()
}

it('keeps the quorum and all records while every disk is replaced in turn', async () => {
  await using cluster = await prepareCluster()
  await enableHttp(cluster.brokers)
  await cluster.startAll()
  await using client = await connect(cluster.bootstrap)
  const { clusterId } = await client.admin.cluster.describe()
  const before = await client.admin.cluster.quorum()
  await client.admin.createTopic('orders', { partitions: 3 })
  await using producer = client.producer()
  await producer.sendAll([0, 1, 2].map((partition) => ({ topic: 'orders', partition, value: 'x' })))

  for (const broker of cluster.brokers.toReversed()) {
    await replaceDisk(broker)
    await waitForProbe(broker, readiness)
    expect(broker.log).not.toContain('replica-offline')
  }

  const { voters, impairedVoters } = await client.admin.cluster.quorum()
  expect(voters.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3])
  expect(impairedVoters).toEqual([])
  for (const [index, { directoryId }] of voters.entries()) {
    expect(directoryId).not.toBe(before.voters[index]?.directoryId)
  }
  for (const broker of cluster.brokers) expect((await broker.ready()).clusterId).toBe(clusterId)
  const records = client.consume('orders', { from: 'earliest', untilEnd: true })
  expect(await Array.fromAsync(records)).toHaveLength(3)
}, 240_000)

it('reports reduced fault tolerance until the vote returns', async () => {
  // The controller waits this long for the old disk, so the vote moves only by hand.
  await using cluster = await prepareCluster({
    settings: { 'broker.session.timeout.ms': '600000' },
  })
  await enableHttp(cluster.brokers)
  await cluster.startAll()
  const [first, , third] = cluster.brokers as [ClusterBroker, ClusterBroker, ClusterBroker]
  await using client = await connect(first.bootstrap)
  const { cluster: admin } = client.admin

  await replaceDisk(third)
  await third.ready()
  const reason = 'voter 3 has a new disk'
  expect(await waitForProbe(third, readiness, 503)).toContain(reason)
  expect(await waitForProbe(first, '/healthz/cluster', 503)).toContain(reason)
  expect(await waitForProbe(third, '/metrics')).toMatch(/^naru_quorum_impaired_voters.* 1$/m)
  const health = await naru(['cluster', 'health', '-b', first.bootstrap])
  expect(health).toMatchObject({ code: 10, stdout: expect.stringContaining(reason) })

  await runQuorumCommand(first, 'remove', '3', '--yes')
  await runQuorumCommand(first, 'add', '3')
  await waitForProbe(third, readiness)
  await waitForProbe(first, '/healthz/cluster')

  // A voter that the operator has removed is ready without a vote.
  await runQuorumCommand(first, 'remove', '3', '--yes')
  await replaceDisk(third)
  await waitForProbe(third, readiness)
  const { voters, impairedVoters } = await admin.quorum()
  expect([voters.map(({ nodeId }) => nodeId), impairedVoters]).toEqual([[1, 2], []])
}, 240_000)

it('the only configured voter joins the cluster behind its bootstrap servers', async () => {
  await using cluster = await prepareCluster({ size: 1 })
  const [first, second] = [cluster.broker(1), await cluster.add(2)]
  first.settings.set('controller.quorum.bootstrap.servers', `127.0.0.1:${second.internalPort}`)
  await cluster.startAll()
  await waitForObserver(cluster, first, 2)
  await runQuorumCommand(first, 'add', '2')
  await runQuorumCommand(second, 'remove', '1', '--yes')

  await replaceDisk(first)
  expect((await first.ready()).clusterId).toBe((await second.ready()).clusterId)
}, 240_000)
