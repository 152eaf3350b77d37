/**
 * Kills the coordinator of a producer that commits back to back, and reports the time until a
 * transaction that began after the kill has committed. Each one writes to all three brokers.
 * Usage: node test/performance/transaction-failover.ts [kills] [transaction version]
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from '@naru/client'
import { coordinatorOf } from '../support/coordinator.ts'
import { eventually } from '../support/eventually.ts'
import { createReplicated, waitForFullIsr } from '../support/replicated-topic.ts'
import { TestCluster } from '../support/test-cluster.ts'

const kills = Number(process.argv[2] ?? 10)
const maxTransactionVersion = process.argv[3] === '1' ? 1 : 2
const name = 'committed'
const records = [0, 1, 2].map((partition) => ({ topic: name, partition, value: 'x' }))
const warmUpMs = 1_000

await using cluster = await TestCluster.prepare()
await cluster.enableGrpc()
await cluster.startAll()
await createReplicated(cluster, name, records.length)
await using client = await connect(cluster.bootstrap)
await using producer = client.producer({ transactionalId: name, maxTransactionVersion })
const commit = () => producer.transaction((transaction) => transaction.sendAll(records))
await commit()

const pauses: number[] = []
for (let kill = 1; kill <= kills; kill++) {
  const coordinator = await coordinatorOf(cluster, name, 'transaction')
  // Every other kill also takes the controller, so that an election precedes the failover.
  const controller = kill % 2 === 0 ? coordinator : cluster.others(coordinator)[0]!
  if ((await cluster.controller()) !== controller) {
    await client.admin.cluster.transferLeader(controller.id)
  }
  const killedAt = sleep(warmUpMs).then(async () => {
    const nowMs = performance.now()
    await coordinator.kill()
    return nowMs
  })
  while (coordinator.isRunning) await commit()
  await commit()
  pauses.push(Math.round(performance.now() - (await killedAt)))
  const roles = controller === coordinator ? 'coordinator and controller' : 'coordinator'
  console.log(`kill ${kill} (${roles}): ${pauses.at(-1)} ms`)
  await coordinator.start()
  for (const topic of [name, '__transaction_state']) await waitForFullIsr(cluster, topic)
  await client.admin.partitions.elect('preferred', null)
  await eventually('the coordinator moves back', async () => {
    return (await coordinatorOf(cluster, name, 'transaction')) === coordinator || undefined
  })
}
pauses.sort((a, b) => a - b)
console.log(`commits resumed after: p50 ${pauses[kills >> 1]} ms, longest ${pauses.at(-1)} ms`)
