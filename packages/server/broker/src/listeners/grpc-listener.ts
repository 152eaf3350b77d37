import type { ByteTransport, ConnectionQuota } from '@naru/base'
import { createGrpcApi, type GrpcApiOptions, grpcListener } from '@naru/grpc-api'
import type { MetadataImage } from '@naru/metadata'
import type { Dispatcher, Listener } from '@naru/network'
import type {
  BrokerHealth,
  ClusterAdmin,
  EventWatcher,
  MetadataWatcher,
  PartitionAdmin,
  Partitions,
} from '@naru/services'
import { type ListenAddress, toRoutable } from '../config/addresses.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { BrokerContext } from '../context.ts'
import { appendLocal } from './append-local.ts'
import { createListener, type ListenerSpec } from './kafka-listeners.ts'
import { addressesOf } from './listen-addresses.ts'
import { loopbackTransport } from './loopback-transport.ts'

/** Starts the gRPC listener, if configured, and returns its bound address. */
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
  disposables: AsyncDisposableStack,
): Promise<ListenAddress | undefined> {
  const { config, clock, random, logger } = options
  if (config.grpc === undefined) return undefined
  const { listen, advertised } = config.grpc
  const { cluster: admin, watches, metadata, dispatcher } = services
  const { access } = options.policy
  const localMetadata = { nodeId: config.nodeId, image: metadata.image, admin, watches, access }
  const quota = options.connectionQuotas.addListener('grpc', 'client')
  // Kafka connections tunneled over gRPC use their own listener, which advertises the gRPC ports.
  const acceptKafka = await listenInProcess(options, dispatcher, {
    name: grpcListener,
    quota,
    disposables,
  })
  const cluster = await connectToCluster(options, { ...services, quota }, disposables)
  let { port } = listen
  for (const host of addressesOf(listen.host)) {
    const api = await createGrpcApi({
      address: { host, port },
      quota,
      maxIdleMs: config.connectionsMaxIdleMs,
      maxStreams: config.number('naru.grpc.max.streams'),
      keepaliveMs: config.number('naru.grpc.keepalive.ms'),
      admin,
      localMetadata,
      health: services.health,
      events: services.events,
      partitions: services.partitionAdmin,
      cluster,
      acceptKafka,
      pipeline: options.pipeline,
      clock,
      random,
      memory: options.memory,
      logger: logger.child('grpc'),
    })
    disposables.use(api)
    port = api.address.port
  }
  return {
    listen: { host: listen.host, port },
    advertised: { host: advertised.host, port: advertised.port === 0 ? port : advertised.port },
  }
}

/** Creates the gRPC API's Kafka client connection to the cluster, on the inter-broker listener. */
async function connectToCluster(
  options: BrokerContext,
  services: {
    /**
     * Connections to other brokers are opened on behalf of clients and count against their quota.
     */
    readonly quota: ConnectionQuota
    readonly listeners: readonly Endpoint[]
    readonly dispatcher: Dispatcher
    readonly partitions: Partitions
  },
  disposables: AsyncDisposableStack,
): Promise<GrpcApiOptions['cluster']> {
  const { config, clock } = options
  const transport: Pick<ByteTransport, 'connect'> = {
    connect: (address, timeoutMs) => options.transport.connect(address, timeoutMs, services.quota),
  }
  const name = config.interBrokerListener
  const accept = await listenInProcess(options, services.dispatcher, { name, disposables })
  const isNamed = ({ listener }: Endpoint) => listener === name
  const local = services.listeners.find(isNamed) as Endpoint
  const advertised = config.advertised.find(isNamed) as Endpoint
  const address = toRoutable(local)
  const localAddresses = [address, { host: advertised.host, port: advertised.port || local.port }]
  return {
    address,
    transport: loopbackTransport({ transport, clock, localAddresses, accept }),
    appendLocal: (caller) =>
      appendLocal(options, services.partitions, { ...caller, listener: name, isForwarded: true }),
  }
}

/** Starts a Kafka listener for in-process connections. No port is bound. */
async function listenInProcess(
  options: BrokerContext,
  dispatcher: Dispatcher,
  {
    name,
    quota,
    disposables,
  }: Pick<ListenerSpec, 'name' | 'quota'> & { readonly disposables: AsyncDisposableStack },
): Promise<Listener['accept']> {
  const address = { host: '', port: 0 }
  const transport = { listen: async () => ({ address, close: async () => {} }) }
  const listener = createListener(options, dispatcher, { name, address, quota, transport })
  await listener.start()
  disposables.defer(() => listener.stop())
  return (socket, principal) => listener.accept(socket, principal)
}
