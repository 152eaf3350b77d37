/**
 * Runs the Naru containers of a Compose project as local processes, with the commands, environment,
 * volumes and start order that Compose resolves. Each container's name and wildcard address become
 * one loopback address, and its mounts become links in a temporary directory.
 */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { fromConda } from '../connectors/servers/install.ts'
import { executable, naru } from '../support/naru.ts'
import { run } from '../support/run.ts'
import { ServerProcess } from '../support/server-process.ts'
import { root } from '../support/sources.ts'

interface Container {
  readonly image: string
  readonly command: readonly string[]
  readonly environment?: Readonly<Record<string, string>>
  readonly volumes?: readonly { type: string; source: string; target: string }[]
  readonly depends_on?: Readonly<Record<string, unknown>>
  readonly restart?: string
}

export class ComposeProcesses implements AsyncDisposable {
  readonly containers: ReadonlyMap<string, Container>
  readonly servers = new Map<string, ServerProcess>()
  readonly #directory = mkdtempSync(join(tmpdir(), 'naru-compose-'))
  readonly #starts = new Map<string, Promise<void>>()

  private constructor(containers: Record<string, Container>) {
    this.containers = new Map(Object.entries(containers))
    for (const [name, { volumes = [] }] of this.containers) {
      for (const { source, target } of volumes.filter(({ type }) => type === 'volume')) {
        const volume = join(this.#directory, 'volumes', source)
        const mount = join(this.rootOf(name), target)
        for (const path of [volume, dirname(mount)]) mkdirSync(path, { recursive: true })
        symlinkSync(volume, mount)
      }
    }
  }

  /** Merges `files`, which are relative to the repository, with every profile enabled. */
  static async read(...files: string[]): Promise<ComposeProcesses> {
    const compose = `${await fromConda('docker-compose=2.40.1')}/bin/docker-compose`
    const args = [...files.flatMap((file) => ['-f', join(root, file)]), '--profile', '*']
    const { services } = JSON.parse(await run(compose, [...args, 'config', '--format', 'json']))
    return new ComposeProcesses(services)
  }

  rootOf(name: string): string {
    return join(this.#directory, 'containers', name)
  }

  /** The files and directories in the volumes of a container. */
  pathsOf(name: string): string[] {
    const { volumes = [] } = this.containers.get(name) as Container
    return volumes
      .filter(({ type }) => type === 'volume')
      .map(({ target }) => join(this.rootOf(name), target))
      .flatMap((mount) =>
        readdirSync(mount, { recursive: true, encoding: 'utf8' }).map((path) => join(mount, path)),
      )
  }

  addressOf(name: string): string {
    return `127.78.0.${[...this.containers.keys()].indexOf(name) + 1}`
  }

  /** Translates the host names and paths in a setting of the container `name`. */
  localize(name: string, text: string): string {
    return text
      .replace(/\b[\w-]+(?=:\d)/g, (host) =>
        this.containers.has(host) ? this.addressOf(host) : host,
      )
      .replace(/^broker-\d$/, (host) => this.addressOf(host))
      .replace(/0\.0\.0\.0|(?<=^|:\/\/)(?=:\d)/g, this.addressOf(name))
      .replace(/(?<=^| )\/(data|security|secrets)\b/g, (path) => this.rootOf(name) + path)
  }

  /** Resolves once every server is ready and every other container has succeeded. */
  async up(): Promise<void> {
    const own = [...this.containers].filter(([, { image }]) => image === 'naru')
    await Promise.all(own.map(([name]) => this.#startOnce(name)))
  }

  /** Runs a container that exits by itself. */
  runToCompletion(name: string) {
    const { args, env } = this.#prepare(name)
    return naru(args, { env, timeoutMs: 120_000 })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#starts.values())
    await Promise.all([...this.servers.values()].map((server) => server.terminate('SIGKILL')))
    rmSync(this.#directory, { recursive: true })
  }

  #startOnce(name: string): Promise<void> {
    const start = this.#starts.get(name) ?? this.#start(name)
    this.#starts.set(name, start)
    return start
  }

  async #start(name: string): Promise<void> {
    const { depends_on: dependencies = {}, restart } = this.containers.get(name) as Container
    await Promise.all(Object.keys(dependencies).map((other) => this.#startOnce(other)))
    if (restart !== 'unless-stopped') {
      const { code, stderr } = await this.runToCompletion(name)
      if (code !== 0) throw new Error(`${name} exited with code ${code}: ${stderr}`)
      return
    }
    const { args, env } = this.#prepare(name)
    const server = new ServerProcess(args, { program: [executable], env })
    this.servers.set(name, server)
    await server.ready
  }

  #prepare(name: string) {
    const { command, environment = {} } = this.containers.get(name) as Container
    const variables = Object.entries(environment).map(
      ([key, value]) => [key, this.localize(name, value)] as const,
    )
    // By default a broker binds this listener to the wildcard address.
    if (name.startsWith('broker-')) {
      variables.push(['NARU_INTERNAL_LISTENERS', `${this.addressOf(name)}:9292`])
    }
    const args = command.map((arg) => this.localize(name, arg))
    return { args, env: Object.fromEntries(variables) }
  }
}
