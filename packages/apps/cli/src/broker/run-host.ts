/**
 * `naru start --shards`: runs several shards on one host in order to use its cores. This process is
 * their supervisor. It restarts them, merges their logs, and accepts the connections to the host's
 * HTTP port, each of which it passes to a shard. See docs/guides/SIZING.md#shards.
 */
import { createServer, type Socket } from 'node:net'
import type { Address, Logger } from '@naru/base'
import { addressesOf, type BrokerConfig } from '@naru/broker/shards'
import { exitCodes, Failure } from '@naru/cli-kit'
import { ShardSupervisor, shardFlags } from '@naru/launcher/shards'
import { listenOn, systemClock, tcpTransport } from '@naru/platform'
import { createLogOutput, createPinoLogger, type LogOutput } from '@naru/runtime'
import { executable } from '../executable.ts'
import { isPrettyLog, stopRequested } from '../server-process.ts'
import { type ConfigSource, type LoadedConfig, resolveShards } from './read-config.ts'

/** Connections that wait for a shard to take them. Further ones are closed. */
const maxPendingConnections = 256

/** Runs the shards until SIGTERM or SIGINT, or until one of them cannot start. */
export async function runHost(host: LoadedConfig, onReady?: () => void): Promise<void> {
  const { config, ignoredVariables } = host
  const shards = await resolveShards(host)
  const execArgv = shardFlags(process.execArgv, process.env['NODE_OPTIONS'] ?? '', shards.length)
  const output = await createLogOutput(isPrettyLog(config.get('naru.log.format')))
  const logger = await createPinoLogger({ level: config.get('naru.log.level'), output })
  if (ignoredVariables.length > 0) {
    logger.warn('variables-ignored', Object.fromEntries(ignoredVariables))
  }
  using stop = stopRequested()
  using servers = new DisposableStack()
  const supervisor = new ShardSupervisor({
    executable,
    count: shards.length,
    clock: systemClock,
    logger,
    commandOf(shardId, hasBeenReady) {
      const { config: shard, source } = shards[shardId] as LoadedConfig
      return {
        nodeId: shard.nodeId,
        args: ['start', '--as-shard', String(shardId)],
        execArgv,
        config: supervisedSource(source, hasBeenReady),
        output: { write: (lines) => forwardLines(lines, shardId, output, logger) },
      }
    },
  })
  const http = await listenForHttp(config, servers, (socket) => void supervisor.handOver(socket))
  void supervisor.ready.then((brokers) => {
    const started = brokers.map(({ nodeId, pid, listeners }) => ({ nodeId, pid, listeners }))
    logger.info('host-ready', { http, shards: started, startMs: Math.round(performance.now()) })
    if (process.connected) process.send?.({ ...brokers[0], http, shards: started })
    onReady?.()
  })
  try {
    logger.info('host-stopping', { reason: await Promise.race([stop.reason, supervisor.run()]) })
  } catch (error) {
    await supervisor.stop()
    throw error
  }
  const failure = await supervisor.stop()
  if (failure !== undefined) throw failure
  logger.info('host-stopped')
  process.exit(exitCodes.ok)
}

/**
 * Returns the settings for one start of a shard. A shard logs JSON, because the supervisor formats
 * the lines. `naru.storage.restored` is meant for one startup, so it is off in a restart.
 */
function supervisedSource(source: ConfigSource, hasBeenReady: boolean): ConfigSource {
  const where = 'supervisor'
  const settings = [...source.settings, { name: 'naru.log.format', value: 'json', where }]
  if (hasBeenReady) settings.push({ name: 'naru.storage.restored', value: 'false', where })
  return { ...source, settings }
}

/** Adds the shard id to each JSON line, and wraps other output, such as a stack trace, in one. */
function forwardLines(lines: string, shard: number, output: LogOutput, logger: Logger): void {
  const others: string[] = []
  for (const line of lines.split('\n').filter((text) => text !== '')) {
    const isJson = line.startsWith('{"level":') && line.endsWith('}')
    if (isJson) output.write(`${line.slice(0, -1)},"shard":${shard}}\n`)
    else others.push(line)
  }
  if (others.length > 0) logger.error('shard-output', { shard, text: others.join('\n') })
}

/** Binds `naru.http.listeners`, if set, and returns the address with the bound port. */
async function listenForHttp(
  { http }: BrokerConfig,
  servers: DisposableStack,
  accept: (socket: Socket) => void,
): Promise<Address | undefined> {
  if (http === undefined) return undefined
  let { port } = http.listen
  for (const host of await addressesOf(http.listen.host, tcpTransport)) {
    const server = createServer({ pauseOnConnect: true }, (socket) =>
      accept(socket.on('error', () => {})),
    )
    server.maxConnections = maxPendingConnections
    const bound = await listenOn(server, { host, port }).catch((error) => {
      const code = error.code === 'EADDRINUSE' ? 'ADDRESS_IN_USE' : 'UNUSABLE_ADDRESS'
      throw new Failure(code, error.message, { cause: error })
    })
    servers.defer(() => server.close())
    port = bound.port
  }
  return { host: http.advertised.host, port }
}
