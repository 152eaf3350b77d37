/** Discovers the brokers' gRPC addresses through DescribeConfigs. */
import type { Address } from '@naru/base'
import { resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { NaruError } from '../errors.ts'

const key = 'naru.grpc.advertised.listeners'

/** Yields addresses in node id order, skipping unreachable brokers. */
export async function* grpcAddresses(cluster: Cluster): AsyncGenerator<Address> {
  // Retry, since the bootstrap broker may have just failed.
  const { brokers } = await cluster.retry(() => cluster.metadata([]))
  const ids = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  for (const nodeId of ids) {
    const address = await addressOf(cluster, nodeId)
    if (address !== undefined) yield address
  }
}

export function noGrpcError(): NaruError {
  const text = 'this operation requires gRPC, but no reachable broker has a gRPC listener'
  return new NaruError('NARU_UNSUPPORTED', text, { reason: 'NO_GRPC' })
}

/** Returns undefined if the broker is unreachable or has no gRPC listener. */
async function addressOf(cluster: Cluster, nodeId: number): Promise<Address | undefined> {
  try {
    const connection = await cluster.broker(nodeId)
    const response = await connection.request(apis.describeConfigs, {
      resources: [
        {
          resourceType: resourceTypes.broker,
          resourceName: String(nodeId),
          configurationKeys: [key],
        },
      ],
      includeSynonyms: false,
      includeDocumentation: false,
    })
    const advertised = response.results[0]?.configs.find(({ name }) => name === key)?.value ?? ''
    return parseAddress(advertised, connection.address.host)
  } catch (error) {
    if (error instanceof NaruError) return undefined
    throw error
  }
}

/** `defaultHost` replaces an empty host, since a broker's name may differ between networks. */
function parseAddress(text: string, defaultHost: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:/\s]*)):(\d{1,5})$/.exec(text)
  const port = Number(match?.[3])
  if (match === null || port === 0) return undefined
  return { host: match[1] || match[2] || defaultHost, port }
}
