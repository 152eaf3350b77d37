/** gRPC clients that balance calls round-robin across the available brokers. */
import { lookup } from 'node:dns/promises'
import { fileURLToPath } from 'node:url'
import {
  type CallOptions,
  type Client,
  credentials,
  Metadata,
  makeGenericClientConstructor,
  type ServiceDefinition,
  type ServiceError,
  status,
} from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'

const { NARU_GRPC = 'localhost:9192,localhost:9193,localhost:9194' } = process.env

const files = ['v1/producer', 'v1/consumer', 'v1/metadata', 'v1/group', 'admin/v1/topic']
const includeDirs = [fileURLToPath(new URL('../../proto', import.meta.url))]
const services = loadSync(
  files.map((file) => `naru/${file}.proto`),
  // proto3 omits zero values, so partition 0 would be undefined without `defaults`.
  { includeDirs, longs: String, defaults: true },
)

/** Makes a call wait for a reachable broker instead of failing fast. */
export const waitForReady = new Metadata({ waitForReady: true })

/** A unary RPC method. */
export type Unary<Response> = (
  request: object,
  metadata: Metadata,
  options: CallOptions,
  callback: (error: ServiceError | null, response: Response) => void,
) => void

/** Creates a client for a service such as `naru.v1.ProducerService`. */
export async function connect<Methods>(service: string): Promise<Client & Methods> {
  const brokers = NARU_GRPC.split(',').map(async (broker) => {
    const { hostname, port } = new URL(`grpc://${broker}`)
    return `${(await lookup(hostname, 4)).address}:${port}`
  })
  const Service = makeGenericClientConstructor(services[service] as ServiceDefinition, service)
  const target = `ipv4:${(await Promise.all(brokers)).join()}`
  const client = new Service(target, credentials.createInsecure(), {
    'grpc.service_config': JSON.stringify({ loadBalancingConfig: [{ round_robin: {} }] }),
    // Reconnect to a restarted broker within a second; the default backoff reaches two minutes.
    'grpc.max_reconnect_backoff_ms': 1000,
  })
  return client as unknown as Client & Methods
}

/** Whether the broker is down or slow, so that the call should be retried on another one. */
export function isRetriable(error: unknown): boolean {
  const { code } = error as ServiceError
  return code === status.UNAVAILABLE || code === status.DEADLINE_EXCEEDED
}
