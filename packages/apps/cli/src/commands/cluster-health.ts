import { exitCodes, Failure, type Format, printRows, styled, table, type View } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import {
  fetchClusterState,
  type HealthCheck,
  healthChecks,
  healthSummary,
  isHealthy,
} from '@naru/monitoring'

export interface HealthOptions extends ConnectionOptions {
  /** Polls until the cluster is healthy or `timeout` expires. */
  readonly until?: 'healthy'
}

const pollIntervalMs = 250

export const view: View<HealthCheck> = {
  kind: 'ClusterHealth',
  name: ({ check }) => check,
  fields: [
    { name: 'check', type: 'string', value: ({ check }) => check },
    { name: 'status', type: 'string', value: ({ status }) => status },
    { name: 'detail', type: 'string', value: ({ detail }) => detail },
  ],
}

export async function run(options: HealthOptions): Promise<void> {
  const { format } = options
  const checks =
    options.until === undefined ? await checkHealth(options) : await waitUntilHealthy(options)
  const healthy = isHealthy(checks)
  const text = () => formatText(checks, format)
  await printRows(view, checks, { format, text, document: { healthy } })
  if (!healthy) process.exitCode = exitCodes.unhealthy
}

function checkHealth(options: ConnectionOptions): Promise<HealthCheck[]> {
  return withClient(options, 'check cluster health', async (client) => {
    return healthChecks(await fetchClusterState(client))
  })
}

/** A cluster that is starting may be unreachable at first, so only the last failure counts. */
async function waitUntilHealthy(options: HealthOptions): Promise<HealthCheck[]> {
  const deadline = performance.now() + options.timeout
  for (;;) {
    const remainingMs = Math.max(1, Math.ceil(deadline - performance.now()))
    const result = await checkHealth({ ...options, timeout: remainingMs }).catch(asRetriableFailure)
    if (!(result instanceof Failure) && isHealthy(result)) return result
    if (deadline - performance.now() < pollIntervalMs) throw timeoutFailure(result, options)
    await new Promise((resolve) => setTimeout(resolve, pollIntervalMs))
  }
}

function asRetriableFailure(error: unknown): Failure {
  if (error instanceof Failure && error.exitCode !== exitCodes.usage) return error
  throw error
}

function timeoutFailure(
  result: Failure | readonly HealthCheck[],
  { timeout }: HealthOptions,
): Failure {
  const last = result instanceof Failure ? result.message : healthSummary(result)
  const where = result instanceof Failure ? result.where : undefined
  const message = `The cluster did not become healthy in ${timeout} ms. ${last}`
  const hint = 'Increase --timeout; `naru cluster health` shows each check'
  return new Failure('REQUEST_TIMEOUT', message, { exitCode: exitCodes.timedOut, where, hint })
}

function formatText(checks: readonly HealthCheck[], format: Format): string {
  const summary = healthSummary(checks)
  return `${styled(isHealthy(checks) ? 'green' : 'yellow', summary)}\n\n${table(view, checks, format)}`
}
