import module from 'node:module'
import { configFailure, exitCodes, Failure, messageOf } from '@naru/cli-kit'
import { clientFailure } from '@naru/cli-kit/client'
import { flushSpans } from '@naru/client/internal'
import { installOptionalPackages } from '@naru/launcher/optional-packages'
import type { ServiceEntry } from '@naru/launcher/services'
import { ConfigError } from '@naru/model'
import { memoryLimitBytes, systemClock } from '@naru/platform'
import { type ServiceConfig, startService, waitForCluster } from '@naru/service-kit'
import { createLogger, stopRequested } from '../server-process.ts'
import { serviceConfigReader } from './service-config.ts'
import { serviceLoaders } from './service-loaders.ts'
import type { ServiceStartOptions } from './service-options.ts'

const flushTimeoutMs = 2000

/** Runs one service until SIGTERM or SIGINT, or until the launcher that forked it is gone. */
export async function runService(entry: ServiceEntry, options: ServiceStartOptions): Promise<void> {
  try {
    await run(entry, options)
  } catch (error) {
    throw error instanceof ConfigError ? configFailure(error) : error
  }
  // The SDK reports its own failures, and a collector that is down must not hold up the exit.
  const timeout = new Promise((resolve) => setTimeout(resolve, flushTimeoutMs))
  await Promise.race([flushSpans().catch(() => {}), timeout])
  process.exit(exitCodes.ok)
}

async function run(entry: ServiceEntry, options: ServiceStartOptions): Promise<void> {
  using stop = stopRequested()
  if (entry.usesOptionalPackages) installOptionalPackages()
  const definition = await serviceLoaders[entry.name]()
  const reread = serviceConfigReader(definition, entry.defaultPort, options)
  const config = await reread()
  const logger = (await createLogger(config['log.level'], config['log.format'])).child(entry.name)
  const serviceOptions = { config, reread, logger, memoryLimitBytes: memoryLimitBytes() }
  const starting = waitForCluster(() => startService(definition, serviceOptions), {
    clock: systemClock,
    onWaiting({ message: reason, hint }) {
      logger.warn('waiting-for-cluster', { bootstrap: config['bootstrap.servers'], reason, hint })
      if (process.connected) process.send?.({ event: 'waiting', reason })
    },
  }).catch((error) => {
    throw startupFailure(error, entry, config)
  })
  await using service = await Promise.race([starting, stop.reason.then(() => undefined)])
  if (service !== undefined) {
    logger.info('service-ready', { url: service.url, startMs: Math.round(performance.now()) })
    if (process.connected) process.send?.({ event: 'ready', url: service.url })
    module.flushCompileCache()
  }
  logger.info('service-stopping', { reason: await stop.reason })
}

export function startupFailure(
  error: unknown,
  { description }: Pick<ServiceEntry, 'description'>,
  config: ServiceConfig,
): unknown {
  const { code, syscall } = error as NodeJS.ErrnoException
  if (syscall === 'listen' || syscall === 'getaddrinfo') {
    return new Failure(
      code === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'INVALID_SETTING',
      `Cannot start the ${description}: ${messageOf(error)}`,
      { hint: 'Choose another address with --host and --port' },
    )
  }
  const bootstrap = { text: config['bootstrap.servers'], source: 'from bootstrap.servers' }
  return clientFailure(error, { operation: `start the ${description}`, bootstrap })
}
