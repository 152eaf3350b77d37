import { type BrokerExit, brokerExitFailure } from '../dev/broker-exit.ts'
import { planBrokers, writeFiles } from '../dev/broker-specs.ts'
import type { DevKeys } from '../dev/dev-keys.ts'
import { bootstrapOf, jsonReport, textReport } from '../dev/dev-report.ts'
import { brokerCount, checkNotRunning, findBrokers } from '../dev/existing-brokers.ts'
import type { ReadyBroker } from '../dev/local-broker.ts'
import { LocalCluster } from '../dev/local-cluster.ts'
import { exitCodes } from '../exit-codes.ts'
import { Failure } from '../failure.ts'
import { resolveUserPath } from '../working-directory.ts'

export interface DevOptions {
  /** Defaults to the existing number of brokers, or 3. */
  readonly brokers?: number
  /** Kafka port of broker 1. Defaults to its configured port, or 9092 on first startup. */
  readonly port?: number
  readonly directory: string
  /** Defaults to text on a terminal and JSON otherwise. */
  readonly json?: boolean
}

/** Delay before warning about brokers that are not ready. */
const slowStartupMs = 10_000
const shutdownTimeoutMs = 30_000

/** Runs brokers as child processes until shutdown is requested. */
export async function dev(options: DevOptions): Promise<void> {
  const startedAt = performance.now()
  const elapsedMs = () => performance.now() - startedAt
  const directory = resolveUserPath(options.directory)
  const existing = findBrokers(directory)
  const count = brokerCount(directory, existing, options.brokers)
  const specs = planBrokers(directory, existing, { count, port: options.port })
  await checkNotRunning(existing, options.port)
  writeFiles(specs)
  const isJson = options.json ?? !process.stdout.isTTY
  const report = isJson ? jsonReport(directory) : textReport(directory)
  let isStopping = false
  let keys: DevKeys | undefined
  const shouldReport = () => !isStopping && keys?.isDashboardShown !== true
  const stopSignal = stopRequested()
  const cluster = new LocalCluster(specs, {
    onReady: (ready) => {
      if (shouldReport()) report.onBrokerReady(ready, elapsedMs())
    },
    onExit: (exit, running) => {
      if (shouldReport()) report.onBrokerExit(exit, running)
    },
  })
  // `naru demo` sends SIGUSR2 to restart the brokers that it killed.
  process.on('SIGUSR2', () => cluster.restartExited())
  report.onStarting()
  const overdue = setTimeout(() => report.onSlowStartup(cluster.notReady), slowStartupMs)
  let outcome = await Promise.race([cluster.started(), stopSignal])
  clearTimeout(overdue)
  if (outcome.state === 'ready') {
    const hasGrown = existing.length > 0 && count > existing.length
    const brokers = await (hasGrown ? expandQuorum(outcome.brokers) : outcome.brokers)
    const readyMs = elapsedMs()
    if (report.isInteractive) keys = await bindKeys(cluster, brokers)
    report.onClusterReady(brokers, readyMs)
    outcome = await Promise.race([cluster.allExited(), stopSignal])
  }
  isStopping = true
  keys?.[Symbol.dispose]()
  const { exits, killed } = await cluster.stopAll(shutdownTimeoutMs)
  if (outcome.state === 'ended') throw brokerExitFailure(outcome.exit, nameOf(outcome.exit, count))
  checkExits(exits, killed, count)
  report.onStopped()
  process.exit(exitCodes.ok)
}

/** Imported lazily because it loads the client. */
async function expandQuorum(brokers: readonly ReadyBroker[]): Promise<readonly ReadyBroker[]> {
  const { promoteObservers } = await import('../dev/promote-observers.ts')
  return promoteObservers(brokers)
}

/** Imported lazily because only terminals need key bindings. */
async function bindKeys(cluster: LocalCluster, brokers: readonly ReadyBroker[]): Promise<DevKeys> {
  const { DevKeys: Keys } = await import('../dev/dev-keys.ts')
  return new Keys(cluster, brokers.map(bootstrapOf).join())
}

/** One Ctrl-C may arrive twice, from the terminal and from npm. */
function stopRequested(): Promise<{ readonly state: 'stop' }> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => resolve({ state: 'stop' }))
    }
  })
}

/**
 * Ctrl-C also reaches the brokers and terminates any that are still starting, so an exit by signal
 * is not a failure.
 */
function checkExits(exits: readonly BrokerExit[], killed: readonly number[], count: number): void {
  if (killed.length > 0) {
    const message = `Broker ${killed.join(', ')} did not stop in ${shutdownTimeoutMs / 1000} s and was killed`
    throw new Failure('BROKER_KILLED', message)
  }
  const failed = exits.find(({ code }) => code !== 0 && code !== null)
  if (failed !== undefined) throw brokerExitFailure(failed, nameOf(failed, count))
}

function nameOf({ nodeId }: BrokerExit, count: number): string {
  return count === 1 ? 'The broker' : `Broker ${nodeId}`
}
