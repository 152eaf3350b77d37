/** Everything that depends on the gRPC library. Imported lazily, on the first connection. */
import type { Socket } from 'node:net'
import { type Address, type ByteTransport, sleep } from '@naru/base'
import { createClient, type LocalAppend } from '@naru/client'
import { HealthImplementation } from 'grpc-health-check'
import { type AdminPorts, adminServices } from './admin/admin-services.ts'
import { InFlightCalls } from './calls/in-flight-calls.ts'
import { addService } from './calls/service.ts'
import type { CallPorts } from './calls/unary-call.ts'
import { type DataPorts, dataServices } from './data/data-services.ts'
import { type LimitedServerOptions, limitedServer, maxMessageBytes } from './limited-server.ts'
import { addReflection } from './reflection.ts'

/** Grace period for in-flight calls on shutdown. */
const drainTimeoutMs = 5_000

/** Metadata requests to the local broker are cheap, and its metadata is only briefly stale. */
const metadataOptions = { unknownTopicTimeoutMs: 2_000, metadataMaxAgeMs: 1_000 }

export interface ApiPorts
  extends Omit<CallPorts, 'inFlight'>,
    Omit<AdminPorts, 'client'>,
    LimitedServerOptions,
    Pick<DataPorts, 'known' | 'acceptKafka' | 'maxStreams'> {
  /**
   * The local broker's Kafka listener. Cluster-wide operations go through it like the requests of
   * any other client.
   */
  readonly cluster: {
    readonly address: Address
    readonly transport: Pick<ByteTransport, 'connect'>
    readonly appendLocal?: LocalAppend | undefined
  }
}

export interface ApiServer {
  /** Serves an accepted connection. */
  inject(socket: Socket): void
  /**
   * Notifies watchers, rejects new calls and waits for in-flight calls. Each connection closes when
   * its calls have completed.
   */
  drain(): Promise<void>
  /** Cancels the remaining calls. */
  close(): Promise<void>
}

/** Yields to the event loop after loading each service, so the broker stays responsive. */
export async function createApiServer(ports: ApiPorts): Promise<ApiServer> {
  const { server, inject } = limitedServer(ports)
  const inFlight = new InFlightCalls()
  const stopping = new AbortController()
  const calls = { ...ports, inFlight, stopping: stopping.signal }
  const { cluster, clock, random } = ports
  const settings = { clientId: 'naru-grpc', ...metadataOptions }
  const connect = () => createClient([cluster.address], { ...cluster, clock, random, ...settings })
  // Separate clients keep reads from queueing behind produce requests.
  const [client, writer] = [connect(), connect()]
  const services = [
    ...adminServices({ ...ports, client }),
    ...dataServices({ ...ports, client, writer, maxMessageBytes }),
  ]
  for (const service of services) {
    addService(server, calls, service)
    await new Promise<void>((next) => clock.setImmediate(next))
  }
  const names = ['', ...services.map(({ name }) => name)]
  const health = new HealthImplementation(
    Object.fromEntries(names.map((name) => [name, 'SERVING' as const])),
  )
  health.addToServer(server)
  addReflection(server)

  return {
    inject,
    drain: async () => {
      for (const name of names) health.setStatus(name, 'NOT_SERVING')
      stopping.abort()
      // The callback fires before the calls complete, so in-flight calls are counted separately.
      server.tryShutdown(() => {})
      await Promise.race([inFlight.whenIdle(), sleep(clock, drainTimeoutMs)])
    },
    close: async () => {
      server.forceShutdown()
      await Promise.all([client, writer].map((kafkaClient) => kafkaClient.destroy()))
    },
  }
}
