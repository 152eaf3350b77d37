import { type ChildProcess, fork } from 'node:child_process'
import { dirname, join } from 'node:path'
import type { Writable } from 'node:stream'
import { throughputFlags } from '@naru/platform/v8-flags'
import { entryPoint as defaultEntryPoint } from '../entry-point.ts'
import type { BrokerExit } from './broker-exit.ts'
import type { BrokerSpec } from './broker-specs.ts'
import { RotatingLog } from './rotating-log.ts'

/** IPC message that a forked broker sends to its launcher when ready. */
interface ReadyMessage {
  readonly event: 'ready'
  readonly nodeId: number
  readonly clusterId: string
  readonly listeners: readonly { listener: string; host: string; port: number }[]
  readonly grpc?: { readonly host: string; readonly port: number }
  readonly quorum?: {
    readonly leaderId: number
    readonly leaderEpoch: number
    /** Node ids. */
    readonly voters: readonly number[]
  }
}

export interface ReadyBroker extends ReadyMessage {
  readonly pid: number
}

export interface LaunchOptions {
  /** Script to fork with the `start` command. Defaults to this CLI. */
  readonly entryPoint?: string
  /** Defaults to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv
  /** Held open by the broker until it exits. See `createTemporaryDirectory`. */
  readonly reaperPipe?: Writable
  /** A broker that is not ready in time is killed. Unlimited by default. */
  readonly startupTimeoutMs?: number
}

/** Created next to each broker's config file. */
export const logFileName = 'broker.log'
const maxTailLines = 20
const maxTailCharacters = 65_536

export class LocalBroker {
  readonly nodeId: number
  readonly ready: Promise<ReadyBroker>
  readonly exited: Promise<BrokerExit>
  isReady = false
  isRunning = true
  readonly #process: ChildProcess
  readonly #log: RotatingLog
  #tail = ''
  #timedOutAfterMs: number | undefined

  constructor({ nodeId, file, settings }: BrokerSpec, options: LaunchOptions) {
    const { entryPoint = defaultEntryPoint, env, reaperPipe, startupTimeoutMs } = options
    this.nodeId = nodeId
    this.#log = new RotatingLog(join(dirname(file), logFileName))
    const flags = settings.flatMap((setting) => ['--set', setting])
    const child = fork(entryPoint, ['start', '-c', file, ...flags], {
      execArgv: [...throughputFlags],
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', reaperPipe ?? 'ignore'],
    })
    this.#process = child
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => this.#captureOutput(text))
    }
    this.ready = new Promise((resolve) => {
      child.on('message', (message) => {
        if ((message as ReadyMessage).event !== 'ready') return
        this.isReady = true
        resolve({ ...(message as ReadyMessage), pid: child.pid as number })
      })
    })
    this.exited = this.#waitForExit(child, nodeId)
    if (startupTimeoutMs !== undefined) this.#killUnlessReady(startupTimeoutMs)
  }

  /** A broker shuts down when the IPC channel to its launcher closes. */
  stop(): void {
    if (this.#process.connected) this.#process.disconnect()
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

  async #waitForExit(child: ChildProcess, nodeId: number): Promise<BrokerExit> {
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
    return { nodeId, code, signal, lastLines, timedOutAfterMs: this.#timedOutAfterMs }
  }

  #captureOutput(text: string): void {
    this.#log.write(text)
    this.#tail = `${this.#tail}${text}`.slice(-maxTailCharacters)
  }
}
