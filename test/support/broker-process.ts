/** A single broker subprocess on a free port, with its data in a temporary directory. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from './sources.ts'

const entryPoint = join(root, 'packages/apps/cli/bin/naru.js')
const startupTimeoutMs = 30_000

export class BrokerProcess implements AsyncDisposable {
  readonly directory: string
  #child: ChildProcess | undefined
  #port = 0
  #grpcPort = 0
  #log = ''
  readonly #maxDescriptors: number | undefined
  readonly #settings: readonly string[]
  /** The time from spawn until the broker was ready, in milliseconds. */
  startMs = 0

  private constructor(settings: readonly string[], maxDescriptors: number | undefined) {
    this.#maxDescriptors = maxDescriptors
    this.directory = mkdtempSync(join(tmpdir(), 'naru-test-'))
    this.#settings = settings
  }

  static async start(
    settings: readonly string[] = [],
    { maxDescriptors }: { maxDescriptors?: number } = {},
  ): Promise<BrokerProcess> {
    const broker = new BrokerProcess(settings, maxDescriptors)
    await broker.restart()
    return broker
  }

  get bootstrap(): string {
    return `127.0.0.1:${this.#port}`
  }

  /** Valid only if `naru.grpc.listeners` is set. */
  get grpcAddress(): string {
    return `127.0.0.1:${this.#grpcPort}`
  }

  get port(): number {
    return this.#port
  }

  get pid(): number {
    return this.#child?.pid ?? 0
  }

  get dataDirectory(): string {
    return join(this.directory, 'data')
  }

  /** The log output of the current process. */
  get log(): string {
    return this.#log
  }

  /** Starts the process, reusing the previous data directory and port. */
  async restart(): Promise<void> {
    const settings = [
      `log.dirs=${this.dataDirectory}`,
      `listeners=PLAINTEXT://127.0.0.1:${this.#port}`,
      'naru.log.format=json',
      ...this.#settings,
    ]
    const flags = settings.flatMap((setting) => ['--set', setting])
    const startedAt = performance.now()
    const limit = this.#maxDescriptors === undefined ? '' : `ulimit -n ${this.#maxDescriptors};`
    const child = spawn(
      'sh',
      ['-c', `${limit} exec "$@"`, 'sh', process.execPath, entryPoint, 'start', ...flags],
      {
        stdio: ['ignore', 'pipe', 'pipe'],
        env: { ...process.env, NODE_ENV: 'production' },
      },
    )
    this.#child = child
    child.once('close', (code, signal) => this.#onExit(child, code ?? signal))
    await this.#waitUntilReady(child)
    this.startMs = performance.now() - startedAt
  }

  #waitUntilReady(child: ChildProcess): Promise<void> {
    let text = ''
    return new Promise((resolve, reject) => {
      const fail = (reason: string) => reject(new Error(`Broker ${reason}:\n${text}`))
      const timer = setTimeout(
        () => fail(`did not start in ${startupTimeoutMs} ms`),
        startupTimeoutMs,
      )
      child.once('close', (code) => fail(`exited with code ${code}`))
      const onData = (chunk: Buffer) => {
        text += chunk.toString('utf8')
        this.#log = text
        const line = text.split('\n').find((entry) => entry.includes('"event":"broker-ready"'))
        if (line === undefined) return
        clearTimeout(timer)
        const { listeners, grpc } = JSON.parse(line)
        this.#port = listeners[0].port
        this.#grpcPort = grpc?.port ?? 0
        resolve()
      }
      child.stdout?.on('data', onData)
      child.stderr?.on('data', onData)
    })
  }

  /** Prints the log after an unexpected exit, which a test would see only as a missing response. */
  #onExit(child: ChildProcess, status: number | string | null): void {
    if (child.killed) return
    console.error(
      `Broker process ${child.pid} exited unexpectedly with ${status}:\n${this.#log.slice(-4_000)}`,
    )
  }

  /** Kills the process with SIGKILL. */
  async kill(): Promise<void> {
    await this.#terminate('SIGKILL')
  }

  /** Shuts down gracefully and returns the exit code. */
  stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    return this.#terminate(signal)
  }

  async #terminate(signal: NodeJS.Signals): Promise<number | null> {
    const child = this.#child
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return null
    const exited = once(child, 'exit')
    child.kill(signal)
    const [code] = await exited
    return code as number | null
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#terminate('SIGKILL')
    rmSync(this.directory, { recursive: true, force: true })
  }
}
