import type { BrokerImage, MetadataImage, TopicImage } from '@naru/metadata'

export interface BrokerAddress {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Fenced brokers are omitted from most responses. */
  readonly isFenced: boolean
}

/** The addresses of the brokers for clients of one listener. */
export function brokerAddresses(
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
  const unfenced = brokerAddresses(image, listener)
  if (unfenced.length > 0) return unfenced
  return brokerAddresses(image, listener, { withFenced: true }).filter(
    ({ nodeId }) => nodeId === localId,
  )
}

/**
 * Omits the brokers in controlled shutdown that lead no partition of `topics`, unless no others
 * remain. Kafka, too, stops listing a broker before its connections close. If kafkajs finds a
 * broker listed that has just disconnected, it can give that id to another broker, and then omits
 * the records for the latter from its requests.
 */
export function withoutDepartingBrokers(
  brokers: readonly BrokerAddress[],
  image: MetadataImage,
  topics: () => Iterable<TopicImage>,
): readonly BrokerAddress[] {
  const ids = brokers.map(({ nodeId }) => nodeId)
  const departing = new Set(ids.filter((id) => image.brokers.get(id)?.isShuttingDown))
  if (departing.size === 0 || departing.size === brokers.length) return brokers
  for (const { partitions } of topics())
    for (const { leader } of partitions) departing.delete(leader)
  return brokers.filter(({ nodeId }) => !departing.has(nodeId))
}

/**
 * The controller id to advertise. Falls back to any listed broker if the controller is unknown,
 * fenced or dedicated: every broker forwards requests to it, and kafkajs fails on an unlisted id.
 */
export function advertisedControllerId(
  brokers: readonly BrokerAddress[],
  controllerId: number,
): number {
  const isListed = brokers.some(({ nodeId }) => nodeId === controllerId)
  return isListed ? controllerId : (brokers[0]?.nodeId ?? -1)
}

function addressOf(broker: BrokerImage, listener: string): BrokerAddress | undefined {
  const endpoint = broker.endpoints.find((candidate) => candidate.listener === listener)
  if (endpoint === undefined) return undefined
  const { nodeId, rack, isFenced } = broker
  return { nodeId, host: endpoint.host, port: endpoint.port, rack, isFenced }
}
