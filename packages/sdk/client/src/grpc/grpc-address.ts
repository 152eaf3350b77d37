/** Discovers the brokers' gRPC addresses through DescribeConfigs. */
import type { Address } from '@naru/base'
import { kafkaErrors, resourceTypes } from '@naru/model'
import { apis } from '@naru/protocol'
import type { Cluster } from '../cluster.ts'
import { brokerError, NaruError } from '../errors.ts'

const key = 'naru.grpc.advertised.listeners'
const denied = kafkaErrors.CLUSTER_AUTHORIZATION_FAILED

/** An error if the broker is unreachable, and undefined if it has no gRPC listener. */
type Lookup = Address | NaruError | 'denied' | undefined

/** By node id. */
const runningLookups = new WeakMap<Cluster, Map<number, Promise<Lookup>>>()

/**
 * Yields addresses in node id order, skipping unreachable brokers. If no broker responds, throws
 * the error of the last one, because an outage says nothing about their listeners. Throws
 * CLUSTER_AUTHORIZATION_FAILED if there are no addresses and a broker has denied the request.
 */
export async function* grpcAddresses(cluster: Cluster): AsyncGenerator<Address> {
  // Retry, since the bootstrap broker may have just failed.
  const { brokers } = await cluster.retry(() => cluster.metadata([]))
  const ids = brokers.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  let isDenied = false
  let isFound = false
  const failures: NaruError[] = []
  for (const nodeId of ids) {
    const address = await addressOf(cluster, nodeId)
    if (address instanceof NaruError) failures.push(address)
    else if (address === 'denied') isDenied = true
    else if (address !== undefined) {
      isFound = true
      yield address
    }
  }
  if (failures.length > 0 && failures.length === ids.length) throw failures.at(-1)
  if (isDenied && !isFound) {
    const message = 'DESCRIBE_CONFIGS on the cluster is required'
    throw brokerError(denied, "find the brokers' gRPC listeners", { message })
  }
}

export function noGrpcError(): NaruError {
  const text = 'this operation requires gRPC, but no reachable broker has a gRPC listener'
  return new NaruError('NARU_UNSUPPORTED', text, { reason: 'NO_GRPC' })
}

/** Concurrent callers share a request. Thousands of requests would queue up until they time out. */
function addressOf(cluster: Cluster, nodeId: number): Promise<Lookup> {
  const lookups = runningLookups.get(cluster) ?? new Map<number, Promise<Lookup>>()
  runningLookups.set(cluster, lookups)
  const lookup =
    lookups.get(nodeId) ?? lookUp(cluster, nodeId).finally(() => lookups.delete(nodeId))
  lookups.set(nodeId, lookup)
  return lookup
}

async function lookUp(cluster: Cluster, nodeId: number): Promise<Lookup> {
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
    const [result] = response.results
    if (result?.errorCode === denied.code) return 'denied'
    const advertised = result?.configs.find(({ name }) => name === key)?.value ?? ''
    return parseAddress(advertised, connection.address.host)
  } catch (error) {
    if (error instanceof NaruError && error.code !== 'NARU_CLOSED') return error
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
