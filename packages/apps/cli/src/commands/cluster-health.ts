import { exitCodes, Failure, type Format, printRows, table, type View, warn } from '@naru/cli-kit'
import { type ConnectionOptions, withClient } from '@naru/cli-kit/client'
import { clientCommand, examples, Option, type OptionsOf } from '@naru/cli-kit/program'
import {
  fetchClusterState,
  type HealthCheck,
  healthChecks,
  healthSummary,
  overallStatus,
} from '@naru/monitoring'
import { styledByHealth } from '../cluster/health-style.ts'
import { withHiddenTopics } from '../cluster/hidden-topics.ts'

/** Brokers that recover their logs or catch up take far longer than a request. */
const defaultWaitMs = 600_000
const pollIntervalMs = 250
/** With less time, the last poll would report a healthy broker as unresponsive. */
const minPollTimeoutMs = 1000

const view: View<HealthCheck> = {
  kind: 'ClusterHealth',
  name: ({ check }) => check,
  fields: [
    { name: 'check', type: 'string', value: ({ check }) => check },
    { name: 'status', type: 'string', value: ({ status }) => status },
    { name: 'detail', type: 'string', value: ({ detail }) => detail },
  ],
}

export const command = clientCommand('health', view)
  .description('check the quorum, brokers and partitions; exits with 10 if unhealthy')
  .addOption(
    new Option(
      '--until <state>',
      'poll until the cluster reaches this state, for 10m or --timeout',
    ).choices(['healthy']),
  )
  .addHelpText(
    'after',
    examples('naru cluster health', 'naru cluster health --until healthy --timeout 30s'),
  )

type HealthOptions = OptionsOf<typeof command>

command.action(async (options) => {
  const { format } = options
  const checks =
    options.until === undefined ? await checkHealth(options) : await waitUntilHealthy(options)
  const status = overallStatus(checks)
  const healthy = status === 'unknown' ? null : status === 'ok'
  const text = () => formatText(checks, format)
  await printRows(view, checks, { format, text, document: { healthy } })
  if (status === 'failing') process.exitCode = exitCodes.unhealthy
})

function checkHealth(options: ConnectionOptions): Promise<HealthCheck[]> {
  return withClient(options, 'check cluster health', async (client) => {
    const state = await fetchClusterState(client)
    return withHiddenTopics(client, state.topics, healthChecks(state))
  })
}

/** A cluster that is starting may be unreachable at first, so only the last failure counts. */
async function waitUntilHealthy(options: HealthOptions): Promise<HealthCheck[]> {
  const waitMs =
    command.getOptionValueSource('timeout') === 'default' ? defaultWaitMs : options.timeout
  const deadline = performance.now() + waitMs
  let nextReport = performance.now() + options.timeout
  for (;;) {
    const remainingMs = Math.ceil(deadline - performance.now())
    const timeout = Math.max(Math.min(remainingMs, options.timeout), minPollTimeoutMs)
    const result = await checkHealth({ ...options, timeout }).catch(asRetriableFailure)
    if (!(result instanceof Failure) && overallStatus(result) !== 'failing')
      return confirmed(result)
    if (deadline - performance.now() < pollIntervalMs) throw timeoutFailure(result, waitMs)
    // The cluster may be waiting for the operator, who must not learn that only at the deadline.
    if (performance.now() >= nextReport) {
      warn(`still waiting. ${summaryOf(result)}`)
      nextReport = performance.now() + options.timeout
    }
    await new Promise((resolve) => setTimeout(resolve, pollIntervalMs))
  }
}

/** A script that waits for health goes on to stop a broker, so an unknown check must not pass. */
function confirmed(checks: HealthCheck[]): HealthCheck[] {
  if (overallStatus(checks) === 'ok') return checks
  const message = `Cannot confirm that the cluster is healthy. ${healthSummary(checks)}`
  throw new Failure('HEALTH_UNKNOWN', message)
}

function asRetriableFailure(error: unknown): Failure {
  if (error instanceof Failure && error.exitCode !== exitCodes.usage) return error
  throw error
}

function timeoutFailure(result: Failure | readonly HealthCheck[], waitMs: number): Failure {
  const where = result instanceof Failure ? result.where : undefined
  const message = `The cluster did not become healthy in ${waitMs} ms. ${summaryOf(result)}`
  const hint = 'Increase --timeout; `naru cluster health` shows each check'
  return new Failure('REQUEST_TIMEOUT', message, { exitCode: exitCodes.timedOut, where, hint })
}

function summaryOf(result: Failure | readonly HealthCheck[]): string {
  return result instanceof Failure ? result.message : healthSummary(result)
}

function formatText(checks: readonly HealthCheck[], format: Format): string {
  return `${styledByHealth(checks, healthSummary(checks))}\n\n${table(view, checks, format)}`
}
