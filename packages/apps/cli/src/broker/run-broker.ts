import module from 'node:module'
import { watchAddonFailures } from '@naru/base'
import {
  DiskHungError,
  type NodeBrokerOptions,
  startBroker,
  toStartupError,
} from '@naru/broker/node'
import { exitCodes, Failure } from '@naru/cli-kit'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import { startBufferCollector } from '@naru/runtime'
import { createLogger, stopRequested } from '../server-process.ts'
import type { LoadedConfig } from './read-config.ts'
import { asStartupFailure } from './startup-failure.ts'

/** Runs one broker until SIGTERM or SIGINT, or until the launcher that forked it is gone. */
export async function runBroker(
  { config, ignoredVariables }: LoadedConfig,
  {
    onReady,
    ...options
  }: Pick<NodeBrokerOptions, 'features' | 'supervisor'> & {
    onReady?: (() => void) | undefined
  } = {},
): Promise<void> {
  const logger = await createLogger(config.get('naru.log.level'), config.get('naru.log.format'))
  if (ignoredVariables.length > 0) {
    logger.warn('variables-ignored', Object.fromEntries(ignoredVariables))
  }
  using _addons = watchAddonFailures(({ name, cause }) => {
    const hint = 'a slower JavaScript version is used; install without --omit=optional'
    logger.warn('addon-not-loaded', { addon: name, hint, err: cause })
  })
  if (config.storeLocation?.type === 's3') installOptionalPackages()
  // LevelDB has no option for the mode of its files, and the metadata log holds credentials.
  process.umask(0o077)
  // Install signal handlers first: without a quorum, startup can block indefinitely.
  using stop = stopRequested()
  // Startup may replay hundreds of megabytes of journal.
  startBufferCollector()
  const running = run({ ...options, config, logger })
  const broker = await Promise.race([running, stop.reason.then(() => undefined)])
  if (broker === undefined) {
    logger.info('broker-stopped', { reason: await stop.reason })
    process.exit(exitCodes.ok)
  }
  const { nodeId, clusterId, listeners, grpc, http, quorum } = broker
  const ready = { nodeId, clusterId, listeners, grpc, http, quorum }
  logger.info('broker-ready', {
    ...ready,
    logDirs: config.logDirs,
    startMs: Math.round(performance.now()),
  })
  if (process.connected) process.send?.({ event: 'ready', ...ready })
  onReady?.()
  module.flushCompileCache()
  const reason = await stop.reason
  logger.info('broker-stopping', { reason })
  try {
    await broker[Symbol.asyncDispose]()
  } catch (error) {
    if (!(error instanceof DiskHungError)) throw error
    logger.error('broker-failed', { err: error })
    // `process.exit` would wait for the threads of the pool.
    process.kill(process.pid, 'SIGKILL')
  }
  logger.info('broker-stopped')
  process.exit(exitCodes.ok)
}

async function run(options: Omit<NodeBrokerOptions, 'onFatal'>) {
  try {
    return await startBroker({
      ...options,
      onFatal: (error) => {
        const failure = asStartupFailure(toStartupError(error))
        const remedy = failure instanceof Failure && { code: failure.code, hint: failure.hint }
        options.logger.error('broker-failed', { ...remedy, err: error })
        process.exit(exitCodes.failed)
      },
    })
  } catch (error) {
    throw asStartupFailure(error)
  }
}
