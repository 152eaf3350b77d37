import { type ChildProcess, spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import { systemClock } from '@naru/platform'
import { isAnyBusy, startupTimeout } from './startup-timeout.ts'

export interface ServerCommand {
  readonly args: readonly string[]
  /** Flags for Node. */
  readonly execArgv: readonly string[]
  /** Receives stdout and stderr, in whole lines. */
  readonly output?: { write(text: string): void }
}

export interface LaunchOptions {
  /** Path of the script that Node runs, normally that of `naru`. */
  readonly executable: string
  /** A command that replaces itself with Node, such as a shell that sets a limit first. */
  readonly wrapper?: readonly string[]
  /** Defaults to the environment of this process. */
  readonly env?: NodeJS.ProcessEnv
  /** Held open by the server until it exits. See `createTemporaryDirectory`. */
  readonly reaperPipe?: Writable
  /** A starting server is killed after this much time without progress. Unlimited by default. */
  readonly startupTimeoutMs?: number
  /**
   * Lets this process exit while the server is ready, which ends the server too. A server that
   * starts or is being ended still keeps it alive, because someone may be waiting for that.
   */
  readonly allowsExit?: boolean | undefined
}

export interface ProcessExit {
  /** Null if the process was terminated by a signal. */
  readonly code: number | null
  readonly signal: NodeJS.Signals | null
  /** The last lines of stdout and stderr. */
  readonly lastLines: readonly string[]
  /** Set if the launcher killed the process because it did not become ready in time. */
  readonly timedOutAfterMs?: number | undefined
}

/** Bun may run an application's tests, but not a server. */
const node = 'bun' in process.versions ? 'node' : process.execPath

const maxTailLines = 20
const maxTailCharacters = 65_536

/** A starting server may be waiting for any other, so the work of each counts as progress. */
const runningPids = new Set<number>()

/** A broker or service in a child process, which sends a `Ready` message over IPC. */
export class ForkedServer<Ready, Identity = object> {
  /** Stays pending if the server exits first. */
  readonly ready: Promise<Ready & { readonly pid: number }>
  /** Resolves after all output has been delivered. */
  readonly exited: Promise<Identity & ProcessExit>
  isReady = false
  isRunning = true
  /** Whether `stop` or `kill` has been called. */
  isEnding = false
  readonly #process: ChildProcess
  readonly #output: ServerCommand['output']
  #tail = ''
  #timedOutAfterMs: number | undefined

  constructor(
    { args, execArgv, output }: ServerCommand,
    identity: Identity,
    options: LaunchOptions,
  ) {
    const { executable, wrapper = [], env, reaperPipe, startupTimeoutMs } = options
    this.#output = output
    const [program, ...words] = [...wrapper, node, ...execArgv, executable, ...args]
    const child = spawn(program as string, words, {
      env,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc', reaperPipe ?? 'ignore'],
    })
    this.#process = child
    for (const stream of [child.stdout, child.stderr]) this.#captureLines(stream)
    this.ready = new Promise((resolve) => {
      child.on('message', (message) => {
        if ((message as { event?: string }).event !== 'ready') return
        this.isReady = true
        if (options.allowsExit && !this.isEnding) for (const handle of this.#handles) handle.unref()
        resolve({ ...(message as Ready), pid: child.pid as number })
      })
    })
    this.exited = this.#waitForExit(child, identity)
    if (startupTimeoutMs !== undefined) void this.#killUnlessReady(startupTimeoutMs)
  }

  /** Undefined if the process could not be spawned. */
  get pid(): number | undefined {
    return this.#process.pid
  }

  /** Like `ready`, but rejects with the result of `toError` if the server exits first. */
  started(toError: (exit: Identity & ProcessExit) => Error): typeof this.ready {
    return Promise.race([this.ready, this.exited.then((exit) => Promise.reject(toError(exit)))])
  }

  /** A server shuts down when the IPC channel to its launcher closes. */
  stop(): void {
    this.#beginEnding()
    if (this.#process.connected) this.#process.disconnect()
  }

  kill(): void {
    this.#beginEnding()
    this.signal('SIGKILL')
  }

  /** Does nothing if the server has exited. */
  signal(signal: NodeJS.Signals): void {
    this.#process.kill(signal)
  }

  protected onMessage(listener: (message: unknown) => void): void {
    this.#process.on('message', listener)
  }

  /** If the server has exited, the message is dropped and the socket is closed. */
  protected send(message: object, socket?: Socket): void {
    this.#process.send(message, socket, (error) => error && socket?.destroy())
  }

  /** Everything of the server that can keep the event loop alive. */
  get #handles(): { ref(): void; unref(): void }[] {
    const child = this.#process
    const pipes = [child.stdout, child.stderr] as (Socket | null)[]
    const openPipes = pipes.filter((pipe) => !pipe?.destroyed)
    return [child, child.channel, ...openPipes].filter((handle) => handle != null)
  }

  #beginEnding(): void {
    this.isEnding = true
    for (const handle of this.#handles) handle.ref()
  }

  async #killUnlessReady(timeoutMs: number): Promise<void> {
    const starting = new AbortController()
    void Promise.race([this.ready, this.exited]).then(() => starting.abort())
    const isBusy = () => isAnyBusy([...runningPids])
    this.#timedOutAfterMs = await startupTimeout(systemClock, timeoutMs, isBusy, starting.signal)
    if (this.#timedOutAfterMs !== undefined) this.kill()
  }

  async #waitForExit(child: ChildProcess, identity: Identity): Promise<Identity & ProcessExit> {
    if (child.pid !== undefined) runningPids.add(child.pid)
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
    runningPids.delete(child.pid as number)
    // Output can arrive after `exit`, and the child does not emit `close` once the parent has
    // closed the IPC channel.
    if (child.pid !== undefined) await Promise.all(streams)
    this.isRunning = false
    const lastLines = this.#tail.trimEnd().split('\n').slice(-maxTailLines)
    return { ...identity, code, signal, lastLines, timedOutAfterMs: this.#timedOutAfterMs }
  }

  /** A chunk can end within a line, which the other stream must not continue. */
  #captureLines(stream: Readable | null): void {
    let partial = ''
    stream?.setEncoding('utf8').on('data', (chunk: string) => {
      const end = chunk.lastIndexOf('\n') + 1
      if (end > 0) this.#captureOutput(`${partial}${chunk.slice(0, end)}`)
      partial = end > 0 ? chunk.slice(end) : `${partial}${chunk}`
    })
    stream?.on('close', () => partial !== '' && this.#captureOutput(`${partial}\n`))
  }

  #captureOutput(text: string): void {
    this.#output?.write(text)
    this.#tail = `${this.#tail}${text}`.slice(-maxTailCharacters)
  }
}

/** Variables meant for another cluster, such as `KAFKA_LOG_DIRS`, must not configure a new one. */
export function isolatedEnv(): NodeJS.ProcessEnv {
  const entries = Object.entries(process.env)
  const pattern = /^(KAFKA|_?NARU|SCHEMA_REGISTRY|CONNECT|CONSOLE|KSQL)_|^CLUSTER_ID$/
  return Object.fromEntries(entries.filter(([name]) => !pattern.test(name)))
}
