import type { ByteSocket, ByteTransport, ConnectionQuota } from '@naru/base'
import { createGrpcApi, type GrpcApiOptions, grpcListener } from '@naru/grpc-api'
import type { MetadataImage } from '@naru/metadata'
import type { Dispatcher } from '@naru/network'
import type {
  BrokerHealth,
  ClusterAdmin,
  EventWatcher,
  MetadataWatcher,
  PartitionAdmin,
  Partitions,
} from '@naru/services'
import type { BrokerContext } from '../broker.ts'
import { type ListenAddress, reachable } from '../config/addresses.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { createListener, type ListenerPlace } from './kafka-listeners.ts'
import { addressesOf } from './listen-addresses.ts'
import { selfTransport } from './self-transport.ts'
import { writeHere } from './write-here.ts'

/** Opens the listener for gRPC clients, if it is configured. It ends with `started`. Returns its address with the bound port. */
export async function startGrpcListener(
  options: BrokerContext,
  services: {
    readonly cluster: ClusterAdmin
    readonly events: EventWatcher
    readonly partitionAdmin: PartitionAdmin
    readonly metadata: { readonly image: MetadataImage }
    readonly watches: MetadataWatcher
    readonly health: BrokerHealth
    readonly listeners: readonly Endpoint[]
    readonly dispatcher: Dispatcher
    readonly partitions: Partitions
  },
  started: AsyncDisposableStack,
): Promise<ListenAddress | undefined> {
  const { config, clock, random, logger } = options
  if (config.grpc === undefined) return undefined
  const { listen, advertised } = config.grpc
  const { cluster: admin, watches, metadata, dispatcher } = services
  const known = { nodeId: config.nodeId, image: metadata.image, admin, watches }
  const quota = options.connectionQuotas.addListener('grpc', 'client')
  // Kafka clients that come over gRPC have a listener of their own: brokers tell them their gRPC ports.
  const acceptKafka = await listenWithin(options, dispatcher, {
    name: grpcListener,
    quota,
    started,
  })
  const cluster = await reachCluster(options, { ...services, quota }, started)
  let { port } = listen
  for (const host of addressesOf(listen.host)) {
    const api = await createGrpcApi({
      address: { host, port },
      quota,
      maxIdleMs: config.connectionsMaxIdleMs,
      streamsMax: config.number('naru.grpc.max.streams'),
      keepaliveMs: config.number('naru.grpc.keepalive.ms'),
      ...{ admin, known, health: services.health },
      events: services.events,
      partitions: services.partitionAdmin,
      ...{ cluster, acceptKafka },
      clock,
      random,
      memory: options.memory,
      logger: logger.child('grpc'),
    })
    started.use(api)
    port = api.address.port
  }
  return {
    listen: { host: listen.host, port },
    advertised: { host: advertised.host, port: advertised.port === 0 ? port : advertised.port },
  }
}

/** The cluster as a client of this broker sees it: on the listener on which brokers ask each other. */
async function reachCluster(
  options: BrokerContext,
  services: {
    /** Connections to other brokers are opened on behalf of clients, and count as theirs. */
    readonly quota: ConnectionQuota
    readonly listeners: readonly Endpoint[]
    readonly dispatcher: Dispatcher
    readonly partitions: Partitions
  },
  started: AsyncDisposableStack,
): Promise<GrpcApiOptions['cluster']> {
  const { config, clock } = options
  const transport: Pick<ByteTransport, 'connect'> = {
    connect: (address, timeoutMs) => options.transport.connect(address, timeoutMs, services.quota),
  }
  const name = config.interBrokerListener
  const accept = await listenWithin(options, services.dispatcher, { name, started })
  const isNamed = ({ listener }: Endpoint) => listener === name
  const own = services.listeners.find(isNamed) as Endpoint
  const told = config.advertised.find(isNamed) as Endpoint
  const address = reachable(own)
  const itself = [address, { host: told.host, port: told.port || own.port }]
  return {
    address,
    transport: selfTransport({ transport, clock, itself, accept }),
    writeHere: writeHere(services.partitions, options.memory),
  }
}

/** A listener for connections that come on no port. */
async function listenWithin(
  options: BrokerContext,
  dispatcher: Dispatcher,
  {
    name,
    quota,
    started,
  }: Pick<ListenerPlace, 'name' | 'quota'> & { readonly started: AsyncDisposableStack },
): Promise<(socket: ByteSocket) => void> {
  const address = { host: '', port: 0 }
  const accepting = Promise.withResolvers<(socket: ByteSocket) => void>()
  const transport: Pick<ByteTransport, 'listen'> = {
    listen: async (_, accept) => {
      accepting.resolve(accept)
      return { address, close: async () => {} }
    },
  }
  const listener = createListener(options, dispatcher, { name, address, quota, transport })
  await listener.start()
  started.defer(() => listener.stop())
  return accepting.promise
}
