/** The endpoints in a broker's registration. */
import { formatAddress } from '@naru/client/internal'
import type { BrokerImage } from '@naru/metadata'
import { grpcListener } from './grpc-listener.ts'

/** Returns an empty string if the broker has no gRPC listener. */
export function grpcAddressOf(broker: BrokerImage | undefined): string {
  const endpoint = broker?.endpoints.find(({ listener }) => listener === grpcListener)
  return endpoint === undefined ? '' : formatAddress(endpoint)
}

/** The Kafka protocol listeners. All other listeners have a dot in their name. */
export function kafkaListenersOf({ endpoints }: BrokerImage): { name: string; address: string }[] {
  return endpoints
    .filter(({ listener }) => !listener.includes('.'))
    .map(({ listener, ...address }) => ({ name: listener, address: formatAddress(address) }))
}
