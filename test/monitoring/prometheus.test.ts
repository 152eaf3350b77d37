// The files of deploy/monitoring, with a real Prometheus and a real cluster.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { type Client, connect } from '@naru/client'
import { services } from '@naru/launcher/services'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { httpAddress, scrape, startScrapedCluster } from '../support/scraped-cluster.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { root } from '../support/sources.ts'
import type { TestCluster } from '../support/test-cluster.ts'
import { promtool, startPrometheus } from './prometheus.ts'

const directory = join(root, 'deploy/monitoring')
const read = (path: string) => readFileSync(join(directory, path), 'utf8')
const poll = { timeout: 120_000, interval: 500 }
/** Alerts that depend on the machine that runs the test. */
const environmental = 'Naru(Disk.*|SlowFsync|EventLoopDelay|ProduceErrors)'
const resources = new AsyncDisposableStack()
let cluster: TestCluster
let client: Client
let prometheus: Awaited<ReturnType<typeof startPrometheus>>
/** The groups that stop at their next record. */
const stalled = new Set<string>()

/** Records are 90 s old on arrival, so that a stalled group reaches the alert's threshold. */
async function produce(signal: AbortSignal): Promise<void> {
  await using producer = client.producer()
  while (!signal.aborted) {
    const timestamp = BigInt(Date.now() - 90_000)
    await producer.send({ topic: 'orders', value: 'x', timestamp }).catch(() => {})
    await delay(500)
  }
}

async function consume(groupId: string, signal: AbortSignal): Promise<void> {
  const consumer = client.consumer({ groupId, commit: 'manual' })
  for await (const record of consumer.subscribe('orders', { signal })) {
    while (stalled.has(groupId) && !signal.aborted) await delay(100)
    await record.commit()
  }
}

async function firing(): Promise<string[]> {
  const alerts = await prometheus.query(`ALERTS{alertstate="firing",alertname!~"${environmental}"}`)
  return alerts
    .map(({ metric }) => `${metric['alertname']} ${metric['consumergroup'] ?? ''}`.trim())
    .sort()
}

beforeAll(async () => {
  const settings = {
    'offsets.topic.num.partitions': '3',
    'share.coordinator.state.topic.num.partitions': '1',
  }
  cluster = resources.use(await startScrapedCluster({ settings }))
  client = resources.use(await connect(cluster.bootstrap))
  await client.admin.createTopic('orders', { partitions: 1 })
  await client.admin.createTopic('jobs', { partitions: 1 })
  const stop = new AbortController()
  const { signal } = stop
  const load = Promise.allSettled([
    produce(signal),
    consume('billing', signal),
    consume('shipping', signal),
    client.queue('workers').process('jobs', () => {}, { signal }),
  ])
  resources.defer(async () => {
    stop.abort()
    await load
  })
  const config = {
    global: { scrape_interval: '2s', evaluation_interval: '1s' },
    rule_files: ['alerts.yml'],
    scrape_configs: [
      { job_name: 'naru', static_configs: [{ targets: cluster.brokers.map(httpAddress) }] },
    ],
  }
  // Only the durations differ from the shipped rules.
  const rules = read('../helm/naru/alerts.yml')
    .replace(/for: \w+/g, 'for: 2s')
    .replace('[2m]', '[8s]')
  const files = { 'prometheus.yml': JSON.stringify(config), 'alerts.yml': rules }
  prometheus = resources.use(await startPrometheus(files))
})
afterAll(() => resources.disposeAsync())

it('promtool accepts the configuration, and the rules pass their unit tests', async () => {
  await promtool(['check', 'config', join(directory, 'prometheus.yml')])
  await promtool(['test', 'rules', join(directory, 'alerts.test.yml')])
})

it('every query of the dashboard and the guide returns data', async () => {
  const { panels } = JSON.parse(read('grafana/naru.json')) as {
    panels: { targets?: { expr: string }[] }[]
  }
  const guide = readFileSync(join(root, 'docs/guides/MONITORING.md'), 'utf8')
  const queries = [
    ...panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr)),
    ...(guide.match(/(?<=`)(sum|max) by [^`]+/g) ?? []),
  ]
  expect(queries.length).toBeGreaterThan(30)
  await client.admin.describeTopic('missing').catch(() => {})
  for (const query of queries) {
    const expanded = query.replaceAll('$job', 'naru').replaceAll('$__rate_interval', '1m')
    const hasData = async () => (await prometheus.query(expanded)).some((s) => s.value[1] !== 'NaN')
    await expect.poll(hasData, { ...poll, message: query }).toBe(true)
  }
})

it('promtool accepts the metrics of the brokers and services, and the rules name only those', async () => {
  const pages = await Promise.all(cluster.brokers.map(scrape))
  for (const { name } of services) {
    await using service = await ServiceProcess.start(name, cluster.bootstrap)
    await fetch(`${service.url}/healthz/live`)
    pages.push(await (await fetch(`${service.url}/metrics`)).text())
  }
  for (const page of pages) await promtool(['check', 'metrics'], page)
  // A labeled metric may have no series yet, only a type.
  const exported = new Set(pages.join('\n').match(/(?<=^|^# TYPE )\w+/gm))
  const named = read('../helm/naru/alerts.yml').match(/\b(naru|kafka)_\w+/g) ?? []
  expect(named.filter((name) => !exported.has(name))).toEqual([])
})

it('a stalled consumer fires an alert for its group only', async () => {
  await expect.poll(firing, poll).toEqual([])
  stalled.add('billing')
  await expect.poll(firing, poll).toEqual(['NaruConsumerStalled billing'])
  stalled.clear()
  await expect.poll(firing, poll).toEqual([])
})

it('a kafkajs group fires an alert even after it has committed past a gap', async () => {
  const topic = 'clicks'
  await client.admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  await producer.sendAll(Array.from({ length: 30 }, () => ({ topic, value: 'x' })))
  await client.admin.groups.resetOffsets('slow', { to: 10n, topics: [{ topic }] })
  await client.admin.groups.resetOffsets('done', { to: 30n, topics: [{ topic }] })
  const isAt = (offset: number) =>
    prometheus.query(`kafka_consumergroup_current_offset{consumergroup="slow"} == ${offset}`)
  await expect.poll(() => isAt(10), poll).toHaveLength(1)
  await client.admin.deleteRecords(topic, new Map([[0, 20n]]))

  const kafka = new Kafka({ brokers: cluster.bootstrap.split(','), logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'slow', maxWaitTimeInMs: 200 })
  resources.defer(() => consumer.disconnect())
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async () => {} })
  await expect.poll(() => isAt(30), poll).toHaveLength(1)
  await consumer.disconnect()
  const recentGaps = () =>
    prometheus.query('max_over_time(naru_consumer_group_deleted_offsets[5s]) > 0')
  await expect.poll(recentGaps, poll).toEqual([])
  await expect.poll(firing, poll).toEqual(['NaruConsumerMissedRecords slow'])
  await client.admin.deleteTopic(topic)
  await expect.poll(firing, poll).toEqual([])
})

it('killing one broker, and then the majority, fires alerts until they return', async () => {
  await (await cluster.controller()).kill()
  const alerts = ['NaruBrokerFenced', 'NaruTargetDown', 'NaruUnderReplicated']
  await expect.poll(firing, poll).toEqual(alerts)
  await (await cluster.controller()).kill()
  await expect.poll(firing, poll).toContain('NaruNoActiveController')
  await cluster.startAll()
  const clusterAlerts = async () => (await firing()).filter((name) => !name.includes('Consumer'))
  await expect.poll(clusterAlerts, poll).toEqual([])
})
