// Moves running applications from Apache Kafka to Naru and back, with the commands of the guide.
// Both clusters are secured, and the workers have quotas and only the documented permissions.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Client, connect, securityOptions } from '@naru/client'
import { createTemporaryDirectory, launchTemporaryCluster } from '@naru/launcher'
import { parseProperties } from '@naru/model'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { clientProperties, startAclKafka, superUser } from '../support/acl-broker.ts'
import { eventually } from '../support/eventually.ts'
import { runCommands } from '../support/guide-examples.ts'
import {
  fastCoordinators,
  logLines,
  recordsIn,
  startWorker,
  storageOf,
} from '../support/mirrors.ts'
import { executable, naru as runNaru } from '../support/naru.ts'
import { isExtended } from '../support/run-length.ts'
import type { ServiceProcess } from '../support/service-process.ts'
import { root } from '../support/sources.ts'
import { expectExactTotals, expectOnceInOrder, ordersIn, tableOf } from './estate/checks.ts'
import { createTopics, Estate, type Login, type Member } from './estate/estate.ts'
import {
  applicationAcls,
  optionalReaderAcls,
  readerAcls,
  standbyWriterAcls,
  writerAcls,
} from './estate/permissions.ts'

interface Site {
  /** Also starts the names of the workers' users, `NAME-reader` and `NAME-writer`. */
  readonly name: 'kafka' | 'naru'
  readonly bootstrap: string
  /** An administrator's. */
  readonly client: Client
  worker?: ServiceProcess
}

const brokers = isExtended ? 3 : 1
/** The number of the first order of each stay. */
const firstOrders = { kafka: 1_000_000, naru: 2_000_000, back: 3_000_000 }
/** Bytes per second, and a fraction of what each stay writes to `logs`. */
const quota = 250_000
const resources = new AsyncDisposableStack()
let directory: string
let kafka: Site
let naru: Site
let estate: Estate

beforeAll(async () => {
  directory = resources.use(await createTemporaryDirectory('naru-round-trip-')).path
  estate = resources.use(await Estate.create())
  const config = { ...fastCoordinators, 'log.cleaner.backoff.ms': 1000, 'quota.window.num': 3 }
  kafka = await startKafka(config)
  naru = await startNaru(config)
  await createTopics(kafka.client)
  await kafka.client.admin.createTopic('logs', { partitions: 1 })
  // The mirror must copy the applications' ACLs to Naru.
  await kafka.client.admin.acls.create([...applicationAcls('shop'), ...writerAcls('kafka-writer')])
  await naru.client.admin.acls.create([
    ...readerAcls('naru-reader'),
    ...optionalReaderAcls('naru-reader'),
    ...writerAcls('naru-writer'),
    ...standbyWriterAcls('naru-writer'),
  ])
  for (const { name, client } of [kafka, naru]) {
    await client.admin.quotas.alter({ user: `${name}-reader` }, { consumer_byte_rate: quota })
    await client.admin.quotas.alter({ user: `${name}-writer` }, { producer_byte_rate: quota })
  }
}, 600_000)
afterAll(() => resources.disposeAsync())

const fileOf = (name: string) => join(directory, `${name}.properties`)

async function saveLogin(name: string, lines: readonly string[]): Promise<Login> {
  const [file, text] = [fileOf(name), lines.join('\n')]
  writeFileSync(file, text)
  const entries = parseProperties(text, file).map((entry) => [entry.name, entry.value])
  return { file, options: await securityOptions(Object.fromEntries(entries)) }
}

async function startKafka(config: Record<string, number>): Promise<Site> {
  const users = ['kafka-reader', 'kafka-writer']
  const first = resources.use(
    await startAclKafka(['shop', ...users], {
      ...config,
      'default.replication.factor': brokers,
      'min.insync.replicas': Math.min(brokers, 2),
      'offsets.topic.replication.factor': brokers,
      'transaction.state.log.replication.factor': brokers,
      'transaction.state.log.min.isr': Math.min(brokers, 2),
    }),
  )
  for (let nodeId = 2; nodeId <= brokers; nodeId++) resources.use(await first.join(nodeId))
  const { bootstrap } = first
  const logIn = (name: string, user = name) =>
    saveLogin(name, [`bootstrap.servers=${bootstrap}`, ...clientProperties(user)])
  for (const user of users) await logIn(user)
  estate.logins.set(bootstrap, await logIn('kafka-shop', 'shop'))
  const site = await siteOf('kafka', bootstrap, await logIn('kafka-admin', superUser))
  await eventually('all brokers of Kafka have registered', async () => {
    const cluster = await site.client.admin.cluster.describe()
    return cluster.brokers.length === brokers || undefined
  })
  return site
}

async function startNaru(config: Record<string, number>): Promise<Site> {
  const settingsOf = () => Object.entries(config).map((entry) => entry.join('='))
  const { bootstrap, security } = resources.use(
    await launchTemporaryCluster({ executable, brokers, isSecure: true, settingsOf }),
  )
  const admin = [
    readFileSync(security?.commandConfig as string, 'utf8'),
    `bootstrap.servers=${bootstrap}`,
  ]
  const site = await siteOf('naru', bootstrap, await saveLogin('naru-admin', admin))
  const logIn = async (name: string, user = name) => {
    await site.client.admin.users.setPassword(user, 'secret')
    const credentials = `username="${user}" password="secret"`
    return saveLogin(
      name,
      admin.map((text) => text.replace(/username=.*password="[^"]*"/s, credentials)),
    )
  }
  for (const user of ['naru-reader', 'naru-writer']) await logIn(user)
  estate.logins.set(bootstrap, await logIn('naru-shop', 'shop'))
  return site
}

async function siteOf(name: Site['name'], bootstrap: string, { options }: Login): Promise<Site> {
  const client = resources.use(await connect(bootstrap, { ...options, requestTimeoutMs: 60_000 }))
  return { name, bootstrap, client }
}

async function addWorker(site: Site): Promise<void> {
  const file = fileOf(`${site.name}-writer`)
  const login = parseProperties(readFileSync(file, 'utf8'), file)
  const settings = [
    ...login.map(({ name, value }) => `${name}=${value}`),
    `source.config.allowed.paths=${directory}`,
    // The defaults, in place of the short intervals of other tests.
    ...['sync.interval.ms=5000', 'session.timeout.ms=10000'],
  ]
  site.worker = resources.use(await startWorker(site.bootstrap, settings))
}

/** Adds the options that the guide's section on secured clusters describes. */
function secured(command: string): string {
  if (!/^naru (mirror|group) /.test(command)) return command
  const [site, other] = /\$KAFKA_WORKER|-b \$KAFKA/.test(command) ? [kafka, naru] : [naru, kafka]
  const options = [`--command-config ${site.name}-admin.properties`]
  if (/^naru mirror (?!.*--url)/.test(command)) options.push('--url $MIRROR_URL')
  if (command.includes('--source '))
    options.push(`--source-config ${fileOf(`${other.name}-reader`)}`)
  return [command, ...options].join(' ')
}

/** Runs the commands of a section, except those that stand in for workers and applications. */
async function follow(heading: string): Promise<void> {
  const sections = readFileSync(join(root, 'docs/guides/MIGRATION.md'), 'utf8').split(/^##+ /m)
  const section = sections.find((text) => text.startsWith(`${heading}\n`))
  const commands = section?.match(/(?<=^(\$ )?)(naru (mirror (?!start)|group |acl )|rm ).*/gm) ?? []
  expect(commands, heading).not.toEqual([])
  const env = {
    KAFKA: kafka.bootstrap,
    NARU_BOOTSTRAP: naru.bootstrap,
    MIRROR_URL: naru.worker?.url,
    KAFKA_WORKER: kafka.worker?.url,
  }
  const paths = {
    '/var/lib/kafka-streams': estate.stateDirectory,
    'kafka-admin.properties': fileOf('kafka-admin'),
    'naru-admin.properties': fileOf('naru-admin'),
  }
  // The error of a failed command quotes only stderr.
  await runCommands(['exec >&2', ...commands.map(secured)], { env, paths })
}

/** The warnings of a healthy mirror, once they match or, with `isExpected` false, no longer do. */
function untilWarnings(
  { name, worker }: Site,
  pattern: RegExp,
  isExpected = true,
): Promise<string> {
  const options = ['--url', worker?.url as string, '--command-config', fileOf(`${name}-admin`)]
  let output = ''
  return eventually(
    () => `the status leaves ${output}`,
    async () => {
      const { code, stdout, stderr } = await runNaru(['mirror', 'status', ...options])
      output = stdout + stderr
      return code === 0 && pattern.test(stderr) === isExpected ? stderr : undefined
    },
  )
}

async function writeLogs({ client }: Site): Promise<void> {
  for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const) {
    await using producer = client.producer({ compression })
    for (let batch = 0; batch < 5; batch++)
      await producer.sendBatch({ topic: 'logs', partition: 0 }, logLines(2000))
  }
}

async function expectWritesDenied({ bootstrap }: Site): Promise<void> {
  await using shop = await connect(bootstrap, estate.logins.get(bootstrap)?.options)
  await eventually('the denial is in effect', async () => {
    const operations = (await shop.admin.acls.topicOperations(['orders'])).get('orders')
    return operations?.includes('READ') && !operations.includes('WRITE') ? true : undefined
  })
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
  await writeLogs(kafka)
  // At first, the worker may see only one topic and one group, and nothing of the cluster.
  const { acls } = kafka.client.admin
  await acls.create(readerAcls('kafka-reader', ['logs'], ['billing']))
  await follow('2. Copy the topics')
  const warnings = await untilWarnings(naru, /DESCRIBE on source topics .*: \*/)
  expect(warnings).toMatch(/DESCRIBE on source groups .*: \*/)
  for (const part of [
    'ACLs are not copied',
    'SCRAM users are not checked',
    'Quotas are not copied',
  ])
    expect(warnings).toMatch(new RegExp(`${part}: .*CLUSTER_AUTHORIZATION_FAILED`))
  await acls.create([...readerAcls('kafka-reader'), ...optionalReaderAcls('kafka-reader')])
  await untilWarnings(naru, /DESCRIBE|AUTHORIZATION_FAILED/, false)
  await killWorker(kafka, naru)
  await follow('3. Verify the copy')
  await estate.stop()
  await follow('4. Switch over')
  await follow('Revoke write access')
  await expectWritesDenied(kafka)

  await startApplications(naru, firstOrders.naru)
  await addWorker(kafka)
  await follow('5. Keep Kafka up to date')
  await killWorker(naru, kafka)
  await writeLogs(naru)
  // Repeating the step changes nothing, and verifies the records around the kill.
  await follow('5. Keep Kafka up to date')
  await estate.stop()
  await follow('Roll back')
  await follow('Restore write access')
  await expectWritesDenied(naru)
  const [original, copy] = [
    await storageOf(naru.client, 'logs'),
    await storageOf(kafka.client, 'logs'),
  ]
  expect(copy.codecs).toEqual(original.codecs)
  expect(copy.bytes).toBeLessThan(1.1 * original.bytes)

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
  console.log(`Bytes of logs on Naru and on Kafka: ${original.bytes}, ${copy.bytes}`)
  console.log(`Orders committed on Kafka, on Naru and on Kafka again: ${counts}`)
}, 900_000)
