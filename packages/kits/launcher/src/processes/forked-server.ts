import { type ChildProcess, fork } from 'node:child_process'
import type { Writable } from 'node:stream'
import { entryPoint as defaultEntryPoint } from '../../../../apps/cli/src/entry-point.ts'
import type { ProcessExit } from '../brokers/broker-exit.ts'
import { RotatingLog } from './rotating-log.ts'

interface ServerCommand {
  readonly args: readonly string[]
  /** Flags for Node. */
  readonly execArgv: readonly string[]
  readonly logFile: string
}

export interface LaunchOptions {
  /** Script to fork. Defaults to this CLI. */
  readonly entryPoint?: string
  /** Defaults to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv
  /** Held open by the server until it exits. See `createTemporaryDirectory`. */
  readonly reaperPipe?: Writable
  /** A server that is not ready in time is killed. Unlimited by default. */
  readonly startupTimeoutMs?: number
}

const maxTailLines = 20
const maxTailCharacters = 65_536

/** A broker or service in a child process, which sends a `Ready` message over IPC. */
export class ForkedServer<Ready, Identity = object> {
  readonly ready: Promise<Ready & { readonly pid: number }>
  readonly exited: Promise<Identity & ProcessExit>
  isReady = false
  isRunning = true
  readonly #process: ChildProcess
  readonly #log: RotatingLog
  #tail = ''
  #timedOutAfterMs: number | undefined

  constructor(
    { args, execArgv, logFile }: ServerCommand,
    identity: Identity,
    options: LaunchOptions,
  ) {
    const { entryPoint = defaultEntryPoint, env, reaperPipe, startupTimeoutMs } = options
    this.#log = new RotatingLog(logFile)
    const child = fork(entryPoint, args, {
      execArgv: [...execArgv],
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', reaperPipe ?? 'ignore'],
    })
    this.#process = child
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => this.#captureOutput(text))
    }
    this.ready = new Promise((resolve) => {
      child.on('message', (message) => {
        if ((message as { event?: string }).event !== 'ready') return
        this.isReady = true
        resolve({ ...(message as Ready), pid: child.pid as number })
      })
    })
    this.exited = this.#waitForExit(child, identity)
    if (startupTimeoutMs !== undefined) this.#killUnlessReady(startupTimeoutMs)
  }

  /** A server shuts down when the IPC channel to its launcher closes. */
  stop(): void {
    if (this.#process.connected) this.#process.disconnect()
  }

  onMessage(listener: (message: unknown) => void): void {
    this.#process.on('message', listener)
  }

  /** Drops the message if the server has exited. */
  send(message: object): void {
    this.#process.send(message, () => {})
  }

  kill(): void {
    this.#process.kill('SIGKILL')
  }

  #killUnlessReady(timeoutMs: number): void {
    const timer = setTimeout(() => {
      this.#timedOutAfterMs = timeoutMs
      this.kill()
    }, timeoutMs)
    void Promise.race([this.ready, this.exited]).then(() => clearTimeout(timer))
  }

  async #waitForExit(child: ChildProcess, identity: Identity): Promise<Identity & ProcessExit> {
    const streams = [child.stdout, child.stderr].map(
      (stream) => new Promise((resolve) => stream?.on('close', resolve)),
    )
    const [code, signal] = await new Promise<[number | null, NodeJS.Signals | null]>((resolve) => {
      child.on('exit', (...exit) => resolve(exit))
      child.on('error', (error) => {
        this.#captureOutput(error.message)
        if (child.pid === undefined) resolve([null, null])
      })
    })
    // Output can arrive after `exit`, and the child does not emit `close` once the parent has
    // closed the IPC channel.
    if (child.pid !== undefined) await Promise.all(streams)
    this.isRunning = false
    const lastLines = this.#tail.trimEnd().split('\n').slice(-maxTailLines)
    return { ...identity, code, signal, lastLines, timedOutAfterMs: this.#timedOutAfterMs }
  }

  #captureOutput(text: string): void {
    this.#log.write(text)
    this.#tail = `${this.#tail}${text}`.slice(-maxTailCharacters)
  }
}
