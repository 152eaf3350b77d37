// A log directory fails or fills up. Requires permission to mount.

import { setTimeout } from 'node:timers/promises'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { createReplicated, partitionsOf, waitForFullIsr } from '../support/replicated-topic.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { alter, batch, operations, produce } from '../support/requests.ts'
import { SmallDisk } from '../support/small-disk.ts'
import { SteadySender } from '../support/steady-sender.ts'

const diskMb = 64
const partitions = 6

it('a broker keeps running after one log directory fails', async (context) => {
  using disk = SmallDisk.mount(diskMb)
  if (disk === undefined) return context.skip('mounting is not permitted')
  await using cluster = await prepareCluster()
  const broker = cluster.broker(1)
  broker.settings.set('log.dirs', `${broker.dataDirectory},${disk.path}`)
  await cluster.startAll()
  await createReplicated(cluster, 'steady', partitions)
  await using sender = await SteadySender.start(cluster.bootstrap, 'steady')
  await sender.acknowledged.waitForMore(100)

  disk.fail()
  // Open files still work: the broker notices when it creates a log.
  await createReplicated(cluster, 'trigger', partitions)
  const affected = await eventually(
    'broker 1 has left the ISR of its offline replicas',
    async () => {
      const states = await partitionsOf(cluster, 'steady')
      const offline = states?.filter(({ offlineReplicas }) => offlineReplicas.includes(1)) ?? []
      const isOutOfIsr = offline.every(
        ({ leaderId, isrNodes }) => leaderId > 1 && !isrNodes.includes(1),
      )
      return offline.length > 0 && isOutOfIsr ? offline : undefined
    },
  )
  expect(affected.length).toBeLessThan(partitions)
  await sender.acknowledged.waitForMore(200)
  await sender.stop()

  expect(broker.isRunning).toBe(true)
  const states = (await partitionsOf(cluster, 'steady')) ?? []
  expect(states.filter(({ isrNodes }) => isrNodes.includes(1))).toHaveLength(
    partitions - affected.length,
  )
  expect(sender.failed).toBe(0)
  expect(await sender.acknowledged.findLost(cluster.bootstrap)).toEqual([])
})

it('a follower with a full disk leaves the ISR and catches up when there is space', async (context) => {
  using disk = SmallDisk.mount(2 * diskMb)
  if (disk === undefined) return context.skip('mounting is not permitted')
  await using cluster = await prepareCluster()
  for (const { settings } of cluster.brokers) settings.set('replica.lag.time.max.ms', '2000')
  cluster.broker(1).settings.set('log.dirs', disk.path)
  await cluster.startAll()
  await createReplicated(cluster, 'orders', 3)
  const ledByTwo = async () =>
    (await partitionsOf(cluster, 'orders'))?.find(({ leaderId }) => leaderId === 2)
  const { partitionIndex: partition } = await eventually('broker 2 leads', ledByTwo)
  const request = produce([{ topic: 'orders', partition, records: batch(['x'.repeat(50_000)]) }])

  disk.fill()
  await eventually('broker 1 has left the ISR', async () => {
    await cluster.broker(2).request(apis.produce, 9, request)
    return (await ledByTwo())?.isrNodes.includes(1) === false || undefined
  })
  expect((await ledByTwo())?.offlineReplicas).toEqual([])
  disk.free()
  await waitForFullIsr(cluster, 'orders')
})

it.for([
  { full: 'two', sizesMb: [140, 100, 104] },
  { full: 'all', sizesMb: [100, 100, 100] },
])(
  'a lower retention frees $full disks that hold one segment and the metadata',
  async ({ sizesMb }, context) => {
    using disks = new DisposableStack()
    const paths = sizesMb.flatMap((size) => disks.use(SmallDisk.mount(size))?.path ?? [])
    if (paths.length === 0) return context.skip('mounting is not permitted')
    await using cluster = await prepareCluster()
    for (const [index, path] of paths.entries())
      cluster.broker(index + 1).settings.set('log.dirs', path)
    await cluster.startAll()
    await createReplicated(cluster, 'logs', 1)
    const records = batch(['x'.repeat(500_000)])
    const request = {
      ...produce([{ topic: 'logs', partition: 0, records }]),
      acks: -1,
      timeoutMs: 3_000,
    }
    const write = async () => {
      const [state] = (await partitionsOf(cluster, 'logs')) ?? []
      const response = await cluster.broker(state?.leaderId ?? 1).request(apis.produce, 9, request)
      return response?.responses[0]?.partitionResponses[0]?.errorCode === 0
    }
    await eventually('the first write succeeds', async () => (await write()) || undefined)
    // Writes resume after the first disk has filled, until the second does.
    for (let failures = 0; failures < 6;) {
      failures = (await write()) ? 0 : failures + 1
      if (failures > 0) await setTimeout(1_000)
    }

    const change = alter('logs', [['retention.ms', operations.set, '1000']])
    await cluster.broker(1).request(apis.incrementalAlterConfigs, 1, change)
    await eventually('writes resume', async () => (await write()) || undefined)
    await waitForFullIsr(cluster, 'logs')
  },
)
