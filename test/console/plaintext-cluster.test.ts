// The console on a plaintext cluster: empty pages, mirrors and outages.
import { type Client, connect } from '@naru/client'
import { leasePorts } from '@naru/launcher'
import { startCluster } from '@naru/testing'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import { audit, openBrowser } from '../support/console/browser.ts'
import { flowNode } from '../support/console/flow.ts'
import { trendTopic } from '../support/console/trends.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'
import { ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
let cluster: Awaited<ReturnType<typeof startCluster>>
let client: Client
let mirror: ServiceProcess
let service: ServiceProcess
let browser: Awaited<ReturnType<typeof openBrowser>>
let page: Page
let port: number

async function startConsole(): Promise<void> {
  const args = [`mirror.url=${mirror.url}`, 'sql.url=http://127.0.0.1:1']
  service = resources.use(await ServiceProcess.start('console', cluster.bootstrap, args, port))
}

beforeAll(async () => {
  cluster = resources.use(
    await startCluster({ brokers: 3, config: smallInternalTopics, startupTimeoutMs: 120_000 }),
  )
  client = resources.use(
    await connect(cluster.bootstrap, { retryTimeoutMs: 120_000, requestTimeoutMs: 60_000 }),
  )
  mirror = resources.use(await ServiceProcess.start('mirror', cluster.bootstrap))
  port = resources.use(await leasePorts(1)).basePort
  await startConsole()
  browser = resources.use(await openBrowser(service.url))
  page = await browser.context.newPage()
})
afterEach(() => expect(browser.problems.splice(0)).toEqual([]))
afterAll(() => resources.disposeAsync())

const see = (text: string | RegExp) => page.getByText(text).first().waitFor()

it('explains the pages of a new cluster, and remembers the theme', async () => {
  for (const [name, text] of Object.entries({
    topics: 'No topics yet',
    security: 'No SCRAM users yet',
    brokers: 'No replicas are moving',
    timeline: 'No failovers in the last 24 hours',
  })) {
    await page.goto(`/#/${name}`)
    await see(text)
    await audit(page, `${name}-empty`)
  }
  await page.keyboard.press('Control+k')
  await page.getByRole('dialog').waitFor()
  await audit(page, 'palette')
  await page.keyboard.press('Escape')

  await using other = await browser.context.browser()!.newContext({ baseURL: service.url })
  other.setDefaultTimeout(90_000)
  const tab = await other.newPage()
  await tab.goto('/')
  await tab.getByRole('button', { name: 'Use the dark theme' }).click()
  await tab.reload()
  await tab.locator('html[data-theme=dark] main').waitFor()
})

it('groups the shards of a host, and has a page for each host', async () => {
  const summary = await (await page.request.get('/api/cluster')).json()
  const hostIds = ['kafka-1', 'kafka-2']
  const brokers = hostIds.flatMap((hostId, index) =>
    [0, 1].map((shardId) => {
      return { ...summary.brokers[shardId], nodeId: 1_000 * shardId + index + 1, hostId, shardId }
    }),
  )
  const hosts = hostIds.map((hostId) => ({ ...brokers[0], hostId, shards: 2, aliveShards: 2 }))
  const tab = await browser.context.newPage()
  await tab.route('**/api/cluster', (route) =>
    route.fulfill({ json: { ...summary, brokers, hosts } }),
  )
  await tab.goto('/#/brokers')
  const link = tab.getByRole('table', { name: 'Hosts' }).getByRole('link', { name: 'kafka-2' })
  await link.waitFor()
  await audit(tab, 'hosts')
  await link.click()
  await tab.getByText('naru broker decommission --host kafka-2 --drain-only').waitFor()
  const shards = tab.getByRole('link', { name: /^Broker \d+$/ })
  expect(await shards.allTextContents()).toEqual(['Broker 2', 'Broker 1002'])
  await audit(tab, 'host')
  await tab.close()
})

it('creates a mirror, adds a topic, and shows its state and lag', async () => {
  await using source = await startCluster({ startupTimeoutMs: 120_000 })
  await using remote = await connect(source.bootstrap)
  for (const topic of ['orders', 'payments'])
    await remote.admin.createTopic(topic, { partitions: 3 })
  await page.goto('/#/mirrors')
  await see('No mirrors yet')
  await audit(page, 'mirrors-empty')
  await page.getByRole('button', { name: 'Create mirror' }).click()
  await page.getByLabel('Name', { exact: true }).fill('eu')
  await page.getByLabel('Source bootstrap servers').fill(source.bootstrap)
  await page.locator('[name=topics]').fill('orders, clicks-*')
  await page.locator('[name=mode]').selectOption('prefixed')
  await audit(page, 'mirror-create')
  await page.getByRole('button', { name: 'Create', exact: true }).click()
  await page.getByRole('row', { name: /eu\.orders mirroring/i }).waitFor()
  await page.getByRole('button', { name: 'Add topics to eu' }).click()
  await page.locator('[name=topics]').fill('payments')
  await page.keyboard.press('Enter')
  await page.getByRole('row', { name: /eu\.payments mirroring/i }).waitFor()
  await see('naru mirror delete eu')
  await audit(page, 'mirrors')
  // The flow appears although its SQL server does not respond.
  await page.getByRole('link', { name: 'Show flow' }).click()
  await flowNode(page, /^eu Mirror Mirroring/, /^To eu.orders \(lag 0\) and eu.payments/).waitFor()
  await page
    .getByText('The SQL server is unavailable, so queries are missing.', { exact: true })
    .waitFor()
  await audit(page, 'flow-unavailable')
  await mirror.terminate('SIGKILL')
})

it('shows the offsets that were deleted before a group committed them', async () => {
  const topic = 'clicks'
  await client.admin.createTopic(topic, { partitions: 1 })
  await using producer = client.producer()
  await producer.sendAll(Array.from({ length: 30 }, () => ({ topic, value: 'x' })))
  await client.admin.groups.resetOffsets('slow', { to: 10n, topics: [{ topic }] })
  await client.admin.deleteRecords(topic, new Map([[0, 20n]]))
  await page.goto('/#/groups')
  await see('Behind log start')
  await page.getByRole('link', { name: 'slow' }).click()
  await see('10 (10 to 19)')
  await audit(page, 'group-gap')
})

it('explains a service that does not respond, and a cluster without an authorizer', async () => {
  await page.goto('/#/sql')
  await see('The SQL server does not respond')
  await page.goto('/#/security?tab=acls')
  await see('This cluster has no authorizer')
  expect(await page.getByRole('alert').count()).toBe(0)
})

it('a live tail continues without a gap after a restart of the console', async () => {
  await client.admin.createTopic('sequence', { partitions: 1, replicas: 3 })
  await using producer = client.producer()
  await producer.send({ topic: 'sequence', value: 'before' })
  await page.goto('/#/topics/sequence')
  await see('1 message')
  await service.terminate('SIGKILL')
  await producer.send({ topic: 'sequence', value: 'during' })
  await startConsole()
  await see('2 messages')
  expect(await page.locator('td.fill').allTextContents()).toEqual(['during', 'before'])
})

it('shows the other partitions while one is offline, and follows it when it returns', async () => {
  const assignments = [1, 2].map((nodeId, partition) => ({ partition, replicas: [nodeId] }))
  await client.admin.createTopic('fragile', { assignments })
  await using producer = client.producer()
  const send = (partition: number, value: string) =>
    producer.send({ topic: 'fragile', partition, value })
  const values = async () => (await page.locator('td.fill').allTextContents()).sort()
  await send(0, 'a')
  await send(1, 'b')
  const earlier = await browser.context.newPage()
  await earlier.goto('/#/topics/fragile')
  await earlier.getByText('2 messages').waitFor()
  await cluster.kill(2)
  await earlier.getByText('Partition 1 is unavailable').waitFor()

  await page.goto('/#/topics/fragile?from=oldest')
  await see('Partition 1 is unavailable')
  await see('1 message')
  await page.goto('/#/topics/fragile')
  await see('live')
  await send(0, 'c')
  await see('2 messages')
  expect(await values()).toEqual(['a', 'c'])
  await page.locator('.stats').getByText('≥ 2', { exact: true }).waitFor()
  await audit(page, 'messages-offline')
  await expect
    .poll(async () => (await page.request.get('/api/topics/fragile')).json(), { timeout: 60_000 })
    .toMatchObject({
      sizeBytes: { isExact: false },
      diskBytes: { isExact: false },
      partitions: [{ records: { value: 2, isExact: true } }, { records: null, sizeBytes: null }],
    })
  const request = { method: 'POST', headers: { 'content-type': 'application/json' } }
  const body = JSON.stringify({ from: 'oldest', partition: 1, follow: true })
  const events = await fetch(`${service.url}/api/topics/fragile/search`, { ...request, body })

  await cluster.restart(2)
  await send(1, 'd')
  for (const tab of [page, earlier]) await tab.getByText('4 messages').waitFor()
  expect(await values()).toEqual(['a', 'b', 'c', 'd'])
  expect(await page.getByText('unavailable').count()).toBe(0)
  // An open request also recovers by itself.
  let text = ''
  for await (const chunk of events.body!.pipeThrough(new TextDecoderStream())) {
    text += chunk
    if (text.includes('"text":"d"')) break
  }
  expect(text).toMatch(/"unavailable":\[1\].*"text":"b".*"text":"d"/s)
  await earlier.close()
})

it('the open timeline reports the failure of each broker in turn', async () => {
  await page.goto('/#/timeline')
  for (const nodeId of [3, 1, 2]) {
    await see('Cluster healthy')
    const failovers = page.getByRole('button', { name: `Broker ${nodeId} failed` })
    await see('Broker 3')
    const count = await failovers.count()
    await cluster.kill(nodeId)
    await failovers.nth(count).waitFor()
    await see('Recovering')
    await cluster.restart(nodeId)
    await see('Recovered')
  }
  await see('Cluster healthy')
  await audit(page, 'timeline-three-failovers')
})

it('draws a planned stop as such, and not as a failover', async () => {
  const failovers = page.locator('.choices button', { hasText: 'failed' })
  const count = await failovers.count()
  await cluster.stop(3)
  await page.getByRole('heading', { name: 'Broker 3 stopped as planned' }).waitFor()
  await page.locator('.track-label').getByText('Stopped').waitFor()
  await cluster.restart(3)
  await see('Restarted')
  await see('Cluster healthy')
  expect(await failovers.count()).toBe(count)
  await audit(page, 'timeline-planned-stop')
})

it('keeps working through the loss of the quorum, and has no buttons to kill brokers', async () => {
  await page.goto('/#/timeline')
  await see('Broker 3')
  expect(await page.getByRole('button', { name: 'Kill' }).count()).toBe(0)
  expect((await page.request.post('/api/brokers/1/kill')).status()).toBe(404)
  await cluster.kill(1)
  await see(/Broker 1 failed: failover (in ≥|on detection)/)
  await cluster.kill(2)
  await page.goto('/#/')
  await see('1 of 3')
  await see('Cluster critical')
  const outage = /The quorum is unavailable|did not respond to the console/
  await page.locator('.health-trend li').getByText(outage).first().waitFor()
  await audit(page, 'overview-no-quorum')
  await Promise.all([cluster.restart(1), cluster.restart(2)])
  await see('every replica in sync')
})

it('remembers the outage after a restart, despite corrupt records in its topic', async () => {
  const outages = async () => {
    const { health } = await (await page.request.get('/api/trends/cluster?range=1h')).json()
    return health.filter((span: { health: string }) => /critical|unresponsive/.test(span.health))
  }
  const { fromMs } = (await outages()).at(-1)
  for await (const { value } of client.consume(trendTopic, { from: 'earliest' }))
    if (JSON.parse(String(value)).atMs >= fromMs) break
  await using producer = client.producer({ compression: 'gzip' })
  await producer.send({ topic: trendTopic, key: 'text', value: 'no frame' })
  await producer.send({ topic: trendTopic, key: 'bomb', value: Buffer.alloc(8 << 20) })
  const end = async () => (await client.offsets(trendTopic, 'latest')).get(0)!
  await service.terminate('SIGKILL')
  const before = await end()
  await startConsole()
  const polling = { timeout: 60_000 }
  await expect.poll(outages, polling).toContainEqual(expect.objectContaining({ fromMs }))
  await expect.poll(end, polling).toBeGreaterThan(before)
})
