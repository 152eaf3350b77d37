// Chromium against the console of `naru dev --secure`, with the registry, Connect and SQL.
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { readProperties } from '@naru/cli-kit'
import { type Client, connect, securityOptions } from '@naru/client'
import { isSecurityProperty } from '@naru/client/internal'
import { consoleKeys } from '@naru/console'
import { leasePorts } from '@naru/launcher'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest'
import type { Throughput } from '../../packages/apps/console/src/trend-types.ts'
import { audit, openBrowser } from '../support/console/browser.ts'
import { flowNode, flowNodes } from '../support/console/flow.ts'
import { openShop, shipmentSchemas } from '../support/console/shop.ts'
import { recordDay } from '../support/console/trends.ts'
import { eventually } from '../support/eventually.ts'
import { naru, startNaru } from '../support/naru.ts'
import { root } from '../support/sources.ts'

vi.setConfig({ testTimeout: 240_000 })

const resources = new AsyncDisposableStack()
const directory = mkdtempSync(join(tmpdir(), 'naru-console-'))
let browser: Awaited<ReturnType<typeof openBrowser>>
let page: Page
let client: Client
let origin: string
let bootstrap: string
let clientSettings: string
let admin: { username: string; password: string }

const startMs = Date.now()
const hourMs = 3_600_000

beforeAll(async () => {
  resources.defer(() => rmSync(directory, { recursive: true, force: true }))
  const { basePort } = resources.use(await leasePorts(3))
  const services = ['registry', 'connect', 'sql', 'console']
  const servicePort = resources.use(await leasePorts(services.length)).basePort
  for (const [index, name] of services.entries())
    writeFileSync(
      join(directory, `${name}.properties`),
      `listeners=http://127.0.0.1:${servicePort + index}`,
    )
  appendFileSync(join(directory, 'connect.properties'), `\nfile.allowed.paths=${directory}`)
  appendFileSync(join(directory, 'sql.properties'), '\nksql.query.threads=1')
  const launcher = startNaru(
    ['dev', '--secure', `--port=${basePort}`, `--directory=${directory}`, `--with=${services}`],
    {
      env: {
        NARU_GROUP_INITIAL_REBALANCE_DELAY_MS: '0',
        NARU_OFFSETS_TOPIC_NUM_PARTITIONS: '3',
        NARU_TRANSACTION_STATE_LOG_NUM_PARTITIONS: '3',
      },
      timeoutMs: 1_200_000,
    },
  )
  resources.defer(async () => {
    launcher.child.kill('SIGTERM')
    await launcher.exited
  })
  await launcher.until('cluster-ready')
  const ready = JSON.parse(launcher.output.stdout.trim().split('\n').at(-1)!)
  origin = ready.services.at(-1).url
  bootstrap = ready.bootstrap
  clientSettings = ready.security.client
  const properties = readProperties(ready.security.client).filter(({ name }) =>
    isSecurityProperty(name),
  )
  const security = securityOptions(
    Object.fromEntries(properties.map(({ name, value }) => [name, value])),
  )
  admin = security.sasl as typeof admin
  client = resources.adopt(
    await connect(ready.bootstrap, { ...security, clientId: 'shop', retryTimeoutMs: 120_000 }),
    (client) => client.destroy(),
  )
  resources.use(await openShop(client))
  browser = resources.use(await openBrowser(origin))
  page = await browser.context.newPage()
}, 300_000)
afterEach(() => expect(browser.problems.splice(0)).toEqual([]))
afterAll(() => resources.disposeAsync(), 120_000)

const poll = { timeout: 90_000, interval: 100 }
const visit = (path: string) => page.goto(`/#${path}`)
const see = (text: string | RegExp) => page.getByText(text).first().waitFor()
const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click()
const control = (name: string) => page.locator(`form [name="${name}"]`)

/** Fills in the open dialog and waits until it has closed. */
async function submit(fields: Record<string, string>): Promise<void> {
  for (const [name, value] of Object.entries(fields)) await control(name).fill(value)
  await page.locator('form [type=submit]').click()
  await page.locator('form').waitFor({ state: 'detached' })
}

/** A headless browser shows all its tabs. */
function setHidden(tab: Page, isHidden: boolean): Promise<void> {
  return tab.evaluate(`Object.defineProperty(document, 'hidden', { value: ${isHidden}, configurable: true })
    document.dispatchEvent(new Event('visibilitychange'))`)
}

async function runSql(sql: string, tab = page): Promise<void> {
  await tab.getByRole('textbox', { name: 'SQL' }).fill(sql)
  await tab.keyboard.press('Control+Enter')
}

it('requires a login, and keeps the credentials from scripts', async () => {
  await visit('/')
  await control('username').fill(admin.username)
  await control('password').fill('wrong')
  await page.keyboard.press('Enter')
  await see('The credentials are invalid')
  await audit(page, 'login')
  await submit({ password: admin.password })
  await see('every replica in sync')
  expect(await browser.context.cookies()).toMatchObject([{ httpOnly: true, sameSite: 'Strict' }])
})

it('rejects other hosts and other origins', async () => {
  const statusOf = (path: string, headers: Record<string, string>) =>
    new Promise((resolve) =>
      get(origin + path, { headers }, (response) => resolve(response.resume().statusCode)),
    )
  const authorization = `Basic ${btoa(`${admin.username}:${admin.password}`)}`
  expect(await statusOf('/api/topics', { authorization })).toBe(200)
  expect(await statusOf('/api/topics', { authorization, host: 'rebound.example' })).toBe(403)
  expect(await statusOf('/api/topics', { authorization, origin: 'http://127.0.0.1:1' })).toBe(403)
})

it('rejects the restart of an unknown or a running broker', async () => {
  const restart = async (id: number) =>
    (await page.request.post(`/api/brokers/${id}/restart`)).status()
  expect([await restart(9), await restart(1)]).toEqual([404, 409])
})

it('creates, configures and deletes a topic', async () => {
  await visit('/topics')
  await see('page-views')
  await audit(page, 'topics')
  await click('Create topic')
  await audit(page, 'topic-create')
  await submit({ name: 'scratch', partitions: '2' })
  await page.getByRole('link', { name: 'Configuration' }).click()
  await page.keyboard.press('/')
  await page.getByRole('searchbox').fill('retention')
  await click('Edit retention.ms')
  await submit({ value: '123456' })
  await see('123456')
  await audit(page, 'topic-configs')
  await click('Delete')
  await submit({ name: 'scratch' })
  await eventually(
    'the deletion',
    async () => !(await client.admin.findTopic('scratch')) || undefined,
  )
})

it('accepts the trends that another console has recorded', () => recordDay(client, startMs))

it('registers schemas, shows their difference, and round-trips an int64 through Avro', async () => {
  await visit('/schemas')
  await click('Register schema')
  await submit({ subject: 'shipments-value', schema: shipmentSchemas[0]! })
  await click('New version')
  await submit({ schema: shipmentSchemas[1]! })
  await see('"express"')
  await page.getByLabel('Compare with').selectOption('1')
  await page.locator('ins', { hasText: 'express' }).waitFor()
  await audit(page, 'schema-diff')
  await visit('/schemas')
  await see('shipments-value')
  await audit(page, 'schemas')

  await visit('/topics/shipments')
  await click('Produce')
  await control('value-encoding').selectOption('schema')
  await audit(page, 'produce')
  await submit({
    key: 'ada',
    value: '{"id":9223372036854775807,"carrier":"DHL","express":true}',
    headers: 'trace=7f3a',
  })
  await page.getByRole('row', { name: /9223372036854775807.*Avro/ }).click()
  await page.getByRole('dialog').getByText('"id": 9223372036854775807').waitFor()
  await audit(page, 'record')
})

it('shows markup as text, seeks by time, filters, and opens a record of 1 MB', async () => {
  const markup = '<img src=x onerror=alert(1)>'
  const large = JSON.stringify(Array.from({ length: 77_000 }, (_, id) => ({ id: id + 10_000 })))
  const secondMs = Date.now() - 60_000
  const values = ['early', markup, large]
  await using producer = client.producer()
  for (const [index, value] of values.entries())
    await producer.send({
      topic: 'inventory',
      partition: 0,
      value,
      timestamp: BigInt(secondMs + index - 1),
    })
  await visit('/topics/inventory?from=oldest')
  await see('3 messages')
  await see(markup)
  expect(await page.locator('main img').count()).toBe(0)
  await page.getByRole('searchbox').fill('ONERROR')
  await see('1 message · 3 read')
  await visit(`/topics/inventory?from=time&time=${secondMs}&record=0/2`)
  await see('Only the beginning is shown')
  await page.keyboard.press('Escape')
  await see('2 messages')
})

it('is usable with the keyboard, and restores a view from its URL', async () => {
  await page.keyboard.press('Control+k')
  await page.getByRole('textbox', { name: 'Page or topic' }).pressSequentially('orders')
  await page.locator('dialog [aria-current=true]', { hasText: 'orders' }).waitFor()
  await page.keyboard.press('Enter')
  await see('espresso machine')
  await page.getByRole('button', { name: 'Pause' }).press('Enter')
  await see('paused')
  await page.reload()
  await see('paused')
  await see('espresso machine')
  await audit(page, 'messages')
})

it('a live tail follows added partitions, and holds no connection while it is hidden', async () => {
  await client.admin.createTopic('growing', { partitions: 1 })
  await using producer = client.producer()
  await visit('/topics/growing')
  await see('Waiting for messages')
  await client.admin.createPartitions('growing', 2)
  await producer.send({ topic: 'growing', partition: 1, value: 'in a new partition' })
  await see('in a new partition')

  const poll = page.waitForRequest((request) => request.postDataJSON()?.follow === false)
  await setHidden(page, true)
  await poll
  await producer.send({ topic: 'growing', partition: 0, value: 'while hidden' })
  await setHidden(page, false)
  await see('while hidden')
  await see('2 messages')
})

it('resets offsets exactly as previewed', async () => {
  await visit('/groups')
  await see('billing')
  await audit(page, 'groups')
  await page.getByRole('link', { name: 'reporting' }).click()
  await click('Reset offsets')
  await page.getByLabel('Reset to').selectOption('latest')
  await click('Preview')
  await see(/Skips \d/)
  const before = await client.admin.groups.offsets('reporting')
  expect(before.map(({ offset }) => offset)).toEqual(before.map(() => 0n))
  await audit(page, 'group-reset')
  const previewed = await page.locator('dialog td:nth-child(3)').allTextContents()
  await submit({})
  const after = await client.admin.groups.offsets('reporting')
  expect(after.map(({ offset }) => offset.toLocaleString('en'))).toEqual(previewed)
  await page
    .getByRole('img', { name: /^Lag: orders \d.*payments \d/ })
    .locator('canvas')
    .waitFor()
  await audit(page, 'group')
})

it('changes and resets compatibility levels, and deletes versions and a subject', async () => {
  const registry = async (path: string) => (await page.request.get(`/api/registry${path}`)).json()
  for (const schema of [...shipmentSchemas, shipmentSchemas[1]!.replace('express', 'insured')])
    await page.request.post('/api/registry/subjects/returns-value/versions', { data: { schema } })
  const choose = async (level: string, shown: string) => {
    await click('Compatibility')
    await control('compatibility').selectOption(level)
    if (level === 'NONE') await audit(page, 'compatibility')
    await submit({})
    await page.getByText(shown, { exact: true }).waitFor()
  }
  await visit('/schemas')
  await choose('FULL', 'Global compatibility: Full')
  await visit('/schemas/returns-value')
  await page.getByRole('heading', { name: 'returns-value' }).waitFor()
  await choose('NONE', 'None')
  await choose('default', 'Full')

  await click('Delete version')
  await control('name').fill('returns')
  await page.keyboard.press('Enter')
  await see('Type "returns-value" to confirm')
  await audit(page, 'schema-delete')
  await submit({ name: 'returns-value' })
  expect(await registry('/subjects/returns-value/versions')).toEqual([1, 2])
  expect(await registry('/subjects/returns-value/versions?deleted=true')).toEqual([1, 2, 3])
  await click('Delete subject')
  await control('permanent').check()
  await submit({ name: 'returns-value' })
  await see('Global compatibility: Full')
  expect(await registry('/subjects/returns-value/versions?deleted=true')).toMatchObject({
    error_code: 404,
  })
  await choose('default', 'Global compatibility: Backward')
})

it('creates a connector in the form of its plugin, and pauses it', async () => {
  await visit('/connectors')
  await click('Create connector')
  await control('name').fill('payments-archive')
  await control('connector.class').selectOption({ label: 'FileStreamSink (sink)' })
  await control('topics').fill('payments')
  await page.getByLabel('Filter settings').fill('tasks.max')
  await control('tasks.max').fill('many')
  await page.getByLabel('Filter settings').fill('')
  await click('Create')
  await page.locator('[name="tasks.max"][aria-invalid=true]').waitFor()
  await audit(page, 'connector-form')
  await control('tasks.max').fill('')

  await click('JSON')
  const config = JSON.parse(await control('config').inputValue())
  expect(Object.keys(config)).toEqual(['name', 'connector.class', 'topics'])
  await control('config').fill('[]')
  await click('Form')
  await see('The config must be a JSON object')
  const converter = 'org.apache.kafka.connect.storage.StringConverter'
  const converters = { 'key.converter': converter, 'value.converter': converter }
  await control('config').fill(JSON.stringify({ ...config, ...converters }, undefined, 2))
  await click('Form')
  await page.getByLabel('Filter settings').fill('file')
  await control('file').fill(`${directory}/payments.txt`)
  await click('Validate')
  await see('The config is valid')
  await submit({})
  await see('1 of 1 running')
  await page.getByRole('link', { name: 'payments-archive' }).click()
  await click('Pause')
  await page.getByRole('button', { name: 'Resume' }).waitFor()
  await audit(page, 'connector')
})

it('shows a connector with a failed task as failed, and keeps its secret in an edit', async () => {
  const config = {
    'connector.class': 'FileStreamSource',
    file: '/not/allowed',
    topic: 'lines',
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': 'http://app:url-secret@127.0.0.1:1',
    'value.converter.basic.auth.user.info': 'app:stored-secret',
  }
  await page.request.post('/api/connect/connectors', { data: { name: 'lines', config } })
  await visit('/connectors')
  await page.getByRole('row', { name: /^lines Failed .* 1 of 1 failed/ }).waitFor()
  await audit(page, 'connectors')
  await page.getByRole('link', { name: 'lines' }).click()
  await click('Edit')
  await see('password')
  expect(await control('value.converter.basic.auth.user.info').inputValue()).toBe('')
  await click('Validate')
  await see('The config is valid')
  await audit(page, 'connector-edit')
  const url = control('value.converter.schema.registry.url')
  await url.fill('http://app:[hidden]@127.0.0.1:2')
  await click('Save')
  await see('Enter the hidden part of value.converter.schema.registry.url again')
  await url.fill('http://app:[hidden]@127.0.0.1:1')
  await submit({ topic: 'renamed' })
  const versions: unknown[] = []
  for await (const { key, value } of client.consume('connect-configs', {
    from: 'earliest',
    until: 'latest',
  }))
    if (String(key) === 'connector-lines') versions.push(JSON.parse(String(value)).properties)
  expect(versions.at(-1)).toEqual({ ...config, name: 'lines', topic: 'renamed' })
})

it('shows the connectors of an unreachable worker as unknown', async () => {
  await visit('/connectors')
  await see('1 of 1 failed')
  const json = { error_code: 424, message: 'No response' }
  await page.route('**/api/connect/**', (route) => route.fulfill({ status: 424, json }))
  await page.getByRole('row', { name: /^lines Unknown/ }).waitFor()
  expect(await page.locator('main .badge.state').allTextContents()).toEqual(['Unknown', 'Unknown'])
  await page.reload()
  await see('Connect does not respond')
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

it('sends no mask to a worker that can only replace a config as a whole', async () => {
  const config = {
    name: 'old',
    'connector.class': 'a.Old',
    password: '****************',
    size: '1',
  }
  const status = { name: 'old', type: 'source', connector: { state: 'RUNNING' }, tasks: [] }
  const saved: unknown[] = []
  await page.route('**/api/connect/**', (route, request) => {
    if (request.method() === 'GET')
      return route.fulfill({ json: { old: { info: { config }, status } } })
    if (request.method() === 'PATCH') return route.fulfill({ status: 405 })
    if (request.url().endsWith('/config')) saved.push(request.postDataJSON())
    return route.fulfill({ json: { configs: [] } })
  })
  await visit('/connectors?connector=old')
  await see('No tasks')
  await click('Edit')
  await control('size').fill('2')
  await click('Save')
  await see('Enter the hidden part of password again')
  await submit({ password: 'retyped' })
  expect(saved).toEqual([{ ...config, size: '2', password: 'retyped' }])
  await page.unrouteAll({ behavior: 'ignoreErrors' })
})

it('runs SQL statements and a push query', async () => {
  await visit('/sql')
  await runSql(
    "CREATE STREAM orders (id BIGINT, customer STRING, item STRING, total DECIMAL(8, 2)) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON')",
  )
  await see('Stream created')
  await runSql('SELECT * FROM missing;')
  await see('MISSING does not exist')
  await runSql(
    "SET 'naru.query.failure.policy' = 'skip'; SELECT id / 0 AS ratio FROM orders EMIT CHANGES;",
  )
  await see('failed expression')
  await runSql(
    '-- Large orders, as they arrive\nSELECT customer, item, total, 9223372036854775807 - id AS token\nFROM orders\nWHERE total > 20\nEMIT CHANGES;',
  )
  await page
    .getByRole('cell', { name: /^92233720368547\d{5}$/ })
    .nth(8)
    .waitFor()
  await audit(page, 'sql')
})

it('only one hidden tab keeps the connection of its push query', async () => {
  await setHidden(page, true)
  await using other = await browser.context.newPage()
  await other.goto('/#/sql')
  await runSql('SELECT item FROM orders EMIT CHANGES;', other)
  await other.getByRole('columnheader', { name: 'ITEM' }).waitFor()
  const closed = page.waitForEvent('requestfailed', (request) => /query-stream/.test(request.url()))
  await setHidden(other, true)
  await closed
  await setHidden(page, false)
  await see('only one hidden tab may run a query')
  await other.getByRole('button', { name: 'Stop' }).click()
  await other.getByText('Live', { exact: true }).waitFor({ state: 'detached' })
})

it('says how to start a service that is not running', async () => {
  await visit('/mirrors')
  await see('npm start -- --with mirror')
  await audit(page, 'mirrors-not-running')
})

it('a live tail has no gap when its leader is killed, and the timeline explains the failover', async () => {
  await client.admin.createTopic('sequence', { partitions: 1, replicas: 3 })
  const { leader } = (await client.admin.describeTopic('sequence')).partitions[0]!
  const tail = await browser.context.newPage()
  await tail.goto('/#/topics/sequence')
  await using producer = client.producer()
  let sent = 0
  const send = async (count: number) => {
    for (const end = sent + count; sent < end; sent++)
      await producer.send({ topic: 'sequence', value: String(sent) })
  }
  await send(10)
  await tail.getByText('10 messages').waitFor()
  await visit('/timeline')
  const kill = page.getByRole('button', { name: `Kill broker ${leader}` })
  await kill.waitFor()
  await Promise.all([send(80), kill.click()])
  await see(new RegExp(`Broker ${leader} exited: failover in [\\d,]+ ms`))
  await send(10)
  await tail.getByText('100 messages', { exact: true }).waitFor()
  const values: number[] = []
  for (let number = 1; number <= 4; number++) {
    await tail.goto(`/#/topics/sequence?page=${number}`)
    await tail.getByText(`${number * 25} of 100`).waitFor()
    values.push(...(await tail.locator('td.fill').allTextContents()).map(Number))
  }
  expect(values.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 100 }, (_, index) => index))
  await tail.close()

  await visit('/')
  await see(`Broker ${leader} is down`)
  await audit(page, 'overview-degraded')
  await visit('/topics/orders?tab=partitions')
  await see('under-replicated')
  await audit(page, 'partitions')
  await visit('/timeline')
  await click(`Restart broker ${leader}`)
  await see('Back in sync')
  await see('Leaders elected')
  await see('Cluster healthy')
  await audit(page, 'timeline')
})

it('shows the brokers and the progress of a reassignment', async () => {
  await visit('/')
  await see('every replica in sync')
  await page
    .getByRole('img', { name: /^Bytes per second: All topics [1-9]/ })
    .locator('canvas')
    .waitFor()
  await audit(page, 'overview')
  await client.admin.createTopic('moving', {
    assignments: [{ partition: 0, replicas: [1] }],
    configs: { 'follower.replication.throttled.replicas': '*' },
  })
  await using producer = client.producer()
  for (let count = 0; count < 8; count++)
    await producer.send({ topic: 'moving', value: 'x'.repeat(900_000) })
  await client.admin.configs.alter(
    { kind: 'broker', name: '2' },
    { 'follower.replication.throttled.rate': '1000' },
  )
  await client.admin.partitions.reassign({ topic: 'moving', partition: 0 }, [2])
  await visit('/brokers')
  await see('Rebalancing 1 partition')
  await audit(page, 'brokers')
  await page.getByRole('link', { name: 'Broker 2' }).click()
  await see('follower.replication.throttled.rate')
  await audit(page, 'broker')
  // The replica that is being copied does not count as out of sync.
  await eventually('a healthy topic', async () => {
    const topics: { name: string; state: string }[] = await (
      await page.request.get('/api/topics')
    ).json()
    return topics.find(({ name, state }) => name === 'moving' && state === 'healthy')
  })
})

it('shows the throughput, lag and health of the last 24 hours', async () => {
  await visit('/')
  await click('24h')
  await page.locator('.health-trend [title*="The quorum is unavailable"]').waitFor()
  await audit(page, 'trends-24h')
  await click('1h')
  await see('1 hour ago')
  await audit(page, 'trends-1h')
  await visit('/topics/orders?tab=throughput&range=24h')
  await page.getByRole('img', { name: /^Records per second: orders \d/ }).waitFor()
  await audit(page, 'trends-topic')
  await visit('/groups/billing?range=24h')
  await page.getByRole('img', { name: /^Lag: orders \d/ }).waitFor()
  await audit(page, 'trends-group')
})

it('draws the flow, leads to its pages, and hides the topics and groups of the services', async () => {
  const ksql = `CREATE STREAM large WITH (KAFKA_TOPIC='big-spenders', PARTITIONS=1)
    AS SELECT * FROM orders WHERE total > 100;`
  expect((await page.request.post('/api/sql/ksql', { data: { ksql } })).status()).toBe(200)
  const config = { 'connector.class': 'Datagen', 'kafka.topic': 'ratings', quickstart: 'ratings' }
  await page.request.post('/api/connect/connectors', { data: { name: 'generator', config } })
  await client.admin.createTopic('_staging', { partitions: 1 })
  await visit('/flow')
  await flowNode(page, /^ratings/, /^From generator/).waitFor()
  await flowNode(page, /^CSAS_LARGE/, /^From orders \(lag \d.*To big-spenders/).waitFor()
  await flowNode(page, /^payments-archive Sink/, /^From payments \(lag \d/).waitFor()
  await flowNode(page, /^orders Topic [\d.]+\/s/, /billing \(lag \d/).waitFor()
  await flowNode(page, /^lines Source Failed/).waitFor()
  expect((await flowNodes(page)).join()).not.toMatch(/connect-|_naru|_schemas/)
  // The mirror worker is not configured.
  expect((await (await page.request.get('/api/flow')).json()).absent).not.toContainEqual(
    expect.objectContaining({ source: 'mirror' }),
  )
  await audit(page, 'flow')
  await page.getByLabel('Show internal').check()
  await flowNode(page, /^connect-payments-archive Group/).waitFor()
  await page.getByLabel('Show internal').uncheck()

  await flowNode(page, /^CSAS_LARGE/).press('Enter')
  await page.getByRole('textbox', { name: 'SQL' }).press('Control+Enter')
  await see('big-spenders')
  await page.getByRole('link', { name: /^Show flow of CSAS_LARGE/ }).click()
  await expect
    .poll(() => flowNodes(page), poll)
    .toEqual(['orders', expect.stringMatching(/^CSAS/), 'big-spenders'])
  await flowNode(page, /^orders/).click()
  await page.getByRole('link', { name: 'Show flow', exact: true }).click()
  await flowNode(page, /^reporting/).focus()
  await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await expect.poll(() => flowNodes(page), poll).toHaveLength(3)
  await page.reload()
  await flowNode(page, /^payments Topic/).waitFor()
  await audit(page, 'flow-focus')

  const listed = () => page.locator('tbody a').allTextContents()
  await visit('/groups')
  await expect.poll(listed, poll).toEqual(['billing', 'reporting'])
  await page.getByLabel('Show internal').check()
  await see('connect-payments-archive')
  await visit('/topics')
  await see('_staging')
  expect((await listed()).filter((name) => /^_|^connect-/.test(name))).toEqual(['_staging'])
})

it('a new user sees only what its ACLs allow', async () => {
  await visit('/security')
  await click('Create user')
  await submit({ name: 'alice', password: 'sécret' })
  await page.getByRole('link', { name: 'alice' }).waitFor()
  await audit(page, 'users')
  await page.getByRole('link', { name: 'ACLs' }).click()
  await click('Create ACL')
  await submit({ principal: 'User:alice', resourceName: 'orders' })
  await page.getByRole('cell', { name: 'User:alice' }).waitFor()
  await audit(page, 'acls')

  await click('Log out')
  await submit({ username: 'alice', password: 'sécret' })
  await see('User:alice is not authorized')
  await visit('/topics')
  await see('orders')
  expect(await page.locator('tbody a').allTextContents()).toEqual(['orders'])
  await visit('/topics/orders')
  await see('espresso machine')
  const killing = await page.request.post('/api/brokers/1/kill')
  expect(killing.status()).toBe(403)
})

it('shows a narrow user the trends of its topics, and no fault for what it may not check', async () => {
  const trends = async (path: string) =>
    (await page.request.get(`/api/trends/${path}?range=24h`)).json()
  const past = ({ fromMs, stepMs, records }: Throughput) =>
    records[0]!.values.filter((value, index) => {
      const ageMs = startMs - (fromMs + index * stepMs)
      return value !== null && ageMs > 2 * hourMs && ageMs < 20 * hourMs
    })
  const totals = past(await trends('cluster'))
  expect(totals.length).toBeGreaterThan(100)
  expect(totals).toEqual(past(await trends('topics/orders')))

  await visit('/?range=24h')
  await page.getByRole('img', { name: /^Records per second: Your topics/ }).waitFor()
  await see('No fault found')
  await audit(page, 'narrow-overview')
  const views = ['brokers', 'brokers/1', 'timeline', 'groups/billing', 'security', 'connectors']
  for (const view of [...views, 'topics/orders?tab=configuration', 'topics/payments']) {
    await visit(`/${view}`)
    await page.locator('main .notice.neutral').first().waitFor()
    expect(await page.locator('.notice.bad, .sidebar .badge.bad').count(), view).toBe(0)
    if (view === 'brokers/1') await audit(page, 'narrow-broker')
  }

  const settings = readFileSync(clientSettings, 'utf8')
    .replaceAll(admin.password, 'sécret')
    .replace(/(username="?)admin/, '$1alice')
  const file = join(dirname(clientSettings), 'alice.properties')
  writeFileSync(file, settings.replace('é', '\\u00e9'))
  const health = (...flags: string[]) =>
    naru(['cluster', 'health', '-b', bootstrap, '--command-config', file, ...flags])
  const { code, stdout } = await health('--format', 'json')
  expect({ code, ...JSON.parse(stdout) }).toMatchObject({ code: 0, healthy: null })
  expect(await health('--until', 'healthy')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cannot check the quorum without DESCRIBE on the cluster'),
  })
})

it('the flow of a narrow user names nothing that is hidden, and reports no fault', async () => {
  const subject = {
    principal: 'User:alice',
    host: '*',
    permission: 'ALLOW',
    operation: 'DESCRIBE',
  } as const
  await client.admin.acls.create([
    { ...subject, resourceType: 'GROUP', resourceName: 'reporting', patternType: 'LITERAL' },
  ])
  await visit('/flow?internal=1')
  await flowNode(page, /^reporting/, /^From orders \(lag [^,]*\)\.$/).waitFor()
  await flowNode(page, /^CSAS_LARGE/, /^From orders \(lag unknown\)\.$/).waitFor()
  await see('Your permissions do not cover connectors')
  expect(await page.locator('.notice').count()).toBe(0)
  await audit(page, 'flow-narrow')
  const flow = await (await page.request.get('/api/flow?internal=true')).json()
  expect(JSON.stringify(flow)).not.toMatch(/payments|billing|big-spenders|ratings|_naru/)
  expect(flow).toMatchObject({
    omitted: 0,
    unconnected: { topics: 0, groups: 0 },
    unexaminedGroups: 0,
  })
})

it('the reference lists every config key', () => {
  const text = readFileSync(join(root, 'docs/reference/services/console.md'), 'utf8')
  expect(Object.keys(consoleKeys).filter((key) => !text.includes(`| \`${key}\` |`))).toEqual([])
})
