/** The services of a temporary cluster. */

import { join } from 'node:path'
import type { LaunchOptions } from '../processes/forked-server.ts'
import { installServices, LocalService, serviceExitFailure } from '../services/local-service.ts'
import { services } from '../services/service-table.ts'

export interface TemporaryService {
  /** `http://127.0.0.1:PORT`. */
  readonly url: string
  /** Path of the service's output, as JSON lines. */
  readonly logFile: string
}

export class TemporaryServices implements AsyncDisposable {
  readonly #bootstrap: string
  readonly #directory: string
  readonly #launch: LaunchOptions
  readonly #servers: LocalService[] = []
  /** The URL of the latest ready instance of each service. */
  readonly #urls = new Map<string, string>()
  #isClosed = false

  constructor(bootstrap: string, directory: string, launch: LaunchOptions) {
    this.#bootstrap = bootstrap
    this.#directory = directory
    this.#launch = launch
  }

  /** Starts a service on a free port, linked to the ready ones. `settings` are `key=value`. */
  async start(name: string, settings: readonly string[] = []): Promise<TemporaryService> {
    const entry = services.find((candidate) => candidate.name === name)
    if (entry === undefined) {
      const names = services.map((service) => service.name).join(', ')
      throw new RangeError(`service must be one of ${names}, got ${name}`)
    }
    if (this.#isClosed) throw new Error(`Cannot start the ${entry.description}: cluster is closed`)
    installServices([entry])
    const path = join(this.#directory, `${name}-${this.#servers.length + 1}`)
    const defaults = Object.entries(entry.links ?? {})
      .filter(([other]) => this.#urls.has(other))
      .map(([other, key]) => `${key}=${this.#urls.get(other)}`)
    if (entry.stateKey !== undefined) defaults.push(`${entry.stateKey}=${path}-state`)
    const flags = [`--bootstrap=${this.#bootstrap}`, '--port=0']
    flags.push(...[...defaults, ...settings].map((setting) => `--set=${setting}`))
    const logFile = `${path}.log`
    const server = new LocalService({ name, flags, logFile }, this.#launch)
    this.#servers.push(server)
    const { url } = await server.started((exit) => serviceExitFailure(entry, exit))
    this.#urls.set(name, url)
    return { url, logFile }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    for (const server of this.#servers) server.kill()
    await Promise.all(this.#servers.map(({ exited }) => exited))
  }
}
