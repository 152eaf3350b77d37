// `naru apply`, `diff` and `export` on two secured clusters, each with a registry and a worker.
import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { aclKey, quotaEntityKey } from '@naru/model'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { naru } from '../support/naru.ts'
import { ServiceProcess } from '../support/service-process.ts'

const resources = new AsyncDisposableStack()
const directory = resources.use(mkdtempDisposableSync(join(tmpdir(), 'naru-apply-'))).path
const secrets = {
  USER_ADMIN_PASSWORD: 'admin-secret',
  USER_ALICE_PASSWORD: 'alice-hunter2',
  CONNECTOR_HOOK_BEARER_TOKEN: 'token-hunter2',
  CONNECTOR_HOOK_COMMENT: 'ignored-hunter2',
  CONNECTOR_HOOK_URL: 'http://127.0.0.1:1/path-hunter2',
}
const record = (name: string, type: string) =>
  JSON.stringify({ type: 'record', name, fields: [{ name: 'f', type }] })
let source: Platform
let target: Platform
let exported: string

type Platform = Awaited<ReturnType<typeof startPlatform>>

function write(name: string, text: string): string {
  writeFileSync(join(directory, name), text)
  return join(directory, name)
}

async function startPlatform() {
  const { addresses } = resources.use(
    await startAclBroker(['viewer'], { 'log.retention.hours': '48' }),
  )
  const bootstrap = addresses.SASL_PLAINTEXT
  const start = async (name: string) =>
    resources.use(await ServiceProcess.start(name, bootstrap, clientProperties(superUser))).url
  const [registry, worker] = await Promise.all([start('registry'), start('connect')])
  const client = resources.use(await connectAs(superUser, bootstrap))
  const caller = (url: string) => async (line: string, body?: object) => {
    const [method, path] = line.split(' ') as [string, string]
    const headers = { ...basicAuth(superUser), ...(body && { 'content-type': 'application/json' }) }
    const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) })
    const text = await response.text()
    if (method !== 'GET') expect(response.ok, text).toBe(true)
    return text && JSON.parse(text)
  }
  /** Checks that no output has a secret. `file` is the standard input. */
  async function run(line: string, file = '', { env = {}, user = superUser } = {}) {
    const properties = write(`${user}.properties`, clientProperties(user).join('\n'))
    const result = await naru(line.split(' '), {
      input: file,
      timeoutMs: 120_000,
      env: {
        NARU_BOOTSTRAP: bootstrap,
        NARU_COMMAND_CONFIG: properties,
        SCHEMA_REGISTRY_URL: registry,
        CONNECT_URL: worker,
        ...secrets,
        ...env,
      },
    })
    expect(result.stdout + result.stderr).not.toMatch(/hunter2|admin-secret/)
    return result
  }
  const { admin } = client
  return { addresses, client, admin, run, registry: caller(registry), worker: caller(worker) }
}

/** Reads every kind of resource, with none of the code under test. */
async function snapshotOf({ admin, registry, worker }: Platform) {
  const overrides = async (kind: 'topic' | 'broker' | 'group', name: string) =>
    (await admin.configs.describe({ kind, name }))
      .filter(({ source }) => source === (name === '' ? 'allBrokers' : kind))
      .map((config) => `${config.name}=${config.value}`)
  const topics = (await admin.listTopics()).filter(({ name }) => !/^(_|connect-)/.test(name))
  const subjects = (await registry('GET /subjects')).map(async (subject: string) => {
    const versions = (await registry(`GET /subjects/${subject}/versions`)).map(
      async (n: number) => {
        const entry = await registry(`GET /subjects/${subject}/versions/${n}`)
        const references = entry.references?.map(
          async (to: { subject: string; version: number }) =>
            (await registry(`GET /subjects/${to.subject}/versions/${to.version}`)).schema,
        )
        return [entry.schemaType, entry.schema, entry.metadata, await Promise.all(references ?? [])]
      },
    )
    return [subject, await registry(`GET /config/${subject}`), await Promise.all(versions)]
  })
  const connectors = (await worker('GET /connectors'))
    .sort()
    .map(async (name: string) => [
      await worker(`GET /connectors/${name}/config`),
      (await worker(`GET /connectors/${name}/status`)).connector.state,
    ])
  const quotas = await admin.quotas.list()
  return {
    topics: await Promise.all(
      topics.map(async ({ name, partitions }) => [
        name,
        partitions.map(({ replicas }) => replicas.length),
        await overrides('topic', name),
      ]),
    ),
    brokers: [await overrides('broker', ''), await overrides('broker', '1')],
    groups: [await admin.configs.list('group'), await overrides('group', 'emails')],
    users: await admin.users.list(),
    acls: (await admin.acls.list()).map(aclKey).sort(),
    quotas: new Map(quotas.map(({ entity, values }) => [quotaEntityKey(entity), values])),
    registry: await registry('GET /config'),
    subjects: await Promise.all(subjects),
    connectors: await Promise.all(connectors),
  }
}

async function populate({ admin, registry, worker }: Platform): Promise<void> {
  await admin.configs.alter({ kind: 'broker', name: '' }, { 'log.segment.bytes': '2097152' })
  await admin.configs.alter({ kind: 'broker', name: '1' }, { 'max.connections': '900' })
  await admin.createTopic('orders', { partitions: 3, configs: { 'retention.ms': '259200000' } })
  await admin.createTopic('idle', { configs: { 'cleanup.policy': 'compact' } })
  await admin.configs.alter(
    { kind: 'group', name: 'emails' },
    { 'share.delivery.count.limit': '3' },
  )
  const options = { mechanisms: ['SCRAM-SHA-512'], iterations: 5_000 } as const
  await admin.users.setPassword('alice', secrets.USER_ALICE_PASSWORD, options)
  await admin.acls.create([
    allow('viewer', 'DESCRIBE', 'CLUSTER'),
    allow('viewer', 'DESCRIBE_CONFIGS', 'TOPIC', 'orders'),
    allow('viewer', 'DESCRIBE', 'TOPIC', 'orders'),
    { ...allow('alice', 'READ', 'GROUP', 'a.'), patternType: 'PREFIXED', host: '::1' },
    { ...allow('*', 'WRITE', 'TOPIC', 'idle'), permission: 'DENY' },
  ])
  await admin.quotas.alter({ user: 'alice', clientId: null }, { producer_byte_rate: 1_024 })
  await admin.quotas.alter({ clientId: 'batch' }, { request_percentage: 12.5 })
  // A subject with a gap, and with a version that the current level would reject.
  await registry('PUT /config', { compatibility: 'NONE' })
  for (const type of ['int', 'long', 'string'])
    await registry('POST /subjects/money/versions', { schema: record('Money', type) })
  await registry('DELETE /subjects/money/versions/1')
  await registry('PUT /config', { compatibility: 'FORWARD' })
  await registry('POST /subjects/a-order/versions', {
    schema: record('Order', 'Money'),
    references: [{ name: 'Money', subject: 'money', version: 3 }],
    metadata: { properties: { owner: 'shop' } },
  })
  await registry('PUT /config/a-order', { compatibility: 'FULL' })
  const proto = { schemaType: 'PROTOBUF', schema: 'syntax = "proto3"; message M { int32 a = 1; }' }
  await registry('POST /subjects/:.staging:m/versions', proto)
  const config = {
    'connector.class': 'HttpSink',
    topics: 'idle',
    url: secrets.CONNECTOR_HOOK_URL,
    'auth.type': 'bearer',
    comment: secrets.CONNECTOR_HOOK_COMMENT,
    'bearer.token': secrets.CONNECTOR_HOOK_BEARER_TOKEN,
  }
  await worker('POST /connectors', { name: 'hook', config, initial_state: 'PAUSED' })
}

beforeAll(async () => {
  ;[source, target] = await Promise.all([startPlatform(), startPlatform()])
  await populate(source)
})
afterAll(() => resources.disposeAsync())

it('copies every kind of resource to an empty cluster', async () => {
  const { code, stdout, stderr } = await source.run('export')
  expect(code, stderr).toBe(0)
  exported = stdout
  expect(stderr.match(/\b(USER|CONNECTOR)_\w+/g)).toEqual(Object.keys(secrets))
  expect(await target.run('apply -f -', exported)).toMatchObject({ code: 0, stderr: '' })
  expect(await snapshotOf(target)).toEqual(await snapshotOf(source))
  const sasl = { mechanism: 'SCRAM-SHA-512', username: 'alice', password: 'alice-hunter2' } as const
  await (await connect(target.addresses.SASL_PLAINTEXT, { sasl })).close()

  const unchanged = { code: 0, stdout: 'no changes\n', stderr: '' }
  expect(await target.run('apply -f - --prune', exported)).toEqual(unchanged)
  expect(await source.run('diff -f - --prune', exported)).toEqual(unchanged)
})

it('changes nothing if the servers would reject any part, and names each line', async () => {
  const before = await snapshotOf(target)
  write('order.avsc', record('Order', 'boolean'))
  const text = `apiVersion: naru/v1
topics:
  valid: {}
  wide:
    replicas: 2
groupConfigs:
  emails:
    share.delivery.count.limit: 1000
schemas:
  a-order:
    versions:
      - file: order.avsc
connectors:
  invalid:
    config:
      connector.class: HttpSink
      topics: idle
      url: http://localhost
      tasks.max: \${secret:USER_ALICE_PASSWORD}
`
  const file = write('invalid.yaml', text)
  const { code, stdout } = await target.run(`apply -f ${file} --json`)
  expect(code).toBe(1)
  const errors = [5, 8, 12, 19].map((line) => ({ file, line }))
  expect(JSON.parse(stdout)).toMatchObject({ applied: false, errors })
  expect(await snapshotOf(target)).toEqual(before)
})

it('shows drift to a user who may not apply it', async () => {
  const text = `apiVersion: naru/v1
topics: { orders: { configs: { retention.ms: 4d } } }
users: { bob: { password: '\${secret:USER_ALICE_PASSWORD}' } }`
  const diff = await target.run('diff -f -', text, { user: 'viewer' })
  expect(diff.code, diff.stderr).toBe(11)
  expect(diff.stdout).toContain('retention.ms: 259200000 → 345600000')
  const { code, stderr } = await target.run('apply -f -', text, { user: 'viewer' })
  expect(code).toBe(1)
  expect(stderr).toMatch(/:2:\d+: .*AUTHORIZATION_FAILED.*\n.*:3:\d+: .*needs ALTER on the cluster/)
  const hidden = 'apiVersion: naru/v1\ntopics: { idle: {} }'
  expect(await target.run('diff -f - --prune', hidden, { user: 'viewer' })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(':2:11: Cannot tell whether topic idle exists'),
  })
  const partial = await target.run('export --only topics', '', { user: 'viewer' })
  expect(partial.stderr).toContain('topics that you may not describe are left out')
  await source.admin.acls.create([allow('viewer', 'READ', 'TOPIC', 'idle')])
  await source.admin.acls.delete([allow('viewer', 'DESCRIBE', 'CLUSTER')])
  const described = await source.run('topic describe idle --json', '', { user: 'viewer' })
  expect(JSON.parse(described.stdout).items).toMatchObject([{ name: 'idle', settings: null }])
})

it('detects changed secrets, and says when it cannot', async () => {
  mkdirSync(join(directory, 'secrets'))
  write('secrets/USER_ALICE_PASSWORD', 'new-hunter2\n')
  write('secrets/CONNECTOR_HOOK_BEARER_TOKEN', 'new-hunter2\n')
  const stopped = exported.replace('state: paused', 'state: stopped')
  const line = `apply -f - --secrets ${join(directory, 'secrets')} --json`
  expect(JSON.parse((await target.run(line, stopped)).stdout).items).toMatchObject([
    { name: 'alice', status: 'applied', details: ['password: changed'] },
    { name: 'hook', status: 'applied', details: ['state: paused → stopped'] },
    { name: 'hook', status: 'applied', details: ['bearer.token: changed'] },
  ])
  expect(JSON.parse((await target.run(line, stopped)).stdout).items).toEqual([])

  await target.admin.acls.create([allow('ANONYMOUS', 'DESCRIBE', 'CLUSTER')])
  const env = { NARU_BOOTSTRAP: target.addresses.PLAINTEXT, NARU_COMMAND_CONFIG: '' }
  expect(await target.run('diff -f - --only users', exported, { env })).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('the password of user alice was not compared'),
  })
})

it('reports what a failed run has applied, and continues from there', async () => {
  // The registry checks the rules of a second new version only when it is registered.
  const text = (ruleSet: string) => `apiVersion: naru/v1
topics: { first: {} }
schemas: { s: { versions: [{ schema: '"int"' }, { schema: '"long"', ${ruleSet} }], compatibility: NONE } }
quotas: [{ user: last, request_percentage: 1 }]`
  const failed = await target.run('apply -f -', text('ruleSet: { domainRules: 1 }'))
  expect(failed.code).toBe(1)
  expect(failed.stdout).toContain(
    '✓ created schema s\nfailed: create schema s\nnot applied: create quota user=last\n',
  )
  expect(failed.stderr).toContain('done: 3 of 5 changes')
  const { stdout } = await target.run('apply -f - --format name', text('type: AVRO'))
  expect(stdout).toBe('schema s\nquota user=last\n')
})

it('revokes what a narrowed ACL omits', async () => {
  const text = (operation: string) => `apiVersion: naru/v1
acls: [{ principal: 'User:billing', operations: [${operation}], topics: [orders] }]`
  const others = await target.admin.acls.list()
  expect((await target.run('apply -f -', text('ALL'))).code).toBe(0)
  const { code, stdout } = await target.run('diff -f -', text('READ'))
  expect(code).toBe(11)
  expect(stdout).toMatch(/- delete ACLs\n +ALLOW User:billing ALL .*\n +! these grants are revoked/)
  expect((await target.run('apply -f - --yes', text('READ'))).code).toBe(0)
  expect(new Set(await target.admin.acls.list())).toEqual(
    new Set([...others, allow('billing', 'READ', 'TOPIC', 'orders')]),
  )
})

it('lists what would be lost, and loses it only with the flags', async () => {
  await using producer = target.client.producer()
  const old = BigInt(Date.now() - 60 * 3_600_000)
  await producer.sendAll([
    { topic: 'orders', partition: 0, value: 'a', timestamp: old },
    { topic: 'orders', partition: 0, value: 'b' },
    ...['a', 'b', 'c'].map((value) => ({ topic: 'first', value })),
  ])
  const text = `apiVersion: naru/v1
topics: { orders: {} }
users: { admin: { mechanisms: [SCRAM-SHA-512] } }
acls: []
quotas: []
schemas: {}
connectors: {}`
  const before = await snapshotOf(target)
  const { code, stderr } = await target.run('apply -f - --prune --yes', text)
  expect(code).toBe(5)
  expect(stderr).toContain('orders: retention shrinks from 3d to 2d (now up to 1 record)')
  expect(stderr).toMatch(/first: the topic is deleted \(now up to 3 records, \d+ B on disk\)/)
  expect((await target.run('apply -f - --prune --allow-data-loss', text)).code).toBe(5)
  expect(await snapshotOf(target)).toEqual(before)

  const pruned = await target.run('apply -f - --prune --allow-data-loss --yes', text)
  expect(pruned).toMatchObject({ code: 0, stderr: '' })
  expect(await snapshotOf(target)).toEqual({
    ...before,
    topics: [['orders', [1, 1, 1], []]],
    users: [{ name: 'admin', credentials: [{ mechanism: 'SCRAM-SHA-512', iterations: 4_096 }] }],
    acls: [],
    quotas: new Map(),
    subjects: [],
    connectors: [],
  })
  const names = (await target.admin.listTopics()).map(({ name }) => name)
  expect(names).toEqual(expect.arrayContaining(['_schemas', 'connect-configs']))
})
