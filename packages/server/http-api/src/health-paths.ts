import type { BrokerHealth, HealthReport } from '@naru/services'

export type Health = Pick<BrokerHealth, 'readiness' | 'clusterHealth' | 'stopSafety'>

/** The health check for each path, evaluated per request. */
export const healthPaths: Readonly<
  Record<string, (health: Health) => HealthReport | Promise<HealthReport>>
> = {
  // Any response proves that the main event loop is running. A recovering broker is live.
  '/healthz/live': (health) => ({ ...health.readiness(), isHealthy: true }),
  '/healthz/ready': (health) => health.readiness(),
  '/healthz/cluster': (health) => health.clusterHealth(),
  '/healthz/safe-to-stop': (health) => health.stopSafety(),
}
