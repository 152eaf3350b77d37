import type { BrokerImage, MetadataImage } from '@naru/metadata'

export interface BrokerAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Registered, but kept out of service. Most answers leave it out. */
  readonly isFenced: boolean
}

/** The addresses of the brokers for clients of one listener. */
export function addressesOf(
  image: MetadataImage,
  listener: string,
  { withFenced = false } = {},
): BrokerAddress[] {
  const addresses: BrokerAddress[] = []
  for (const broker of image.brokers.values()) {
    const address = addressOf(broker, listener)
    if (address !== undefined && (withFenced || !address.isFenced)) addresses.push(address)
  }
  return addresses
}

/**
 * The broker list of a response: the unfenced brokers or, if there are none, the responding one.
 * librdkafka drops every broker that a response omits, and may never recover from an empty list.
 */
export function listedBrokers(
  image: MetadataImage,
  listener: string,
  localId: number,
): BrokerAddress[] {
  const unfenced = addressesOf(image, listener)
  if (unfenced.length > 0) return unfenced
  return addressesOf(image, listener, { withFenced: true }).filter(
    ({ nodeId }) => nodeId === localId,
  )
}

/**
 * The broker to which clients send requests for the controller: the controller, or another one if that is unknown or fenced. All brokers
 * forward such requests. It has to be listed, since kafkajs fails for an unlisted one.
 */
export function controllerAmong(brokers: readonly BrokerAddress[], controllerId: number): number {
  const isListed = brokers.some(({ nodeId }) => nodeId === controllerId)
  return isListed ? controllerId : (brokers[0]?.nodeId ?? -1)
}

function addressOf(broker: BrokerImage, listener: string): BrokerAddress | undefined {
  const endpoint = broker.endpoints.find((candidate) => candidate.listener === listener)
  if (endpoint === undefined) return undefined
  const { nodeId, rack, isFenced } = broker
  return { nodeId, host: endpoint.host, port: endpoint.port, rack, isFenced }
}
