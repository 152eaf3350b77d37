// Chromium logs in through an OpenID provider, to two replicas of the console behind a proxy.
import { inspect } from 'node:util'
import type { Logger } from '@naru/base'
import type { Client } from '@naru/client'
import { webConsole } from '@naru/console'
import { systemClock } from '@naru/platform'
import { startService } from '@naru/service-kit'
import type { Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { audit, openBrowser } from '../support/console/browser.ts'
import { oidcClient, startIdentityProvider } from '../support/console/identity-provider.ts'
import { startReverseProxy } from '../support/console/reverse-proxy.ts'
import { eventually } from '../support/eventually.ts'
import { ServiceProcess } from '../support/service-process.ts'

const hourMs = 3_600_000
const json = { 'content-type': 'application/json' }
const resources = new AsyncDisposableStack()
const logged: string[] = []
let proxy: Awaited<ReturnType<typeof startReverseProxy>>
let provider: Awaited<ReturnType<typeof startIdentityProvider>>
let browser: Awaited<ReturnType<typeof openBrowser>>
let sql: ServiceProcess
let page: Page
let client: Client
let clockSkewMs = 0

const log = (event: string, fields?: object) =>
  void logged.push(`${event} ${inspect(fields, { depth: null, maxStringLength: null })}`)
const logger: Logger = { debug: log, info: log, warn: log, error: log, child: () => logger }

/** Further names for the same cluster, each with other settings. */
const variants = {
  opaque: {},
  foreign: { 'oidc.authorization.parameters': 'resource=urn:foreign' },
  'id-token': { 'oidc.token.type': 'id', 'password.login.enable': false },
}

beforeAll(async () => {
  proxy = resources.use(await startReverseProxy('/naru'))
  const paths = ['/', ...Object.keys(variants).map((name) => `/clusters/${name}/`)]
  provider = resources.use(await startIdentityProvider(paths.map((path) => proxy.url + path)))
  const { addresses } = resources.use(
    await startAclBroker([], {
      'sasl.oauthbearer.jwks.endpoint.url': provider.jwksUrl,
      'sasl.oauthbearer.expected.issuer': provider.issuer,
      'sasl.oauthbearer.expected.audience': `naru,${oidcClient.id}`,
      'sasl.oauthbearer.sub.claim.name': 'preferred_username',
      'sasl.oauthbearer.clock.skew.seconds': '0',
      'naru.oauthbearer.groups.claims': 'groups',
    }),
  )
  client = resources.use(await connectAs(superUser, addresses.SASL_PLAINTEXT))
  for (const topic of ['orders', 'payments'])
    await client.admin.createTopic(topic, { partitions: 1 })
  const acls = [
    allow('', 'READ', 'TOPIC', 'orders'),
    allow('', 'DESCRIBE', 'CLUSTER'),
    allow('', 'DESCRIBE_CONFIGS', 'CLUSTER'),
  ]
  await client.admin.acls.create(acls.map((acl) => ({ ...acl, principal: 'Group:analysts' })))
  sql = resources.use(
    await ServiceProcess.start('sql', addresses.SASL_PLAINTEXT, [
      ...clientProperties(superUser),
      'authentication.sub.claim.name=preferred_username',
      'authentication.cache.ms=1000',
      'ksql.query.threads=1',
    ]),
  )
  const cluster = {
    'bootstrap.servers': addresses.SASL_PLAINTEXT,
    'authentication.method': 'sasl',
    'authentication.sasl.mechanism': 'PLAIN',
    'authentication.sub.claim.name': 'preferred_username',
    'authentication.cache.ms': 1000,
    'oidc.issuer.url': provider.issuer,
    'oidc.client.id': oidcClient.id,
    'oidc.client.secret': oidcClient.secret,
  } as const
  const others = Object.entries(variants).flatMap(([name, own]) =>
    Object.entries({ ...cluster, ...own }).map(([key, value]) => [
      `clusters.${name}.${key}`,
      value,
    ]),
  )
  const config = {
    ...Object.fromEntries(others),
    ...cluster,
    'cluster.name': 'production',
    'sql.url': sql.url,
    'oidc.authorization.parameters': 'resource=urn:naru',
    'public.url': proxy.url,
    'session.secret': 'a secret that all replicas of the console share',
    'session.timeout.ms': 100 * hourMs,
  }
  const clock = { ...systemClock, now: () => systemClock.now() + clockSkewMs }
  provider.isDown = true
  for (let count = 0; count < 2; count++)
    proxy.replicas.push(
      resources.use(await startService(webConsole(), { config, clock, logger })).url,
    )
  browser = resources.use(await openBrowser(proxy.origin, provider.issuer))
  page = await browser.context.newPage()
}, 300_000)
afterEach(() => expect(browser.problems.splice(0)).toEqual([]))
afterAll(() => resources.disposeAsync(), 120_000)

const see = (text: string | RegExp, tab = page) => tab.getByText(text).first().waitFor()
const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
const startLogin = () => click('Log in with single sign-on')
const newest = () => provider.issued.at(-1)!

async function enterAccount(name: string): Promise<void> {
  await page.getByLabel('Account').fill(name)
  await page.keyboard.press('Enter')
}

/** Replaces the login. The provider remembers the user. */
async function logInAgain(): Promise<void> {
  await page.goto('about:blank')
  await browser.context.clearCookies({ name: /^naru-/ })
  await page.goto(`${proxy.url}/#/topics/orders`)
  await startLogin()
  await page.getByTitle('User:alice').waitFor()
}

async function cookieHeader(): Promise<string> {
  const cookies = await browser.context.cookies(`${proxy.url}/api/session`)
  return cookies.map(({ name, value }) => `${name}=${value}`).join('; ')
}

/** Opens a stream with the browser's login. Unlike a page, it never reconnects. */
async function openStream(url: string, body?: object) {
  const content = body && { method: 'POST', body: JSON.stringify(body) }
  const headers = { ...(body && json), cookie: await cookieHeader() }
  const stream = { text: '', hasEnded: false }
  const read = async () => {
    const response = await fetch(url, { headers, ...content })
    for await (const chunk of response.body!.pipeThrough(new TextDecoderStream()))
      stream.text += chunk
  }
  void read()
    .catch(() => {})
    .finally(() => (stream.hasEnded = true))
  await eventually('the first event', () => stream.text || stream.hasEnded || undefined)
  return stream
}

const tail = (base: string) =>
  openStream(`${base}/api/topics/orders/search`, { from: 'oldest', follow: true })

it('starts while the provider is down, and still accepts passwords', async () => {
  await page.goto(`${proxy.url}/#/topics?q=r`)
  await startLogin()
  await see('The identity provider is unavailable')
  await audit(page, 'single-sign-on')
  const response = await fetch(`${proxy.url}/api/topics`, { headers: basicAuth(superUser) })
  expect(response.status).toBe(200)
  provider.isDown = false
})

it('returns to the view after a login, and authorizes the user through a group claim', async () => {
  await startLogin()
  await enterAccount('blocked')
  await see('The identity provider denied the login')
  await startLogin()
  await enterAccount('alice')
  await see('orders')
  expect(page.url()).toBe(`${proxy.url}/#/topics?q=r`)
  await page.goto(`${proxy.url}/#/topics`)
  await page.getByTitle('User:alice').waitFor()
  const topics = await page.request.get(`${proxy.url}/api/topics`)
  expect(await topics.json()).toMatchObject([{ name: 'orders' }])
  expect((await page.request.delete(`${proxy.url}/api/topics/orders`)).status()).toBe(403)
  await eventually('the audit event', () =>
    logged.find((line) => /^access-denied.*User:alice/s.test(line)),
  )
  const cookies = await browser.context.cookies(`${proxy.url}/api/session`)
  expect(cookies.length).toBeGreaterThan(1)
  for (const cookie of cookies)
    expect(cookie).toMatchObject({ httpOnly: true, sameSite: 'Strict', path: '/naru/api' })
})

it('rejects a response of the provider that this browser did not ask for', async () => {
  const start = async () => {
    const response = await fetch(`${proxy.url}/api/oidc-login`, { method: 'POST' })
    const { url } = (await response.json()) as { url: string }
    return { url: new URL(url), cookie: response.headers.getSetCookie()[0]!.split(';')[0]! }
  }
  const [attacker, victim] = [await start(), await start()]
  /** The response for the provider's current user, who has logged in already. */
  const callbackOf = async (url: URL) => {
    const response = await page.request.get(url.href, { maxRedirects: 0 })
    return new URL(response.headers()['location']!)
  }
  const deliver = async (url: URL, cookie: string) =>
    (await fetch(url, { headers: { cookie }, redirect: 'manual' })).headers.get('location')
  const stolen = await callbackOf(attacker.url)
  expect(await deliver(stolen, victim.cookie)).toBe(`${proxy.url}/?problem=expired`)
  // With the right state, the code is still bound to another PKCE verifier.
  stolen.searchParams.set('state', victim.url.searchParams.get('state')!)
  expect(await deliver(stolen, victim.cookie)).toBe(`${proxy.url}/?problem=failed`)
  victim.url.searchParams.set('nonce', 'another')
  const replayed = await callbackOf(victim.url)
  expect(await deliver(replayed, victim.cookie)).toBe(`${proxy.url}/?problem=failed`)
  expect(await deliver(await callbackOf(attacker.url), attacker.cookie)).toBe(`${proxy.url}/`)
})

it('keeps the session and its streams open beyond the expiry of its first token', async () => {
  const statement = await fetch(`${sql.url}/ksql`, {
    method: 'POST',
    headers: { ...json, ...basicAuth(superUser) },
    body: JSON.stringify({
      ksql: "CREATE STREAM orders (item STRING) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');",
    }),
  })
  expect(statement.status).toBe(200)
  const properties = { 'auto.offset.reset': 'earliest' }
  const query = (text: string) =>
    openStream(`${proxy.url}/api/sql/query-stream`, { sql: text, properties })
  await using producer = client.producer()
  // A busy machine may miss the expiry. The test then repeats with a longer lifetime.
  for (let seconds = 10; ; seconds *= 3) {
    provider.tokenSeconds = seconds
    await logInAgain()
    provider.tokenSeconds = 3600
    const first = newest()
    const claims = Buffer.from(first.access_token.split('.')[1]!, 'base64url').toString()
    const expiresAtMs = JSON.parse(claims).exp * 1000
    const streams = await Promise.all([
      ...proxy.replicas.map(tail),
      query('SELECT item FROM orders EMIT CHANGES;'),
      query('SELECT item, COUNT(*) FROM orders GROUP BY item EMIT CHANGES;'),
    ])
    const timeline = await openStream(`${proxy.url}/api/timeline`)
    await eventually('the refresh', () => newest() !== first || undefined)
    await eventually('the expiry', () => Date.now() > expiresAtMs + 1500 || undefined, 300_000)
    const item = `espresso ${seconds}`
    await producer.send({ topic: 'orders', value: JSON.stringify({ item }) })
    await see(item)
    await eventually(
      () => `the record in ${inspect(streams)}`,
      () => streams.every(({ text, hasEnded }) => hasEnded || text.includes(item)) || undefined,
    )
    const ended = [...streams, timeline].filter(({ hasEnded }) => hasEnded)
    if (ended.length === 0 || seconds >= 90) return expect(ended).toEqual([])
  }
}, 400_000)

it('resumes after an outage of the provider, and several tabs refresh only once', async () => {
  await using other = await browser.context.newPage()
  await other.goto(`${proxy.url}/#/topics`)
  await page.goto(`${proxy.url}/#/topics`)
  for (const tab of [page, other]) await tab.getByRole('link', { name: 'orders' }).waitFor()
  const count = provider.issued.length
  provider.isDown = true
  clockSkewMs += hourMs
  for (const tab of [page, other]) await see('The identity provider is unavailable', tab)
  provider.tokenSeconds = 10 * 3600
  provider.isDown = false
  for (const tab of [page, other])
    await tab
      .getByText('The identity provider is unavailable')
      .first()
      .waitFor({ state: 'detached' })
  expect(provider.issued.length).toBe(count + 1)
})

it('ends the session and its streams when the provider rejects the refresh', async () => {
  const streams = await Promise.all(proxy.replicas.map(tail))
  expect(streams).toMatchObject([{ hasEnded: false }, { hasEnded: false }])
  await provider.revoke(newest().refresh_token)
  clockSkewMs += 5 * hourMs
  await see('Log in with single sign-on')
  clockSkewMs = 0
  expect(await cookieHeader()).toBe('')
  // The other replica does not learn of it before the token expires.
  await eventually('the end of a stream', () => streams.find(({ hasEnded }) => hasEnded))
})

it('explains an opaque or foreign token, and can use the ID token without passwords', async () => {
  for (const [name, message] of Object.entries({
    opaque: 'an access token that is not a JWT',
    foreign: "The cluster rejected the identity provider's token",
  })) {
    await page.goto(`${proxy.url}/clusters/${name}/`)
    await startLogin()
    await see(message)
  }
  const home = `${proxy.url}/clusters/id-token/`
  await page.goto(`${home}#/topics`)
  await see('Log in with single sign-on')
  expect(await page.getByLabel('Password').count()).toBe(0)
  expect((await fetch(`${home}api/topics`, { headers: basicAuth(superUser) })).status).toBe(401)
  await startLogin()
  await page.getByRole('link', { name: 'orders' }).waitFor()
  await click('Log out')
  await see('Sign out')
  expect(page.url()).not.toContain('id_token_hint')
})

it('logs out of the console and of the provider', async () => {
  await logInAgain()
  const { refresh_token: token, id_token: hint } = newest()
  expect(await provider.isValid(token)).toBe(true)
  await click('Log out')
  await see('Sign out')
  expect(new URL(page.url()).searchParams.get('id_token_hint')).toBe(hint)
  await eventually('the revocation', async () => !(await provider.isValid(token)) || undefined)
  await click('Sign out')
  await startLogin()
  await page.getByLabel('Account').waitFor()
})

it('has shown no token to a script or a log', () => {
  const seen = [...proxy.responses, ...logged, sql.log].join('\n')
  const secrets = provider.issued.flatMap((each) => [
    each.access_token,
    each.id_token,
    each.refresh_token,
  ])
  expect(secrets.length).toBeGreaterThan(0)
  expect([...secrets, oidcClient.secret].filter((text) => seen.includes(text.slice(-40)))).toEqual(
    [],
  )
})
