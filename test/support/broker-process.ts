/** A single broker subprocess on a leased port, with its data in a temporary directory. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { leasePorts, type PortLease } from '@naru/launcher'
import { startupTimeoutMs, testSettings } from './cluster-broker.ts'
import { within } from './eventually.ts'
import { type Readiness, type ServerOptions, ServerProcess } from './server-process.ts'

type BrokerOptions = Pick<ServerOptions, 'maxDescriptors' | 'env'>

export class BrokerProcess implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'naru-test-'))
  readonly #lease: PortLease
  readonly #settings: readonly string[]
  readonly #options: BrokerOptions
  #process: ServerProcess | undefined
  #readiness: Readiness | undefined
  #isExitExpected = false

  private constructor(lease: PortLease, settings: readonly string[], options: BrokerOptions) {
    this.#lease = lease
    this.#settings = settings
    this.#options = options
  }

  /** `settings` are `key=value`. */
  static async start(
    settings: readonly string[] = [],
    options: BrokerOptions = {},
  ): Promise<BrokerProcess> {
    await using onFailure = new AsyncDisposableStack()
    const broker = onFailure.use(new BrokerProcess(await leasePorts(1), settings, options))
    await broker.restart()
    onFailure.move()
    return broker
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.port}`
  }

  /** Valid only if `naru.grpc.listeners` is set. */
  get grpcAddress(): string {
    return `127.0.0.1:${this.#readiness?.grpc?.port ?? 0}`
  }

  get port(): number {
    return this.#readiness?.listeners[0]?.port ?? 0
  }

  get pid(): number {
    return this.#process?.pid ?? 0
  }

  get dataDirectory(): string {
    return join(this.directory, 'data')
  }

  /** The log output of the current process. */
  get log(): string {
    return this.#process?.log ?? ''
  }

  /** Starts the process, reusing the previous data directory and port. */
  async restart(): Promise<void> {
    const settings = [
      `log.dirs=${this.dataDirectory}`,
      `listeners=PLAINTEXT://127.0.0.1:${this.#lease.basePort}`,
      ...Object.entries(testSettings).map((entry) => entry.join('=')),
      ...this.#settings,
    ]
    const flags = settings.flatMap((setting) => ['--set', setting])
    const process = new ServerProcess(flags, this.#options)
    this.#process = process
    this.#isExitExpected = false
    this.#readiness = await within(startupTimeoutMs, 'the broker is ready', process.ready)
    // A test would see an unexpected exit only as a missing response.
    void process.exited.then((code) => {
      if (!this.#isExitExpected) console.error(`Broker exited with ${code}:\n${process.tail}`)
    })
  }

  /** Kills the process with SIGKILL. */
  async kill(): Promise<void> {
    await this.stop('SIGKILL')
  }

  /** Shuts down gracefully and returns the exit code, or null if the process is not running. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    if (!this.#process?.isRunning) return null
    this.#isExitExpected = true
    return this.#process.terminate(signal)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    this.#lease[Symbol.dispose]()
    rmSync(this.directory, { recursive: true, force: true })
  }
}
