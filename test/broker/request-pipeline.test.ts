// Two brokers in this process, with an interceptor that records and denies requests.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { status } from '@grpc/grpc-js'
import { silentLogger } from '@naru/base'
import { type Broker, resolveConfig } from '@naru/broker'
import { startBroker } from '@naru/broker/node'
import { type Client, connect } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import {
  type InterceptedRequest,
  type Interceptor,
  onTopic,
  type PrincipalBuilder,
} from '@naru/pipeline'
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest'
import { GrpcStub, type ServiceName } from '../support/grpc-stub.ts'
import { reservePorts } from '../support/reserved-ports.ts'

const directory = mkdtempSync(join(tmpdir(), 'naru-pipeline-'))
const resources = new AsyncDisposableStack()
const denial = kafkaErrors.TOPIC_AUTHORIZATION_FAILED.withMessage('denied')
const permissionDenied = { code: status.PERMISSION_DENIED, reason: denial.name }
const records = [{ value: Buffer.from('a') }]
let brokers: Broker[] = []
let client: Client
let seen: (InterceptedRequest & { nodeId: number; status?: string })[] = []
let isDenied = (_: InterceptedRequest) => false

/** The first word of the user agent names the user. */
const principalBuilder: PrincipalBuilder = ({ header }) =>
  `User:${header?.('user-agent')?.match(/\w+/) ?? 'kafka'}`

const recordOn =
  (nodeId: number): Interceptor =>
  (request, exchange) => {
    const entry = { ...request, nodeId }
    seen.push(entry)
    exchange.onComplete((completion) => Object.assign(entry, completion))
    exchange.throttle(5)
    return isDenied(request) ? denial : undefined
  }

beforeAll(async () => {
  const ports = await reservePorts(2)
  const start = (port: number, nodeId: number) => {
    const settings = {
      'node.id': `${nodeId}`,
      'log.dirs': join(directory, `${nodeId}`, 'logs'),
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'naru.grpc.listeners': '127.0.0.1:0',
      'naru.http.listeners': '127.0.0.1:0',
      'naru.internal.listeners': `127.0.0.1:${port}`,
      'controller.quorum.voters': `0@127.0.0.1:${ports[0]}`,
      'offsets.topic.num.partitions': '1',
      'offsets.topic.replication.factor': '1',
    }
    return startBroker({
      config: resolveConfig(
        Object.entries(settings).map(([name, value]) => ({ name, value, where: 'test' })),
      ),
      logger: silentLogger,
      onFatal: (error) => expect.unreachable(String(error)),
      interceptors: [recordOn(nodeId)],
      principalBuilder,
    })
  }
  brokers = (await Promise.all(ports.map(start))).map((broker) => resources.use(broker))
  client = resources.use(await connect(`127.0.0.1:${brokers[0]?.listeners[0]?.port}`))
  await client.admin.createTopic('t', { partitions: 2, replicas: 1 })
  // Loads both logs, so that local writes take the fast path.
  for (const partition of [0, 1]) await produce('setup', { partition })
})

beforeEach(() => {
  seen = []
  isDenied = () => false
})

afterAll(async () => {
  await resources.disposeAsync()
  rmSync(directory, { recursive: true })
})

const grpcAddress = (nodeId = 0) => `127.0.0.1:${brokers[nodeId]?.grpc?.port}`
const stub = (user: string, service: ServiceName, nodeId = 0) =>
  resources.use(new GrpcStub(grpcAddress(nodeId), service, user))
const produce = (user: string, request: object, nodeId = 0) =>
  stub(user, 'ProducerService', nodeId).call('Produce', { topic: 't', records, ...request })
const requestsTo = (api: string) => seen.filter((request) => request.api === api)

it('local and remote writes keep the identity of each concurrent caller', async () => {
  await Promise.all(
    ['alice', 'bob'].flatMap((user) => [0, 1].map((partition) => produce(user, { partition }))),
  )
  const writes = requestsTo('Produce')
  expect(writes.map(({ context, nodeId }) => `${context.principal} ${nodeId}`).sort()).toEqual([
    'User:alice 0',
    'User:alice 1',
    'User:bob 0',
    'User:bob 1',
  ])
  for (const write of writes) {
    expect(write.actions()).toEqual([onTopic('WRITE', 't')])
    expect(write.context).toMatchObject({
      isForwarded: true,
      clientAddress: '127.0.0.1',
      clientId: expect.stringMatching(/^(alice|bob) /),
    })
  }
  const direct = seen.filter(({ context, api }) => !context.isForwarded && api !== 'ApiVersions')
  expect(direct).toMatchObject(Array(4).fill({ protocol: 'grpc', status: 'completed' }))
})

it.each([0, 1])('the leader of partition %i can deny a forwarded write', async (partition) => {
  isDenied = ({ api }) => api === 'Produce'
  await expect(produce('alice', { partition })).rejects.toMatchObject(permissionDenied)
})

it('an API without tagged fields keeps the identity', async () => {
  const offsets = [{ topic: 't', partition: 0, offset: 1 }]
  await stub('alice', 'ConsumerService').call('CommitOffsets', { group: 'g', offsets })
  await stub('bob', 'GroupService', 1).call('DeleteGroupOffsets', {
    group: 'g',
    partitions: offsets,
  })
  expect(requestsTo('OffsetDelete')[0]?.context.principal).toBe('User:bob')
})

it('local metadata reads, server streams and single stream messages can be denied', async () => {
  isDenied = ({ actions }) => actions().some(({ resourceName }) => resourceName === 'secret')
  const metadata = stub('alice', 'MetadataService')
  await expect(metadata.call('GetTopic', { name: 'secret' })).rejects.toMatchObject(
    permissionDenied,
  )
  expect(await metadata.serverStream('WatchMetadata', { topics: ['secret'] }).ended).toMatchObject(
    permissionDenied,
  )
  const stream = stub('alice', 'ProducerService').bidiStream('ProduceStream')
  stream.send({ topic: 't', records })
  await stream.waitFor('records')
  stream.send({ topic: 'secret', records })
  expect(await stream.ended).toMatchObject(permissionDenied)
  expect(requestsTo('/naru.v1.ProducerService/ProduceStream').map((entry) => entry.status)).toEqual(
    ['failed', 'completed', 'denied'],
  )
})

it('a throwing interceptor fails only its call', async () => {
  isDenied = () => expect.unreachable()
  await expect(produce('alice', {})).rejects.toMatchObject({ reason: 'UNKNOWN_SERVER_ERROR' })
})

it('tunneled Kafka requests have the principal of their gRPC call', async () => {
  await using _tunneled = await connect(grpcAddress(), { protocol: 'grpc' })
  expect(requestsTo('Metadata').map(({ context }) => context)).toContainEqual(
    expect.objectContaining({ principal: 'User:grpc', listener: 'naru.grpc', isForwarded: false }),
  )
})

it('HTTP requests are identified, throttled and denied', async () => {
  isDenied = ({ actions }) => actions().length > 0
  const headers = { 'user-agent': 'alice', 'naru-client-id': 'probe' }
  const get = (path: string) =>
    fetch(`http://127.0.0.1:${brokers[0]?.http?.port}${path}`, { headers })
  expect((await get('/healthz/cluster')).status).toBe(403)
  expect((await get('/healthz/live')).headers.get('naru-throttle-time-ms')).toBe('5')
  expect(requestsTo('/healthz/live')).toMatchObject([
    { status: 'completed', context: { principal: 'User:alice', clientId: 'probe' } },
  ])
})

it('an idempotency key belongs to its principal and its payload', async () => {
  const request = { idempotencyKey: 'k', partition: 0 }
  const reused = {
    code: status.INVALID_ARGUMENT,
    details: expect.stringContaining('different payload'),
  }
  const first = await produce('alice', request)
  expect(await produce('bob', request)).not.toEqual(first)
  const changed = { ...request, records: [{ value: Buffer.from('b') }] }
  await expect(produce('alice', changed, 1)).rejects.toMatchObject(reused)
  await expect(produce('alice', { ...request, partition: 1 })).rejects.toMatchObject(reused)
  expect(await produce('alice', request, 1)).toEqual(first)
})
