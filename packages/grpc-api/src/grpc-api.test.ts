import { execFile } from 'node:child_process'
import { once } from 'node:events'
import http2 from 'node:http2'
import net from 'node:net'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { loadSync, type Options } from '@grpc/proto-loader'
import {
  type Clock,
  type ConnectionQuota,
  type Logger,
  MemoryPool,
  silentLogger,
  unlimitedConnections,
} from '@naru/base'
import { NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { systemClock, systemRandom, tcpTransport } from '@naru/platform'
import type { EventWatcher } from '@naru/services'
import { protoPath as healthProto } from 'grpc-health-check'
import { afterEach, describe, expect, it } from 'vitest'
import { TcpProxy } from '../../../test/support/tcp-proxy.ts'
import type { AdminPorts } from './admin/admin-services.ts'
import type { QuorumAdmin } from './admin/cluster-service.ts'
import type { PartitionExplainer } from './admin/partition-service.ts'
import type { KnownCluster } from './calls/known-cluster.ts'
import { createGrpcApi } from './index.ts'

const path = (relative: string) => fileURLToPath(new URL(relative, import.meta.url))
const packages = '../../../node_modules'
const options: Options = {
  includeDirs: [path('../../../proto')],
  longs: String,
  enums: String,
  defaults: true,
}

type Unary = (
  request: object,
  callback: (error: grpc.ServiceError | null, answer: object) => void,
) => grpc.ClientUnaryCall
type AnyClient = grpc.Client & Record<string, Unary>

const never = () => new Promise<never>(() => {})
const idle: QuorumAdmin = {
  health: never,
  quorum: never,
  transferLeader: never,
  addVoter: never,
  removeVoter: never,
}

/** Nothing happens. */
const quiet: EventWatcher = { watch: async function* () {} }

const unknowing: PartitionExplainer = {
  explain: () => ({ error: kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, message: 'There is none' }),
  progress: () => [],
  foresight: { elect: never, reassign: never },
}

const nobody = { address: { host: '127.0.0.1', port: 1 }, transport: tcpTransport }

const open: (grpc.Client | AsyncDisposable)[] = []
afterEach(async () => {
  for (const each of open.splice(0).reverse()) {
    if (each instanceof grpc.Client) each.close()
    else await each[Symbol.asyncDispose]()
  }
})

async function serve(
  admin: Partial<QuorumAdmin>,
  other: {
    clock?: Clock
    logger?: Logger
    quota?: ConnectionQuota
    maxIdleMs?: number
    events?: EventWatcher
    partitions?: PartitionExplainer
    known?: KnownCluster
    keepaliveMs?: number
  } = {},
) {
  const api = await createGrpcApi({
    memory: new MemoryPool(256 << 20, systemClock),
    address: { host: '127.0.0.1', port: 0 },
    quota: unlimitedConnections,
    maxIdleMs: 600_000,
    streamsMax: 10,
    keepaliveMs: 20_000,
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    admin: { ...idle, ...admin },
    events: quiet,
    partitions: unknowing,
    cluster: nobody,
    acceptKafka: () => {},
    known: {} as KnownCluster,
    health: {} as AdminPorts['health'],
    ...other,
  })
  open.push(api)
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
  open.push(client)
  return client as unknown as AnyClient
}

const clusterClient = (port: number, channel?: grpc.ChannelOptions) =>
  clientOf(port, 'naru/admin/v1/cluster.proto', 'naru.admin.v1.ClusterService', channel)

const retryPolicy = {
  ...{ maxAttempts: 5, initialBackoff: '0.001s', maxBackoff: '0.001s', backoffMultiplier: 1 },
  retryableStatusCodes: ['UNAVAILABLE'],
}
const retrying = {
  'grpc.service_config': JSON.stringify({ methodConfig: [{ name: [{}], retryPolicy }] }),
}

interface Outcome {
  readonly answer?: object
  readonly error?: grpc.ServiceError
  readonly headers: Record<string, unknown>
}

function call(client: AnyClient, method: string, request: object = {}): Promise<Outcome> {
  return new Promise((resolve) => {
    let headers: Record<string, unknown> = {}
    const started = client[method]!(request, (error, answer) => {
      resolve(error === null ? { answer, headers } : { error, headers: error.metadata.getMap() })
    })
    started.on('metadata', (metadata) => {
      headers = metadata.getMap()
    })
  })
}

describe('ClusterService', () => {
  it('gives the health, with and without a leader', async () => {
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
    const known = {
      aliveBrokerIds: [0, 2],
      fencedBrokerIds: [1],
      offlinePartitions: 3,
      underReplicatedPartitions: 4,
    }
    expect((await call(client, 'GetHealth')).answer).toEqual({ quorumLeaderId: 0, ...known })
    leaderId = -1
    expect((await call(client, 'GetHealth')).answer).toEqual(known)
  })

  it('gives the quorum', async () => {
    const replica = { directoryId: 'd', lastFetchMs: 1_700_000_000_123, lastCaughtUpMs: -1 }
    const { address } = await serve({
      quorum: async () => ({
        leaderId: 1,
        leaderEpoch: 7,
        highWatermark: 9_007_199_254_740_993n,
        voters: [{ nodeId: 1, logEndOffset: 9_007_199_254_740_995n, ...replica }],
        observers: [{ nodeId: 2, logEndOffset: 0n, ...replica }],
        nodes: [],
      }),
    })
    const times = {
      lastFetchTime: { seconds: '1700000000', nanos: 123_000_000 },
      lastCaughtUpTime: null,
    }
    expect((await call(clusterClient(address.port), 'GetQuorum')).answer).toEqual({
      leaderId: 1,
      leaderEpoch: 7,
      highWatermark: '9007199254740993',
      voters: [{ nodeId: 1, directoryId: 'd', logEndOffset: '9007199254740995', ...times }],
      observers: [{ nodeId: 2, directoryId: 'd', logEndOffset: '0', ...times }],
    })
  })

  it('passes on what is asked for', async () => {
    const asked: unknown[] = []
    const { address } = await serve({
      transferLeader: async (nodeId) => void asked.push(nodeId),
      addVoter: async (voter) => void asked.push(voter),
      removeVoter: async (voter) => void asked.push(voter),
    })
    const client = clusterClient(address.port)
    const voter = { nodeId: 2, directoryId: 'dir' }
    expect((await call(client, 'TransferQuorumLeader', { nodeId: 3 })).answer).toEqual({})
    expect((await call(client, 'AddVoter', voter)).answer).toEqual({})
    expect((await call(client, 'RemoveVoter', voter)).answer).toEqual({})
    expect(asked).toEqual([3, voter, voter])
  })

  it.each([
    ['AddVoter', { nodeId: 1 }, 'The directory id is missing'],
    ['RemoveVoter', { nodeId: -1, directoryId: 'd' }, 'A node id is 0 or more'],
    ['TransferQuorumLeader', { nodeId: -2 }, 'A node id is 0 or more'],
  ])('%s refuses %o without asking', async (method, request, message) => {
    const { address } = await serve({})
    const { error } = await call(clusterClient(address.port), method, request)
    expect(error).toMatchObject({ code: grpc.status.INVALID_ARGUMENT, details: message })
  })

  it.each(['GetQuorum', 'TransferQuorumLeader', 'AddVoter', 'RemoveVoter'])(
    '%s gives a refusal as a status with details',
    async (method) => {
      const refuse = async () => ({ error: kafkaErrors.NOT_CONTROLLER, message: 'Broker 2 leads' })
      const { address } = await serve({
        quorum: refuse,
        transferLeader: refuse,
        addVoter: refuse,
        removeVoter: refuse,
      })
      const request = { nodeId: 1, directoryId: 'd' }
      const { error, headers } = await call(clusterClient(address.port), method, request)
      expect(error).toMatchObject({
        code: grpc.status.FAILED_PRECONDITION,
        details: 'Broker 2 leads',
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
      ...{ topicId: 't', partition: 3, leader: -1, leaderEpoch: 4, partitionEpoch: 5, minIsr: 2 },
      ...{ replicas: [2], isr: [], elr: [2], lastKnownElr: [], directories: [] },
      ...{ addingReplicas: [], removingReplicas: [], removedReplicas: [] },
      ...{ isFlushed: true, isRecovering: false },
    }
    const replica = {
      ...{ nodeId: 2, isAvailable: false, isAdded: true, isRemoved: false, reason: 'r' },
      state: 'eligible' as const,
    }
    const at = { timestampMs: 1_700_000_000_123, cause: 'stopped' }
    const election = { leader: -1, previous: 0, leaderEpoch: 4, isUnclean: false, ...at }
    const isrChange = { left: [2], joined: [], ...at }
    const past = { election, isrChange }
    const sentences = ['Nobody leads.']
    const explained = { topic: 'orders', partition: image, replicas: [replica], past, sentences }
    const explain = (named: object) => {
      expect(named).toEqual({ topic: 'orders', partition: 3 })
      return explained
    }
    const { address } = await serve({}, { partitions: { ...unknowing, explain } })
    const time = { seconds: '1700000000', nanos: 123_000_000 }
    const request = { topic: 'orders', partition: 3 }
    const { answer } = await call(partitionClient(address.port), 'ExplainPartition', request)
    expect(answer).toEqual({
      ...{ topic: 'orders', partition: 3, leaderEpoch: 4, partitionEpoch: 5 },
      minInsyncReplicas: 2,
      replicas: [{ ...replica, state: 'REPLICA_STATE_ELIGIBLE' }],
      lastElection: {
        ...{ previousLeaderId: 0, leaderEpoch: 4, time, cause: 'stopped', isUnclean: false },
      },
      lastIsrChange: { leftIds: [2], joinedIds: [], time, cause: 'stopped' },
      sentences,
    })
  })

  it('tells how far those that lead here have come, in whole 64-bit numbers', async () => {
    const far = { logEndOffset: 2n ** 60n + 1n, highWatermark: 2n ** 60n }
    const followers = [{ nodeId: 2, logEndOffset: 2n ** 60n }]
    const progress = { topic: 'orders', partition: 3, sizeBytes: 5, ...far, followers }
    const partitions = { ...unknowing, progress: () => [progress] }
    const { address } = await serve({}, { partitions })
    const { answer } = await call(partitionClient(address.port), 'GetProgress', {})
    const told = {
      ...{ topic: 'orders', partition: 3, sizeBytes: '5' },
      ...{ logEndOffset: '1152921504606846977', highWatermark: '1152921504606846976' },
      followers: [{ nodeId: 2, logEndOffset: '1152921504606846976' }],
    }
    expect(answer).toEqual({ partitions: [told] })
  })

  it('refuses what is not named, and what is not there', async () => {
    const { address } = await serve({})
    const client = partitionClient(address.port)
    const unnamed = await call(client, 'ExplainPartition', {})
    expect(unnamed.error?.code).toBe(grpc.status.INVALID_ARGUMENT)
    const unknown = await call(client, 'ExplainPartition', { topic: 'orders', partition: 1 })
    expect(unknown.error?.code).toBe(grpc.status.NOT_FOUND)
  })
})

it('says what would become of partitions and brokers, and asks nobody to do it', async () => {
  const named = { topic: 'orders', partition: 0 }
  const refusal = { error: kafkaErrors.INVALID_REPLICA_ASSIGNMENT, message: 'No broker 9' }
  const foresight: PartitionExplainer['foresight'] = {
    elect: async () => [{ ...named, refusal }],
    reassign: async ([move]) => [
      { ...named, refusal: move?.replicas?.includes(9) ? refusal : undefined },
    ],
  }
  const topics = new Map([['orders', { name: 'orders', partitions: [{}] }]])
  const brokers = new Map([[3, { nodeId: 3 }]])
  const known = { image: { topics, brokers } } as unknown as KnownCluster
  const { address } = await serve({}, { known, partitions: { ...unknowing, foresight } })
  const clientFor = (name: string) =>
    clientOf(
      address.port,
      `naru/admin/v1/${name}.proto`,
      `naru.admin.v1.${name === 'broker' ? 'Broker' : 'Partition'}Service`,
    )
  const partitions = clientFor('partition')
  const move = (replicaIds: number[]) =>
    call(partitions, 'MovePartition', { ...named, replicaIds, validateOnly: true })
  expect((await move([1])).answer).toEqual({ operation: null })
  expect((await move([9])).error).toMatchObject({ code: 3, details: 'No broker 9' })
  const elected = await call(partitions, 'ElectLeaders', { topic: 'orders', validateOnly: true })
  const outcome = { ...named, reason: 'INVALID_REPLICA_ASSIGNMENT', message: 'No broker 9' }
  expect(elected.answer).toEqual({ outcomes: [outcome] })
  const gone = { nodeId: 3, validateOnly: true }
  expect((await call(clientFor('broker'), 'UnregisterBroker', gone)).answer).toEqual({})
})

describe('a call', () => {
  it('that fails tells the client an id, and the log the reason', async () => {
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

  it('that fails is repeated by gRPC itself where the client wants that', async () => {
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
    const { answer } = await call(clusterClient(address.port, retrying), 'GetHealth')
    expect(answer).toMatchObject({ quorumLeaderId: 1 })
    expect(calls).toBe(3)
  })

  it('without a deadline is given one', async () => {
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
      details: 'Not done in 30000 ms',
    })
  })

  it.each([986, 987])('is answered whatever was named, in 8 KiB: %i and more', async (length) => {
    const message = `There is no ${'x'.repeat(length)}\u{1f600}${'\ud55c'.repeat(100_000)}`
    const metadata = { topic: message }
    const explain = () => ({ error: kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, message, metadata })
    const { address } = await serve({}, { partitions: { ...unknowing, explain } })
    const file = 'naru/admin/v1/partition.proto'
    const client = clientOf(address.port, file, 'naru.admin.v1.PartitionService')
    const { error } = await call(client, 'ExplainPartition', { topic: 't' })
    expect(error).toMatchObject({ code: grpc.status.NOT_FOUND })
    const [details] = error!.metadata.get('grpc-status-details-bin') as [Buffer]
    const trailerBytes = encodeURI(error!.details).length + details.toString('base64').length
    expect(trailerBytes).toBeLessThan(8_000)
  })

  it('that nobody waits for does not hold up the end', async () => {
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

  it('ends when its client is heard no more', async () => {
    const begun = Promise.withResolvers<void>()
    const ended = Promise.withResolvers<void>()
    const events: EventWatcher = {
      watch: async function* (_, signal) {
        signal.addEventListener('abort', () => ended.resolve())
        begun.resolve()
        yield* quiet.watch(_, signal)
        await ended.promise
      },
    }
    const { address } = await serve({}, { events, keepaliveMs: 100 })
    await using proxy = await TcpProxy.start(address)
    const client = clusterClient(proxy.port)
    client['WatchEvents']!({}, () => {}).on('error', () => {})
    await begun.promise
    proxy.there.cut()
    proxy.back.cut()
    await ended.promise
  })

  it('in work is answered before the end', async () => {
    const started = Promise.withResolvers<void>()
    const answer = Promise.withResolvers<undefined>()
    const transferLeader = () => {
      started.resolve()
      return answer.promise
    }
    const api = await serve({ transferLeader })
    const outcome = call(clusterClient(api.address.port), 'TransferQuorumLeader', { nodeId: 1 })
    await started.promise
    const end = api[Symbol.asyncDispose]()
    answer.resolve(undefined)
    expect((await outcome).answer).toEqual({})
    await end
  })
})

describe('the server', () => {
  it('tells its health, and watchers of its end', async () => {
    const api = await serve({})
    const client = clientOf(api.address.port, healthProto, 'grpc.health.v1.Health')
    for (const service of ['', 'naru.admin.v1.ClusterService', 'naru.admin.v1.PartitionService']) {
      expect((await call(client, 'Check', { service })).answer).toEqual({ status: 'SERVING' })
    }
    expect((await call(client, 'Check', { service: 'other' })).error?.code).toBe(5)
    const watch = client.makeServerStreamRequest(
      '/grpc.health.v1.Health/Watch',
      () => Buffer.alloc(0),
      (bytes: Buffer) => bytes.at(-1),
      {},
    )
    const seen: unknown[] = []
    watch.on('error', () => {})
    watch.on('data', (status) => seen.push(status))
    await once(watch, 'data')
    const over = new Promise((resolve) => watch.on('status', resolve))
    await api[Symbol.asyncDispose]()
    await over
    const [serving, notServing] = [1, 2]
    expect(seen).toEqual([serving, notServing])
  })

  it.each(['v1', 'v1alpha'])('reflects its services by %s', async (version) => {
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
    const ask = async (request: object): Promise<Record<string, Record<string, unknown>>> => {
      stream.write(request)
      const [answer] = await once(stream, 'data')
      return answer
    }
    expect((await ask({ listServices: '*' }))['listServicesResponse']).toEqual({
      service: expect.arrayContaining([
        { name: 'naru.admin.v1.ClusterService' },
        { name: 'naru.v1.ProducerService' },
        { name: 'grpc.health.v1.Health' },
      ]),
    })
    const { fileDescriptorResponse } = await ask({
      fileContainingSymbol: 'naru.admin.v1.ClusterService',
    })
    const files = (fileDescriptorResponse!['fileDescriptorProto'] as Buffer[]).map(String)
    // What the file imports comes with it, and is named in it.
    expect(files.filter((each) => each.includes('naru.admin.v1'))).toHaveLength(1)
    expect(files.find((each) => each.includes('naru.admin.v1'))).toContain(
      'google/protobuf/timestamp.proto',
    )
    expect(files.some((each) => each.includes('TimestampProto'))).toBe(true)
    // Of the details of errors, which grpcurl would show as bytes otherwise.
    const symbol = { fileContainingSymbol: 'google.rpc.ErrorInfo' }
    expect(await ask(symbol)).toHaveProperty('fileDescriptorResponse.fileDescriptorProto[0]')
    const over = once(stream, 'status')
    stream.end()
    await over
  })

  it('closes connections above the limit', async () => {
    const permits = [() => {}]
    const api = await serve({}, { quota: { admit: () => permits.pop() } })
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
    const { answer } = await call(clusterClient(api.address.port), 'TransferQuorumLeader')
    expect(answer).toEqual({})
  })

  it('says why it cannot listen', async () => {
    const { address } = await serve({})
    const taken = createGrpcApi({
      memory: new MemoryPool(256 << 20, systemClock),
      address,
      quota: unlimitedConnections,
      maxIdleMs: 600_000,
      streamsMax: 10,
      keepaliveMs: 20_000,
      clock: systemClock,
      random: systemRandom,
      logger: silentLogger,
      admin: idle,
      events: quiet,
      partitions: unknowing,
      cluster: nobody,
      acceptKafka: () => {},
      known: {} as KnownCluster,
      health: {} as AdminPorts['health'],
    })
    await expect(taken).rejects.toMatchObject({ name: 'TransportError', code: 'EADDRINUSE' })
  })

  it('loads gRPC when the first client comes', async () => {
    const script = `
      const { createRequire } = await import('node:module')
      const { createGrpcApi } = await import(${JSON.stringify(path('index.ts'))})
      const { once } = await import('node:events')
      const net = await import('node:net')
      const loaded = () =>
        Object.keys(createRequire(import.meta.url).cache).some((each) => each.includes('@grpc/'))
      const api = await createGrpcApi({
        address: { host: '127.0.0.1', port: 0 }, admin: {},
        quota: { admit: () => () => {} }, maxIdleMs: 600000,
        cluster: { address: { host: '127.0.0.1', port: 1 } }, clock: { afterTurn: setImmediate },
        known: {},
      })
      const before = loaded()
      const socket = net.connect(api.address.port, '127.0.0.1')
      await once(socket, 'data') // the settings of HTTP/2
      console.log(before, loaded())
      process.exit()`
    const { stdout } = await promisify(execFile)(process.execPath, [
      '--input-type=module',
      '-e',
      script,
    ])
    expect(stdout.trim()).toBe('false true')
  })
})
