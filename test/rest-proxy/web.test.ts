// The REST proxy as browsers and nginx use it.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { type Client, connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isInstalled } from '../support/installed.ts'
import { reservePort } from '../support/reserved-ports.ts'
import { RestClient, startProxy } from '../support/rest-client.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const origin = 'https://app.example.com'
const resources = new AsyncDisposableStack()
let cluster: TestCluster
let client: Client
let proxy: RestClient

beforeAll(async () => {
  cluster = resources.use(await TestCluster.start({ size: 1 }))
  client = resources.use(await connect(cluster.bootstrap))
  const config = { 'access.control.allow.origin': 'http://other.test, https://App.example.com:443' }
  proxy = resources.use(await startProxy(cluster.bootstrap, config))
  for (const topic of ['orders', 'uploads'])
    await client.admin.createTopic(topic, { partitions: 2 })
})
afterAll(() => resources.disposeAsync())

describe('an event stream in the json format', () => {
  it.each([
    ['key', { key: Buffer.from([0xff]), value: '1' }],
    ['value', { value: 'plain' }],
  ])('reads a string key, and refuses to resume at an unreadable %s', async (topic, unreadable) => {
    await client.admin.createTopic(topic, { partitions: 2 })
    await using producer = client.producer()
    await producer.send({ topic, partition: 1, key: 'user-1', value: '{"total":3}' })
    await producer.send({ topic, partition: 1, ...unreadable })
    const failure = expect.stringContaining(`Cannot read the ${topic} of ${topic}:1 at offset 1`)
    const first = await proxy.events(topic, 'format=json&from=earliest')
    expect(first).toMatchObject({
      records: [{ key: 'user-1', value: { total: 3 } }],
      text: failure,
    })
    // The records of another partition must not hide the failure.
    await producer.send({ topic, partition: 0, value: JSON.stringify('x'.repeat(100_000)) })
    expect(await proxy.events(topic, 'format=json', first.id)).toMatchObject({
      status: 422,
      text: failure,
    })
    expect((await proxy.events(topic, 'limit=2', first.id)).records).toHaveLength(2)
  })
})

describe('CORS', () => {
  const stream = 'GET /topics/orders/events?limit=0'
  const allowed = {
    'access-control-allow-origin': origin,
    'access-control-allow-credentials': 'true',
    vary: 'Origin',
  }

  /** The status and the headers of the response to a page's request. */
  async function send({ url }: RestClient, line: string, extra = {}) {
    const [method, path] = line.split(' ') as [string, string]
    const headers = { origin, 'sec-fetch-site': 'cross-site', ...extra }
    const response = await fetch(url + path, { method, headers })
    await response.text()
    return { status: response.status, ...Object.fromEntries(response.headers) }
  }

  it.each([
    ['GET /topics', 200],
    [stream, 200],
    ['GET /topics/missing', 404],
    ['GET /topics/%zz', 400],
    ['DELETE /consumers/g/instances/i', 403],
  ])('lets a listed origin read the response to %s', async (line, status) => {
    expect(await send(proxy, line)).toMatchObject({ status, ...allowed })
  })

  it('accepts the preflights of allowed methods', async () => {
    const preflight = (method: string) =>
      send(proxy, 'OPTIONS /topics/orders/events', { 'access-control-request-method': method })
    expect(await preflight('GET')).toMatchObject({
      ...allowed,
      status: 204,
      'access-control-allow-methods': 'GET,POST',
      'access-control-allow-headers': expect.stringContaining('Last-Event-ID'),
    })
    expect(await preflight('DELETE')).toMatchObject({ status: 403 })
  })

  it('rejects other origins, and by default all', async () => {
    await using standard = await startProxy(cluster.bootstrap)
    const others = ['null', `${origin}.evil.test`, 'http://app.example.com']
    const requests = others.map((other) => send(proxy, stream, { origin: other }))
    for (const response of await Promise.all([...requests, send(standard, stream)])) {
      expect(response.status).toBe(403)
      expect(response).not.toHaveProperty('access-control-allow-origin')
    }
  })

  it('allows no credentials with *', async () => {
    await using open = await startProxy(cluster.bootstrap, { 'access.control.allow.origin': '*' })
    const response = await send(open, stream)
    expect(response).toMatchObject({ status: 200, 'access-control-allow-origin': '*' })
    expect(response).not.toHaveProperty('access-control-allow-credentials')
    expect(await send(open, stream, { authorization: 'Basic YTpi' })).toMatchObject({ status: 403 })
  })
})

describe('a v3 stream of a declared length', () => {
  const record = JSON.stringify({ value: { type: 'STRING', data: 'x'.repeat(2000) } })

  it.runIf(isInstalled('nginx'))(
    "passes through nginx with the guide's configuration",
    async () => {
      const guide = readFileSync(join(root, 'docs/reference/services/rest.md'), 'utf8')
      const location = /```nginx(.*?)```/s.exec(guide)?.[1]?.replace(/http:[^;]+/, proxy.url)
      const address = `127.0.0.1:${await reservePort()}`
      const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
        (kind) => `${kind}_temp_path ${kind};`,
      )
      writeFileSync(
        join(cluster.directory, 'nginx.conf'),
        `daemon off; master_process off; pid nginx.pid; events {}
      http { access_log off; ${paths.join(' ')} server { listen ${address}; ${location} } }`,
      )
      const nginx = spawn('nginx', ['-p', cluster.directory, '-c', 'nginx.conf', '-e', 'stderr'])
      onTestFinished(() => void nginx.kill())
      const front = new RestClient(`http://${address}${new URL((await proxy.v3()).url).pathname}`)
      await eventually('nginx', () => front.call('GET /topics').catch(() => undefined))
      const { lines } = await front.call('POST /topics/uploads/records', record.repeat(8000))
      expect(lines.filter((line) => line.error_code === 200)).toHaveLength(8000)
    },
  )

  it('ends with an error status if its body stops arriving', async () => {
    await using impatient = await startProxy(cluster.bootstrap, { 'idle.timeout.ms': 6000 })
    const upload = request(`${(await impatient.v3()).url}/topics/uploads/records`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'content-length': 3 * record.length },
    })
    upload.write(record.repeat(2))
    const [response] = await once(upload, 'response')
    const text = await readText(response)
    upload.destroy()
    expect(text).toMatch(/^(\{"error_code":200.*\r\n){2}\{"error_code":408.*after 2 records/)
  })
})
