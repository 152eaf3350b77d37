/**
 * The health and metrics endpoint of a host that runs several shards. Their supervisor holds the
 * port, but has no users or ACLs. It passes each connection to a shard, which checks it, gathers
 * the reports of all shards, and responds for the host.
 */
import type { HealthReport } from '@naru/admin'
import type { ShardStatus, Supervisor } from '@naru/base'
import type { RouteSources } from '@naru/http-api'
import { mergeShardMetrics } from '@naru/metrics'

interface Reports {
  readiness: HealthReport
  catchUp: HealthReport
  mayStop: HealthReport
  metrics: string
}

/** Returns the sources of the host, given those of this shard. */
export function hostSources({ health }: RouteSources, supervisor: Supervisor): RouteSources {
  const gather = <Kind extends keyof Reports>(kind: Kind) =>
    supervisor.gather(kind) as Promise<readonly ShardStatus<Reports[Kind]>[]>
  return {
    health: {
      liveness: async () => combineLiveness(await gather('readiness')),
      readiness: async () => combineHealth(await gather('readiness')),
      catchUp: async () => combineHealth(await gather('catchUp')),
      // Every shard is asked, because one that is not ready always allows the stop.
      mayStop: async () => {
        const reports = (await gather('mayStop')).flatMap(({ report }) => report ?? [])
        return reports.find(({ isHealthy }) => !isHealthy) ?? reports[0] ?? health.mayStop()
      },
      // Both are the same on every shard. Shards can be stopped only together.
      clusterHealth: () => health.clusterHealth(),
      checkSafeToStop: () => health.checkSafeToStop({ wholeHost: true }),
    },
    metrics: { scrape: async () => Buffer.from(mergeShardMetrics(await gather('metrics'))) },
  }
}

/** This shard's part of a `gather`. */
export async function localReport({ health, metrics }: RouteSources, kind: string) {
  if (kind === 'metrics') return (await metrics.scrape()).toString()
  if (kind === 'mayStop') return health.mayStop()
  return kind === 'catchUp' ? health.catchUp() : health.readiness()
}

/** A host is healthy if all of its shards are. The worst one determines the status. */
function combineHealth(shards: readonly ShardStatus<HealthReport>[]): HealthReport {
  const reports = shards.map(({ state, report }): HealthReport => {
    if (report !== undefined) return report
    const reason = state === 'down' ? 'The broker is not running' : 'The broker does not respond'
    return { isHealthy: false, status: state, reasons: [reason] }
  })
  const reasons = reports.flatMap((report, shardId) =>
    report.reasons.map((reason) => `Shard ${shardId}: ${reason}`),
  )
  const worst =
    reports.find(({ isHealthy }) => !isHealthy) ??
    reports.find((report) => report.reasons.length > 0)
  return { ...((worst ?? reports[0]) as HealthReport), reasons }
}

/** The supervisor restarts a shard that has exited, but only a restart of the host ends a hang. */
function combineLiveness(shards: readonly ShardStatus<HealthReport>[]): HealthReport {
  const isHealthy = shards.every(({ state }) => state !== 'unresponsive')
  return { ...combineHealth(shards), isHealthy }
}
