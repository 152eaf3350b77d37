/** The endpoints in a broker's registration. */
import { formatAddress } from '@naru/client/internal'
import type { BrokerImage } from '@naru/metadata'

/** Returns an empty string if the broker lacks `grpcListener`, the one that the caller uses. */
export function grpcAddressOf(broker: BrokerImage | undefined, grpcListener: string): string {
  const endpoint = broker?.endpoints.find(({ listener }) => listener === grpcListener)
  return endpoint === undefined ? '' : formatAddress(endpoint)
}

/** The Kafka protocol listeners. All other listeners have a dot in their name. */
export function kafkaListenersOf({ endpoints }: BrokerImage): { name: string; address: string }[] {
  return endpoints
    .filter(({ listener }) => !listener.includes('.'))
    .map(({ listener, ...address }) => ({ name: listener, address: formatAddress(address) }))
}
