// Scaling with a failed broker and with racks.
import { connect } from '@naru/client'
import { reassignmentThrottleKey } from '@naru/model'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { prepareCluster } from '../support/reported-cluster.ts'

const timeoutMs = 400_000

it(
  'replaces a dead voter with the broker in its rack, and outlives a detached rebalance',
  async () => {
    await using cluster = await prepareCluster()
    for (const id of [4, 5]) await cluster.add(id)
    for (const { id, settings } of cluster.brokers) settings.set('broker.rack', `zone-${id % 3}`)
    await cluster.startAll()
    await using client = await connect(cluster.bootstrap, { retryTimeoutMs: 60_000 })
    const { admin } = client
    const run = (command: string) =>
      naru(command.split(' '), { env: { NARU_BOOTSTRAP: cluster.bootstrap }, timeoutMs })
    const assignments = [0, 1, 2, 3].map((partition) => ({ partition, replicas: [1, 2, 3] }))
    await admin.createTopic('orders', { assignments })
    const producer = client.producer()
    for (const { partition } of assignments)
      await producer.send({ topic: 'orders', partition, value: 'paid' })
    const assignment = async () =>
      (await admin.partitions.list()).map(({ replicas }) => replicas.toSorted().join(''))

    await cluster.broker(2).kill()
    const { stdout } = await run('broker decommission 2 --dry-run --format wide')
    console.log(stdout)
    expect(stdout).toContain('would add voter 5\nwould remove voter 2\nwould unregister broker 2\n')
    expect(await run('broker decommission 2 --yes')).toMatchObject({ code: 0 })
    expect(await assignment()).toEqual(Array(4).fill('135'))
    expect((await admin.cluster.quorum()).voters.map(({ nodeId }) => nodeId).sort()).toEqual([
      1, 3, 5,
    ])

    const detached = await run('cluster rebalance --throttle 1MiB --no-wait --yes --json')
    expect(JSON.parse(detached.stdout)).toMatchObject({ kind: 'ReassignmentPlan', applied: true })
    await eventually('the controller deletes the throttle', async () => {
      const configs = await admin.configs.describe({ kind: 'broker', name: '' }, [
        reassignmentThrottleKey,
      ])
      return configs.length === 0 || undefined
    })
    expect((await assignment()).sort()).toEqual(['135', '135', '345', '345'])

    expect(await run('topic set-replicas orders 4 --yes')).toMatchObject({ code: 0 })
    expect(await assignment()).toEqual(Array(4).fill('1345'))
    expect(
      await Array.fromAsync(client.consume('orders', { from: 'earliest', untilEnd: true })),
    ).toHaveLength(4)
  },
  timeoutMs,
)
