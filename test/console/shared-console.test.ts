// Chromium against one console for several clusters.
import { type Client, connect } from '@naru/client'
import { webConsole } from '@naru/console'
import { startService } from '@naru/service-kit'
import { startCluster } from '@naru/testing'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { connectAs, startAclBroker, superUser } from '../support/acl-broker.ts'
import { audit, openBrowser } from '../support/console/browser.ts'
import { eventually } from '../support/eventually.ts'

const unreachable = '127.0.0.1:1'
const resources = new AsyncDisposableStack()
let staging: Client
let production: Client
let stagingBootstrap: string
let origin: string
let browser: Awaited<ReturnType<typeof openBrowser>>
let page: Page

function secured(name: string, bootstrap: string): Record<string, string> {
  return {
    [`clusters.${name}.bootstrap.servers`]: bootstrap,
    [`clusters.${name}.authentication.method`]: 'sasl',
    [`clusters.${name}.authentication.sasl.mechanism`]: 'PLAIN',
  }
}

beforeAll(async () => {
  const plaintext = resources.use(await startCluster({ startupTimeoutMs: 120_000 }))
  const { addresses } = resources.use(await startAclBroker([]))
  stagingBootstrap = plaintext.bootstrap
  staging = resources.use(await connect(stagingBootstrap))
  production = resources.use(await connectAs(superUser, addresses.SASL_PLAINTEXT))
  for (const { admin } of [staging, production])
    await admin.createTopic('orders', { partitions: 1 })
  await production.admin.createTopic('payments', { partitions: 1 })
  const config = {
    'cluster.name': 'staging',
    'bootstrap.servers': stagingBootstrap,
    'session.secret': 'a secret that all replicas of the console share',
    'clusters.down.bootstrap.servers': unreachable,
    ...secured('production', addresses.SASL_PLAINTEXT),
    // The password of `production` would be valid here, if it were ever sent.
    ...secured('twin', addresses.SASL_PLAINTEXT),
  }
  origin = resources.use(await startService(webConsole(), { config })).url
  browser = resources.use(await openBrowser(origin))
  page = await browser.context.newPage()
}, 300_000)
afterEach(() => expect(browser.problems.splice(0)).toEqual([]))
afterAll(() => resources.disposeAsync(), 120_000)

const see = (text: string | RegExp, tab = page) => tab.getByText(text).first().waitFor()
const click = (name: string) => page.getByRole('button', { name, exact: true }).last().click()

async function switchTo(name: string, path: string): Promise<void> {
  await page.getByRole('combobox', { name: 'Cluster' }).selectOption(name)
  await page.waitForURL(origin + path)
}

describe('several clusters', () => {
  it('each tab acts on the cluster in its URL, which a confirmation names', async () => {
    await page.goto('/#/topics/orders')
    await switchTo('production', '/clusters/production/#/topics')
    await page.getByLabel('Username').fill(superUser)
    await page.getByLabel('Password').fill(`${superUser}-secret`)
    await click('Log in')
    await see('payments')
    expect(await page.title()).toBe('Topics · production · Naru')

    await using other = await browser.context.newPage()
    await other.goto('/#/topics')
    await see('orders', other)
    expect(await other.locator('tbody a').allTextContents()).toEqual(['orders'])

    await page.getByRole('link', { name: 'orders' }).click()
    await click('Delete')
    await see('This changes the cluster production.')
    await audit(page, 'cluster-confirmation')
    await page.getByLabel('Type the name of the topic').fill('orders')
    await click('Delete topic')
    await eventually(
      'the deletion',
      async () => !(await production.admin.findTopic('orders')) || undefined,
    )
    expect(await staging.admin.findTopic('orders')).toBeDefined()
  })

  it('the login of one cluster is not valid for another', async () => {
    const [{ name, value, path }] = (await browser.context.cookies()) as [never]
    expect(path).toBe('/clusters/production/api')
    const statusOf = async (cluster: string, cookie: string) =>
      (await fetch(`${origin}/clusters/${cluster}/api/session`, { headers: { cookie } })).status
    const logout = await fetch(`${origin}/clusters/twin/api/session`, { method: 'DELETE' })
    const twinName = logout.headers.getSetCookie()[0]!.split('=')[0]
    expect(await statusOf('production', `${name}=${value}`)).toBe(200)
    expect(await statusOf('twin', `${name}=${value}; ${twinName}=${value}`)).toBe(401)
  })

  it('a link without the final slash stays in its cluster', async () => {
    await page.goto('/clusters/production#/topics')
    await see('payments')
    expect(page.url()).toBe(`${origin}/clusters/production/#/topics`)
    expect((await fetch(`${origin}/clusters/unknown/api/topics`)).status).toBe(404)
  })

  it('an unreachable cluster affects neither the start nor the other clusters', async () => {
    await switchTo('down', '/clusters/down/#/topics')
    await switchTo('staging', '/#/topics')
    await see('orders')
    const config = {
      'bootstrap.servers': unreachable,
      'clusters.staging.bootstrap.servers': stagingBootstrap,
    }
    await using service = await startService(webConsole(), { config })
    const topics = await fetch(`${service.url}/clusters/staging/api/topics`)
    expect(await topics.json()).toContainEqual(expect.objectContaining({ name: 'orders' }))
  })
})
