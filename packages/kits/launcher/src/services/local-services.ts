/** Runs the services of `naru dev --with` as child processes. */

import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { type Failure, failureText, readProperties, warn } from '@naru/cli-kit'
import type { ReadyBroker } from '../brokers/local-broker.ts'
import { controlSocketVariable } from '../control/control-client.ts'
import type { ServiceLocation } from '../control/protocol.ts'
import { servicePort } from '../ports/port-layout.ts'
import { isListening } from '../ports/port-lease.ts'
import type { ProcessExit } from '../processes/forked-server.ts'
import { LocalService, serviceExitFailure } from './local-service.ts'
import { type ServiceEntry, services as serviceTable } from './service-table.ts'

export interface ReadyService {
  readonly name: string
  readonly url: string
  readonly pid: number
  readonly logFile: string
}

type StartupOutcome =
  | { readonly state: 'serving'; readonly services: readonly ReadyService[] }
  | { readonly state: 'failed'; readonly failure: unknown }

interface ClusterAddress {
  readonly bootstrap: string
  /** Kafka port of broker 1. */
  readonly basePort: number
  /** Gives the built-in services control of the brokers. */
  readonly controlSocket: string | undefined
}

interface LocalServicesOptions {
  /** Holds NAME.log and the optional NAME.properties. */
  readonly directory: string
  /** Path of the `naru` script. */
  readonly executable: string
  /** The properties with which services log in to a secured cluster. */
  readonly commandConfig?: string | undefined
  /** Called when a service that was ready exits unexpectedly. */
  readonly onExit: (name: string, exit: ProcessExit) => void
}

export interface ServiceSelection {
  readonly with?: readonly ServiceEntry[]
  /** Defaults to true. */
  readonly console?: boolean
}

export function selectServices(selection: ServiceSelection): ServiceEntry[] {
  return serviceTable.filter((entry) =>
    entry.isBuiltIn ? selection.console !== false : selection.with?.includes(entry),
  )
}

export class LocalServices {
  readonly #entries: readonly ServiceEntry[]
  readonly #options: LocalServicesOptions
  readonly #servers = new Map<string, LocalService>()
  /** The listeners that replace those of the port layout. */
  readonly #listeners = new Map<ServiceEntry, string>()
  readonly #locations = new Map<string, ServiceLocation>()
  #isStopping = false

  constructor(entries: readonly ServiceEntry[], options: LocalServicesOptions) {
    this.#entries = entries
    this.#options = options
  }

  /** Resolves when all services are ready, or as soon as one exits. */
  start(brokers: readonly ReadyBroker[], controlSocket?: string): Promise<StartupOutcome> {
    const ports = brokers.map(({ listeners }) => listeners[0]?.port ?? 0)
    const cluster = {
      bootstrap: ports.map((port) => `localhost:${port}`).join(),
      basePort: ports[0] ?? 0,
      controlSocket,
    }
    const starting = this.#entries.map((entry) =>
      entry.isBuiltIn ? this.#launchBuiltIn(entry, cluster) : this.#launch(entry, cluster),
    )
    return Promise.all(starting).then(
      (services) => ({ state: 'serving', services: services.flat() }),
      (failure) => ({ state: 'failed', failure }),
    )
  }

  /** The URL that the service will have, if it is selected. `basePort` is that of broker 1. */
  urlOf(name: ServiceEntry['name'], basePort: number): string | undefined {
    const entry = this.#entries.find((selected) => selected.name === name)
    return entry && this.#listenerOf(entry, basePort)
  }

  /** The services that are running or starting, by name. */
  get locations(): Record<string, ServiceLocation> {
    return Object.fromEntries(
      this.#locations.entries().filter(([name]) => this.#servers.get(name)?.isRunning),
    )
  }

  /** Kills any service that is still running after `timeoutMs`. */
  async stopAll(timeoutMs: number): Promise<void> {
    this.#isStopping = true
    await Promise.all(
      this.#servers.values().map(async (server) => {
        const timer = setTimeout(() => server.kill(), timeoutMs)
        server.stop()
        await server.exited
        clearTimeout(timer)
      }),
    )
  }

  async #launchBuiltIn(entry: ServiceEntry, cluster: ClusterAddress): Promise<ReadyService[]> {
    try {
      const port = servicePort(entry.defaultPort, cluster.basePort)
      if (port < 1024 || (await isListening(port))) this.#listeners.set(entry, 'http://127.0.0.1:0')
      if (this.#isStopping) return []
      const service = await this.#launch(entry, cluster)
      this.#listeners.set(entry, service.url)
      return [service]
    } catch (failure) {
      if (!this.#isStopping) process.stderr.write(failureText(failure as Failure))
      return []
    }
  }

  async #launch(entry: ServiceEntry, cluster: ClusterAddress): Promise<ReadyService> {
    const { name } = entry
    const logFile = join(this.#options.directory, `${name}.log`)
    const flags = this.#flagsOf(entry, cluster)
    const filesDirectory = this.#createFilesDirectory(entry)
    if (filesDirectory) flags.push(`--set=${entry.filesSetting?.key}=${filesDirectory}`)
    this.#locations.set(name, { url: this.#listenerOf(entry, cluster.basePort), filesDirectory })
    const { executable, commandConfig } = this.#options
    const env = {
      ...process.env,
      NARU_PROFILE: '',
      NARU_COMMAND_CONFIG: commandConfig,
      [controlSocketVariable]: entry.isBuiltIn ? cluster.controlSocket : undefined,
    }
    const server = new LocalService({ name, flags, logFile }, { executable, env })
    this.#servers.set(name, server)
    server.onWaiting((reason) => warn(`the ${entry.description} waits for the cluster: ${reason}`))
    void server.exited.then((exit) => {
      if (server.isReady) this.#restart(entry, cluster, exit)
    })
    const { url, pid } = await server.started((exit) => serviceExitFailure(entry, exit))
    this.#locations.set(name, { url, filesDirectory })
    return { name, url, pid, logFile }
  }

  /** A restart that fails is reported and not repeated. */
  #restart(entry: ServiceEntry, cluster: ClusterAddress, exit: ProcessExit): void {
    if (this.#isStopping) return
    this.#options.onExit(entry.name, exit)
    if (exit.code === 0) return
    this.#launch(entry, cluster).catch((failure: Failure) => {
      if (!this.#isStopping) process.stderr.write(failureText(failure))
    })
  }

  #flagsOf(entry: ServiceEntry, { bootstrap, basePort }: ClusterAddress): string[] {
    const args = [
      `--bootstrap=${bootstrap}`,
      `--set=listeners=${this.#listenerOf(entry, basePort)}`,
    ]
    const file = this.#configFileOf(entry)
    if (file !== undefined) args.push(`--config=${file}`)
    const stateDirectory = join(this.#options.directory, `${entry.name}-state`)
    if (entry.stateKey !== undefined) args.push(`--set=${entry.stateKey}=${stateDirectory}`)
    for (const other of this.#entries) {
      const key = entry.links?.[other.name]
      if (key !== undefined) args.push(`--set=${key}=${this.#listenerOf(other, basePort)}`)
    }
    return args
  }

  #createFilesDirectory(entry: ServiceEntry): string | undefined {
    if (entry.filesSetting === undefined) return undefined
    const { key, variable } = entry.filesSetting
    if ((process.env[variable] ?? this.#configured(entry, key)) !== undefined) return undefined
    const directory = join(this.#options.directory, `${entry.name}-files`)
    // The setting is a list, so the part before a comma would be allowed as a directory of its own.
    if (directory.includes(',')) return undefined
    mkdirSync(directory, { recursive: true })
    return directory
  }

  #configured(entry: ServiceEntry, key: string): string | undefined {
    const file = this.#configFileOf(entry)
    const settings = file === undefined ? [] : readProperties(file)
    return settings.findLast(({ name }) => name === key)?.value
  }

  #listenerOf(entry: ServiceEntry, basePort: number): string {
    return (
      this.#configured(entry, 'listeners') ??
      this.#listeners.get(entry) ??
      `http://127.0.0.1:${servicePort(entry.defaultPort, basePort)}`
    )
  }

  #configFileOf({ name }: ServiceEntry): string | undefined {
    const file = join(this.#options.directory, `${name}.properties`)
    return existsSync(file) ? file : undefined
  }
}
