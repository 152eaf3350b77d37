/** Everything that depends on the gRPC library. Imported lazily, by `createGrpcApi`. */
import type { Socket } from 'node:net'
import { sleep } from '@naru/base'
import { HealthImplementation } from 'grpc-health-check'
import { type AdminPorts, adminServices } from './admin/admin-services.ts'
import { type CallerPorts, Callers } from './calls/callers.ts'
import { explainHealthChecks } from './calls/health-checks.ts'
import { type PipelinePorts, throughPipeline } from './calls/pipeline-call.ts'
import { addService } from './calls/service.ts'
import type { CallPorts } from './calls/unary-call.ts'
import { type DataPorts, dataServices } from './data/data-services.ts'
import { datingClock } from './data/record-time.ts'
import {
  type LimitedServerOptions,
  limitedServer,
  maxCallsOf,
  maxMessageBytes,
} from './limited-server.ts'
import { addReflection } from './reflection.ts'

/** Grace period for in-flight calls on shutdown. */
const drainTimeoutMs = 5_000

export interface ApiPorts
  extends AdminPorts,
    CallerPorts,
    Pick<CallPorts, 'machineClock'>,
    LimitedServerOptions,
    Pick<
      DataPorts,
      'localMetadata' | 'clusterTime' | 'acceptKafka' | 'maxStreams' | 'sharePercent'
    > {
  readonly pipeline: PipelinePorts['pipeline']
  readonly listener?: string
  readonly authenticator?: PipelinePorts['authenticator']
  readonly connections?: PipelinePorts['connections']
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
  const callers = new Callers(
    { ...ports, clock: datingClock(ports) },
    {
      maxCalls: maxCallsOf(ports.maxStreams),
      sharePercent: ports.sharePercent,
    },
  )
  const { server, inFlight, inject } = limitedServer(
    ports,
    explainHealthChecks(ports.health),
    throughPipeline({ ...ports, callers }),
  )
  const stopping = new AbortController()
  const calls = { ...ports, inFlight, stopping: stopping.signal }
  const { clock } = ports
  const services = [...adminServices(ports), ...dataServices({ ...ports, maxMessageBytes })]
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
      await callers.close()
    },
  }
}
