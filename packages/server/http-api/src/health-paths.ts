import { type Action, onCluster } from '@naru/pipeline'
import type { BrokerHealth, HealthReport } from '@naru/services'

export type Health = Pick<BrokerHealth, 'readiness' | 'clusterHealth' | 'checkSafeToStop'>

export interface HealthRoute {
  actions(): readonly Action[]
  check(health: Health): HealthReport | Promise<HealthReport>
}

/** Orchestrators probe without credentials. */
const unrestricted = () => []
const describeCluster = () => [onCluster('DESCRIBE')]

/** The health check for each path, evaluated per request. */
export const healthPaths: Readonly<Record<string, HealthRoute>> = {
  // Any response proves that the main event loop is running. A recovering broker is live.
  '/healthz/live': {
    actions: unrestricted,
    check: (health) => ({ ...health.readiness(), isHealthy: true }),
  },
  '/healthz/ready': { actions: unrestricted, check: (health) => health.readiness() },
  '/healthz/cluster': { actions: describeCluster, check: (health) => health.clusterHealth() },
  '/healthz/safe-to-stop': {
    actions: describeCluster,
    check: (health) => health.checkSafeToStop(),
  },
}
