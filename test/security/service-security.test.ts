// The services over HTTPS, on a cluster with TLS, SASL and ACLs.
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import type { Client } from '@naru/client'
import { systemClock } from '@naru/platform'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { queryRemote } from '../../packages/sdk/streams/src/queries/query-server.ts'
import {
  allow,
  basicAuth,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { eventually } from '../support/eventually.ts'
import { naru } from '../support/naru.ts'
import { unauditedRoutes } from '../support/route-audit.ts'
import type { SecuredBroker } from '../support/secured-broker.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { WireClient } from '../support/wire-client.ts'

const resources = new AsyncDisposableStack()
const services = new Map<string, ServiceProcess>()
let broker: SecuredBroker
let root: Client
let clusterId: string

async function start(name: string, settings: readonly string[] = []) {
  const { pki, addresses } = broker
  const service = await ServiceProcess.start(name, addresses.SASL_SSL, [
    'security.protocol=SASL_SSL',
    'sasl.mechanism=PLAIN',
    `sasl.username=${superUser}`,
    `sasl.password=${superUser}-secret`,
    `ssl.truststore.location=${pki.caFile}`,
    'listeners=https://127.0.0.1:0',
    `listeners.https.ssl.keystore.location=${pki.writeKeystore(`${name}.pem`, pki.broker)}`,
    `listeners.https.ssl.truststore.location=${pki.caFile}`,
    ...settings,
  ])
  return resources.use(service)
}

beforeAll(async () => {
  const claims = { 'naru.oauthbearer.groups.claims': 'groups' }
  broker = resources.use(await startAclBroker(['guest', 'owner', 'alice', 'bob', 'viewer'], claims))
  const trusted = getCACertificates()
  setDefaultCACertificates([broker.pki.authority.cert])
  resources.defer(() => setDefaultCACertificates(trusted))
  root = resources.use(await connectAs(superUser, broker.addresses.SASL_PLAINTEXT))
  clusterId = (await root.admin.cluster.describe()).clusterId ?? ''
  for (const topic of ['orders', 'hidden']) await root.admin.createTopic(topic, { partitions: 1 })
  await root.admin.acls.create([
    allow('owner', 'ALL', 'CLUSTER'),
    ...(['TOPIC', 'GROUP'] as const).map((type) => allow('owner', 'ALL', type, '*')),
    allow('viewer', 'DESCRIBE', 'CLUSTER'),
    allow('alice', 'WRITE', 'TOPIC', 'orders'),
    allow('bob', 'READ', 'TOPIC', 'orders'),
    allow('bob', 'READ', 'GROUP', 'readers'),
    allow('bob', 'ALL', 'TOPIC', 'aliased'),
    allow('bob', 'DESCRIBE', 'TOPIC', 'configured'),
    allow('bob', 'ALTER_CONFIGS', 'TOPIC', 'configured'),
  ])
  services.set('leader', await start('registry'))
  const { url } = services.get('leader')!
  const [follower, proxy, worker] = await Promise.all([
    start('registry', ['leader.eligibility=false']),
    start('rest', [`schema.registry.url=${url}`, 'authentication.cache.ms=1s']),
    start('connect', [`file.allowed.paths=${broker.pki.directory}`]),
  ])
  services.set('registry', follower).set('rest', proxy).set('connect', worker)
  const links = [`schema.registry.url=${url}`, `connect.url=${worker.url}`]
  services.set('console', await start('console', links))
  await call('registry', 'owner', 'POST /subjects/hidden-value/versions', { schema: '"long"' })
}, 240_000)
afterAll(() => resources.disposeAsync())

/** `user` is a name, the headers to send, or undefined for none. */
async function call(
  service: string,
  user: string | object | undefined,
  line: string,
  body?: object,
) {
  const [method, path] = line.split(' ') as [string, string]
  const headers = {
    ...(body && { 'content-type': 'application/json' }),
    ...(typeof user === 'string' ? basicAuth(user) : user),
  }
  const init = { method, headers, ...(body && { body: JSON.stringify(body) }) }
  const response = await fetch(services.get(service)?.url + path, init)
  const isStream = response.headers.get('content-type')?.includes('event-stream')
  const text = isStream ? await response.body?.cancel() : await response.text()
  return { status: response.status, body: text ? JSON.parse(text) : undefined }
}

describe.for([
  { service: 'connect', unrestricted: /^$/, publicRoute: 'GET /health' },
  {
    service: 'console',
    publicRoute: 'GET /api/site',
    // Listings show what the user may see. The SQL server and mirror worker are not configured.
    unrestricted:
      /\/api\/(session|cluster|sql|mirror)|^GET \/api\/(topics|groups|flow|sample-traffic|trends\/cluster|registry\/(schemas|config))$/,
  },
  {
    service: 'registry',
    /** Routes that need a user, and return only what that user may see. */
    unrestricted:
      /^(GET \/(contexts|v1\/metadata\/id|subjects|schemas|schemas\/types|config|mode)?|POST \/)$/,
  },
  {
    service: 'rest',
    publicRoute: 'GET /',
    // An instance belongs to its creator, who must be allowed to read its group.
    unrestricted:
      /^GET \/(brokers|topics|v3\/clusters(\/\{cluster_id\}(\/topics|\/consumer-groups|\/brokers(\/\{broker_id\}(\/partition-replicas)?)?)?)?)?$|\/instances\//,
  },
])('$service', ({ service, unrestricted, publicRoute }) => {
  it('has a rule for every route', async () => {
    const { paths } = (await call(service, undefined, 'GET /openapi.json')).body
    const routes = Object.entries<object>(paths).flatMap(([path, methods]) =>
      Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
    )
    const values: Record<string, string> = {
      cluster_id: clusterId,
      subject: 'missing-value',
      // The schema of hidden-value.
      guid: 'e1dd9a1e-f98b-451b-5369-0370b393966b',
    }
    const bodies: Record<string, object> = {
      'POST /api/topics': { name: 'created-in-console' },
      'POST /api/groups/{group}/reset-plan': { to: 'latest' },
      'PUT /api/groups/{group}/offsets': [{ topic: 'orders', partition: 0, after: '0' }],
      'POST /v3/clusters/{cluster_id}/topics': { topic_name: 'created' },
      'PATCH /v3/clusters/{cluster_id}/topics/{topic_name}': { partitions_count: 1 },
    }
    const violations: string[] = []
    for (const route of routes.filter((each) => each !== publicRoute)) {
      const line = route.replace(
        /\{(\w+)\}/g,
        (_, name) => values[name] ?? (/id$|^(partition|version)/.test(name) ? '1' : 'missing'),
      )
      const body = /^(GET|DELETE)/.test(route)
        ? undefined
        : (bodies[route] ??
          (route.endsWith(':alter')
            ? { data: [] }
            : route.startsWith('PUT /v3')
              ? { value: '1' }
              : {}))
      const statusAs = async (user?: string) => (await call(service, user, line, body)).status
      const [anonymous, guest, owner] = [
        await statusAs(),
        await statusAs('guest'),
        await statusAs('owner'),
      ]
      const isCorrect =
        anonymous === 401 &&
        (guest === 403) !== unrestricted.test(route) &&
        ![401, 403].includes(owner)
      if (!isCorrect) violations.push(`${route}: ${anonymous}, ${guest}, ${owner}`)
    }
    expect(routes.length).toBeGreaterThan(10)
    expect(violations).toEqual([])
  })

  it('audits every route that is not exempt', async () => {
    expect(await unauditedRoutes(services.get(service)!, 'owner')).toEqual([])
  })

  it('accepts a token, and rejects wrong credentials', async () => {
    const line = { rest: 'GET /topics', console: 'GET /api/topics' }[service] ?? 'GET /'
    const statusWith = async (authorization: string) =>
      (await call(service, { authorization }, line)).status
    expect(await statusWith(`Bearer ${await broker.pki.token('owner')}`)).toBe(200)
    expect(await statusWith(`Bearer ${await broker.pki.token('owner', { aud: 'other' })}`)).toBe(
      401,
    )
    expect(await statusWith(`Basic ${btoa('bob:wrong')}`)).toBe(401)
    expect(await statusWith('Basic !')).toBe(401)
  })
})

it('Connect audits a repair differently from a comparison', async () => {
  const path = '/connectors/audited/verify'
  for (const repair of [false, true]) await call('connect', 'owner', `POST ${path}`, { repair })
  const changes = () =>
    services
      .get('connect')!
      .events('admin-change')
      .map((event) => event['change'])
  await eventually('the repair', () => changes().find((change) => change === `${path}: repair`))
  expect(changes()).toContain(`${path}: compare`)
})

it('DESCRIBE on the cluster reads Connect, without secrets or traces', async () => {
  const file = `${broker.pki.directory}/poison.txt`
  writeFileSync(file, 'private-record\n')
  const config = {
    'connector.class': 'FileStreamSource',
    file,
    topic: 'poison',
    transforms: 'cast',
    'transforms.cast.type': 'org.apache.kafka.connect.transforms.Cast$Value',
    'transforms.cast.spec': 'int32',
    'value.converter': 'io.confluent.connect.avro.AvroConverter',
    'value.converter.schema.registry.url': 'https://private-token@registry/private-path',
    'value.converter.basic.auth.user.info': 'app:private-password',
  }
  const path = '/connectors/poison'
  expect(await call('connect', 'viewer', `PUT ${path}/config`, config)).toMatchObject({
    status: 403,
  })
  expect(await call('connect', 'owner', `PUT ${path}/config`, config)).toMatchObject({
    status: 201,
  })
  const trace = await eventually(
    'the failure',
    async () => (await call('connect', 'owner', `GET ${path}/status`)).body.tasks[0]?.trace,
  )
  expect(trace).toContain('private-record')

  const { paths } = (await call('connect', undefined, 'GET /openapi.json')).body
  const values: Record<string, string> = {
    connector: 'poison',
    task: '0',
    plugin: 'FileStreamSource',
  }
  for (const [route, methods] of Object.entries<object>(paths)) {
    for (const method of Object.keys(methods)) {
      const target = route.replace(/\{(\w+)\}/g, (_, name) => values[name] ?? name)
      const line = `${method.toUpperCase()} ${target}?expand=status&expand=info`
      const { status, body } = await call('connect', 'viewer', line)
      expect(status, line).toBe(method === 'get' && !route.endsWith('/offsets') ? 200 : 403)
      expect(JSON.stringify(body), line).not.toContain('private-')
    }
  }
  await call('connect', 'owner', `DELETE ${path}`)
  const changes = () => JSON.stringify(services.get('connect')?.events('admin-change'))
  await expect.poll(changes, { timeout: 30_000 }).toContain(`${path}/config: connector.class, file`)
  expect(changes()).not.toContain('private-')
})

it("a subject has its topic's permissions, also when a follower forwards the request", async () => {
  const register = (user: string, schema: object) =>
    call('registry', user, 'POST /subjects/orders-key/versions', schema)
  const reference = { name: 'hidden', subject: 'hidden-value', version: 1 }
  expect(await register('bob', { schema: '"int"' })).toMatchObject({ status: 403 })
  expect(await register('alice', { schema: '"int"', references: [reference] })).toMatchObject({
    status: 403,
  })
  const { id } = (await register('alice', { schema: '"int"' })).body
  expect(await call('registry', 'bob', `GET /schemas/ids/${id}`)).toMatchObject({ status: 200 })
  expect(await call('registry', 'bob', 'GET /schemas/ids/1')).toMatchObject({ status: 403 })
  for (const path of ['/subjects', '/schemas']) {
    const listing = JSON.stringify(await call('registry', 'bob', `GET ${path}`))
    expect(listing).toContain('orders-key')
    expect(listing).not.toContain('hidden')
  }
})

it('the registry applies the ACLs of a topic to contexts, GUIDs and aliases', async () => {
  const schema = { schema: '{"type":"fixed","name":"Secret","size":1}' }
  const { body } = await call(
    'registry',
    'owner',
    'POST /subjects/:.a:hidden-value/versions',
    schema,
  )
  await call('registry', 'owner', 'PUT /config/:.b:orders-value', { alias: ':.a:hidden-value' })
  const statusOf = async (line: string, payload?: object) =>
    (await call('registry', 'bob', line, payload)).status
  expect(await statusOf('GET /subjects/:.a:orders-value/versions')).toBe(404)
  for (const line of [
    'GET /contexts/.a/subjects/hidden-value/versions/1',
    'GET /contexts/.a/schemas/ids/1',
    'GET /schemas/ids/1?subject=:.b:orders-value',
    'GET /subjects/:.b:orders-value/versions/1',
    `GET /schemas/guids/${body.guid}`,
    `GET /schemas/guids/${body.guid}/ids`,
    'DELETE /config/:.orders',
    'DELETE /contexts/.a/config',
    'DELETE /contexts/.a',
  ]) {
    expect(await statusOf(line), line).toBe(403)
  }
  const setAlias = (alias: string) => statusOf('PUT /config/aliased-value', { alias })
  expect(await setAlias('aliased-key')).toBe(200)
  expect(await setAlias('hidden-value')).toBe(403)
  expect(await statusOf('PUT /config/configured-value', { normalize: true })).toBe(200)
  expect(await setAlias('configured-value')).toBe(403)
  expect((await call('registry', 'bob', 'GET /contexts')).body).toEqual(['.'])
})

it('the registry does not forward credentials to a member that cannot write its topic', async () => {
  const received: unknown[] = []
  await using server = createServer(({ headers }, response) => {
    received.push(headers.authorization)
    response.end('{}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const claim = Buffer.from(
    JSON.stringify({ memberId: 'bob', url, isEligible: true, isLeader: true }),
  )
  await root.admin.acls.create([allow('bob', 'READ', 'GROUP', 'hijacked')])
  await using bob = await connectAs('bob', broker.addresses.SASL_PLAINTEXT)
  const joined = Promise.withResolvers<void>()
  await using membership = bob.groupMembership(
    { groupId: 'hijacked', heartbeatIntervalMs: 200 },
    {
      protocolType: 'sr',
      protocols: () => [{ name: 'naru-v1:_schemas', metadata: claim }],
      assign: ({ members }) => new Map(members.map(({ memberId }) => [memberId, claim])),
      onAssigned: () => joined.resolve(),
    },
  )
  membership.run().catch(joined.reject)
  await joined.promise
  const settings = ['schema.registry.group.id=hijacked', 'leader.eligibility=false']
  services.set('victim', await start('registry', [...settings, 'kafkastore.timeout.ms=1s']))
  const { status } = await call('victim', 'owner', 'PUT /config', { compatibility: 'NONE' })
  expect({ status, received }).toEqual({ status: 500, received: [] })
})

describe('the REST proxy', () => {
  it('links to itself with HTTPS', async () => {
    const { body } = await call('rest', 'bob', 'POST /consumers/readers', { name: 'linked' })
    expect(body.base_uri).toBe(`${services.get('rest')?.url}/consumers/readers/instances/linked`)
  })

  const produce = (user: string, value: object, headers = {}) =>
    call(
      'rest',
      { ...basicAuth(user), ...headers },
      `POST /v3/clusters/${clusterId}/topics/orders/records:batch`,
      {
        entries: [{ id: '1', value }],
      },
    )

  it('produces and consumes as the caller', async () => {
    const value = { type: 'AVRO', schema: '"string"', data: 'order' }
    expect(await produce('bob', value)).toMatchObject({ status: 403 })
    expect((await produce('alice', value)).body.successes).toHaveLength(1)
    const binary = { ...basicAuth('bob'), 'content-type': 'application/vnd.kafka.binary.v2+json' }
    expect(await call('rest', binary, 'POST /topics/orders', { records: [{}] })).toMatchObject({
      status: 403,
      body: { error_code: 40301 },
    })
    expect((await call('rest', 'alice', 'GET /topics')).body).toEqual(['orders'])

    const instance = '/consumers/readers/instances/one'
    await call('rest', 'bob', 'POST /consumers/readers', {
      name: 'one',
      format: 'avro',
      'auto.offset.reset': 'earliest',
    })
    const assign = (user: string, topic: string) =>
      call('rest', user, `POST ${instance}/assignments`, { partitions: [{ topic, partition: 0 }] })
    expect(await assign('owner', 'orders')).toMatchObject({ status: 404 })
    expect(await assign('bob', 'hidden')).toMatchObject({ status: 403 })
    await assign('bob', 'orders')
    const record = await eventually(
      'a record',
      async () => (await call('rest', 'bob', `GET ${instance}/records`)).body[0],
    )
    expect(record).toMatchObject({ value: 'order' })
  })

  it('keeps two tokens of one user apart, if their groups differ', async () => {
    await root.admin.createTopic('staff', { partitions: 1 })
    await root.admin.acls.create(
      (['TOPIC', 'GROUP'] as const).map((type) => ({
        ...allow('', 'ALL', type, 'staff'),
        principal: 'Group:staff',
      })),
    )
    const bearer = async (groups: string[]) => ({
      authorization: `Bearer ${await broker.pki.token('carol', { groups })}`,
    })
    const [member, outsider] = [await bearer(['staff']), await bearer(['guests'])]
    const instance = '/consumers/staff/instances/one'
    await call('rest', member, 'POST /consumers/staff', { name: 'one' })
    const statusesOf = async (user: object) => [
      (await call('registry', user, 'POST /subjects/staff-value/versions', { schema: '"int"' }))
        .status,
      (await call('rest', user, `GET ${instance}/assignments`)).status,
      (await call('rest', user, 'GET /topics')).body,
    ]
    expect(await statusesOf(member)).toEqual([200, 200, ['staff']])
    expect(await statusesOf(outsider)).toEqual([403, 403, []])

    // A connection that logs in again has the groups of its new token only.
    await using wire = new WireClient(broker.addresses.SASL_PLAINTEXT)
    for (const [{ authorization }, topics] of [
      [member, [{ name: 'staff' }]],
      [outsider, []],
    ] as const) {
      await wire.request(apis.saslHandshake, 1, { mechanism: 'OAUTHBEARER' })
      const authBytes = Buffer.from(`n,,\x01auth=${authorization}\x01\x01`)
      await wire.request(apis.saslAuthenticate, 1, { authBytes })
      const request = {
        topics: null,
        allowAutoTopicCreation: false,
        includeClusterAuthorizedOperations: false,
        includeTopicAuthorizedOperations: false,
      }
      expect(await wire.request(apis.metadata, 8, request)).toMatchObject({ topics })
    }
    await call('rest', member, `DELETE ${instance}`)
    await call('registry', member, 'DELETE /subjects/staff-value')
    await call('registry', member, 'DELETE /subjects/staff-value?permanent=true')
    await root.admin.deleteTopic('staff')
  })

  it("does not lend its own access to another topic's subject", async () => {
    for (const selector of [{ type: 'AVRO', schema: '"long"' }, {}]) {
      const { body } = await produce('alice', { ...selector, subject: 'hidden-value', data: 1 })
      expect(body.failures).toMatchObject([{ error_code: 40301 }])
    }
  })

  it('keeps the idempotency keys of callers apart', async () => {
    const send = async (user: string) =>
      (await produce(user, { type: 'STRING', data: user }, { 'idempotency-key': 'k' })).body
        .successes[0].offset
    const first = await send('alice')
    expect([await send('owner'), await send('alice')]).toEqual([first + 1, first])
  })

  it('ends a stream when its ACL is revoked', async () => {
    const open = async (headers: Record<string, string>) => {
      const response = await fetch(`${services.get('rest')?.url}/topics/orders/events`, { headers })
      expect(response.status).toBe(200)
      return { ended: response.text().catch(() => {}) }
    }
    const acl = allow('guest', 'READ', 'TOPIC', 'orders')
    await root.admin.acls.create([acl])
    const revoked = await open(basicAuth('guest'))
    await root.admin.acls.delete([acl])
    await revoked.ended
  })
})

describe('SQL', () => {
  const run = async (user: string, ksql: string, path = '/ksql') =>
    (await call('sql', user, `POST ${path}`, { ksql })).status

  beforeAll(async () => {
    const server = await start('sql', [
      `ksql.streams.state.dir=${broker.pki.directory}/sql`,
      `ksql.schema.registry.url=${services.get('leader')?.url}`,
      'authentication.cache.ms=1s',
      'ksql.query.threads=1',
    ])
    services.set('sql', server)
    const table =
      "CREATE SOURCE TABLE salaries (k STRING PRIMARY KEY, v INT) WITH (KAFKA_TOPIC='salaries', PARTITIONS=1, FORMAT='JSON');"
    expect(await run('owner', table)).toBe(200)
  }, 120_000)

  it('checks the topics of each statement', async () => {
    const { paths } = (await call('sql', undefined, 'GET /openapi.json')).body
    for (const [path, methods] of Object.entries<object>(paths)) {
      const method = Object.keys(methods)[0]?.toUpperCase()
      const { status } = await call('sql', undefined, `${method} ${path}`)
      expect(status === 401, path).toBe(!['/info', '/healthcheck'].includes(path))
    }
    const create = "CREATE STREAM s (v INT) WITH (KAFKA_TOPIC='hidden', VALUE_FORMAT='JSON');"
    expect([await run('bob', create), await run('owner', create)]).toEqual([403, 200])
    expect(await run('bob', 'INSERT INTO s (v) VALUES (1);')).toBe(403)
    expect(await run('bob', 'CREATE STREAM copy AS SELECT * FROM s;')).toBe(403)
    expect(await run('bob', 'SELECT * FROM s EMIT CHANGES;', '/query')).toBe(403)
    expect(await run('bob', "PRINT 'hidden';", '/query')).toBe(403)
  })

  it("registers no schema under an alias's target that the caller may not write", async () => {
    await call('registry', 'owner', 'PUT /config/aliased-value', { alias: 'secret-value' })
    const options = "KAFKA_TOPIC='aliased', PARTITIONS=1, VALUE_FORMAT='AVRO'"
    expect(await run('bob', `CREATE STREAM a (v INT) WITH (${options});`)).toBe(403)
    expect((await call('registry', 'owner', 'GET /subjects')).body).not.toContain('secret-value')
  })

  it("deletes no alias's target that the caller may not delete", async () => {
    await call('registry', 'owner', 'DELETE /config/aliased-value')
    const options = "KAFKA_TOPIC='aliased', PARTITIONS=1, VALUE_FORMAT='AVRO'"
    expect(await run('bob', `CREATE STREAM b (v INT) WITH (${options});`)).toBe(200)
    await call('registry', 'owner', 'PUT /config/aliased-value', { alias: 'hidden-value' })
    expect(await run('bob', 'DROP STREAM b DELETE TOPIC;')).toBe(403)
    await call('registry', 'owner', 'DELETE /config/aliased-value')
    expect(await run('bob', 'DROP STREAM b DELETE TOPIC;')).toBe(200)
    const { body: subjects } = await call('registry', 'owner', 'GET /subjects')
    expect(subjects).toContain('hidden-value')
    expect(subjects).not.toContain('aliased-value')
  })

  it.each([
    "CREATE STREAM x (v INT) WITH (KAFKA_TOPIC='hidden', PARTITIONS=9, FORMAT='JSON');",
    "CREATE STREAM x WITH (KAFKA_TOPIC='hidden', VALUE_FORMAT='AVRO');",
    "CREATE STREAM x WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='AVRO', VALUE_SCHEMA_ID=1);",
    "ASSERT SCHEMA SUBJECT 'hidden-value';",
    'CREATE TABLE x AS SELECT missing FROM salaries;',
    'EXPLAIN SELECT missing FROM salaries EMIT CHANGES;',
    'SELECT missing FROM salaries;',
    'EXPLAIN WITH s AS (SELECT missing FROM salaries) SELECT * FROM (SELECT * FROM s);',
  ])('reveals no hidden topic, schema or column for %s', async (ksql) => {
    expect(await run('bob', ksql, ksql.startsWith('SELECT') ? '/query' : '/ksql')).toBe(403)
  })

  it("does not serve a table to a user who may only describe its query's group", async () => {
    await using wire = new WireClient(broker.addresses.SASL_PLAINTEXT)
    await wire.request(apis.saslHandshake, 1, { mechanism: 'PLAIN' })
    await wire.request(apis.saslAuthenticate, 1, {
      authBytes: Buffer.from('\0owner\0owner-secret'),
    })
    const { url, token } = await eventually('the endpoint in the group', async () => {
      const ids = (await root.admin.groups.list()).map(({ groupId }) => groupId)
      const groups = ids.filter((id) => id.includes('CST_SALARIES'))
      const response = await wire.request(apis.describeGroups, 5, {
        groups,
        includeAuthorizedOperations: false,
      })
      const metadata =
        typeof response === 'object' && response.groups[0]?.members[0]?.memberMetadata
      return metadata && metadata.length > 0 ? JSON.parse(String(metadata)).endpoint : undefined
    })
    const query = { store: 'any', partition: 0, selection: { type: 'key', key: 'k' } } as const
    const rows = queryRemote({ url, token }, query, systemClock, 60_000)
    await expect(rows.next()).rejects.toThrow(/EPROTO/)
  })

  it('reads a table for a push query as the caller, until its ACL is revoked', async () => {
    const acl = allow('guest', 'READ', 'TOPIC', 'salaries')
    await root.admin.acls.create([acl])
    const response = await fetch(`${services.get('sql')?.url}/query-stream`, {
      method: 'POST',
      headers: { ...basicAuth('guest'), 'content-type': 'application/json' },
      body: JSON.stringify({ sql: 'SELECT * FROM salaries EMIT CHANGES;' }),
    })
    expect(response.status).toBe(200)
    let text: string | undefined
    const ended = response.text().then((all) => (text = all))
    await root.admin.acls.delete([acl])
    await using producer = root.producer()
    let count = 0
    await eventually('the end of the query', async () => {
      await producer.send({ topic: 'salaries', key: '"k"', value: `{"v":${count++}}` })
      return text
    })
    expect(await ended).toContain('"error_code":40301')
  })

  it('lets only the owner drop a stream, and audits the callers', async () => {
    const create = "CREATE STREAM mine (v INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');"
    const drop = 'DROP STREAM mine;'
    expect([await run('owner', create), await run('bob', drop)]).toEqual([200, 403])
    expect([await run('owner', drop), await run('bob', create)]).toEqual([200, 200])
    const { body } = await call('sql', 'bob', 'POST /ksql', { ksql: `DESCRIBE mine; ${drop}` })
    expect(body).toMatchObject([{ sourceDescription: { owner: 'User:bob' } }, {}])
    const change = { event: 'admin-change', change: 'stream/`MINE`/drop' }
    await expect
      .poll(() =>
        ['admin-change', 'access-denied'].flatMap((name) => services.get('sql')?.events(name)),
      )
      .toEqual(
        expect.arrayContaining(
          [
            { ...change, principal: 'User:bob', outcome: 'failed' },
            {
              event: 'access-denied',
              principal: 'User:bob',
              reason: expect.stringMatching(/MINE/),
            },
            { ...change, principal: 'User:owner', outcome: 'succeeded' },
          ].map((event) => expect.objectContaining(event)),
        ),
      )
  })

  it('audits its statements instead of its routes', async () => {
    expect(await unauditedRoutes(services.get('sql')!, 'owner')).toEqual([])
  })

  // Follows the tests of the audit log, which keeps only 20 denials of a caller in 10 s.
  it('checks the topics behind a view', async () => {
    const views = 'CREATE VIEW pay AS SELECT * FROM salaries; CREATE VIEW w AS SELECT * FROM pay;'
    expect([await run('bob', views), await run('owner', views)]).toEqual([403, 200])
    for (const ksql of [
      'SELECT * FROM w;',
      'SELECT missing FROM w EMIT CHANGES;',
      'CREATE TABLE x AS SELECT missing FROM w;',
      'CREATE VIEW x AS SELECT missing FROM w;',
      'EXPLAIN SELECT missing FROM w;',
      'DESCRIBE w;',
      'DROP VIEW w;',
    ])
      expect(await run('bob', ksql, ksql.startsWith('SELECT') ? '/query' : '/ksql'), ksql).toBe(403)
    const { body } = await call('sql', 'bob', 'POST /ksql', { ksql: 'SHOW VIEWS;' })
    expect(body).toMatchObject([{ views: [] }])
    expect(await run('owner', 'DROP VIEW w; DROP VIEW pay;')).toBe(200)
  })

  it("shows the reason of a stop only to the readers of the query's source", async () => {
    const statements = (user: string, ksql: string) => call('sql', user, 'POST /ksql', { ksql })
    await root.admin.acls.create([
      allow('alice', 'DESCRIBE', 'TOPIC', 'wages'),
      allow('alice', 'READ', 'TOPIC', 'bands'),
      ...['wages', 'bands'].map((topic) => allow('bob', 'ALL', 'TOPIC', topic)),
    ])
    const { body } = await statements(
      'bob',
      `CREATE STREAM wages (v STRING) WITH (KAFKA_TOPIC='wages', PARTITIONS=1, VALUE_FORMAT='JSON');
       INSERT INTO wages VALUES ('private');
       CREATE TABLE bands WITH (KAFKA_TOPIC='bands') AS
         SELECT CAST(v AS INT) AS band, COUNT(*) AS n FROM wages GROUP BY 1;`,
    )
    const { queryId } = body.at(-1).commandStatus
    const listings = `SHOW QUERIES; SHOW QUERIES EXTENDED; EXPLAIN ${queryId}; DESCRIBE bands;`
    const seenBy = async (user: string) => JSON.stringify(await statements(user, listings))
    await expect.poll(() => seenBy('bob'), { timeout: 60_000 }).toContain("'private' is not")
    const pull = await call('sql', 'alice', 'POST /query', { ksql: 'SELECT * FROM bands;' })
    for (const text of [await seenBy('alice'), JSON.stringify(pull)]) {
      expect(text).toContain('A record could not be processed')
      expect(text).not.toContain('private')
    }
    const resume = `RESUME ${queryId} WITH (FAILURE_POLICY = 'dead-letter');`
    expect([await run('bob', resume), await run('owner', resume)]).toEqual([403, 200])
  })

  it('a batch query sees and reads a table only with the permissions of its user', async () => {
    const file = `${broker.pki.directory}/bob.properties`
    const trust = ['security.protocol=SASL_SSL', `ssl.truststore.location=${broker.pki.caFile}`]
    writeFileSync(file, [...clientProperties('bob'), ...trust].join('\n'))
    const env = { NARU_COMMAND_CONFIG: file, NARU_BOOTSTRAP: broker.addresses.SASL_SSL }
    const query = ['sql', '--batch', '-e', 'SELECT v FROM salaries', '--server']
    const server = services.get('sql')?.url ?? ''
    expect((await naru([...query, server], { env })).stderr).toContain('salaries does not exist')
    const withDefinition = await naru([...query, server.replace('//', '//owner:owner-secret@')], {
      env,
    })
    expect(withDefinition.stderr).toMatch(/authoriz/i)
  })

  it('naru sql and naru connect log in with the client properties', async () => {
    const file = `${broker.pki.directory}/owner.properties`
    const trust = ['security.protocol=SASL_SSL', `ssl.truststore.location=${broker.pki.caFile}`]
    writeFileSync(file, [...clientProperties('owner'), ...trust].join('\n'))
    const [sql, connect] = ['sql', 'connect'].map((name) => services.get(name)?.url ?? '') as [
      string,
      string,
    ]
    const env = { NARU_COMMAND_CONFIG: file }
    const show = (server: string) => naru(['sql', '--server', server, '-e', 'SHOW TABLES'], { env })
    expect((await show(sql)).stdout).toContain('SALARIES')
    const asBob = await show(sql.replace('//', '//bob:bob-secret@'))
    expect(asBob).toMatchObject({ code: 0, stdout: expect.not.stringContaining('SALARIES') })
    expect(
      await naru(['connect', 'list', '--url', connect, '--command-config', file]),
    ).toMatchObject({ code: 0 })
  })
})
