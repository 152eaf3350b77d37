// Sample traffic, from the button on an empty console to the failure of a broker.
import { type Client, connect } from '@naru/client'
import { webConsole } from '@naru/console'
import { systemClock } from '@naru/platform'
import { startService } from '@naru/service-kit'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { SampleTraffic } from '../../packages/apps/console/src/api-types.ts'
import type { ClusterTrends } from '../../packages/apps/console/src/trend-types.ts'
import { audit, openBrowser } from '../support/console/browser.ts'
import { smallInternalTopics } from '../support/internal-topics.ts'

const topic = 'sample-orders'
const polling = { timeout: 90_000, interval: 250 }
const resources = new AsyncDisposableStack()
let cluster: Awaited<ReturnType<typeof startCluster>>
let client: Client
let origin: string
let passHalfAnHour: () => void

beforeAll(async () => {
  cluster = resources.use(
    await startCluster({ brokers: 3, config: smallInternalTopics, startupTimeoutMs: 120_000 }),
  )
  client = resources.use(await connect(cluster.bootstrap))
  await client.admin.createTopic('_schemas')
  const clock = {
    ...systemClock,
    setTimer(delayMs: number, callback: () => void) {
      if (delayMs === 1_800_000) passHalfAnHour = callback
      return systemClock.setTimer(delayMs, callback)
    },
  }
  const config = { 'bootstrap.servers': cluster.bootstrap, listeners: 'http://127.0.0.1:0' }
  origin = resources.use(await startService(webConsole(), { config, clock })).url
})
afterAll(() => resources.disposeAsync())

const get = async (path: string) => (await fetch(`${origin}/api/${path}`)).json()
const status = () => get('sample-traffic') as Promise<SampleTraffic>
const start = () => fetch(`${origin}/api/sample-traffic`, { method: 'POST' })

async function expectProgress(): Promise<void> {
  const { consumed } = await status()
  await expect.poll(async () => (await status()).consumed, polling).toBeGreaterThan(consumed + 40)
}

it('starts on an empty console, continues through a failover, and stops', async () => {
  await using browser = await openBrowser(origin)
  const page = await browser.context.newPage()
  const button = (action: string) => page.getByRole('button', { name: `${action} sample traffic` })
  await page.goto('/')
  await button('Start').waitFor()
  await audit(page, 'sample-traffic-offered')
  await button('Start').click()
  await expectProgress()
  await expect
    .poll(() => get('cluster'), polling)
    .toMatchObject({ topics: 1, partitions: 6, brokers: Array(3).fill({ leaders: 2 }) })
  await cluster.kill((await client.admin.groups.describe('sample-shipping')).coordinator)
  await expectProgress()
  await page
    .getByText(/6 of 6 partitions and \d+ internal partitions are under/)
    .first()
    .waitFor()
  const charted = async () =>
    ((await get('trends/cluster')) as ClusterTrends).records.flatMap(({ values }) => values)
  await expect.poll(async () => (await charted()).some(Boolean), polling).toBe(true)
  await audit(page, 'sample-traffic-running')
  await page.goto('/#/timeline')
  await page.getByText('2 leaders moved').waitFor()
  await page.goto('/#/flow')
  await page.getByRole('link', { name: /^sample-shipping/ }).waitFor()
  await page.goto('/#/topics')
  await button('Stop').click()
  await button('Start').waitFor()
  expect(browser.problems).toEqual([])
})

it('starts again, only once for two requests, and stops after half an hour', async () => {
  expect(await Promise.all([start(), start()])).toMatchObject([{ ok: true }, { ok: true }])
  await expectProgress()
  expect((await client.admin.groups.describe('sample-shipping')).members).toHaveLength(1)
  passHalfAnHour()
  await expect.poll(status, polling).toMatchObject({ isRunning: false, isOffered: true })
  expect(await status()).not.toHaveProperty('failure')
})

it("stops when its topic is deleted, and leaves a user's topic of that name alone", async () => {
  await start()
  await expectProgress()
  await client.admin.deleteTopic(topic)
  await client.admin.createTopic(topic, { partitions: 6, replicas: 2 })
  await expect.poll(status, polling).toMatchObject({ isRunning: false, isOffered: false })
  expect((await start()).status).toBe(409)
  expect([...(await client.offsets(topic, 'latest')).values()]).toEqual(Array(6).fill(0n))
})
