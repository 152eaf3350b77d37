/** One incarnation of a broker or service process, from spawn to exit. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { join } from 'node:path'
import { throughputFlags } from '@naru/runtime/v8-flags'
import { eventually } from './eventually.ts'
import { root } from './sources.ts'

/** `naru start` */
const defaultEntryPoint = [join(root, 'packages/apps/cli/bin/naru.js'), 'start']
const maxLines = 50_000
const tailLines = 60

export interface Readiness {
  readonly nodeId: number
  readonly clusterId: string
  readonly listeners: readonly { readonly port: number }[]
  /** The time from spawn until the broker was ready. */
  readonly startMs: number
}

export type LogLine = { readonly event?: string; readonly [field: string]: unknown }

export class ServerProcess {
  readonly #child: ChildProcess
  readonly #lines: string[] = []
  #partialLine = ''
  readonly #watchers = new Set<(line: string) => void>()
  /** Rejects if the process exits before it is ready. */
  readonly ready: Promise<Readiness>
  /** Resolves with the exit code, or null if a signal terminated the process. */
  readonly exited: Promise<number | null>

  /** `args` are appended to `program`, which defaults to `naru start`. */
  constructor(
    args: readonly string[],
    program: readonly string[] = defaultEntryPoint,
    env: NodeJS.ProcessEnv = {},
  ) {
    const startedAt = performance.now()
    this.#child = spawn(process.execPath, [...throughputFlags, ...program, ...args], {
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: { ...brokerEnvironment(), ...env },
    })
    // A broker exits when the IPC channel closes. A suspended one cannot, so also kill it on exit.
    this.#child.channel?.unref()
    const kill = () => this.#child.kill('SIGKILL')
    process.once('exit', kill)
    this.#child.once('close', () => process.off('exit', kill))
    this.#child.stdout?.on('data', (chunk: Buffer) => this.#onData(chunk))
    this.#child.stderr?.on('data', (chunk: Buffer) => this.#onData(chunk))
    this.exited = new Promise((resolve) => this.#child.once('close', (code) => resolve(code)))
    const line = new Promise<string>((resolve) => {
      this.#watchers.add((text) => /"event":"(broker|service)-ready"/.test(text) && resolve(text))
    })
    this.ready = Promise.race([line, this.exited]).then((result) => {
      if (typeof result !== 'string')
        throw new Error(`Server exited with code ${result} before it was ready:\n${this.tail}`)
      return { ...JSON.parse(result), startMs: performance.now() - startedAt }
    })
    this.ready.catch(() => {})
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  get log(): string {
    return this.#lines.join('\n')
  }

  /** The last lines of the log. */
  get tail(): string {
    return this.#lines.slice(-tailLines).join('\n')
  }

  /** Calls `watcher` with every subsequent log line. */
  watch(watcher: (line: string) => void): void {
    this.#watchers.add(watcher)
  }

  /** The parsed log lines with this event name. */
  events(event: string): LogLine[] {
    const lines = this.#lines.filter((line) => line.includes(`"event":"${event}"`))
    return lines.map((line) => JSON.parse(line))
  }

  /** Resolves once the event has been logged. */
  waitForEvent(event: string, timeoutMs = 30_000): Promise<LogLine> {
    return eventually(`the event ${event}`, () => this.events(event)[0], timeoutMs)
  }

  async signal(signal: NodeJS.Signals): Promise<void> {
    this.#child.kill(signal)
    if (signal !== 'SIGSTOP') return
    await eventually('the process is suspended', () => this.#state === 'T' || undefined)
  }

  /** Terminates the process with the signal and returns the exit code. */
  async terminate(signal: NodeJS.Signals): Promise<number | null> {
    if (this.isRunning) this.#child.kill(signal)
    return this.exited
  }

  /** The process state from ps(1); T means stopped. */
  get #state(): string {
    return execFileSync('ps', ['-o', 'state=', '-p', String(this.pid)], { encoding: 'utf8' })
      .trim()
      .charAt(0)
  }

  #onData(chunk: Buffer): void {
    const lines = `${this.#partialLine}${chunk.toString('utf8')}`.split('\n')
    this.#partialLine = lines.pop() ?? ''
    this.#lines.push(...lines)
    if (this.#lines.length > maxLines) this.#lines.splice(0, maxLines / 2)
    for (const line of lines) for (const watch of this.#watchers) watch(line)
  }
}

/** The environment without the variables that would configure a broker. */
function brokerEnvironment(): NodeJS.ProcessEnv {
  const excluded = /^(NARU_|KAFKA_)/
  const inherited = Object.entries(process.env).filter(([name]) => !excluded.test(name))
  return { ...Object.fromEntries(inherited), NODE_ENV: 'production' }
}
