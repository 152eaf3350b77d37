import module from 'node:module'
import type { Logger } from '@naru/base'
import type { BrokerConfig } from '@naru/broker'
import { type NodeBrokerOptions, StartupError, startBroker } from '@naru/broker/node'
import { ConfigError } from '@naru/model'
import { createPinoLogger, startBufferCollector } from '@naru/platform'
import { readConfig, type StartOptions } from '../broker/read-config.ts'
import { exitCodes } from '../exit-codes.ts'
import { configFailure, Failure } from '../failure.ts'
import { keepAlive } from '../keep-alive.ts'

/** Ends a shutdown that hangs with no launcher left to kill it. Above the launcher's timeout. */
const orphanTimeoutMs = 35_000

/** Runs one broker until SIGTERM or SIGINT, or until the launcher that forked it is gone. */
export async function start(
  options: StartOptions,
  features?: NodeBrokerOptions['features'],
): Promise<void> {
  const { config, ignoredVariables } = await readConfig(options)
  const logger = await createLogger(config)
  if (ignoredVariables.length > 0) {
    logger.warn('variables-without-effect', Object.fromEntries(ignoredVariables))
  }
  // Install signal handlers first: without a quorum, startup can block indefinitely.
  using stop = stopRequested()
  // Startup may replay hundreds of megabytes of journal.
  startBufferCollector()
  const running = run({ config, logger, features })
  const broker = await Promise.race([running, stop.reason.then(() => undefined)])
  if (broker === undefined) {
    logger.info('broker-stopped', { reason: await stop.reason })
    process.exit(exitCodes.ok)
  }
  const { nodeId, clusterId, listeners, grpc, http, quorum } = broker
  const ready = { nodeId, clusterId, listeners, grpc, http, quorum }
  logger.info('broker-ready', { ...ready, startMs: Math.round(performance.now()) })
  if (process.connected) process.send?.({ event: 'ready', ...ready })
  module.flushCompileCache()
  const reason = await stop.reason
  logger.info('broker-stopping', { reason })
  await broker[Symbol.asyncDispose]()
  logger.info('broker-stopped')
  process.exit(exitCodes.ok)
}

function createLogger(config: BrokerConfig): Promise<Logger> {
  const format = config.text('naru.log.format')
  const isPretty = format === 'auto' ? process.stdout.isTTY === true : format === 'pretty'
  return createPinoLogger({ level: config.text('naru.log.level'), isPretty })
}

async function run(options: Omit<NodeBrokerOptions, 'onFatal'>) {
  try {
    return await startBroker({
      ...options,
      onFatal: (error) => {
        options.logger.error('broker-failed', { err: error })
        process.exit(exitCodes.failed)
      },
    })
  } catch (error) {
    if (error instanceof StartupError) {
      throw new Failure(error.code, error.message, { hint: error.hint, cause: error })
    }
    throw error instanceof ConfigError ? configFailure(error) : error
  }
}

/**
 * Keeps the process alive until disposed. On a terminal, SIGINT reaches both the launcher and its
 * brokers, so a forked broker ignores it and lets the launcher coordinate shutdown.
 */
function stopRequested(): Disposable & { readonly reason: Promise<string> } {
  const { promise: reason, resolve } = Promise.withResolvers<string>()
  const onLauncherExit = () => {
    resolve('launcher gone')
    setTimeout(() => process.kill(process.pid, 'SIGKILL'), orphanTimeoutMs).unref()
  }
  process.on('SIGTERM', () => resolve('SIGTERM'))
  process.on('SIGHUP', () => resolve('SIGHUP'))
  if (process.send === undefined) process.on('SIGINT', () => resolve('SIGINT'))
  else {
    process.on('SIGINT', () => {})
    process.on('disconnect', onLauncherExit)
    if (!process.connected) onLauncherExit()
  }
  const alive = keepAlive()
  return {
    reason,
    [Symbol.dispose]() {
      alive[Symbol.dispose]()
      process.off('disconnect', onLauncherExit)
    },
  }
}
