import type { BrokerConfigs } from '@naru/admin'
import { createGrpcApi, grpcListener, grpcListenerFor } from '@naru/grpc-api'
import type { Dispatcher, RequestGate } from '@naru/network'
import type { ListenAddress } from '../config/addresses.ts'
import type { BoundAddresses } from '../config/bound-addresses.ts'
import type { Endpoint } from '../config/endpoints.ts'
import type { GrpcAddresses, NamedGrpcPort } from '../config/grpc-addresses.ts'
import { grpcListenerName, namedGrpcPort } from '../config/listener-security.ts'
import type { BrokerContext } from '../context.ts'
import type { Services } from '../services.ts'
import { connectToCluster, listenInProcess } from './cluster-connection.ts'
import { addressesOf } from './listen-addresses.ts'

/** Clients discover gRPC through DescribeConfigs, so each gets the port on its own network. */
export function seenFrom(listener: string | undefined, bound: BoundAddresses): BoundAddresses {
  const port = bound.grpc?.named?.find(
    (port) => listener === port.listener || listener === grpcListenerFor(port.listener),
  )
  return port === undefined ? bound : { ...bound, grpc: port }
}

/** Starts the gRPC listener, if configured, and returns its bound addresses. */
export async function startGrpcListener(
  options: BrokerContext,
  services: Services & {
    readonly brokerConfigs: BrokerConfigs
    readonly gate: RequestGate
    readonly listeners: readonly Endpoint[]
    readonly dispatcher: Dispatcher
  },
  disposables: AsyncDisposableStack,
): Promise<GrpcAddresses | undefined> {
  const { config, clock, random, logger } = options
  if (config.grpc === undefined) return undefined
  const { named = [] } = config.grpc
  const { cluster: admin, watches, metadata, dispatcher } = services
  const { access } = options.policy
  const localMetadata = {
    nodeId: config.nodeId,
    image: metadata.image,
    isCurrent: () => metadata.isCurrent(),
    admin,
    watches,
    access,
  }
  const quota = options.connectionQuotas.addListener('grpc', 'client')
  const cluster = await connectToCluster(options, { ...services, quota }, disposables)
  // Each port counts its own streams, so they divide the limit.
  const maxStreams = Math.ceil(config.get('naru.grpc.max.streams') / (1 + named.length))

  const main = await bind(grpcListener, grpcListenerName, config.grpc)
  const bound: NamedGrpcPort[] = []
  for (const port of named) {
    const addresses = await bind(grpcListenerFor(port.listener), namedGrpcPort(port.listener), port)
    bound.push({ ...port, ...addresses })
  }
  return { ...main, named: bound }

  async function bind(name: string, portName: string, { listen, advertised }: ListenAddress) {
    const { tls, authenticator } = options.security.of(portName)
    // Kafka connections tunneled over gRPC use their own listener, which advertises the gRPC ports.
    const acceptKafka = await listenInProcess(options, dispatcher, { name, quota, disposables })
    let { port } = listen
    for (const host of await addressesOf(listen.host, options.transport)) {
      const api = await createGrpcApi({
        address: { host, port },
        // Otherwise the clients of a failed peer would trigger the load, and delay the failover.
        isPreloaded: config.internal !== undefined,
        quota,
        isolation: services.isolation,
        maxIdleMs: config.connectionsMaxIdleMs,
        maxStreams,
        listener: name,
        sharePercent: config.get('naru.principal.share.percent'),
        keepaliveMs: config.get('naru.grpc.keepalive.ms'),
        admin,
        localMetadata,
        health: services.health,
        events: services.events,
        partitions: services.partitionAdmin,
        storage: services.storageAdmin,
        localAdmin: {
          ...services,
          restorer: services.tiering.restorer,
          replaceStore: services.tiering.replaceStore,
          clock,
          random,
          localMetadata,
        },
        cluster,
        acceptKafka,
        pipeline: options.pipeline,
        tls: tls?.acceptor,
        authenticator,
        clock,
        clusterTime: options.clusterTime,
        machineClock: options.clusterTime.own,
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
}
