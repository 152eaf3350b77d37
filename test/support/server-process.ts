/** One incarnation of a broker or service: the launcher's process, plus a log that tests query. */
import { execFileSync } from 'node:child_process'
import {
  describeExit,
  ForkedServer,
  isolatedEnv,
  type ProcessExit,
  type ReadyBroker,
} from '@naru/launcher'
import { brokerVariables, throughputFlags } from '@naru/runtime/v8-flags'
import { eventually } from './eventually.ts'
import { executable } from './naru.ts'

const maxLines = 50_000
const tailLines = 60

/** A broker reports the fields of `ReadyBroker`, and a service its `url`. */
export type Readiness = ReadyBroker & { readonly url?: string }

export type LogLine = { readonly event?: string; readonly [field: string]: unknown }

export interface ServerOptions {
  /** A script and its first arguments. Defaults to `naru start`. */
  readonly program?: readonly string[] | undefined
  /** Flags for Node. Without them, the process gets the flags and variables of a broker. */
  readonly execArgv?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
  readonly maxDescriptors?: number | undefined
  /** A command that replaces itself with its arguments, such as `nsenter`. */
  readonly wrapper?: readonly string[]
}

/** A server exits when its IPC channel closes. A suspended one cannot, so it is killed. */
const running = new Set<ForkedServer<unknown>>()
process.on('exit', () => {
  for (const server of running) server.kill()
})

export class ServerProcess {
  readonly #server: ForkedServer<Readiness>
  readonly #lines: string[] = []
  #partialLine = ''
  readonly #watchers = new Set<(line: string) => void>()
  /** Resolves once `log` holds the whole startup. Rejects if the process exits before. */
  readonly ready: Promise<Readiness>
  /** Resolves with the exit code, or null if a signal terminated the process. */
  readonly exited: Promise<number | null>

  constructor(args: readonly string[], options: ServerOptions = {}) {
    const { program = [executable, 'start'], execArgv = throughputFlags, maxDescriptors } = options
    const [script, ...command] = program as [string, ...string[]]
    const output = { write: (text: string) => this.#onOutput(text) }
    const limit = ['sh', '-c', `ulimit -n ${maxDescriptors}; exec "$@"`, 'sh']
    // A forked broker cannot relaunch itself to set these.
    const variables = options.execArgv === undefined ? brokerVariables : {}
    const launch = {
      executable: script,
      wrapper: [...(options.wrapper ?? []), ...(maxDescriptors === undefined ? [] : limit)],
      env: { ...variables, ...isolatedEnv(), NODE_ENV: 'production', ...options.env },
    }
    this.#server = new ForkedServer({ args: [...command, ...args], execArgv, output }, {}, launch)
    running.add(this.#server)
    this.exited = this.#server.exited.then(({ code }) => {
      running.delete(this.#server)
      return code
    })
    this.ready = this.#waitUntilReady()
    this.ready.catch(() => {})
  }

  get pid(): number {
    return this.#server.pid ?? 0
  }

  get isRunning(): boolean {
    return this.#server.isRunning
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
    this.#server.signal(signal)
    if (signal !== 'SIGSTOP') return
    await eventually('the process is suspended', () => this.#state === 'T' || undefined)
  }

  /** Terminates the process with the signal and returns the exit code. */
  terminate(signal: NodeJS.Signals): Promise<number | null> {
    this.#server.signal(signal)
    return this.exited
  }

  /** The process state from ps(1); T means stopped. */
  get #state(): string {
    return execFileSync('ps', ['-o', 'state=', '-p', String(this.pid)], { encoding: 'utf8' })
      .trim()
      .charAt(0)
  }

  async #waitUntilReady(): Promise<Readiness> {
    const logged = new Promise<void>((resolve) => {
      this.watch((line) => /"event":"(broker|service)-ready"/.test(line) && resolve())
    })
    const toError = (exit: ProcessExit) =>
      new Error(`Server exited ${describeExit(exit)} before it was ready:\n${this.tail}`)
    const readiness = await this.#server.started(toError)
    // The IPC message can overtake the output that preceded it.
    await Promise.race([logged, this.exited])
    return readiness
  }

  #onOutput(text: string): void {
    const lines = `${this.#partialLine}${text}`.split('\n')
    this.#partialLine = lines.pop() ?? ''
    this.#lines.push(...lines)
    if (this.#lines.length > maxLines) this.#lines.splice(0, maxLines / 2)
    for (const line of lines) for (const watch of this.#watchers) watch(line)
  }
}
