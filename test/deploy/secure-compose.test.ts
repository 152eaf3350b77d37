// Every profile of docker-compose.secure.yml. Its containers run as local processes.
import { readFileSync, renameSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { clientConfig } from '@naru/cli-kit/client'
import { connect } from '@naru/client'
import { type ServiceName, services } from '@naru/launcher/services'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { startPrometheus } from '../monitoring/prometheus.ts'
import { executable } from '../support/naru.ts'
import { ServerProcess } from '../support/server-process.ts'
import { root } from '../support/sources.ts'
import { ComposeProcesses } from './compose-processes.ts'

const poll = { timeout: 120_000, interval: 250 }
const grantees = [...services.map(({ name }) => name), 'prometheus']
let compose: ComposeProcesses

const mounted = (container: string, path: string) => join(compose.rootOf(container), path)
const securityOf = (container: string) =>
  clientConfig({
    commandConfig: mounted(container, 'security/client.properties'),
    profile: undefined,
  }).security()
const connectAs = (container: string) =>
  connect(`${compose.addressOf('broker-1')}:9092`, securityOf(container))
const passwordOf = (container: string) =>
  (securityOf(container).sasl as { password: string }).password

/** Sends a request as the administrator, until the service has its leader. */
async function request(service: ServiceName, path: string, body?: object, method = 'POST') {
  const port = services.find(({ name }) => name === service)?.defaultPort
  const authorization = `Basic ${btoa(`admin:${passwordOf('users')}`)}`
  const headers = { authorization, 'content-type': 'application/json' }
  const base = `http://${compose.addressOf(service)}:${port}`
  await expect.poll(async () => (await fetch(`${base}/healthz/ready`)).status, poll).toBe(200)
  const init = body === undefined ? {} : { method, body: JSON.stringify(body) }
  const response = await fetch(base + path, { headers, ...init })
  const text = await response.text()
  expect(response.ok, `${service} ${path}: ${text}`).toBe(true)
  return text
}

beforeAll(async () => {
  compose = await ComposeProcesses.read('docker-compose.yml', 'docker-compose.secure.yml')
  await compose.up()
})
afterAll(() => compose?.[Symbol.asyncDispose]())

it('every service of the secure compose file works with the ACLs of its own user', async () => {
  await using admin = await connectAs('users')
  await admin.admin.createTopic('orders', { partitions: 1 })
  const fields = [{ name: 'amount', type: 'int' }]
  const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
  const value = { type: 'AVRO', schema, data: { amount: 7 } }
  const { cluster_id: cluster } = JSON.parse(await request('rest', '/v3/clusters')).data[0]
  expect(
    await request('rest', `/v3/clusters/${cluster}/topics/orders/records`, { value }),
  ).toContain('"error_code":200')
  expect(await request('registry', '/subjects')).toBe('["orders-value"]')
  const ksql = `CREATE STREAM orders WITH (kafka_topic='orders', value_format='AVRO');
    CREATE TABLE totals WITH (kafka_topic='totals') AS
    SELECT amount, COUNT(*) AS n FROM orders GROUP BY amount;`
  await request('sql', '/ksql', { ksql, streamsProperties: { 'auto.offset.reset': 'earliest' } })
  const config = { 'connector.class': 'Datagen', 'kafka.topic': 'generated' }
  await request('connect', '/connectors/trial/config', { ...config, quickstart: 'users' }, 'PUT')
  await request('mirror', '/mirrors')
  expect(await request('console', '/api/topics')).toContain('orders')
  for (const topic of ['totals', 'generated']) {
    const first = () => Array.fromAsync(admin.consume(topic, { from: 'earliest', untilEnd: true }))
    await expect.poll(first, { ...poll, message: topic }).not.toEqual([])
  }
})

it('Prometheus scrapes the secured brokers, and otherwise has its usual configuration', async () => {
  const read = (name: string) => readFileSync(join(root, 'deploy/monitoring', name), 'utf8')
  const secure = read('prometheus.secure.yml')
  const common = (text: string) =>
    text.replace(/^#.*\n| +(scheme|tls_config|basic_auth):.*\n/gm, '')
  expect(common(secure)).toBe(common(read('prometheus.yml')))
  await using prometheus = await startPrometheus({
    'prometheus.yml': compose
      .localize('prometheus', secure)
      .replaceAll('10s', '2s')
      .replace('../helm/naru/', ''),
    'alerts.yml': read('../helm/naru/alerts.yml'),
  })
  await expect.poll(() => prometheus.query('up{job="naru"} == 1'), poll).toHaveLength(3)
})

it("a service has neither the brokers' key nor another user's password", () => {
  const passwords = ['users', ...grantees].map(passwordOf)
  expect(new Set(passwords).size).toBe(passwords.length)
  for (const name of grantees) {
    const files = compose.pathsOf(name).filter((path) => statSync(path).isFile())
    const contents = files.map((path) => readFileSync(path, 'utf8')).join()
    expect(contents).not.toContain('PRIVATE KEY')
    expect(passwords.filter((password) => contents.includes(password))).toEqual([passwordOf(name)])
  }
})

it("a service's user can neither read the configs of connectors nor grant itself access", async () => {
  for (const name of grantees.filter((grantee) => !['connect', 'mirror'].includes(grantee))) {
    await using client = await connectAs(name)
    const configs = client.consume('connect-configs', { from: 'earliest', untilEnd: true })
    await expect(Array.fromAsync(configs), name).rejects.toThrow(/TOPIC_AUTHORIZATION_FAILED/)
    const change = client.admin.users.setPassword('admin', 'taken-over')
    await expect(change, name).rejects.toThrow(/CLUSTER_AUTHORIZATION_FAILED/)
  }
})

it('only their owner can read the files with credentials, the metadata log among them', () => {
  const paths = ['users', 'broker-1'].flatMap((name) => compose.pathsOf(name))
  expect(paths.filter((path) => /__cluster_metadata.*\.log$/.test(path))).not.toEqual([])
  const isShared = (path: string) => (statSync(path, { throwIfNoEntry: false })?.mode ?? 0) & 0o077
  expect(paths.filter((path) => !path.endsWith('ca.pem') && isShared(path))).toEqual([])
})

it('a service warns that it takes passwords over plain HTTP on more than the loopback address', async () => {
  const env = { NARU_COMMAND_CONFIG: mounted('rest', 'security/client.properties') }
  const args = ['--bootstrap', `${compose.addressOf('broker-1')}:9092`, '--port', '0']
  const program = [executable, 'rest', 'start']
  const exposed = new ServerProcess([...args, '--host', '0.0.0.0'], { program, env })
  await exposed.ready.finally(() => exposed.terminate('SIGKILL'))
  expect(exposed.events('plaintext-credentials')).toHaveLength(1)
  expect(compose.servers.get('rest')?.events('plaintext-credentials')).toEqual([])
})

it('a second start keeps the passwords, and never takes over an existing user', async () => {
  const before = grantees.map(passwordOf)
  expect(await compose.runToCompletion('users')).toMatchObject({ code: 0 })
  expect(grantees.map(passwordOf)).toEqual(before)
  const file = mounted('users', 'secrets/sql/password')
  renameSync(file, `${file}.lost`)
  const { code, stderr } = await compose.runToCompletion('users')
  expect(code).toBe(2)
  expect(stderr).toContain('User naru-sql exists, but its password is not in')
})
