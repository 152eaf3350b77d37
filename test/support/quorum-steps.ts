/** The operator procedures that add a voter or replace its disk (docs/guides/CLUSTER.md). */
import type { ClusterBroker } from './cluster-broker.ts'
import { eventually } from './eventually.ts'
import { naru } from './naru.ts'
import type { TestCluster } from './test-cluster.ts'

/** Runs `naru quorum ...` and throws if it fails. */
export async function runQuorumCommand(broker: ClusterBroker, ...args: string[]): Promise<void> {
  const result = await naru(['quorum', ...args, '--bootstrap-server', broker.bootstrap])
  if (result.code !== 0) throw new Error(`naru quorum ${args.join(' ')}: ${JSON.stringify(result)}`)
}

/** Waits until the node replicates the metadata log as an observer. */
export async function waitForObserver(
  cluster: TestCluster,
  broker: ClusterBroker,
  id: number,
): Promise<void> {
  await eventually(`node ${id} is an observer`, async () => {
    const status = await cluster.quorumSeenBy(broker)
    const observer = status?.observers.find(({ replicaId }) => replicaId === id)
    return (observer !== undefined && observer.logEndOffset > 0n) || undefined
  })
}

/** Re-adds a voter under its new directory id. */
export async function replaceDisk(cluster: TestCluster, id: number): Promise<void> {
  const controller = await cluster.controller()
  await waitForObserver(cluster, controller, id)
  await runQuorumCommand(controller, 'remove', String(id), '--yes')
  await runQuorumCommand(controller, 'add', String(id))
}
