// Moves between log directories (KIP-113) and cordons (KIP-1066) with Kafka's tools.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { moveThrottleKey } from '@naru/model'
import { expect, it } from 'vitest'
import { useAdminTools } from '../support/admin-tools.ts'
import { eventually } from '../support/eventually.ts'
import { hasJavaTools } from '../support/java-tools.ts'
import { placementOf, startTwoDiskCluster } from '../support/two-disk-cluster.ts'

const adminTool = useAdminTools()

const topic = 'orders'

it.skipIf(!hasJavaTools())(
  'the reassignment tool throttles, cancels and verifies moves, also to another broker',
  async () => {
    await using cluster = await startTwoDiskCluster({ size: 2 })
    await using client = await connect(cluster.bootstrap)
    const { admin } = client
    const [a = '', b = ''] = cluster.broker(1).logDirectories
    const bootstrap = ['--bootstrap-server', cluster.broker(1).bootstrap]
    const cordon = (id: number, path: string) =>
      adminTool('configs', [
        ...bootstrap,
        ...['--alter', '--broker', String(id), '--add-config', `cordoned.log.dirs=${path}`],
      ])
    const reassign = (nodeId: number, path: string, ...args: string[]) => {
      const file = join(cluster.directory, 'plan.json')
      const partitions = [{ topic, partition: 0, replicas: [nodeId], log_dirs: [path] }]
      writeFileSync(file, JSON.stringify({ version: 1, partitions }))
      return adminTool('reassign', [...bootstrap, '--reassignment-json-file', file, ...args])
    }
    const untilPlaced = (nodeId: number, expected: string[][]) =>
      eventually(`broker ${nodeId} has ${JSON.stringify(expected)}`, async () => {
        const placement = await placementOf(admin, nodeId, topic)
        return JSON.stringify(placement) === JSON.stringify(expected) || undefined
      })

    await admin.configs.alter({ kind: 'broker', name: '1' }, { 'cordoned.log.dirs': b })
    await admin.createTopic(topic, { assignments: [{ partition: 0, replicas: [1] }] })
    const producer = client.producer()
    for (let i = 0; i < 20; i++) await producer.send({ topic, value: Buffer.alloc(100_000) })
    await expect(reassign(1, b, '--execute')).rejects.toThrow('Failed to alter dir')
    await cordon(1, a)

    await reassign(1, b, '--execute', '--replica-alter-log-dirs-throttle', '1000')
    const described = await adminTool('log-dirs', [
      ...bootstrap,
      '--describe',
      '--broker-list',
      '1',
    ])
    const { logDirs } = JSON.parse(described.slice(described.indexOf('{'))).brokers[0]
    expect(logDirs).toContainEqual(
      expect.objectContaining({
        logDir: b,
        partitions: [expect.objectContaining({ isFuture: true, offsetLag: 20 })],
      }),
    )
    expect(await reassign(1, b, '--verify')).toContain('orders-0-1 is still in progress')
    await reassign(1, b, '--cancel')
    expect(await placementOf(admin, 1, topic)).toEqual([['0'], []])
    const broker = { kind: 'broker', name: '1' } as const
    expect(await admin.configs.describe(broker, [moveThrottleKey])).toEqual([])

    await reassign(1, b, '--execute')
    await untilPlaced(1, [[], ['0']])

    // The controller places the new replica in the second directory, so it moves twice.
    const remote = cluster.broker(2).logDirectories[0] ?? ''
    await reassign(2, remote, '--execute')
    await untilPlaced(2, [['0'], []])
    await untilPlaced(1, [[], []])
    await expect
      .poll(() => reassign(2, remote, '--verify'))
      .toContain('orders-0-2 completed successfully')
    expect((await producer.send({ topic, value: 'last' })).offset).toBe(20n)
  },
  300_000,
)
