// For everything that a caller can hold in a broker or a service: one user cannot exhaust it for
// another, and it ends with the user's credentials. The gRPC descriptors and the services' OpenAPI
// documents determine which cases there must be.
import net from 'node:net'
import { type Client, connect } from '@naru/client'
import { services as serviceTable } from '@naru/launcher/services'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import {
  allow,
  clientProperties,
  connectAs,
  startAclBroker,
  superUser,
} from '../support/acl-broker.ts'
import { eventually } from '../support/eventually.ts'
import { ServiceProcess } from '../support/service-process.ts'
import {
  brokerResources,
  openCall,
  reflectionPaths,
  streamingMethods,
} from './isolation/broker-resources.ts'
import {
  type Cluster,
  group,
  type Holding,
  type Resource,
  topic,
  type User,
  uniqueName,
} from './isolation/resource.ts'
import {
  longLivedRoutes,
  routesOf,
  send,
  storedByServices,
  unfinishedRequests,
} from './isolation/service-resources.ts'

const serviceNames = serviceTable.map(({ name }) => name)
const resources = [
  brokerResources,
  longLivedRoutes,
  storedByServices,
  ...serviceNames.map(unfinishedRequests),
].flatMap((group) => Object.entries(group))
const revocable = resources.filter(([, { isStored }]) => !isStored)
/** A move needs a second broker, so this stream has a test of its own. */
const watchOperation = '/naru.admin.v1.OperationService/WatchOperation'
/** This stream needs an object store. `storage-admin.test.ts` covers its limit. */
const verifyStorage = '/naru.admin.v1.StorageService/VerifyStorage'
/** This route needs databases. `relational/verification.ts` covers its limit. */
const verifyCopies = 'connect POST /connectors/{connector}/verify'
/** This route needs a second cluster. `mirror/promotion.test.ts` covers its limit. */
const promote = 'mirror POST /mirrors/{name}/promote'
/** These routes end with their input, so they have a test of their own. */
const transfers = {
  'console POST /api/topics/{topic}/download': { format: 'jsonl' },
  'console POST /api/topics/{topic}/replay': { target: { topic: 'written' } },
}
/** More than any share. */
const maxHoldings = 300
const maxConnections = 24
const guest = { name: 'guest', password: 'guest-secret' }

const stack = new AsyncDisposableStack()
let cluster: Cluster
let root: Client

beforeAll(async () => {
  const broker = stack.use(
    await startAclBroker([guest.name], {
      'max.connections': '300',
      'naru.grpc.max.streams': '8',
      'max.incremental.fetch.session.cache.slots': '32',
      'sasl.oauthbearer.clock.skew.seconds': '0',
      'connection.failed.authentication.delay.ms': '1',
    }),
  )
  const bootstrap = broker.addresses.SASL_PLAINTEXT
  root = stack.use(await connectAs(superUser, bootstrap))
  for (const name of [topic, 'written', '_idempotency_keys'])
    await root.admin.createTopic(name, { partitions: 1 })
  await root.partitionConsumer({ groupId: group }).commit([{ topic, partition: 0, offset: 0n }])
  const everything = (user: string) => [
    allow(user, 'ALL', 'CLUSTER'),
    ...(['TOPIC', 'GROUP', 'TRANSACTIONAL_ID'] as const).map((type) =>
      allow(user, 'ALL', type, '*'),
    ),
  ]
  const denials = everything(guest.name).map((acl) => ({ ...acl, permission: 'DENY' }) as const)
  await root.admin.acls.create([...everything('*'), ...denials])

  // No timeout may end what revocation must end.
  const common = [
    ...clientProperties(superUser),
    `max.connections=${maxConnections}`,
    'max.buffered.bytes=256KiB',
    ...['request.timeout.ms', 'idle.timeout.ms', 'authentication.cache.ms'].map(
      (key) => `${key}=10m`,
    ),
  ]
  const services: Record<string, ServiceProcess> = {}
  const start = async (name: string) => {
    const settings: Record<string, string[]> = {
      registry: ['max.store.bytes=32KiB'],
      rest: ['max.consumers=8', 'max.streams=8', 'max.idempotency.keys=8'],
      sql: [
        'ksql.max.concurrent.push.queries=8',
        'ksql.query.threads=1',
        `ksql.streams.state.dir=${broker.pki.directory}/sql`,
      ],
      console: ['max.streams=8', `sql.url=${services['sql']?.url}`],
    }
    const service = await ServiceProcess.start(name, bootstrap, [
      ...common,
      ...(settings[name] ?? []),
    ])
    services[name] = stack.use(service)
  }
  await Promise.all(
    serviceNames
      .filter((name) => name !== 'console')
      .map((name) => start(name).then(() => (name === 'sql' ? start('console') : undefined))),
  )
  cluster = { broker, services, clusterId: (await root.admin.cluster.describe()).clusterId ?? '' }
  const ksql = `CREATE STREAM ${topic} (v INT) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='JSON');`
  const admin = { name: superUser, password: `${superUser}-secret` }
  expect(
    await send(cluster, admin, { service: 'sql', line: 'POST /ksql', body: { ksql } }),
  ).toMatch(/^200/)
}, 240_000)
afterAll(() => stack.disposeAsync())

async function setPassword(name: string) {
  const password = uniqueName()
  await root.admin.users.setPassword(name, password, { mechanisms: ['SCRAM-SHA-256'] })
  return { name, password }
}

/** The user's deletion after the test frees what it still holds. */
function createUser() {
  const name = uniqueName()
  onTestFinished(() => root.admin.users.delete(name).catch(() => {}))
  return setPassword(name)
}

async function open(resource: Resource, user: User): Promise<Holding | string> {
  const result = await resource.open(cluster, user)
  if (typeof result !== 'string') onTestFinished(async () => void (await result.close()))
  return result
}

async function hold(resource: Resource, user: User): Promise<Holding> {
  const result = await open(resource, user)
  if (typeof result === 'string') throw new Error(`${user.name} was rejected: ${result}`)
  return result
}

async function takeAll(resource: Resource, user: User): Promise<Holding[]> {
  const holdings: Holding[] = []
  for (;;) {
    const result = await open(resource, user)
    if (typeof result === 'string') {
      expect(result).toMatch(resource.limit)
      return holdings
    }
    expect(holdings.push(result)).toBeLessThan(maxHoldings)
  }
}

function ending(description: string, holdings: readonly Holding[]): Promise<unknown> {
  return eventually(description, () => holdings.every((each) => each.hasEnded()) || undefined)
}

it('has a case for every streaming method and long-lived route', async () => {
  const routes = await Array.fromAsync(serviceNames, async (service) =>
    (await routesOf(cluster, service)).flatMap(({ line, isLongLived }) =>
      isLongLived ? `${service} ${line}` : [],
    ),
  )
  expect(routes.flat().sort()).toEqual(
    [...Object.keys({ ...longLivedRoutes, ...transfers }), verifyCopies, promote].sort(),
  )
  const methods = Object.keys(brokerResources).filter((name) => name.startsWith('/'))
  expect([...streamingMethods.keys(), ...reflectionPaths].sort()).toEqual(
    [...methods, watchOperation, verifyStorage].sort(),
  )
})

it.for(resources)(
  'one user cannot exhaust %s, and revocation ends what it holds',
  async ([, resource]) => {
    const [greedy, other] = [await createUser(), await createUser()]
    const holdings = await takeAll(resource, greedy)
    expect(holdings.length).toBeGreaterThan(0)
    const kept = await hold(resource, other)
    if (!resource.needsNoAcl)
      expect(await open(resource, guest)).toMatch(/^(403|PERMISSION_DENIED) /)
    if (resource.isStored) return

    const renewed = await setPassword(greedy.name)
    await ending('the end after a change of the password', holdings)
    await eventually(
      'the rejection of the old password',
      async () => /^(401|UNAUTHENTICATED) /.exec(String(await open(resource, greedy)))?.[0],
    )
    const reopened = await eventually('room with the new password', async () => {
      const result = await open(resource, renewed)
      return typeof result === 'string' ? undefined : result
    })
    await root.admin.users.delete(greedy.name)
    await ending('the end after the deletion of the user', [reopened])
    expect(kept.hasEnded()).toBe(false)
  },
)

it('the expiry of a token ends all of them', async () => {
  const expire = async ([name, resource]: readonly [string, Resource], lifetimeS: number) => {
    const [sub, exp] = [uniqueName(), Math.ceil(Date.now() / 1_000) + lifetimeS]
    const result = await open(resource, {
      name: sub,
      token: await cluster.broker.pki.token(sub, { exp }),
    })
    // On a slow machine, the token may expire before it is used.
    if (typeof result === 'string' && Date.now() >= exp * 1_000)
      return expire([name, resource], 2 * lifetimeS)
    expect(result, name).toBeTypeOf('object')
    await ending(`the end of ${name}`, [result as Holding])
    expect(Date.now(), name).toBeGreaterThan((exp - 1) * 1_000)
  }
  await Promise.all(revocable.map((entry) => expire(entry, 3)))
})

it('WatchOperation counts toward the share of the metadata watchers', async () => {
  const [greedy, other] = [await createUser(), await createUser()]
  const watchers = brokerResources['/naru.v1.MetadataService/WatchMetadata'] as Resource
  const watch = (user: User) =>
    openCall(cluster, user, [watchOperation, { name: `moves/${topic}/0` }])
  await takeAll(watchers, greedy)
  expect(await watch(greedy)).toMatch(watchers.limit)
  expect(await watch(guest)).toMatch(/^PERMISSION_DENIED /)
  expect(await watch(other)).toBeTypeOf('object')
})

it('VerifyStorage needs an ACL', async () => {
  expect(await openCall(cluster, guest, [verifyStorage, {}])).toMatch(/^PERMISSION_DENIED /)
})

it("downloads and replays count toward the share of the console's streams", async () => {
  const [greedy, other] = [await createUser(), await createUser()]
  const searches = longLivedRoutes['console POST /api/topics/{topic}/search'] as Resource
  await takeAll(searches, greedy)
  for (const [route, fields] of Object.entries(transfers)) {
    const line = route.replace('console ', '').replace('{topic}', topic)
    const call = { service: 'console', line, body: { from: 'earliest', limit: 1, ...fields } }
    expect(await send(cluster, greedy, call)).toMatch(searches.limit)
    expect(await send(cluster, guest, call)).toMatch(/^403 /)
    expect(await send(cluster, other, call)).toMatch(/^200 /)
  }
})

it("idle connections do not keep a service's users out, or end their streams", async () => {
  const [user, events] = [
    await createUser(),
    longLivedRoutes['rest GET /topics/{topic}/events'] as Resource,
  ]
  const stream = await hold(events, user)
  const port = Number(new URL(cluster.services['rest']?.url ?? '').port)
  const sockets = Array.from({ length: 2 * maxConnections }, () =>
    net
      .connect(port, '127.0.0.1')
      .on('error', () => {})
      .resume(),
  )
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
  })
  await eventually(
    'the evictions',
    () => sockets.filter(({ closed }) => closed).length > maxConnections || undefined,
  )
  await hold(events, user)
  expect(stream.hasEnded()).toBe(false)
})

it.for([
  ['kafka', 'PLAIN'],
  ['kafka', 'SCRAM-SHA-256'],
  ['kafka', 'SCRAM-SHA-512'],
  ['grpc', 'PLAIN'],
] as const)(
  'a user changes its own password over %s with %s, and loses no record',
  async ([protocol, mechanism]) => {
    const [username, { GRPC, SASL_PLAINTEXT }] = [uniqueName(), cluster.broker.addresses]
    const logIn = (password: string) =>
      connect(protocol === 'grpc' ? GRPC : SASL_PLAINTEXT, {
        protocol,
        sasl: { mechanism, username, password },
      })
    await root.admin.users.setPassword(username, 'old')
    await root.admin.createTopic(username, { partitions: 1 })
    const before = await logIn('old')
    onTestFinished(() => before.destroy())
    const producer = before.producer()
    const acknowledged: string[] = []
    const write = async () => {
      const value = `${acknowledged.length}`
      await producer.send({ topic: username, value })
      acknowledged.push(value)
    }
    await write()
    const writing = (async () => {
      for (;;) await write()
    })().catch((error: unknown) => error)
    await before.admin.users.setPassword(username, 'new')
    expect(await writing).toMatchObject({ code: 'NARU_AUTHENTICATION' })
    for (const each of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
      const attempt = connect(SASL_PLAINTEXT, {
        sasl: { mechanism: each, username, password: 'old' },
      })
      await expect(attempt).rejects.toMatchObject({ code: 'NARU_AUTHENTICATION' })
    }
    await using after = await logIn('new')
    const { records } = await after.fetch({ topic: username, partition: 0, offset: 0n })
    expect(records.map(({ value }) => String(value)).slice(0, acknowledged.length)).toEqual(
      acknowledged,
    )
  },
)
