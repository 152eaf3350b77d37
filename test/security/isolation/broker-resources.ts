import * as grpc from '@grpc/grpc-js'
import { apis } from '@naru/protocol'
import { encodePlain } from '@naru/sasl'
import { grpcMethods } from '../../support/grpc-methods.ts'
import { fetch } from '../../support/requests.ts'
import { WireClient } from '../../support/wire-client.ts'
import {
  authorizationOf,
  type Cluster,
  group,
  holding,
  type Resource,
  stored,
  topic,
  type User,
  uniqueName,
} from './resource.ts'

export const streamingMethods = new Map(
  grpcMethods()
    .filter(({ requestStream, responseStream }) => requestStream || responseStream)
    .map((method) => [`/${method.parent?.fullName.slice(1)}/${method.name}`, method]),
)

export const reflectionPaths = ['v1', 'v1alpha'].map(
  (version) => `/grpc.reflection.${version}.ServerReflection/ServerReflectionInfo`,
)

/** An ApiVersions v0 request with its length. */
const apiVersionsFrame = Buffer.from('0000000a00120000000000010000', 'hex')
/** Reflection is not among the descriptors, so its request `list_services` is encoded here. */
const listServices = Buffer.from('3a012a', 'hex')
const streams = /naru.grpc.max.streams.*its share/

interface CallOptions {
  readonly clientId?: string
  readonly hasOwnConnection?: boolean
}

/** Holds a stream from its first response on. */
export function openCall(
  { broker }: Cluster,
  user: User,
  [path, request]: readonly [string, object],
  { clientId = 'isolation', hasOwnConnection = false }: CallOptions = {},
): ReturnType<Resource['open']> {
  const method = streamingMethods.get(path)
  const input = method?.resolvedRequestType
  const channel = new grpc.Client(broker.addresses.GRPC, grpc.credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': Number(hasOwnConnection),
  })
  const stream = channel.makeBidiStreamRequest(
    path,
    (message: object) =>
      input ? Buffer.from(input.encode(input.fromObject(message)).finish()) : (message as Buffer),
    (bytes) => bytes,
    grpc.Metadata.fromHttp2Headers({ ...authorizationOf(user), 'naru-client-id': clientId }),
  )
  const close = () => {
    stream.cancel()
    channel.close()
  }
  const ending = new Promise<string>((resolve) =>
    stream.on('status', ({ code, details }) => resolve(`${grpc.status[code]} ${details}`)),
  )
  stream.on('error', () => {}).write(request)
  if (method !== undefined && !method.requestStream) stream.end()
  return new Promise((resolve) => {
    stream.on('data', () => resolve(holding(ending, close)))
    void ending.then(resolve).then(close)
  })
}

function call(path: string, request: () => object, traits: Omit<Resource, 'open'>) {
  const open: Resource['open'] = (cluster, user) => openCall(cluster, user, [path, request()])
  return [path, { ...traits, open }] as const
}

/** A stream without a limit of its own. Each has another client id, and is thus another caller. */
function unrestrictedCall(path: string, request: object) {
  const open: Resource['open'] = (cluster, user) =>
    openCall(cluster, user, [path, request], { clientId: uniqueName() })
  return [path, { open, limit: /distinct callers.*its share/, needsNoAcl: true }] as const
}

async function logIn({ broker }: Cluster, user: User): Promise<WireClient | string> {
  const wire = new WireClient(broker.addresses.SASL_PLAINTEXT, { requestTimeoutMs: 600_000 })
  const [mechanism, authBytes] =
    'token' in user
      ? ['OAUTHBEARER', Buffer.from(`n,,\x01auth=Bearer ${user.token}\x01\x01`)]
      : ['PLAIN', encodePlain({ username: user.name, password: user.password })]
  await wire.request(apis.saslHandshake, 1, { mechanism })
  const response = await wire.request(apis.saslAuthenticate, 2, { authBytes })
  // The rejection of a token is a challenge.
  if (typeof response === 'object' && response.errorCode === 0 && response.authBytes.length === 0)
    return wire
  await wire[Symbol.asyncDispose]()
  return typeof response === 'string' ? response : `UNAUTHENTICATED ${response.errorMessage}`
}

export const brokerResources: Readonly<Record<string, Resource>> = {
  'fetch sessions': {
    limit: /^no session$/,
    needsNoAcl: true,
    isStored: true,
    async open(cluster, user) {
      const wire = await logIn(cluster, user)
      if (typeof wire === 'string') return wire
      await using _ = wire
      const request = fetch([{ topic }], { sessionEpoch: 0, maxWaitMs: 0 })
      const response = await wire.request(apis.fetch, 12, request)
      if (typeof response === 'string') return response
      return response.sessionId === 0 ? 'no session' : stored
    },
  },
  'Kafka connections': {
    limit: /^closed$/,
    needsNoAcl: true,
    async open(cluster, user) {
      const wire = await logIn(cluster, user)
      if (typeof wire === 'string') return wire
      return holding(wire.nextFrame(), () => wire[Symbol.asyncDispose]())
    },
  },
  'gRPC connections': {
    limit: /its share of the connections/,
    needsNoAcl: true,
    open: (cluster, user) =>
      openCall(cluster, user, ['/grpc.health.v1.Health/Watch', {}], { hasOwnConnection: true }),
  },
  ...Object.fromEntries([
    call('/naru.v1.ConsumerService/Tail', () => ({ topic }), { limit: streams }),
    call(
      '/naru.v1.ConsumerService/Consume',
      () => ({ start: { group: uniqueName(), topics: [topic] } }),
      { limit: streams },
    ),
    call(
      '/naru.v1.QueueService/Receive',
      () => ({ start: { group: uniqueName(), topics: [topic] } }),
      { limit: streams },
    ),
    // A record in the readers' topic would end their long polls.
    call('/naru.v1.ProducerService/ProduceStream', () => ({ topic: 'written', records: [{}] }), {
      limit: streams,
    }),
    call(
      '/naru.v1.ProducerService/Transact',
      () => ({ start: { transactionalId: uniqueName() } }),
      { limit: streams },
    ),
    call('/naru.v1.GroupService/WatchGroup', () => ({ group }), { limit: streams }),
    call('/naru.v1.MetadataService/WatchMetadata', () => ({ topics: [topic] }), {
      limit: /metadata watchers.*its share/,
    }),
    call('/naru.admin.v1.ClusterService/WatchEvents', () => ({ follow: true }), {
      limit: /event watchers.*its share/,
    }),
    call('/naru.v1.KafkaService/Connect', () => ({ data: apiVersionsFrame }), {
      limit: /The broker closed the connection/,
      needsNoAcl: true,
    }),
    unrestrictedCall('/grpc.health.v1.Health/Watch', {}),
    ...reflectionPaths.map((path) => unrestrictedCall(path, listServices)),
  ]),
}
