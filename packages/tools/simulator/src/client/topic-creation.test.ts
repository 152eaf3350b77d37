import { expect, it } from 'vitest'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { healthyCluster, Scenario } from './scenario.contract.ts'

function createTopics(scenario: Scenario, server: ClusterNode) {
  const client = scenario.client([server])
  return Promise.all([
    client.admin.createTopic('default').then(({ replicas }) => replicas),
    client.admin.createTopic('explicit', { replicas: 3 }).then(({ replicas }) => replicas),
    client.admin.createTopic('capped', { maxReplicas: 5 }).then(({ replicas }) => replicas),
  ])
}

it('topics created during an outage get three replicas, which catch up later', async () => {
  const scenario = await Scenario.start(1, 'follower')
  const { cluster, victim } = scenario
  cluster.kill(victim, { isPowerLost: false })
  await scenario.run(scenario.sleep(1_000))
  const server = cluster.leader?.node as ClusterNode
  expect(await scenario.run(createTopics(scenario, server))).toEqual([3, 3, 3])
  cluster.start(victim)
  await scenario.run(scenario.sleep(5_000))
  const topics = [...cluster.committedMetadata.image.topics.values()]
  const sizes = topics.flatMap(({ partitions }) => partitions.map(({ isr }) => isr.length))
  expect(new Set(sizes)).toEqual(new Set([3]))
})

it('topics created in a new cluster wait for its last broker to register', async () => {
  const cluster = healthyCluster(1)
  const [first, , late] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode]
  const scenario = new Scenario(cluster, late)
  for (const node of cluster.nodes) cluster.start(node)
  await cluster.runUntil(5_000, () => cluster.leader !== undefined)
  cluster.kill(late, { isPowerLost: false })
  await scenario.run(scenario.sleep(5_000))
  expect(cluster.committedMetadata.image.brokers.size).toBe(2)
  const created = createTopics(scenario, first)
  await scenario.run(scenario.sleep(2_000))
  cluster.start(late)
  expect(await scenario.run(created)).toEqual([3, 3, 3])
})
