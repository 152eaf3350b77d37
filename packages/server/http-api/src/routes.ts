import type { BrokerHealth, HealthReport } from '@naru/admin'
import { type Action, onCluster } from '@naru/pipeline'

type Check = () => HealthReport | Promise<HealthReport>

/** The checks of a `BrokerHealth`, or those of all shards of a host. */
export interface Health {
  /** Defaults to the status of `readiness`, reported as healthy. */
  readonly liveness?: Check
  readonly readiness: Check
  readonly catchUp: Check
  readonly mayStop: Check
  readonly clusterHealth: Check
  readonly checkSafeToStop: BrokerHealth['checkSafeToStop']
}

export interface RouteSources {
  readonly health: Health
  /** `scrape` resolves with Prometheus's text format. */
  readonly metrics: { scrape(): Promise<Buffer> }
}

export interface Reply {
  readonly statusCode: number
  /** The response body, which is sent as JSON unless it is a Buffer. */
  readonly body: object
  readonly headers?: Readonly<Record<string, string>>
}

export interface Route {
  actions(): readonly Action[]
  handle(sources: RouteSources): Reply | Promise<Reply>
}

/** Orchestrators probe without credentials. */
const unrestricted = () => []
const describeCluster = () => [onCluster('DESCRIBE')]

/** The routes by path. */
export const routes: Readonly<Record<string, Route>> = {
  // Any response proves that the main event loop is running. A recovering broker is live.
  '/healthz/live': {
    actions: unrestricted,
    handle: async ({ health }) =>
      toReply((await health.liveness?.()) ?? { ...(await health.readiness()), isHealthy: true }),
  },
  '/healthz/ready': {
    actions: unrestricted,
    handle: async ({ health }) => toReply(await health.readiness()),
  },
  '/healthz/caught-up': {
    actions: unrestricted,
    handle: async ({ health }) => toReply(await health.catchUp()),
  },
  '/healthz/may-stop': {
    actions: unrestricted,
    handle: async ({ health }) => toReply(await health.mayStop()),
  },
  '/healthz/cluster': {
    actions: describeCluster,
    handle: async ({ health }) => toReply(await health.clusterHealth()),
  },
  '/healthz/safe-to-stop': {
    actions: describeCluster,
    handle: async ({ health }) => toReply(await health.checkSafeToStop()),
  },
  '/healthz/host-safe-to-stop': {
    actions: describeCluster,
    handle: async ({ health }) => toReply(await health.checkSafeToStop({ wholeHost: true })),
  },
  // Discloses topic and group names, as DescribeLogDirs and ListGroups do with this permission.
  '/metrics': {
    actions: describeCluster,
    handle: async ({ metrics }) => ({
      statusCode: 200,
      body: await metrics.scrape(),
      headers: { 'content-type': 'text/plain; version=0.0.4; charset=utf-8' },
    }),
  },
}

function toReply({ isHealthy, ...body }: HealthReport): Reply {
  return { statusCode: isHealthy ? 200 : 503, body }
}
