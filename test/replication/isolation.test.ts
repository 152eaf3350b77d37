// Clients reach a broker that has lost its peers. All third-party clients have default settings.
import { join } from 'node:path'
import { connect } from '@naru/client'
import { apis } from '@naru/protocol'
import { expect, it } from 'vitest'
import { ClientProcess, type Command } from '../faults/clients/client-process.ts'
import type { ClusterBroker } from '../support/cluster-broker.ts'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { hasJavaTools, javaArguments } from '../support/java-tools.ts'
import { enableHttp, waitForProbe } from '../support/probes.ts'
import { create, newTopic } from '../support/requests.ts'
import { run } from '../support/run.ts'
import { TestCluster } from '../support/test-cluster.ts'

/** A group whose coordinator is `broker`. */
function groupAt(broker: ClusterBroker): Promise<string> {
  let attempt = 0
  return eventually(`a group on broker ${broker.id}`, async () => {
    const request = { key: `group-${attempt++}`, keyType: 0, coordinatorKeys: [] }
    const response = await broker.request(apis.findCoordinator, 3, request)
    return response?.nodeId === broker.id ? request.key : undefined
  })
}

it.skipIf(!isInstalled('kcat') || !hasJavaTools())(
  'an isolated broker sends its clients to the others, and serves those that have no other',
  async () => {
    const settings = { 'offsets.topic.num.partitions': '3' }
    await using cluster = await TestCluster.prepare({ hasProxies: true, settings })
    await enableHttp(cluster.brokers)
    await cluster.startAll()
    const isolated = cluster.broker(1)
    for (const [topic, brokerIds] of Object.entries({ orders: [1, 2, 3], sole: [1] })) {
      const assignments = [{ partitionIndex: 0, brokerIds }]
      const layout = { numPartitions: -1, replicationFactor: -1, assignments }
      await isolated.request(apis.createTopics, 7, create([newTopic(topic, layout)]))
    }
    await using client = await connect(cluster.broker(2).bootstrap)
    const producer = client.producer()
    for (const topic of ['orders', 'sole']) await producer.send({ topic, value: 'old' })

    await using processes = new AsyncDisposableStack()
    function start(name: string, command: Command) {
      const lines: string[] = []
      const logFile = join(cluster.directory, `${name}.log`)
      const child = new ClientProcess(command, logFile, (line) => lines.push(line))
      processes.defer(() => child.kill())
      const printed = (line: string) =>
        eventually(`${name} prints ${line}`, () => lines.find((entry) => entry === line))
      return { send: (line: string) => child.send(line), printed }
    }
    const { bootstrap } = cluster
    const target = ['--bootstrap-server', bootstrap, '--topic', 'orders']
    const group = ['--group', await groupAt(isolated), '--from-beginning']
    const consumers = [
      start('kcat', ['kcat', '-b', bootstrap, '-C', '-t', 'orders', '-u', '-q']),
      start('consumer', ['java', ...javaArguments('console-consumer', [...target, ...group])]),
    ]
    // The tool shortens the client's request timeout.
    const timeout = ['--request-timeout-ms', '30000']
    const java = start('producer', [
      'java',
      ...javaArguments('console-producer', [...target, ...timeout]),
    ])
    async function deliver(value: string): Promise<void> {
      java.send(value)
      for (const consumer of consumers) await consumer.printed(value)
    }
    await deliver('before')

    cluster.network.isolate(isolated.id)
    await deliver('after')
    expect(JSON.parse(await waitForProbe(isolated, '/healthz/ready', 503))).toMatchObject({
      status: 'isolated',
    })

    // To the broker, this is the same as the death of the other hosts.
    for (const topic of ['orders', 'sole']) {
      const args = ['-b', isolated.bootstrap, '-X', `client.id=${topic}`, '-t', topic]
      expect(await run('kcat', [...args, '-C', '-c', '1', '-q'])).toBe('old\n')
    }

    cluster.network.heal()
    await waitForProbe(isolated, '/healthz/ready')
    await isolated.process.waitForEvent('broker-isolation-ended')
    expect(isolated.process.events('broker-isolated')).toHaveLength(1)
  },
  300_000,
)
