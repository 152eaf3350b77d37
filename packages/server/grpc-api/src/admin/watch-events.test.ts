import * as grpc from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import type { EventsPage, EventsRequest, EventWatcher } from '@naru/admin'
import { type Clock, MemoryPool, silentLogger, unlimitedConnections } from '@naru/base'
import { trustedTime } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { RequestPipeline } from '@naru/pipeline'
import { systemClock, systemRandom, tcpTransport } from '@naru/platform'
import { protoDirectory } from '@naru/proto'
import { afterEach, expect, it } from 'vitest'
import type { LocalMetadata } from '../calls/local-metadata.ts'
import { createGrpcApi, type GrpcApi } from '../index.ts'
import type { AdminPorts } from './admin-services.ts'
import type { ClusterServices } from './cluster-service.ts'
import type { PartitionExplainer } from './partition-service.ts'

type Item = EventsPage['items'][number]
type ClusterEvent = (Item & { kind: 'events' })['events'][number]
type Stream = grpc.ClientReadableStream<Record<string, unknown>>

const service = 'naru.admin.v1.ClusterService'
const definition = loadSync('naru/admin/v1/cluster.proto', {
  includeDirs: [protoDirectory],
  longs: String,
  enums: String,
  oneofs: true,
  arrays: true,
})[service] as grpc.ServiceDefinition

const cleanups: (() => unknown)[] = []
afterEach(async () => {
  for (const close of cleanups.splice(0).reverse()) await close()
})

async function serve(events: EventWatcher, clock: Clock = systemClock): Promise<GrpcApi> {
  const api = await createGrpcApi({
    pipeline: new RequestPipeline(),
    memory: new MemoryPool(256 << 20, systemClock),
    address: { host: '127.0.0.1', port: 0 },
    quota: unlimitedConnections,
    maxIdleMs: 600_000,
    maxStreams: 10,
    clusterTime: trustedTime(clock),
    keepaliveMs: 20_000,
    clock,
    random: systemRandom,
    logger: silentLogger,
    admin: {} as ClusterServices['admin'],
    partitions: {} as PartitionExplainer,
    cluster: { address: { host: '127.0.0.1', port: 1 }, transportFor: () => tcpTransport },
    acceptKafka: () => {},
    localMetadata: {} as LocalMetadata,
    health: {} as AdminPorts['health'],
    localAdmin: {} as AdminPorts['localAdmin'],
    storage: {} as AdminPorts['storage'],
    events,
  })
  cleanups.push(() => api[Symbol.asyncDispose]())
  return api
}

function watch({ address }: GrpcApi, request: object = {}, options: grpc.ChannelOptions = {}) {
  const Client = grpc.makeGenericClientConstructor(definition, service)
  const client = new Client(`127.0.0.1:${address.port}`, grpc.credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    ...options,
  })
  cleanups.push(() => client.close())
  return (client['WatchEvents'] as (request: object) => Stream).call(client, request)
}

/** Collects all messages and the final status. */
async function read(stream: Stream) {
  const messages: Record<string, unknown>[] = []
  stream.on('data', (message) => messages.push(message))
  stream.on('error', () => {})
  const status = await new Promise<grpc.StatusObject>((resolve) => stream.on('status', resolve))
  return { messages, status }
}

function watcherOf(
  ...pages: Awaited<ReturnType<ReturnType<EventWatcher['watch']>['next']>>['value'][]
) {
  const requests: EventsRequest[] = []
  const events: EventWatcher = {
    async *watch(request) {
      requests.push(request)
      yield* pages
    },
  }
  return { requests, events }
}

const change = { timestampMs: 1_700_000_000_123, cause: 'session timeout' }
const topicPartition = { topic: 'orders', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 3 }
const topic = { topic: 'orders', topicId: topicPartition.topicId }

const cases: readonly [ClusterEvent, object][] = [
  [
    { type: 'leaderElected', ...topicPartition, leader: 2, previous: 0, leaderEpoch: 7, ...change },
    { partition: topicPartition, leaderId: 2, previousLeaderId: 0, leaderEpoch: 7 },
  ],
  [
    {
      type: 'leaderElected',
      ...topicPartition,
      leader: -1,
      previous: -1,
      leaderEpoch: 8,
      ...change,
    },
    { partition: topicPartition, leaderEpoch: 8 },
  ],
  [
    { type: 'isrShrunk', ...topicPartition, isr: [], nodes: [1, 2], ...change },
    { partition: topicPartition, isrIds: [], leftIds: [1, 2] },
  ],
  [
    { type: 'isrExpanded', ...topicPartition, isr: [1, 2], nodes: [2], ...change },
    { partition: topicPartition, isrIds: [1, 2], joinedIds: [2] },
  ],
  [
    {
      type: 'uncleanElection',
      ...topicPartition,
      leader: 1,
      isManual: true,
      electionCause: 'operator',
      ...change,
    },
    { partition: topicPartition, leaderId: 1, isManual: true, electionCause: 'operator' },
  ],
  [
    { type: 'reassignmentStarted', ...topicPartition, replicas: [1, 4], ...change },
    { partition: topicPartition, replicaIds: [1, 4] },
  ],
  [
    { type: 'reassignmentEnded', ...topicPartition, replicas: [4], ...change },
    { partition: topicPartition, replicaIds: [4] },
  ],
  [
    { type: 'brokerRegistered', nodeId: 1, brokerEpoch: 2n ** 60n, ...change },
    { nodeId: 1, brokerEpoch: String(2n ** 60n) },
  ],
  [{ type: 'brokerFenced', nodeId: 1, ...change }, { nodeId: 1 }],
  [{ type: 'brokerUnfenced', nodeId: 1, ...change }, { nodeId: 1 }],
  [{ type: 'brokerShuttingDown', nodeId: 1, ...change }, { nodeId: 1 }],
  [{ type: 'brokerUnregistered', nodeId: 1, ...change }, { nodeId: 1 }],
  [
    { type: 'directoriesFailed', nodeId: 1, directories: ['d'], ...change },
    { nodeId: 1, directoryIds: ['d'] },
  ],
  [{ type: 'topicCreated', ...topic, ...change }, topic],
  [{ type: 'topicDeleted', ...topic, ...change }, topic],
  [
    { type: 'featureChanged', name: 'naru.version', level: 2, previous: 1, ...change },
    { name: 'naru.version', level: 2, previousLevel: 1 },
  ],
  [
    { type: 'quorumLeaderElected', nodeId: 2, leaderEpoch: 7, ...change },
    { nodeId: 2, leaderEpoch: 7 },
  ],
]

it('streams every event type with its index, time and cause', async () => {
  const events = cases.map(([event]) => event)
  const items: Item[] = [{ kind: 'events', index: 9n, isLast: true, events }]
  const { messages, status } = await read(
    watch(await serve(watcherOf({ items, nextIndex: 10n }).events)),
  )
  expect(status.code).toBe(grpc.status.OK)
  const time = { seconds: '1700000000', nanos: 123_000_000 }
  expect(messages).toMatchObject([
    {
      nextIndex: '10',
      events: cases.map(([{ type }, details]) => {
        return { index: '9', time, cause: 'session timeout', event: type, [type]: details }
      }),
    },
  ])
  const [, leaderless] = (messages[0]?.['events'] ?? []) as { leaderElected: object }[]
  expect(Object.keys(leaderless?.leaderElected ?? {})).not.toContain('leaderId')
})

it('reports a requested fencing under its display name', async () => {
  const event: ClusterEvent = { type: 'brokerFenced', nodeId: 1, ...change, cause: 'asked for it' }
  const items: Item[] = [{ kind: 'events', index: 5n, isLast: true, events: [event] }]
  const { messages } = await read(watch(await serve(watcherOf({ items, nextIndex: 6n }).events)))
  expect(messages[0]?.['events']).toMatchObject([{ cause: 'fencing requested' }])
})

it('reports gaps with their reason and first index, and omits unknown timestamps', async () => {
  const event: ClusterEvent = { type: 'brokerFenced', nodeId: 1, timestampMs: -1, cause: '' }
  const items: Item[] = [
    { kind: 'gap', fromIndex: 1n, index: 4n, reason: 'retention' },
    { kind: 'events', index: 5n, isLast: true, events: [event] },
    { kind: 'gap', fromIndex: 6n, index: 8n, reason: 'observer' },
  ]
  const page = { items, nextIndex: 9n }
  const { messages } = await read(watch(await serve(watcherOf(page).events)))
  const received = messages[0]?.['events'] as object[]
  expect(received).toMatchObject([
    { index: '4', eventsMissing: { fromIndex: '1', reason: 'REASON_RETENTION' } },
    { index: '5', brokerFenced: { nodeId: 1 } },
    { index: '8', eventsMissing: { fromIndex: '6', reason: 'REASON_OBSERVER' } },
  ])
  expect(received[1]).not.toHaveProperty('time')
})

it('forwards the request options to the watcher', async () => {
  const { requests, events } = watcherOf()
  const api = await serve(events)
  await read(watch(api))
  await read(
    watch(api, {
      fromIndex: '9007199254740993',
      maxAge: { seconds: 600, nanos: 5e6 },
      follow: true,
    }),
  )
  expect(requests).toEqual([
    { fromIndex: 0n, maxAgeMs: Number.POSITIVE_INFINITY, follow: false },
    { fromIndex: 9_007_199_254_740_993n, maxAgeMs: 600_005, follow: true },
  ])
})

it('ends a rejected watch with a status that has error details', async () => {
  const rejection = kafkaErrors.NOT_CONTROLLER.withMessage('Retry on one of 1, 2, 3')
  const { status } = await read(watch(await serve(watcherOf(rejection).events)))
  expect(status).toMatchObject({
    code: grpc.status.FAILED_PRECONDITION,
    details: 'Retry on one of 1, 2, 3',
  })
  expect(String(status.metadata.get('grpc-status-details-bin')[0])).toContain('NOT_CONTROLLER')
})

/** An endless watcher that counts its pages and reports when it is closed. */
function endlessWatcher(itemsOf: () => Item[]) {
  const state = { requests: 0, closed: Promise.withResolvers<void>() }
  const events: EventWatcher = {
    async *watch(_, signal) {
      try {
        while (!signal.aborted) {
          state.requests++
          yield { items: itemsOf(), nextIndex: BigInt(state.requests) }
          // Yield to the event loop, as a disk read would.
          await new Promise((resolve) => setImmediate(resolve))
        }
      } finally {
        state.closed.resolve()
      }
    },
  }
  return { state, events }
}

const largePage = (): Item[] => {
  const cause = 'x'.repeat(200)
  const event: ClusterEvent = { type: 'brokerFenced', nodeId: 1, timestampMs: 1, cause }
  return [{ kind: 'events', index: 1n, isLast: true, events: Array(256).fill(event) }]
}

it('stops reading for a stalled client and ends its stream after a timeout', async () => {
  const { state, events } = endlessWatcher(largePage)
  const timeout = Promise.withResolvers<() => void>()
  const clock: Clock = {
    ...systemClock,
    setTimer: (delayMs, callback) => {
      if (delayMs !== 30_000) return systemClock.setTimer(delayMs, callback)
      // Only the last timer fires: the earlier ones are cancelled when the stream drains.
      return systemClock.setTimer(300, () => timeout.resolve(callback))
    },
  }
  const stream = watch(await serve(events, clock), { follow: true })
  stream.on('error', () => {})
  // The client library would buffer the whole stream if it were never read.
  await new Promise((resolve) => stream.once('data', resolve))
  stream.pause()
  const fireTimeout = await timeout.promise
  const { requests } = state
  expect(requests).toBeLessThan(50)
  fireTimeout()
  await state.closed.promise
  expect(state.requests).toBe(requests)
  const { messages, status } = await read(stream.resume() as Stream)
  expect(status).toMatchObject({ code: grpc.status.RESOURCE_EXHAUSTED })
  expect(status.details).toContain('read no messages for 30 s')
  expect(messages.length).toBe(requests - 1)
})

it('closes the watcher when the client cancels', async () => {
  const { state, events } = endlessWatcher(() => [])
  const stream = watch(await serve(events), { follow: true })
  stream.on('error', () => {})
  await new Promise((resolve) => stream.once('data', resolve))
  stream.cancel()
  await state.closed.promise
})

it('ends with UNAVAILABLE on server shutdown', async () => {
  const waiting: EventWatcher = {
    async *watch(_, signal) {
      yield { items: [], nextIndex: 7n }
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
  }
  const api = await serve(waiting)
  const stream = watch(api, { follow: true })
  const outcome = read(stream)
  await new Promise((resolve) => stream.once('data', resolve))
  await api[Symbol.asyncDispose]()
  expect((await outcome).status).toMatchObject({
    code: grpc.status.UNAVAILABLE,
    details: 'The broker is shutting down; retry on another broker',
  })
})
