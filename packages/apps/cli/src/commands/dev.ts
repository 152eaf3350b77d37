import { exitCodes, resolveUserPath } from '@naru/cli-kit'
import {
  brokerCount,
  brokerExitFailure,
  type ControlServer,
  checkExits,
  checkNotRunning,
  findBrokers,
  installServices,
  LocalCluster,
  LocalServices,
  nameOf,
  planBrokers,
  prepareSecurity,
  type ServiceSelection,
  selectServices,
  shutdownTimeoutMs,
  writeFiles,
} from '@naru/launcher'
import { openControlSocket } from '../dev/control-socket.ts'
import type { DevKeys } from '../dev/dev-keys.ts'
import { jsonReport, textReport } from '../dev/dev-report.ts'
import { bindKeys, expandQuorum } from '../dev/lazy-features.ts'
import { executable } from '../executable.ts'

export interface DevOptions extends ServiceSelection {
  /** Defaults to the existing number of brokers, or 3. */
  readonly brokers?: number
  /** Kafka port of broker 1. Defaults to its configured port, or 9092 on first startup. */
  readonly port?: number
  readonly directory: string
  readonly secure?: boolean
  /** Defaults to text on a terminal and JSON otherwise. */
  readonly json?: boolean
}

type Outcome =
  | Awaited<ReturnType<LocalCluster['started'] | LocalServices['start']>>
  | { readonly state: 'stop' }

/** Delay before warning about brokers that are not ready. */
const slowStartupMs = 10_000

/** Runs brokers as child processes until shutdown is requested. */
export async function dev(options: DevOptions): Promise<void> {
  const startedAt = performance.now()
  const elapsedMs = () => performance.now() - startedAt
  const directory = resolveUserPath(options.directory)
  const existing = findBrokers(directory)
  const count = brokerCount(directory, existing, options.brokers)
  await checkNotRunning(existing, options.port)
  const isNew = existing.length === 0
  const security = await prepareSecurity(directory, { isRequested: options.secure === true, isNew })
  const securitySettings = security?.brokerSettings
  const specs = planBrokers(directory, existing, { count, port: options.port, securitySettings })
  writeFiles(specs)
  installServices(options.with ?? [])
  const isJson = options.json ?? !process.stdout.isTTY
  const report = (isJson ? jsonReport : textReport)(directory, security?.directory)
  let isStopping = false
  let keys: DevKeys | undefined
  let control: ControlServer | undefined
  const shouldReport = () => !isStopping && keys?.isDashboardShown !== true
  const stopSignal = stopRequested()
  const cluster = new LocalCluster(specs, {
    executable,
    onReady: (ready) => {
      if (shouldReport()) report.onBrokerReady(ready, elapsedMs())
    },
    onExit: (exit, running) => {
      if (shouldReport()) report.onBrokerExit(exit, running)
    },
  })
  const services = new LocalServices(selectServices(options), {
    executable,
    directory,
    commandConfig: security?.commandConfig,
    onExit: report.onServiceExit,
  })
  report.onStarting()
  const overdue = setTimeout(() => report.onSlowStartup(cluster.notReady), slowStartupMs)
  let outcome: Outcome = await Promise.race([cluster.started(), stopSignal])
  clearTimeout(overdue)
  if (outcome.state === 'ready') {
    const hasGrown = existing.length > 0 && count > existing.length
    const brokers = await (hasGrown ? expandQuorum(outcome.brokers, security) : outcome.brokers)
    control = await openControlSocket(cluster, brokers)
    outcome = await Promise.race([services.start(brokers, control?.path), stopSignal])
    if (outcome.state === 'serving') {
      const readyMs = elapsedMs()
      if (report.isInteractive) keys = await bindKeys(cluster, brokers, security)
      report.onClusterReady(brokers, readyMs, outcome.services)
      outcome = await Promise.race([cluster.allExited(), stopSignal])
    }
  }
  isStopping = true
  keys?.[Symbol.dispose]()
  await services.stopAll(shutdownTimeoutMs)
  await control?.[Symbol.asyncDispose]()
  const { exits, killed } = await cluster.stopAll(shutdownTimeoutMs)
  if (outcome.state === 'exited') throw brokerExitFailure(outcome.exit, nameOf(outcome.exit, count))
  if (outcome.state === 'failed') throw outcome.failure
  checkExits(exits, killed, count)
  report.onStopped()
  process.exit(exitCodes.ok)
}

/** One Ctrl-C may arrive twice, from the terminal and from npm. */
function stopRequested(): Promise<{ readonly state: 'stop' }> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => resolve({ state: 'stop' }))
    }
  })
}
