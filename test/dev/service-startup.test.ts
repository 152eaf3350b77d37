// Services that start before their cluster.
import { connect } from '@naru/client'
import { services } from '@naru/launcher/services'
import { serviceFlags } from '@naru/runtime/v8-flags'
import { expect, it, onTestFinished } from 'vitest'
import { startAclBroker, superUser } from '../support/acl-broker.ts'
import { type ClusterBroker, startupTimeoutMs } from '../support/cluster-broker.ts'
import { executable } from '../support/naru.ts'
import { ServerProcess } from '../support/server-process.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { TestCluster } from '../support/test-cluster.ts'

const timeout = 4 * startupTimeoutMs

async function startWaiting(name: string, bootstrap: string, flags: readonly string[] = []) {
  const service = new ServerProcess(['-b', bootstrap, '--port=0', ...flags], {
    program: [executable, name, 'start'],
    execArgv: serviceFlags,
  })
  onTestFinished(async () => void (await service.terminate('SIGKILL')))
  const { reason } = await service.waitForEvent('waiting-for-cluster', startupTimeoutMs)
  expect(reason).toContain('refused the connection')
  return service
}

it('SIGTERM stops a service that waits for its cluster', { timeout }, async () => {
  const service = await startWaiting('rest', '127.0.0.1:1')
  expect(await service.terminate('SIGTERM')).toBe(0)
})

it('a service with wrong or missing credentials does not wait', { timeout }, async () => {
  await using broker = await startAclBroker([])
  const start = (...settings: string[]) =>
    ServiceProcess.start('rest', broker.addresses.SASL_PLAINTEXT, settings)
  const plain = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=PLAIN']
  await expect(
    start(...plain, `sasl.username=${superUser}`, 'sasl.password=wrong'),
  ).rejects.toThrow('rejected the login')
  await expect(start()).rejects.toThrow('require a SASL login')
})

it('every service waits for late brokers, and replicates its topics', { timeout }, async () => {
  // With a dedicated controller, only the replication factors say how many brokers will come.
  const settings = {
    'default.replication.factor': '2',
    'offsets.topic.replication.factor': '2',
    'transaction.state.log.replication.factor': '2',
  }
  await using cluster = await TestCluster.prepare({ size: 2, controllers: 1, settings })
  const [first, late] = cluster.brokers as [ClusterBroker, ClusterBroker]
  const waiting = new Map<string, ServerProcess>()
  for (const { name, stateKey } of services) {
    const flags = stateKey === undefined ? [] : [`--set=${stateKey}=${cluster.directory}/${name}`]
    waiting.set(name, await startWaiting(name, cluster.bootstrap, flags))
  }
  await Promise.all([...cluster.controllers, first].map((node) => node.start()))
  for (const name of ['registry', 'connect', 'mirror', 'sql']) {
    await expect
      .poll(() => waiting.get(name)?.log, { timeout: startupTimeoutMs })
      .toContain('exceeds the 1 available brokers')
  }
  await late.start()
  await Promise.all(waiting.values().map(({ ready }) => ready))
  await using client = await connect(cluster.bootstrap)
  const partitions = (await client.admin.listTopics()).flatMap((topic) => topic.partitions)
  expect(new Set(partitions.map(({ replicas }) => replicas.length))).toEqual(new Set([2]))
})
