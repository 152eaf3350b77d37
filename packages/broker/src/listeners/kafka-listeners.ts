import type { Address, ByteTransport, ConnectionQuota } from '@naru/base'
import { type Dispatcher, Listener } from '@naru/network'
import type { BrokerContext } from '../broker.ts'
import type { Endpoint } from '../config/endpoints.ts'
import { addressesOf } from './listen-addresses.ts'

export interface ListenerPlace {
  readonly name: string
  readonly address: Address
  readonly quota?: ConnectionQuota | undefined
  readonly transport?: Pick<ByteTransport, 'listen'>
}

/** Opens the listeners for Kafka clients. They end with `started`. Returns their addresses with the bound ports. */
export async function startKafkaListeners(
  options: BrokerContext,
  dispatcher: Dispatcher,
  started: AsyncDisposableStack,
): Promise<Endpoint[]> {
  const { config } = options
  const endpoints: Endpoint[] = []
  for (const { listener: name, host, port } of config.listeners) {
    const quota = options.connectionQuotas.addListener(name, 'client')
    for (const address of addressesOf(host)) {
      const known = endpoints.find((endpoint) => endpoint.listener === name)
      const place = { name, quota, address: { host: address, port: known?.port ?? port } }
      const listener = createListener(options, dispatcher, place)
      const bound = await listener.start()
      started.defer(() => listener.stop())
      if (known === undefined) endpoints.push({ listener: name, host, port: bound.port })
    }
  }
  return endpoints
}

/** `transport`: by default the broker's. */
export function createListener(
  { config, clock, logger, ...options }: BrokerContext,
  dispatcher: Dispatcher,
  { name, address, quota, transport = options.transport }: ListenerPlace,
): Listener {
  return new Listener({
    ...{ name, address, transport, clock, dispatcher },
    memory: options.memory,
    quota,
    logger: logger.child('network'),
    limits: {
      idleMs: config.connectionsMaxIdleMs,
      requestBytesMax: config.number('socket.request.max.bytes'),
      inWorkBytesMax: config.number('naru.connection.max.inflight.bytes'),
    },
  })
}
