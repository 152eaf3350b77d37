/** Three secured brokers, every service with its own user, and a broker to mirror from. */
import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { clientConfig } from '@naru/cli-kit/client'
import type { SecurityOptions } from '@naru/client'
import { type Ports, portsOf } from '@naru/launcher'
import type { ServiceName } from '@naru/launcher/services'
import { serviceFlagsOf } from '@naru/runtime/v8-flags'
import { executable, naru } from '../support/naru.ts'
import { reservePort } from '../support/reserved-ports.ts'
import { type ServerOptions, ServerProcess } from '../support/server-process.ts'

/** Brokers 1 to 3 and the mirror's source, in this order. The services run beside the clients. */
export type Hosts = readonly { readonly address: string; readonly wrapper: readonly string[] }[]

export interface Deployment {
  readonly directory: string
  readonly bootstrap: string
  readonly sourceBootstrap: string
  readonly grpcAddresses: readonly string[]
  /** The administrator's login. */
  readonly security: SecurityOptions
  readonly urls: Readonly<Record<ServiceName, string>>
  /** The broker that is never stopped. */
  readonly steady: { readonly pid: number; readonly dataDirectory: string }
  readonly otherBrokers: readonly Server[]
  /** Includes the mirror's source. */
  readonly services: readonly Server[]
  /** One message for each process that has exited by itself, or failed to shut down. */
  readonly crashes: readonly string[]
}

export const retentionMs = 600_000

/**
 * With these, the logs and the cache of remote reads reach a steady size during the warm-up. All
 * other settings are the defaults.
 */
const brokerSettings = {
  'log.retention.ms': retentionMs,
  'log.roll.ms': 60_000,
  'log.retention.check.interval.ms': 30_000,
  'log.cleaner.max.compaction.lag.ms': retentionMs,
  'log.cleaner.delete.retention.ms': retentionMs,
  // The load adds about 9 MB per hour. The default would take seven hours to fill, and until then
  // its growth would look like a leak.
  'naru.remote.storage.cache.bytes': 2 << 20,
}

type Settings = Readonly<Record<string, string | number>>

/** A broker or service that can be started again. All its incarnations append to one log file. */
export class Server implements AsyncDisposable {
  readonly name: string
  readonly #launch: () => ServerProcess
  readonly #onCrash: (message: string) => void
  #process: ServerProcess | undefined

  constructor(name: string, launch: () => ServerProcess, onCrash: (message: string) => void) {
    this.name = name
    this.#launch = launch
    this.#onCrash = onCrash
  }

  get pid(): number {
    return this.#process?.pid ?? 0
  }

  async start(): Promise<void> {
    const process = this.#launch()
    this.#process = process
    void process.exited.then((code) => {
      if (this.#process === process) this.#onCrash(`${this.name} exited with ${code}`)
    })
    await process.ready
  }

  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    const process = this.#process
    this.#process = undefined
    const code = await process?.terminate(signal)
    if (signal === 'SIGTERM' && code !== 0) this.#onCrash(`${this.name} shut down with ${code}`)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop('SIGKILL')
  }
}

export async function deploy(
  directory: string,
  hosts: Hosts,
  resources: AsyncDisposableStack,
): Promise<Deployment> {
  const path = (...names: string[]) => join(directory, ...names)
  const crashes: string[] = []
  const define = (name: string, settings: Settings, options: ServerOptions) => {
    const flags = Object.entries(settings).map(([key, value]) => `--set=${key}=${value}`)
    const launch = () => {
      const process = new ServerProcess(flags, options)
      process.watch((line) => appendFileSync(path(`${name}.log`), `${line}\n`))
      return process
    }
    return resources.use(new Server(name, launch, (message) => crashes.push(message)))
  }

  const nodes = await Promise.all(
    hosts.map(async ({ address, wrapper }, index) => {
      const ports = portsOf(1, await reservePort())
      return { id: index + 1, wrapper, at: (port: keyof Ports) => `${address}:${ports[port]}` }
    }),
  )
  const voters = nodes.slice(0, 3)
  const sourceNode = nodes[3] as (typeof nodes)[number]
  const bootstrap = voters.map(({ at }) => at('kafka')).join()
  const commonSettings = { ...brokerSettings, 'naru.log.format': 'json' }

  await run(['security', 'init', path('security'), '--host', ...hosts.map((host) => host.address)])
  mkdirSync(path('bucket'))
  const brokers = voters.map(({ id, at, wrapper }) => {
    const settings = {
      ...commonSettings,
      'node.id': id,
      'log.dirs': path(`broker-${id}`),
      listeners: `SASL_SSL://${at('kafka')}`,
      'naru.grpc.listeners': at('grpc'),
      'naru.internal.listeners': at('internal'),
      'controller.quorum.voters': voters.map((node) => `${node.id}@${node.at('internal')}`).join(),
      'remote.log.storage.system.enable': 'true',
      'naru.remote.storage.url': `file://${path('bucket')}`,
    }
    const program = [executable, 'start', '-c', path('security', 'server.properties')]
    return define(`broker-${id}`, settings, { program, wrapper })
  })
  const source = define(
    'mirror-source',
    {
      ...commonSettings,
      'log.dirs': path('mirror-source'),
      listeners: `PLAINTEXT://${sourceNode.at('kafka')}`,
    },
    { wrapper: sourceNode.wrapper },
  )
  await Promise.all([...brokers, source].map((broker) => broker.start()))

  const commandConfig = path('security', 'client.properties')
  const adminFlags = ['-b', bootstrap, '--command-config', commandConfig, '--timeout', '60s']
  await run(['security', 'services', path('secrets'), ...adminFlags])
  const urls = {} as Record<ServiceName, string>
  const services = [source]
  const startService = async (name: ServiceName, settings: Settings = {}) => {
    const port = await reservePort()
    const service = define(name, settings, {
      program: [executable, name, 'start', '-b', bootstrap, `--port=${port}`],
      execArgv: serviceFlagsOf(name),
      env: { NARU_COMMAND_CONFIG: path('secrets', name, 'client.properties') },
    })
    await service.start()
    services.push(service)
    urls[name] = `http://127.0.0.1:${port}`
  }
  mkdirSync(path('files'))
  await startService('registry')
  const registry = { 'schema.registry.url': urls.registry }
  await startService('rest', registry)
  await startService('connect', { ...registry, 'file.allowed.paths': path('files') })
  await startService('mirror')
  await startService('sql', {
    'ksql.schema.registry.url': urls.registry,
    'ksql.streams.state.dir': path('sql'),
  })
  await startService('console', {
    ...registry,
    'connect.url': urls.connect,
    'mirror.url': urls.mirror,
    'sql.url': urls.sql,
  })

  return {
    directory,
    bootstrap,
    sourceBootstrap: sourceNode.at('kafka'),
    grpcAddresses: voters.map(({ at }) => at('grpc')),
    security: clientConfig({ commandConfig, profile: undefined }).security(),
    urls,
    steady: { pid: (brokers[0] as Server).pid, dataDirectory: path('broker-1') },
    otherBrokers: brokers.slice(1),
    services,
    crashes,
  }
}

async function run(args: readonly string[]): Promise<void> {
  const { code, stderr } = await naru(args, { timeoutMs: 180_000 })
  if (code !== 0) throw new Error(`naru ${args.join(' ')} exited with ${code}: ${stderr}`)
}
