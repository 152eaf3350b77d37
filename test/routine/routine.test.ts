// Topics are created, grown, reassigned, moved and deleted at random, and brokers are restarted
// cleanly. None of that may look like a failure to an operator or to a client.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import { type Client, connect, NaruError } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { fetchClusterState, healthChecks, healthSummary, overallStatus } from '@naru/monitoring'
import { failoverErrors } from '@naru/protocol'
import { expect, it, onTestFailed, vi } from 'vitest'
import { ClientProcess } from '../faults/clients/client-process.ts'
import { eventually } from '../support/eventually.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { enableHttp } from '../support/probes.ts'
import { hasPythonClients, python } from '../support/python-clients.ts'
import { prepareCluster } from '../support/reported-cluster.ts'
import { roundCount, seed } from '../support/run-length.ts'
import { valuesOf } from '../support/scraped-cluster.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import { lastingTopic, passingTopics, TopicOperations } from './operations.ts'
import { probedApis, RawClients } from './raw-clients.ts'

const rounds = roundCount({ short: 2, extended: 20 })
const operationsPerRound = { running: 25, stopped: 8 }
const maxPauseMs = 120
const timeoutMs = 120_000
// On slow cores, a round takes two minutes.
vi.setConfig({ testTimeout: 1_800_000 })

const settings = {
  ...smallInternalTopics,
  // Otherwise the clients would recreate deleted topics, without their configs.
  'auto.create.topics.enable': 'false',
  'group.consumer.heartbeat.interval.ms': '500',
  'group.consumer.min.heartbeat.interval.ms': '500',
  // Background tasks run often, so that the operations interrupt them.
  'log.cleaner.backoff.ms': '100',
  'log.retention.check.interval.ms': '200',
  'naru.remote.upload.interval.ms': '100',
  'remote.log.manager.task.interval.ms': '100',
  'remote.log.storage.system.enable': 'true',
}

/**
 * To the errors of a failover, Kafka 4.4 adds only these two for a topic or a partition that comes
 * or goes. It returns KAFKA_STORAGE_ERROR only for a failed disk.
 */
function kafkaErrorsOf(...names: (keyof typeof failoverErrors)[]): Set<string> {
  const errors = names.flatMap((name) => failoverErrors[name].errors)
  return new Set([
    ...errors.filter((error) => error !== 'KAFKA_STORAGE_ERROR'),
    'UNKNOWN_TOPIC_OR_PARTITION',
    'UNKNOWN_TOPIC_ID',
    'NONE',
  ])
}

/** An operation that has timed out may still take effect, and then conflicts with the next one. */
const operationErrors = kafkaErrorsOf('createTopics', 'alterReplicaLogDirs')
  .add('TOPIC_ALREADY_EXISTS')
  .add('INVALID_PARTITIONS')

/** What librdkafka reports to the application with Kafka 4.4 too. */
const librdkafkaErrors = [
  // Its own errors, such as that of a closed connection, begin with an underscore.
  /^_(?!FATAL)/,
  /^UNKNOWN_TOPIC/,
]

/** The metrics of the alerts that report a loss. The other alerts wait for a condition to last. */
const lossMetrics = [
  'kafka_controller_controllerstats_uncleanleaderelections_total',
  'kafka_log_logmanager_offlinelogdirectorycount',
  'naru_damaged_logs',
]

async function launch(cluster: TestCluster): Promise<void> {
  const store = join(cluster.directory, 'store')
  mkdirSync(store)
  for (const { settings, directory } of cluster.brokers) {
    settings.set('log.dirs', `${join(directory, 'a')},${join(directory, 'b')}`)
    settings.set('naru.remote.storage.url', pathToFileURL(store).href)
  }
  await enableHttp(cluster.brokers)
  await cluster.enableGrpc()
  await cluster.startAll()
}

/** Empty if the cluster did not respond, as while a busy machine causes an election. */
function checkHealth(client: Client) {
  return fetchClusterState(client).then(healthChecks, (error: unknown) => {
    if (!NaruError.is(error)) throw error
    return []
  })
}

/** Waits until every broker knows that all replicas are in sync, and every check passes. */
async function untilHealthy(cluster: TestCluster, client: Client): Promise<void> {
  let summary = ''
  const isHealthy = async () => {
    const checks = await checkHealth(client)
    summary = healthSummary(checks)
    if (checks.length === 0 || overallStatus(checks) !== 'ok') return undefined
    const views = await Promise.all(cluster.brokers.map((broker) => cluster.topicsSeenBy(broker)))
    const isInSync = views.every((topics) =>
      topics
        ?.flatMap(({ partitions }) => partitions)
        .every(({ isrNodes, replicaNodes }) => isrNodes.length === replicaNodes.length),
    )
    return isInSync || undefined
  }
  await eventually(() => `all replicas are in sync. ${summary}`, isHealthy, timeoutMs)
  for (const metric of lossMetrics)
    expect(new Set(await valuesOf(cluster, metric)), metric).toEqual(new Set([0]))
}

/**
 * No partition may count as under-replicated during `work`. The other checks give a new partition a
 * limited time, which a busy machine may exceed, so they must pass only afterwards.
 */
async function whileReplicated(client: Client, work: Promise<void>): Promise<void> {
  let isDone = false
  const watch = async () => {
    for (; !isDone; await sleep(20)) {
      const checks = await checkHealth(client)
      const replication = checks.find(({ check }) => check === 'under-replicated-partitions')
      if (replication?.status === 'failing') expect.soft(healthSummary(checks)).toBeUndefined()
    }
  }
  await Promise.all([work.finally(() => (isDone = true)), watch()])
}

it.runIf(await hasPythonClients())(`routine work is no failure (seed ${seed})`, async () => {
  await using cluster = await prepareCluster({ settings })
  await launch(cluster)
  await using client = await connect(cluster.bootstrap, { retryTimeoutMs: timeoutMs })
  const random = new SeededRandom(seed)
  const operations = new TopicOperations(client.admin, random.split())
  onTestFailed(() => console.error(operations.history.join('\n')))
  const operate = async (count: number, stoppedId?: number) => {
    for (let index = 0; index < count; index++) {
      await operations.runOne(stoppedId)
      await sleep(random.below(maxPauseMs))
    }
  }
  await untilHealthy(cluster, client)
  await operations.createLastingTopic()

  await using rawClients = new RawClients(cluster.brokers, random.split())
  const printed = { sent: new Set(), classic: new Set(), consumer: new Set(), error: new Set() }
  const script = join(import.meta.dirname, 'librdkafka-app.py')
  const application = new ClientProcess(
    [python, script, cluster.bootstrap, lastingTopic, ...passingTopics],
    join(cluster.directory, 'librdkafka.log'),
    (line) => {
      const [kind, ...words] = line.split(' ')
      printed[kind as keyof typeof printed].add(words.join(' '))
    },
  )
  await using _ = { [Symbol.asyncDispose]: () => application.kill() }
  await eventually('a group reads', () => printed.consumer.size > 0 || undefined, timeoutMs)

  for (let round = 0; round < rounds; round++) {
    await whileReplicated(client, operate(operationsPerRound.running))
    const broker = random.pick(cluster.brokers)
    operations.history.push(`stop broker ${broker.id}`)
    rawClients.restarting = broker
    expect(await broker.stop()).toBe(0)
    await operate(operationsPerRound.stopped, broker.id)
    operations.history.push(`start broker ${broker.id}`)
    await broker.start()
    await untilHealthy(cluster, client)
    rawClients.restarting = undefined
  }

  const sent = new Set(printed.sent)
  for (const group of ['classic', 'consumer'] as const) {
    const hasAll = () => sent.isSubsetOf(printed[group]) || undefined
    await eventually(`the ${group} group has all ${sent.size} records`, hasAll, timeoutMs).catch(
      async (cause) => {
        const state = {
          missing: sent.difference(printed[group]),
          errors: printed.error,
          group: await client.admin.groups.describe(group),
          offsets: await client.admin.groups.offsets(group),
        }
        throw new Error(inspect(state, { depth: null }), { cause })
      },
    )
  }

  const lines = cluster.brokers.flatMap(({ log }) => log.split('\n'))
  expect.soft(lines.filter((line) => /"level":[56]0/.test(line))).toEqual([])
  const unexpected = (observed: Iterable<string> | undefined, allowed: Set<string>) =>
    [...(observed ?? ['no response'])].filter((error) => !allowed.has(error))
  for (const name of probedApis)
    expect.soft(unexpected(rawClients.observed.get(name), kafkaErrorsOf(name)), name).toEqual([])
  const grpcErrors = kafkaErrorsOf('produce', 'fetch', 'metadata')
  expect.soft(unexpected(rawClients.observed.get('grpc'), grpcErrors), 'gRPC').toEqual([])
  expect.soft(unexpected(operations.errors, operationErrors), 'operations').toEqual([])
  const reported = [...printed.error].filter(
    (error) => !librdkafkaErrors.some((pattern) => pattern.test(`${error}`)),
  )
  expect.soft(reported, 'librdkafka').toEqual([])
})
