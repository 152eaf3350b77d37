// `naru cluster rebalance`, `naru broker decommission`, `naru topic set-replicas` and their demo.
import { type Client, connect } from '@naru/client'
import { reassignmentThrottleKey } from '@naru/model'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { runConsoleExamples } from '../support/guide-examples.ts'
import { naru, startNaru } from '../support/naru.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import type { TestCluster } from '../support/test-cluster.ts'

const timeoutMs = 400_000
/** A broker that a busy machine delays must not be fenced, which would change the plans. */
const settings = { 'broker.session.timeout.ms': '60000' }
const topic = 'orders'
const allBrokers = { kind: 'broker', name: '' } as const
const partitionIds = Array.from({ length: 10 }, (_, index) => index)

/** Starts three voters and the observers, with 1 MiB in each partition of a topic on the voters. */
async function populate(cluster: TestCluster, observers: readonly number[]): Promise<Client> {
  for (const id of observers) await cluster.add(id)
  await cluster.startAll()
  const client = await connect(cluster.bootstrap, {
    retryTimeoutMs: 60_000,
    requestTimeoutMs: 60_000,
  })
  const assignments = partitionIds.map((partition) => {
    return { partition, replicas: [0, 1, 2].map((step) => ((partition + step) % 3) + 1) }
  })
  await client.admin.createTopic(topic, { assignments })
  const producer = client.producer()
  const value = Buffer.alloc(2 ** 17)
  await Promise.all(
    partitionIds.flatMap((partition) =>
      Array.from({ length: 8 }, () => producer.send({ topic, partition, value })),
    ),
  )
  for (const broker of cluster.brokers) {
    await eventually(`broker ${broker.id} knows all brokers and the topic`, async () => {
      await using direct = await connect(broker.bootstrap)
      const { brokers } = await direct.admin.cluster.describe()
      const isCurrent =
        brokers.filter(({ isFenced }) => !isFenced).length === cluster.brokers.length
      return isCurrent ? await direct.admin.findTopic(topic) : undefined
    })
  }
  return client
}

it(
  'runs the examples of the guide',
  async () => {
    await using cluster = await prepareCluster({ settings })
    await using _ = await populate(cluster, [4, 5])
    const env = { NARU_BOOTSTRAP: cluster.bootstrap, INIT_CWD: cluster.directory }
    await runConsoleExamples('docs/guides/SCALING.md', env, { maxBlocks: 3 })
  },
  timeoutMs,
)

it(
  'cancels a rebalance, and finishes a decommission after the CLI and the controller die',
  async () => {
    await using cluster = await prepareCluster({ settings })
    await using client = await populate(cluster, [4])
    const { admin } = client
    const options = { env: { NARU_BOOTSTRAP: cluster.bootstrap }, timeoutMs }
    const run = (command: string) => naru(command.split(' '), options)
    const assignment = async () =>
      (await admin.partitions.list()).map(({ replicas }) => replicas.toSorted())
    const throttles = async () => (await admin.configs.describe(allBrokers)).map(({ name }) => name)
    const ownThrottle = 'follower.replication.throttled.rate'
    await admin.configs.alter(allBrokers, { [ownThrottle]: '5' })
    const original = await assignment()

    const rejected = await run('broker decommission 1 2 --yes')
    expect(rejected.code).toBe(1)
    expect(rejected.stderr).toContain('needs 3 replicas, but only 2 brokers can receive replicas')

    // At one byte per second, no move can finish.
    const rebalance = startNaru('cluster rebalance --throttle 1 --yes'.split(' '), options)
    await rebalance.until('7 partitions moving')
    expect(await throttles()).toEqual([ownThrottle, reassignmentThrottleKey])
    expect((await run('cluster health')).stdout).toContain('0 of 10 partitions under-replicated')
    expect((await run(`topic describe ${topic}`)).stdout).toContain('10 partitions · 3 replicas')
    expect((await run('cluster rebalance --cancel')).stdout).toContain('cancelled 7 moves')
    expect((await rebalance.exited).stderr).toContain('was cancelled or replaced')
    expect(await assignment()).toEqual(original)
    expect(await throttles()).toEqual([ownThrottle])

    const controller = await cluster.controller()
    const leaving = cluster.broker(controller.id === 3 ? 2 : 3)
    const decommission = `broker decommission ${leaving.id} --yes`
    const first = startNaru(`${decommission} --throttle 1`.split(' '), options)
    await first.until('10 partitions moving')
    first.child.kill('SIGKILL')
    expect((await run('cluster rebalance --dry-run')).stderr).toContain(`${leaving.id} is cordoned`)
    await admin.createTopic('later', { partitions: 4, replicas: 3 })
    const later = await admin.partitions.list(['later'])
    expect(later.flatMap(({ replicas }) => replicas)).not.toContain(leaving.id)

    const second = startNaru(decommission.split(' '), options)
    await second.until('10 partitions already moving')
    await controller.kill()
    await controller.start()
    expect((await run(`${decommission} --throttle 100MiB --no-wait`)).code).toBe(0)
    await second.until(`waiting for you to stop broker ${leaving.id}`)
    await leaving.stop()
    expect((await second.exited).stdout).toContain(`decommissioned broker ${leaving.id}`)

    const remaining = cluster.others(leaving).map(({ id }) => id)
    const idsOf = (nodes: readonly { nodeId: number }[]) => nodes.map(({ nodeId }) => nodeId).sort()
    expect(idsOf((await admin.cluster.quorum()).voters)).toEqual(remaining)
    expect(idsOf((await admin.cluster.describe()).brokers)).toEqual(remaining)
    expect(await assignment()).toEqual(Array(14).fill(remaining))
    expect(await throttles()).toEqual([ownThrottle])
    expect(
      await Array.fromAsync(client.consume(topic, { from: 'earliest', untilEnd: true })),
    ).toHaveLength(80)
  },
  timeoutMs,
)

it.each(['--kill --secure', '--kill'])(
  'naru demo scale-out %s balances five and then three brokers, and loses nothing',
  async (flags) => {
    const command = `demo scale-out ${flags} --json`.split(' ')
    const { code, stdout, stderr } = await naru(command, { timeoutMs })
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(JSON.parse(stdout).items).toMatchObject([
      {
        lost: [],
        duplicated: [],
        outOfOrder: [],
        failed: 0,
        steps: [
          { replicas: Array(5).fill(18), leaders: Array(5).fill(6), voters: [1, 2, 3] },
          { replicas: Array(3).fill(30), leaders: Array(3).fill(10), voters: [3, 4, 5] },
        ],
      },
    ])
  },
  timeoutMs,
)
