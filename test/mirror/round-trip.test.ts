// Moves running applications from Apache Kafka to Naru and back, with the commands of the guide.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { ApacheKafka } from '../support/apache-kafka.ts'
import { eventually } from '../support/eventually.ts'
import { runCommands } from '../support/guide-examples.ts'
import { fastCoordinators, recordsIn, startWorker } from '../support/mirrors.ts'
import { isExtended } from '../support/run-length.ts'
import type { ServiceProcess } from '../support/service-process.ts'
import { root } from '../support/sources.ts'
import { expectExactTotals, expectOnceInOrder, ordersIn, tableOf } from './estate/checks.ts'
import { createTopics, Estate, type Member } from './estate/estate.ts'

interface Site {
  readonly bootstrap: string
  readonly client: Client
  worker?: ServiceProcess
}

const brokers = isExtended ? 3 : 1
/** The number of the first order of each stay. */
const firstOrders = { kafka: 1_000_000, naru: 2_000_000, back: 3_000_000 }
const resources = new AsyncDisposableStack()
let kafka: Site
let naru: Site
let estate: Estate

beforeAll(async () => {
  const config = { ...fastCoordinators, 'log.cleaner.backoff.ms': 1000 }
  const settings = Object.entries({
    ...config,
    'default.replication.factor': brokers,
    'min.insync.replicas': Math.min(brokers, 2),
    'offsets.topic.replication.factor': brokers,
    'transaction.state.log.replication.factor': brokers,
    'transaction.state.log.min.isr': Math.min(brokers, 2),
  })
  const first = resources.use(await ApacheKafka.start(settings.map((entry) => entry.join('='))))
  for (let nodeId = 2; nodeId <= brokers; nodeId++) resources.use(await first.join(nodeId))
  kafka = await siteOf(first)
  naru = await siteOf(resources.use(await startCluster({ brokers, config })))
  estate = resources.use(await Estate.create())
  await eventually('all brokers of Kafka have registered', async () => {
    const cluster = await kafka.client.admin.cluster.describe()
    return cluster.brokers.length === brokers || undefined
  })
  await createTopics(kafka.client)
})
afterAll(() => resources.disposeAsync())

async function siteOf({ bootstrap }: { bootstrap: string }): Promise<Site> {
  const client = resources.use(await connect(bootstrap, { requestTimeoutMs: 60_000 }))
  return { bootstrap, client }
}

async function addWorker(site: Site): Promise<void> {
  // The defaults, in place of the short intervals of other tests.
  const settings = ['sync.interval.ms=5000', 'session.timeout.ms=10000']
  site.worker = resources.use(await startWorker(site.bootstrap, settings))
}

/** Runs the commands of a section, except those that stand in for workers and applications. */
async function follow(heading: string): Promise<void> {
  const sections = readFileSync(join(root, 'docs/guides/MIGRATION.md'), 'utf8').split(/^##+ /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  const commands = section?.match(/(?<=^(\$ )?)(naru mirror (?!start)|naru group |rm ).*/gm) ?? []
  expect(commands, heading).not.toEqual([])
  const env = {
    KAFKA: kafka.bootstrap,
    NARU_BOOTSTRAP: naru.bootstrap,
    MIRROR_URL: naru.worker?.url,
    KAFKA_WORKER: kafka.worker?.url,
  }
  const paths = { '/var/lib/kafka-streams': estate.stateDirectory }
  // The error of a failed command quotes only stderr.
  await runCommands(['exec >&2', ...commands], { env, paths })
}

/**
 * Two groups keep up. `archive` stops within the first transactions of the current stay, and
 * `audit` within those of the first one, so that its offsets predate the promotion.
 */
function membersOf(firstOrder: number): Member[] {
  const lags = firstOrder !== firstOrders.back
  return [
    { group: 'billing', protocol: 'classic' },
    { group: 'shipping', protocol: 'consumer' },
    { group: 'archive', protocol: 'consumer', ...(lags && { limit: firstOrder + 53 }) },
    { group: 'audit', protocol: 'classic', ...(lags && { limit: firstOrders.kafka + 25 }) },
  ]
}

async function startApplications({ bootstrap, client }: Site, firstOrder: number): Promise<void> {
  await estate.start(bootstrap, firstOrder, membersOf(firstOrder))
  await estate.advance(client, 100)
  await untilConsumed(firstOrder)
}

/** Waits until each group has reached its limit, or the latest order, in every partition. */
async function untilConsumed(firstOrder: number): Promise<void> {
  for (const { group, limit = Infinity } of membersOf(firstOrder)) {
    const last = estate.committed.filter((order) => order < limit).slice(-3)
    await estate.until(`${group} has processed ${last}`, () =>
      last.every((order) => estate.processedBy(group).includes(order)),
    )
  }
}

async function hasOpenTransaction({ client }: Site): Promise<boolean> {
  const ends = await client.offsets('orders', 'latest')
  const stableEnds = await client.offsets('orders', 'latest', [...ends.keys()], 'read_committed')
  return [...ends].some(([partition, end]) => (stableEnds.get(partition) ?? end) < end)
}

/** Kills the only worker within a transaction. The source purges and compacts without it. */
async function killWorker(source: Site, target: Site): Promise<void> {
  await estate.advance(target.client, 50)
  const worker = target.worker as ServiceProcess
  await estate.until('the worker is paused within a transaction', async () => {
    await worker.signal('SIGSTOP')
    if (await hasOpenTransaction(target)) return true
    await worker.signal('SIGCONT')
    return false
  })
  await worker.terminate('SIGKILL')
  await estate.advance(source.client, 350)
  await addWorker(target)
  await estate.advance(target.client, 100)
}

it('moves applications from Kafka to Naru and back, and processes each record once', async () => {
  await addWorker(naru)
  await startApplications(kafka, firstOrders.kafka)
  await estate.until('Kafka has compacted', async () => {
    const written = estate.accountWrites.length
    return (await recordsIn(kafka.client, 'accounts')).length < written - 20
  })
  await follow('2. Copy the topics')
  await killWorker(kafka, naru)
  await follow('3. Verify the copy')
  await estate.stop()
  await follow('4. Switch over')

  await startApplications(naru, firstOrders.naru)
  await addWorker(kafka)
  await follow('5. Keep Kafka up to date')
  await killWorker(naru, kafka)
  // Repeating the step changes nothing, and verifies the records around the kill.
  await follow('5. Keep Kafka up to date')
  await estate.stop()
  await follow('Roll back')

  await startApplications(kafka, firstOrders.back)
  await estate.stopProducer()
  const { committed } = estate
  await untilConsumed(firstOrders.back)
  await estate.untilAggregated(kafka.client, committed.slice(-100))
  await expectExactTotals(estate, kafka.bootstrap, committed)
  await estate.stop()
  await follow('Clean up')

  const [orders = [], accounts = []] = await estate.read(kafka.bootstrap, ['orders', 'accounts'])
  expectOnceInOrder('orders', ordersIn(orders), committed)
  expect(tableOf(accounts)).toEqual(tableOf(estate.accountWrites))
  for (const { group } of membersOf(firstOrders.back))
    expectOnceInOrder(group, estate.processedBy(group), committed)
  const stays = Map.groupBy(committed, (order) => Math.floor(order / 1_000_000))
  const counts = Array.from(stays.values(), ({ length }) => length).join(', ')
  console.log(`Orders committed on Kafka, on Naru and on Kafka again: ${counts}`)
}, 900_000)
