// Voter set changes under load, using the documented commands.
import { expect, it } from 'vitest'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { CreateTopicsWorkload } from '../support/create-topics-workload.ts'
import { auditCreations } from '../support/creation-audit.ts'
import { eventually } from '../support/eventually.ts'
import { runQuorumCommand, waitForObserver } from '../support/quorum-steps.ts'
import { startCluster } from '../support/reported-cluster.ts'
import type { TestCluster } from '../support/test-cluster.ts'

it('replaces a voter under load', async () => {
  await using cluster = await startCluster()
  const controller = await cluster.controller()
  const [oldVoter] = cluster.others(controller) as [ClusterBroker]
  await using workload = new CreateTopicsWorkload([...cluster.brokers])
  await workload.waitForMore(20)

  const newVoter = await cluster.add(4)
  await newVoter.start()
  await waitForObserver(cluster, controller, 4)
  await runQuorumCommand(controller, 'add', '4')
  await waitForVoters(cluster, controller, [1, 2, 3, 4])
  await workload.waitForMore(20)
  await runQuorumCommand(controller, 'remove', String(oldVoter.id), '--yes')
  await waitForVoters(
    cluster,
    controller,
    [1, 2, 3, 4].filter((id) => id !== oldVoter.id),
  )
  await workload.waitForMore(20)

  // The remaining majority includes the new voter.
  await oldVoter.stop()
  await controller.kill()
  const newController = await cluster.controller()
  await workload.waitForMore(20)
  await controller.start()
  await oldVoter.start()
  await waitForVoters(
    cluster,
    newController,
    [1, 2, 3, 4].filter((id) => id !== oldVoter.id),
  )
  expect(await auditCreations(cluster, await workload.stop())).toEqual([])
})

it('removes the controller from the voters under load', async () => {
  await using cluster = await startCluster()
  const controller = await cluster.controller()
  await using workload = new CreateTopicsWorkload(cluster.brokers)
  await workload.waitForMore(20)
  await runQuorumCommand(controller, 'remove', String(controller.id), '--yes')
  const others = cluster.others(controller)
  const newController = await cluster.controller({ among: others })
  await waitForVoters(
    cluster,
    newController,
    others.map(({ id }) => id),
  )
  await workload.waitForMore(20)
  await runQuorumCommand(newController, 'add', String(controller.id))
  await waitForVoters(cluster, newController, [1, 2, 3])
  await workload.waitForMore(20)
  expect(await auditCreations(cluster, await workload.stop())).toEqual([])
})

async function waitForVoters(
  cluster: TestCluster,
  broker: ClusterBroker,
  ids: number[],
): Promise<void> {
  await eventually(`the voters are ${ids.join(', ')}`, async () => {
    const status = await cluster.quorumSeenBy(broker)
    const voterIds = status?.currentVoters.map(({ replicaId }) => replicaId).sort()
    return voterIds?.join() === ids.join() || undefined
  })
}
