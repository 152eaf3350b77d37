import { exitCodes, resolveUserPath, usageError, warn } from '@naru/cli-kit'
import { Command, examples, integer, Option, withCompletions } from '@naru/cli-kit/program'
import {
  type BrokerSpec,
  brokerCount,
  brokerExitFailure,
  type ControlServer,
  checkDirectoryFormat,
  checkExits,
  checkNotRunning,
  checkStoragePaths,
  controllerCount,
  environmentWithRegistry,
  findBrokers,
  firstPort,
  installServices,
  LocalCluster,
  LocalServices,
  nameOf,
  pinPeerAddresses,
  planBrokers,
  planControllers,
  prepareSecurity,
  prepareTieredStorage,
  selectServices,
  shutdownTimeoutMs,
  writeFiles,
} from '@naru/launcher'
import { maxBrokers, maxControllers, maxPort } from '@naru/launcher/ports'
import { type ServiceEntry, services } from '@naru/launcher/services'
import { openControlSocket } from '../dev/control-socket.ts'
import type { DevKeys } from '../dev/dev-keys.ts'
import { jsonReport, textReport } from '../dev/dev-report.ts'
import { bindKeys, expandQuorum } from '../dev/lazy-features.ts'
import { executable } from '../executable.ts'

type Outcome =
  Awaited<ReturnType<LocalCluster['started'] | LocalServices['start']>> | { readonly state: 'stop' }

/** Delay before warning about brokers that are not ready. */
const slowStartupMs = 10_000

const serviceChoices = [...services.map(({ name }) => name), 'all']

export const command = new Command('dev')
  .description('run a local cluster, with data in .naru/')
  .option(
    '-n, --brokers <n>',
    'number of brokers (default: previous value, or 3)',
    integer('--brokers', 1, maxBrokers),
  )
  .option(
    '--controllers <n>',
    'number of dedicated controllers of a new cluster (default: 0; brokers vote)',
    integer('--controllers', 0, maxControllers),
  )
  .option(
    '--port <port>',
    'Kafka port of the first broker (default: as at the first start, or 9092)',
    integer('--port', 1, maxPort),
  )
  .option('--directory <path>', 'data directory', '.naru')
  .addOption(
    withCompletions(
      new Option('--with <services>', `also run services: ${serviceChoices.join(', ')}`).argParser(
        collectServices,
      ),
      serviceChoices,
    ),
  )
  .option('--no-console', 'do not run the web console')
  .option('--secure', 'create the cluster with TLS, an admin user and ACLs')
  .option('--tiered', 'enable tiered storage, in a directory (default: previous value)')
  .option('--json', 'print a line of JSON for each event (the default without a terminal)')
  .option('--no-json', 'print text')
  .addHelpText(
    'after',
    examples(
      'naru dev',
      'naru dev -n 1',
      'naru dev --secure',
      'naru dev --tiered',
      'naru dev --controllers 3 --directory /tmp/dedicated',
      'naru dev --port 19092 --directory /tmp/try',
    ),
  )

/** Runs brokers as child processes until shutdown is requested. */
command.action(async (options) => {
  const elapsedMs = startStopwatch()
  const directory = resolveUserPath(options.directory)
  const existing = findBrokers(directory)
  checkDirectoryFormat(directory, existing)
  const count = brokerCount(directory, existing, options.brokers)
  const controllers = controllerCount(directory, existing, options.controllers)
  await checkNotRunning(existing, options.port)
  const isNew = existing.length === 0
  const security = await prepareSecurity(directory, { isRequested: options.secure === true, isNew })
  const defaults = prepareTieredStorage(directory, options.tiered === true)
  const securitySettings = security?.brokerSettings
  const plan = { count, controllers, port: options.port, securitySettings, defaults }
  const specs = planBrokers(directory, existing, plan)
  const controllerSpecs = planControllers(directory, existing, plan)
  const withPeers = prepareNodes(directory, [...controllerSpecs, ...specs])
  installServices(options.with ?? [])
  const report = reportFor(options.json)(directory, security?.directory)
  let isStopping = false
  let keys: DevKeys | undefined
  let control: ControlServer | undefined
  const shouldReport = () => !isStopping && keys?.isDashboardShown !== true
  const stopSignal = stopRequested()
  const paths = { directory, commandConfig: security?.commandConfig }
  const services = new LocalServices(
    selectServices({ with: options.with ?? [], console: options.console }),
    { ...paths, executable, onExit: report.onServiceExit },
  )
  const environment = () => ({ ...paths, services: services.locations })
  const registryUrl = services.urlOf('registry', options.port ?? firstPort(existing))
  // Separate from the brokers, which are all that the keys, the console and the demos control.
  const quorum = new LocalCluster(controllerSpecs.map(withPeers), {
    executable,
    env: process.env,
    onExit: (exit) => {
      if (shouldReport()) report.onControllerExit(exit)
    },
  })
  const cluster = new LocalCluster(specs.map(withPeers), {
    executable,
    env: await environmentWithRegistry(registryUrl, existing, security),
    onReady: (ready) => {
      if (shouldReport()) report.onBrokerReady(ready, elapsedMs())
    },
    onExit: (exit, running) => {
      if (shouldReport()) report.onBrokerExit(exit, running)
    },
  })
  report.onStarting()
  const overdue = setTimeout(() => report.onSlowStartup(cluster.notReady), slowStartupMs)
  let outcome: Outcome = await Promise.race([quorum.started(), stopSignal])
  const readyControllers = outcome.state === 'ready' ? outcome.brokers : []
  if (outcome.state === 'ready') outcome = await Promise.race([cluster.started(), stopSignal])
  clearTimeout(overdue)
  if (outcome.state === 'ready') {
    const hasGrown = existing.length > 0 && count > existing.length && controllers === 0
    const brokers = await (hasGrown ? expandQuorum(outcome.brokers, security) : outcome.brokers)
    control = await openControlSocket(cluster, brokers, environment)
    const ended = Promise.race([cluster.allExited(), stopSignal])
    outcome = await Promise.race([services.start(brokers, control?.path), ended])
    if (outcome.state === 'serving') {
      const readyMs = elapsedMs()
      if (report.isInteractive) keys = await bindKeys(cluster, brokers, security)
      report.onClusterReady([...readyControllers, ...brokers], readyMs, outcome.services)
      outcome = await ended
    }
  }
  isStopping = true
  keys?.[Symbol.dispose]()
  await services.stopAll(shutdownTimeoutMs)
  await control?.[Symbol.asyncDispose]()
  const { exits, killed } = await cluster.stopAll(shutdownTimeoutMs)
  const stopped = await quorum.stopAll(shutdownTimeoutMs)
  if (outcome.state === 'exited') throw brokerExitFailure(outcome.exit, nameOf(outcome.exit, count))
  if (outcome.state === 'failed') throw outcome.failure
  checkExits([...exits, ...stopped.exits], [...killed, ...stopped.killed], count)
  report.onStopped()
  process.exit(exitCodes.ok)
})

/** Writes the config files, such that a copy of `directory` is an independent cluster. */
function prepareNodes(directory: string, nodes: readonly BrokerSpec[]) {
  writeFiles(nodes)
  const shared = checkStoragePaths(directory, nodes)
  if (shared.length > 0) warn(`a copy of ${directory} shares the data in ${shared.join(', ')}`)
  return pinPeerAddresses(nodes)
}

function startStopwatch(): () => number {
  const startedAt = performance.now()
  return () => performance.now() - startedAt
}

function reportFor(isJson = !process.stdout.isTTY) {
  return isJson ? jsonReport : textReport
}

/** One Ctrl-C may arrive twice, from the terminal and from npm. */
function stopRequested(): Promise<{ readonly state: 'stop' }> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
      process.on(signal, () => resolve({ state: 'stop' }))
    }
  })
}

/** Accumulating parser for `--with registry,rest` and `--with all`. */
function collectServices(text: string, previous: ServiceEntry[] = []): ServiceEntry[] {
  const names = [...text.split(','), ...previous.map(({ name }) => name)]
  const unknown = names.find((name) => !serviceChoices.includes(name))
  if (unknown !== undefined) {
    throw usageError(`Unknown service "${unknown}"`, `Valid services: ${serviceChoices.join(', ')}`)
  }
  return services.filter(({ name }) => names.includes(name) || names.includes('all'))
}
