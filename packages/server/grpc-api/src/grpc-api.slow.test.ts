import { execFile } from 'node:child_process'
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { loadSync, type Options } from '@grpc/proto-loader'
import type { EventWatcher } from '@naru/admin'
import {
  type Clock,
  type ConnectionQuota,
  type Logger,
  MemoryPool,
  silentLogger,
  unlimitedConnections,
} from '@naru/base'
import { NaruError } from '@naru/client'
import { TcpProxy, trustedTime } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { RequestPipeline } from '@naru/pipeline'
import { systemClock, systemRandom, tcpTransport } from '@naru/platform'
import { protoPath as healthProto } from 'grpc-health-check'
import { afterEach, describe, expect, it } from 'vitest'
import type { AdminPorts } from './admin/admin-services.ts'
import type { QuorumAdmin } from './admin/cluster-service.ts'
import type { PartitionExplainer } from './admin/partition-service.ts'
import type { LocalMetadata } from './calls/local-metadata.ts'
import { createGrpcApi } from './index.ts'

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))
const packages = '../../../../node_modules'
const options: Options = {
  includeDirs: [path('../../../../proto')],
  longs: String,
  enums: String,
  defaults: true,
}

type Unary = (
  request: object,
  callback: (error: grpc.ServiceError | null, response: object) => void,
) => grpc.ClientUnaryCall
type AnyClient = grpc.Client & Record<string, Unary>

const never = () => new Promise<never>(() => {})
const hangingAdmin: QuorumAdmin = {
  health: never,
  quorum: never,
  transferLeader: never,
  addVoter: never,
  removeVoter: never,
}

const noEvents: EventWatcher = { watch: async function* () {} }

const noPartitions: PartitionExplainer = {
  explain: async () => kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage('Unknown partition'),
  progress: () => [],
  dryRun: { elect: never, reassign: never },
}

const unreachableCluster = {
  address: { host: '127.0.0.1', port: 1 },
  transportFor: () => tcpTransport,
}

const resources: (grpc.Client | AsyncDisposable)[] = []
afterEach(async () => {
  for (const item of resources.splice(0).reverse()) {
    if (item instanceof grpc.Client) item.close()
    else await item[Symbol.asyncDispose]()
  }
})

async function serve(
  admin: Partial<QuorumAdmin>,
  overrides: {
    clock?: Clock
    logger?: Logger
    quota?: ConnectionQuota
    maxIdleMs?: number
    events?: EventWatcher
    partitions?: PartitionExplainer
    localMetadata?: LocalMetadata
    keepaliveMs?: number
    health?: AdminPorts['health']
    isolation?: { isDeflecting: boolean; whileDeflecting(listener: () => void): void }
  } = {},
) {
  const api = await createGrpcApi({
    pipeline: new RequestPipeline(),
    memory: new MemoryPool(256 << 20, systemClock),
    address: { host: '127.0.0.1', port: 0 },
    quota: unlimitedConnections,
    maxIdleMs: 600_000,
    maxStreams: 10,
    keepaliveMs: 20_000,
    clock: systemClock,
    clusterTime: trustedTime(systemClock),
    random: systemRandom,
    logger: silentLogger,
    admin: { ...hangingAdmin, ...admin },
    events: noEvents,
    partitions: noPartitions,
    cluster: unreachableCluster,
    acceptKafka: () => {},
    localMetadata: {} as LocalMetadata,
    health: {} as AdminPorts['health'],
    storage: {} as AdminPorts['storage'],
    localAdmin: {} as AdminPorts['localAdmin'],
    ...overrides,
  })
  resources.push(api)
  return api
}

function clientOf(
  port: number,
  file: string,
  service: string,
  channel: grpc.ChannelOptions = {},
): AnyClient {
  const definition = loadSync(file, options)[service] as grpc.ServiceDefinition
  const Client = grpc.makeGenericClientConstructor(definition, service)
  const client = new Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
    ...channel,
  })
  resources.push(client)
  return client as unknown as AnyClient
}

const clusterClient = (port: number, channel?: grpc.ChannelOptions) =>
  clientOf(port, 'naru/admin/v1/cluster.proto', 'naru.admin.v1.ClusterService', channel)

const retryPolicy = {
  maxAttempts: 5,
  initialBackoff: '0.001s',
  maxBackoff: '0.001s',
  backoffMultiplier: 1,
  retryableStatusCodes: ['UNAVAILABLE'],
}
const retrying = {
  'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{}], retryPolicy }] }),
}

interface Outcome {
  readonly response?: object
  readonly error?: grpc.ServiceError
  readonly headers: Record<string, unknown>
}

function call(client: AnyClient, method: string, request: object = {}): Promise<Outcome> {
  return new Promise((resolve) => {
    let headers: Record<string, unknown> = {}
    const started = client[method]!(request, (error, response) => {
      resolve(error === null ? { response, headers } : { error, headers: error.metadata.getMap() })
    })
    started.on('metadata', (metadata) => {
      headers = metadata.getMap()
    })
  })
}

describe('ClusterService', () => {
  it('returns the cluster health with and without a quorum leader', async () => {
    let leaderId = 0
    const { address } = await serve({
      health: async () => ({
        leaderId,
        aliveBrokerIds: [0, 2],
        fencedBrokerIds: [1],
        offlinePartitions: 3,
        underReplicatedPartitions: 4,
      }),
    })
    const client = clusterClient(address.port)
    const expected = {
      aliveBrokerIds: [0, 2],
      fencedBrokerIds: [1],
      offlinePartitions: 3,
      underReplicatedPartitions: 4,
    }
    expect((await call(client, 'GetHealth')).response).toEqual({ quorumLeaderId: 0, ...expected })
    leaderId = -1
    expect((await call(client, 'GetHealth')).response).toEqual(expected)
  })

  it('returns the quorum status', async () => {
    const replica = { directoryId: 'd', lastFetchMs: 1_700_000_000_123, lastCaughtUpMs: -1 }
    const { address } = await serve({
      quorum: async () => ({
        leaderId: 1,
        leaderEpoch: 7,
        highWatermark: 9_007_199_254_740_993n,
        voters: [{ nodeId: 1, logEndOffset: 9_007_199_254_740_995n, ...replica }],
        observers: [{ nodeId: 2, logEndOffset: 0n, ...replica }],
        impairedVoters: [],
        soleRoles: [],
        nodes: [],
      }),
    })
    const times = {
      lastFetchTime: { seconds: '1700000000', nanos: 123_000_000 },
      lastCaughtUpTime: null,
    }
    expect((await call(clusterClient(address.port), 'GetQuorum')).response).toEqual({
      leaderId: 1,
      leaderEpoch: 7,
      highWatermark: '9007199254740993',
      voters: [{ nodeId: 1, directoryId: 'd', logEndOffset: '9007199254740995', ...times }],
      observers: [{ nodeId: 2, directoryId: 'd', logEndOffset: '0', ...times }],
    })
  })

  it('forwards quorum changes to the admin', async () => {
    const requests: unknown[] = []
    const { address } = await serve({
      transferLeader: async (nodeId) => void requests.push(nodeId),
      addVoter: async (voter) => void requests.push(voter),
      removeVoter: async (voter) => void requests.push(voter),
    })
    const client = clusterClient(address.port)
    const voter = { nodeId: 2, directoryId: 'dir' }
    expect((await call(client, 'TransferQuorumLeader', { nodeId: 3 })).response).toEqual({})
    expect((await call(client, 'AddVoter', voter)).response).toEqual({})
    expect((await call(client, 'RemoveVoter', voter)).response).toEqual({})
    expect(requests).toEqual([3, voter, voter])
  })

  it.each([
    ['AddVoter', { nodeId: 1 }, 'directory_id is required'],
    ['RemoveVoter', { nodeId: -1, directoryId: 'd' }, 'node_id must be >= 0, got -1'],
    ['TransferQuorumLeader', { nodeId: -2 }, 'node_id must be >= 0, got -2'],
  ])('%s rejects %o without calling the admin', async (method, request, message) => {
    const { address } = await serve({})
    const { error } = await call(clusterClient(address.port), method, request)
    expect(error).toMatchObject({ code: grpc.status.INVALID_ARGUMENT, details: message })
  })

  it.each(['GetQuorum', 'TransferQuorumLeader', 'AddVoter', 'RemoveVoter'])(
    '%s returns a rejection as a status with details',
    async (method) => {
      const reject = async () => kafkaErrors.NOT_CONTROLLER.withMessage('Broker 2 is the leader')
      const { address } = await serve({
        quorum: reject,
        transferLeader: reject,
        addVoter: reject,
        removeVoter: reject,
      })
      const request = { nodeId: 1, directoryId: 'd' }
      const { error, headers } = await call(clusterClient(address.port), method, request)
      expect(error).toMatchObject({
        code: grpc.status.FAILED_PRECONDITION,
        details: 'Broker 2 is the leader',
      })
      const [details] = error!.metadata.get('grpc-status-details-bin') as Buffer[]
      expect(String(details)).toContain('NOT_CONTROLLER')
      expect(String(details)).toContain(headers['naru-request-id'])
    },
  )
})

describe('PartitionService', () => {
  const partitionClient = (port: number) =>
    clientOf(port, 'naru/admin/v1/partition.proto', 'naru.admin.v1.PartitionService')

  it('explains a partition', async () => {
    const image = {
      topicId: 't',
      partition: 3,
      leader: -1,
      leaderEpoch: 4,
      partitionEpoch: 5,
      minIsr: 2,
      replicas: [2],
      isr: [],
      elr: [2],
      lastKnownElr: [],
      directories: [],
      addingReplicas: [],
      removingReplicas: [],
      removedReplicas: [],
      isFlushed: true,
      isRecovering: false,
      electionCause: 'clean' as const,
    }
    const replica = {
      nodeId: 2,
      isAvailable: false,
      isAdding: true,
      isRemoving: false,
      reason: 'r',
      state: 'eligible' as const,
    }
    const change = { timestampMs: 1_700_000_000_123, cause: 'stopped' }
    const election = {
      leader: -1,
      previous: 0,
      leaderEpoch: 4,
      electionCause: 'clean' as const,
      ...change,
    }
    const isrChange = { left: [2], joined: [], ...change }
    const lastChanges = { election, isrChange }
    const sentences = ['The partition has no leader.']
    const explanation = {
      topic: 'orders',
      partition: image,
      replicas: [replica],
      lastChanges,
      sentences,
    }
    const explain = async (topicPartition: object) => {
      expect(topicPartition).toEqual({ topic: 'orders', partition: 3 })
      return explanation
    }
    const { address } = await serve({}, { partitions: { ...noPartitions, explain } })
    const time = { seconds: '1700000000', nanos: 123_000_000 }
    const request = { topic: 'orders', partition: 3 }
    const { response } = await call(partitionClient(address.port), 'ExplainPartition', request)
    expect(response).toEqual({
      topic: 'orders',
      partition: 3,
      leaderEpoch: 4,
      partitionEpoch: 5,
      minInsyncReplicas: 2,
      replicas: [{ ...replica, state: 'REPLICA_STATE_ELIGIBLE' }],
      lastElection: {
        previousLeaderId: 0,
        leaderEpoch: 4,
        time,
        cause: 'stopped',
        isUnclean: false,
      },
      lastIsrChange: { leftIds: [2], joinedIds: [], time, cause: 'stopped' },
      explanation: sentences,
    })
  })

  it('reports the progress of locally led partitions with exact 64-bit offsets', async () => {
    const offsets = { logEndOffset: 2n ** 60n + 1n, highWatermark: 2n ** 60n }
    const followers = [{ nodeId: 2, logEndOffset: 2n ** 60n }]
    const progress = { topic: 'orders', partition: 3, sizeBytes: 5, ...offsets, followers }
    const partitions = { ...noPartitions, progress: () => [progress] }
    const { address } = await serve({}, { partitions })
    const { response } = await call(partitionClient(address.port), 'GetProgress', {})
    const expected = {
      topic: 'orders',
      partition: 3,
      sizeBytes: '5',
      logEndOffset: '1152921504606846977',
      highWatermark: '1152921504606846976',
      followers: [{ nodeId: 2, logEndOffset: '1152921504606846976' }],
    }
    expect(response).toEqual({ partitions: [expected] })
  })

  it('rejects a missing topic name and an unknown partition', async () => {
    const { address } = await serve({})
    const client = partitionClient(address.port)
    const unnamed = await call(client, 'ExplainPartition', {})
    expect(unnamed.error?.code).toBe(grpc.status.INVALID_ARGUMENT)
    const unknown = await call(client, 'ExplainPartition', { topic: 'orders', partition: 1 })
    expect(unknown.error?.code).toBe(grpc.status.NOT_FOUND)
  })
})

it('validate_only reports the outcome of partition and broker changes without applying them', async () => {
  const topicPartition = { topic: 'orders', partition: 0 }
  const rejection = kafkaErrors.INVALID_REPLICA_ASSIGNMENT.withMessage('No broker 9')
  const dryRun: PartitionExplainer['dryRun'] = {
    elect: async () => [{ ...topicPartition, rejection }],
    reassign: async ([move]) => [
      { ...topicPartition, rejection: move?.replicas?.includes(9) ? rejection : undefined },
    ],
  }
  const topics = new Map([['orders', { name: 'orders', partitions: [{}] }]])
  const brokers = new Map([[3, { nodeId: 3 }]])
  const image = { topics, brokers, controllers: new Map() }
  const localMetadata = { image } as unknown as LocalMetadata
  const { address } = await serve({}, { localMetadata, partitions: { ...noPartitions, dryRun } })
  const clientFor = (name: string) =>
    clientOf(
      address.port,
      `naru/admin/v1/${name}.proto`,
      `naru.admin.v1.${name === 'broker' ? 'Broker' : 'Partition'}Service`,
    )
  const partitions = clientFor('partition')
  const move = (replicaIds: number[]) =>
    call(partitions, 'MovePartition', { ...topicPartition, replicaIds, validateOnly: true })
  expect((await move([1])).response).toEqual({ operation: null })
  expect((await move([9])).error).toMatchObject({ code: 3, details: 'No broker 9' })
  const elected = await call(partitions, 'ElectLeaders', { topic: 'orders', validateOnly: true })
  const outcome = {
    ...topicPartition,
    reason: 'INVALID_REPLICA_ASSIGNMENT',
    message: 'No broker 9',
  }
  expect(elected.response).toEqual({ outcomes: [outcome] })
  const unregister = { nodeId: 3, validateOnly: true }
  expect((await call(clientFor('broker'), 'UnregisterBroker', unregister)).response).toEqual({})
})

describe('a call', () => {
  it('that fails returns a request id and logs the cause', async () => {
    const logged: unknown[] = []
    const logger: Logger = { ...silentLogger, error: (...line) => void logged.push(line) }
    const boom = new Error('secret')
    const { address } = await serve({ health: () => Promise.reject(boom) }, { logger })
    const { error, headers } = await call(clusterClient(address.port), 'GetHealth')
    expect(error!.code).toBe(grpc.status.INTERNAL)
    expect(error!.message).not.toContain('secret')
    expect(logged).toEqual([
      [
        'call-failed',
        {
          method: '/naru.admin.v1.ClusterService/GetHealth',
          requestId: headers['naru-request-id'],
          err: boom,
        },
      ],
    ])
  })

  it('that fails is retried by a client with a gRPC retry policy', async () => {
    let calls = 0
    const health = async () => {
      if (++calls < 3) throw new NaruError('NARU_UNREACHABLE', 'gone')
      return {
        leaderId: 1,
        aliveBrokerIds: [],
        fencedBrokerIds: [],
        offlinePartitions: 0,
        underReplicatedPartitions: 0,
      }
    }
    const { address } = await serve({ health })
    const { response } = await call(clusterClient(address.port, retrying), 'GetHealth')
    expect(response).toMatchObject({ quorumLeaderId: 1 })
    expect(calls).toBe(3)
  })

  it('without a deadline gets the default timeout', async () => {
    const started = Promise.withResolvers<void>()
    let fire = () => {}
    const clock: Clock = {
      ...systemClock,
      setTimer: (delayMs, callback) => {
        if (delayMs !== 30_000) return systemClock.setTimer(delayMs, callback)
        fire = callback
        return { cancel() {} }
      },
    }
    const health = () => {
      started.resolve()
      return never()
    }
    const { address } = await serve({ health }, { clock })
    const outcome = call(clusterClient(address.port), 'GetHealth')
    await started.promise
    fire()
    const { error } = await outcome
    expect(error).toMatchObject({
      code: grpc.status.DEADLINE_EXCEEDED,
      details: 'The request timed out after 30000 ms',
    })
  })

  it.each([986, 987])(
    'keeps its trailers under 8 KiB with multi-byte text after %i characters',
    async (length) => {
      const message = `There is no ${'x'.repeat(length)}\u{1f600}${'\ud55c'.repeat(100_000)}`
      const metadata = { topic: message }
      const explain = async () =>
        kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION.withMessage(message).withDetails({ metadata })
      const { address } = await serve({}, { partitions: { ...noPartitions, explain } })
      const file = 'naru/admin/v1/partition.proto'
      const client = clientOf(address.port, file, 'naru.admin.v1.PartitionService')
      const { error } = await call(client, 'ExplainPartition', { topic: 't' })
      expect(error).toMatchObject({ code: grpc.status.NOT_FOUND })
      const [details] = error!.metadata.get('grpc-status-details-bin') as [Buffer]
      const trailerBytes = encodeURI(error!.details).length + details.toString('base64').length
      expect(trailerBytes).toBeLessThan(8_000)
    },
  )

  it('that was cancelled does not delay shutdown', async () => {
    const started = Promise.withResolvers<void>()
    const health = () => {
      started.resolve()
      return never()
    }
    const api = await serve({ health })
    const client = clusterClient(api.address.port)
    const ended = new Promise<grpc.ServiceError | null>((resolve) => {
      const running = client['GetHealth']!({}, resolve)
      void started.promise.then(() => running.cancel())
    })
    expect((await ended)?.code).toBe(grpc.status.CANCELLED)
    await api[Symbol.asyncDispose]()
  })

  it('ends when its client misses a keepalive', async () => {
    const started = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<void>()
    const events: EventWatcher = {
      watch: async function* (_, signal) {
        signal.addEventListener('abort', () => ended.resolve())
        started.resolve()
        yield* noEvents.watch(_, signal)
        await ended.promise
      },
    }
    const { address } = await serve({}, { events, keepaliveMs: 100 })
    await using proxy = await TcpProxy.start(address)
    const client = clusterClient(proxy.port)
    client['WatchEvents']!({}, () => {}).on('error', () => {})
    await started.promise
    proxy.upstream.block()
    proxy.downstream.block()
    await ended.promise
  })

  it('in flight completes before shutdown', async () => {
    const started = Promise.withResolvers<void>()
    const response = Promise.withResolvers<undefined>()
    const transferLeader = () => {
      started.resolve()
      return response.promise
    }
    const api = await serve({ transferLeader })
    const outcome = call(clusterClient(api.address.port), 'TransferQuorumLeader', { nodeId: 1 })
    await started.promise
    const end = api[Symbol.asyncDispose]()
    response.resolve(undefined)
    expect((await outcome).response).toEqual({})
    await end
  })
})

describe('the server', () => {
  it('says in a health check why the broker cannot work, and stays SERVING', async () => {
    const health = { obstacle: undefined as string | undefined, checkSafeToStop: never }
    const api = await serve({}, { health })
    const client = clientOf(api.address.port, healthProto, 'grpc.health.v1.Health')
    expect((await call(client, 'Check')).headers).not.toHaveProperty('naru-status')
    health.obstacle = 'The broker is fenced'
    expect(await call(client, 'Check')).toMatchObject({
      response: { status: 'SERVING' },
      headers: { 'naru-status': 'The broker is fenced' },
    })
  })

  it('reports its health and notifies watchers on shutdown', async () => {
    const api = await serve({})
    const client = clientOf(api.address.port, healthProto, 'grpc.health.v1.Health')
    for (const service of ['', 'naru.admin.v1.ClusterService', 'naru.admin.v1.PartitionService']) {
      expect((await call(client, 'Check', { service })).response).toEqual({ status: 'SERVING' })
    }
    expect((await call(client, 'Check', { service: 'other' })).error?.code).toBe(5)
    const watch = client.makeServerStreamRequest(
      '/grpc.health.v1.Health/Watch',
      () => Buffer.alloc(0),
      (bytes: Buffer) => bytes.at(-1),
      {},
    )
    const statuses: unknown[] = []
    watch.on('error', () => {})
    watch.on('data', (status) => statuses.push(status))
    await once(watch, 'data')
    const ended = new Promise((resolve) => watch.on('status', resolve))
    await api[Symbol.asyncDispose]()
    await ended
    const [serving, notServing] = [1, 2]
    expect(statuses).toEqual([serving, notServing])
  })

  it.each(['v1', 'v1alpha'])('serves reflection %s', async (version) => {
    const api = await serve({})
    const file = path(
      `${packages}/@grpc/reflection/build/proto/grpc/reflection/${version}/reflection.proto`,
    )
    const client = clientOf(
      api.address.port,
      file,
      `grpc.reflection.${version}.ServerReflection`,
    ) as unknown as Record<string, () => grpc.ClientDuplexStream<object, object>>
    const stream = client['ServerReflectionInfo']!()
    const send = async (request: object): Promise<Record<string, Record<string, unknown>>> => {
      stream.write(request)
      const [response] = await once(stream, 'data')
      return response
    }
    expect((await send({ listServices: '*' }))['listServicesResponse']).toEqual({
      service: expect.arrayContaining([
        { name: 'naru.admin.v1.ClusterService' },
        { name: 'naru.v1.ProducerService' },
        { name: 'grpc.health.v1.Health' },
      ]),
    })
    const { fileDescriptorResponse } = await send({
      fileContainingSymbol: 'naru.admin.v1.ClusterService',
    })
    const files = (fileDescriptorResponse!['fileDescriptorProto'] as Buffer[]).map(String)
    // The file declares its imports, and the response includes them.
    expect(files.filter((item) => item.includes('admin/v1/cluster.proto'))).toHaveLength(1)
    expect(files.find((item) => item.includes('admin/v1/cluster.proto'))).toContain(
      'google/protobuf/timestamp.proto',
    )
    expect(files.some((item) => item.includes('TimestampProto'))).toBe(true)
    // Without the error detail types, grpcurl would print details as raw bytes.
    const symbol = { fileContainingSymbol: 'google.rpc.ErrorInfo' }
    expect(await send(symbol)).toHaveProperty('fileDescriptorResponse.fileDescriptorProto[0]')
    const ended = once(stream, 'status')
    stream.end()
    await ended
  })

  it('closes connections above the limit', async () => {
    const permits = [() => {}]
    const api = await serve({}, { quota: { ...unlimitedConnections, admit: () => permits.pop() } })
    const first = net.connect(api.address.port, '127.0.0.1')
    await once(first, 'connect')
    const second = net.connect(api.address.port, '127.0.0.1').resume()
    second.on('error', () => {})
    await once(second, 'close')
    expect(first.destroyed).toBe(false)
    first.destroy()
  })

  it('closes a connection that has no calls', async () => {
    const api = await serve({}, { maxIdleMs: 20 })
    const session = http2.connect(`http://127.0.0.1:${api.address.port}`)
    await once(session, 'close')
  })

  it('survives bytes that are not HTTP/2', async () => {
    const api = await serve({ transferLeader: async () => undefined })
    const socket = net.connect(api.address.port, '127.0.0.1').resume()
    socket.on('error', () => {})
    socket.end('GET / HTTP/1.1\r\n\r\n')
    await once(socket, 'close')
    const { response } = await call(clusterClient(api.address.port), 'TransferQuorumLeader')
    expect(response).toEqual({})
  })

  it('an isolated broker closes its connections, and new ones', async () => {
    const listeners: (() => void)[] = []
    const isolation = { isDeflecting: false, whileDeflecting: listeners.push.bind(listeners) }
    const { address } = await serve({}, { isolation })
    const connect = () => net.connect(address.port, '127.0.0.1').resume()
    const established = connect()
    await once(established, 'data')
    isolation.isDeflecting = true
    for (const listener of listeners) listener()
    await Promise.all([once(established, 'close'), once(connect(), 'close')])
  })

  it('reports the cause of a bind failure', async () => {
    const { address } = await serve({})
    const conflicting = createGrpcApi({
      pipeline: new RequestPipeline(),
      memory: new MemoryPool(256 << 20, systemClock),
      address,
      quota: unlimitedConnections,
      maxIdleMs: 600_000,
      maxStreams: 10,
      keepaliveMs: 20_000,
      clock: systemClock,
      clusterTime: trustedTime(systemClock),
      random: systemRandom,
      logger: silentLogger,
      admin: hangingAdmin,
      events: noEvents,
      partitions: noPartitions,
      cluster: unreachableCluster,
      acceptKafka: () => {},
      localMetadata: {} as LocalMetadata,
      health: {} as AdminPorts['health'],
      storage: {} as AdminPorts['storage'],
      localAdmin: {} as AdminPorts['localAdmin'],
    })
    await expect(conflicting).rejects.toMatchObject({ name: 'TransportError', code: 'EADDRINUSE' })
  })

  it.each([
    ['on the first connection', false],
    ['before it listens, if preloaded', true],
  ])('loads gRPC %s', async (_, isPreloaded) => {
    const script = `
      const { createRequire } = await import('node:module')
      const { createGrpcApi } = await import(${JSON.stringify(path('index.ts'))})
      const { once } = await import('node:events')
      const net = await import('node:net')
      const loaded = () =>
        Object.keys(createRequire(import.meta.url).cache).some((path) => path.includes('@grpc/'))
      const api = await createGrpcApi({
        address: { host: '127.0.0.1', port: 0 }, admin: {},
        quota: { admit: () => () => {} }, maxIdleMs: 600000,
        cluster: { address: { host: '127.0.0.1', port: 1 } }, clock: { setImmediate: setImmediate },
        localMetadata: {}, memory: { capacityBytes: 1 << 20 }, isPreloaded: ${isPreloaded},
      })
      const before = loaded()
      const socket = net.connect(api.address.port, '127.0.0.1')
      await once(socket, 'data') // HTTP/2 SETTINGS frame
      console.log(before, loaded())
      process.exit()`
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--input-type=module',
      '-e',
      script,
    ])
    expect(stdout.trim()).toBe(`${isPreloaded} true`)
  })
})
