/** Runs a third-party server on loopback ports, in a temporary directory. */
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, closeSync, openSync, readFileSync } from 'node:fs'
import { chown, mkdtemp, rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { within } from '../../support/eventually.ts'
import { quickJvm } from '../../support/java-tools.ts'
import { reservePorts } from '../../support/reserved-ports.ts'

export const host = '127.0.0.1'

/** A JVM that starts quickly and stays small. */
export const smallJvm = [
  ...quickJvm,
  '-Xmx256m',
  // Each step by which the heap or the metaspace grows takes a full collection.
  '-Xms256m',
  '-XX:MetaspaceSize=256m',
  // Verifying a class also loads others that are never used.
  '-XX:+UnlockDiagnosticVMOptions',
  '-XX:-BytecodeVerificationRemote',
]

const readyTimeoutMs = 400_000
const probeTimeoutMs = 20_000
const probeIntervalMs = 100
const tailLines = 40

/** The overflow user, which stands in for root: many servers reject root. */
const unprivilegedId = 65_534
const isRoot = process.getuid?.() === 0

/** A program and its arguments. */
export type Command = readonly string[]

export interface Launch {
  /** The processes that make up the server. */
  readonly commands: readonly Command[]
  /** Polled after every start. A rejection counts as false. */
  isReady(): Promise<boolean>
  /** Default: SIGKILL. For a server that would leak, say, shared memory. */
  readonly killSignal?: NodeJS.Signals
}

export interface ServerOptions {
  /** Added to the environment of every command. */
  readonly env?: Readonly<Record<string, string>>
  /** Whether commands must not run as root. */
  readonly unprivileged?: boolean
}

export class Server implements AsyncDisposable {
  /** The working directory of every command. It is deleted on disposal. */
  readonly directory: string
  readonly #name: string
  readonly #options: ServerOptions
  readonly #externalFiles: string[] = []
  #launch: Launch | undefined
  #processes: ChildProcess[] = []

  private constructor(name: string, directory: string, options: ServerOptions) {
    this.#name = name
    this.directory = directory
    this.#options = options
  }

  /**
   * Creates a server and passes it to `setUp`, which launches it and returns what clients need.
   * If `setUp` fails, nothing is left behind.
   */
  static async create<Details extends object>(
    name: string,
    options: ServerOptions,
    setUp: (server: Server) => Promise<Details>,
  ): Promise<Server & Details> {
    const server = new Server(name, await mkdtemp(join(tmpdir(), `naru-${name}-`)), options)
    try {
      if (server.#dropsRoot) await chown(server.directory, unprivilegedId, unprivilegedId)
      return Object.assign(server, await setUp(server))
    } catch (error) {
      await server[Symbol.asyncDispose]()
      throw error
    }
  }

  /** A port that stays free while the server is down. */
  async reservePort(): Promise<number> {
    return (await reservePorts(1))[0] as number
  }

  /** For a file that the server insists on creating outside of its directory. */
  deleteOnDisposal(path: string): void {
    this.#externalFiles.push(path)
  }

  /** Runs a setup command, such as `initdb`, to completion. */
  async run(command: Command): Promise<void> {
    const [code] = await once(this.#spawn(command), 'exit')
    if (code !== 0) throw this.#failure(`${command[0]} exited with code ${code}`)
  }

  /** Starts the server for the first time, and waits until it is ready. */
  launch(launch: Launch): Promise<void> {
    this.#launch = launch
    return this.start()
  }

  /** Starts the server after `kill`, with the same data and ports, and waits until it is ready. */
  async start(): Promise<void> {
    const launch = this.#launch as Launch
    this.#processes = launch.commands.map((command) => this.#spawn(command))
    const deadline = performance.now() + readyTimeoutMs
    let cause: unknown
    const onError = (error: unknown) => {
      cause = error
      return false
    }
    while (!(await within(probeTimeoutMs, 'the probe', launch.isReady()).catch(onError))) {
      if (!this.#processes.every(isRunning)) throw this.#failure('exited during startup', cause)
      if (performance.now() > deadline)
        throw this.#failure(`not ready after ${readyTimeoutMs} ms`, cause)
      await delay(probeIntervalMs)
    }
  }

  /** Crashes the server, including the processes that it forked. */
  async kill(): Promise<void> {
    for (const child of this.#processes.splice(0).filter(isRunning)) {
      const exited = once(child, 'exit')
      const pid = child.pid as number
      const signal = this.#launch?.killSignal
      for (const target of signal ? [pid] : processTree(pid)) signalIfAlive(target, signal)
      await exited
    }
  }

  async restart(): Promise<void> {
    await this.kill()
    await this.start()
  }

  /** The name of the user that runs the commands. */
  get user(): string {
    if (!this.#dropsRoot) return userInfo().username
    return execFileSync('id', ['-nu', String(unprivilegedId)], { encoding: 'utf8' }).trim()
  }

  /** The output of all commands. */
  get log(): string {
    return readFileSync(this.#logFile, 'utf8')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill()
    for (const path of [this.directory, ...this.#externalFiles])
      await rm(path, { recursive: true, force: true, maxRetries: 5 })
  }

  get #logFile(): string {
    return join(this.directory, 'output.log')
  }

  get #dropsRoot(): boolean {
    return isRoot && this.#options.unprivileged === true
  }

  #spawn(command: Command): ChildProcess {
    // The capability lets the user reach the cache in root's home directory.
    const dropRoot = [
      `--reuid=${unprivilegedId}`,
      `--regid=${unprivilegedId}`,
      '--clear-groups',
      '--securebits=+no_setuid_fixup',
      '--inh-caps=+dac_override',
      '--ambient-caps=+dac_override',
    ]
    // The kernel stops the server even if the test process is killed.
    const onParentDeath = `--pdeathsig=${this.#launch?.killSignal ?? 'SIGKILL'}`
    appendFileSync(this.#logFile, `$ ${command.join(' ')}\n`)
    const log = openSync(this.#logFile, 'a')
    const child = spawn(
      'setpriv',
      [...(this.#dropsRoot ? dropRoot : []), onParentDeath, ...command],
      {
        cwd: this.directory,
        env: { ...process.env, HOME: this.directory, TMPDIR: this.directory, ...this.#options.env },
        stdio: ['ignore', log, log],
      },
    )
    closeSync(log)
    return child
  }

  #failure(message: string, cause?: unknown): Error {
    const tail = this.log.split('\n').slice(-tailLines).join('\n')
    return new Error(`${this.#name}: ${message}\n${tail}`, { cause })
  }
}

/** Whether a GET request succeeds, and its body matches. */
export async function responds(url: string, body = /(?:)/): Promise<boolean> {
  const response = await fetch(url)
  return body.test(await response.text()) && response.ok
}

/** Whether the port accepts a connection and sends a greeting. */
export async function greets(port: number): Promise<boolean> {
  const socket = connect(port, host)
  await once(socket, 'data').finally(() => socket.destroy())
  return true
}

function isRunning(child: ChildProcess): boolean {
  return child.exitCode === null && child.signalCode === null
}

/** A process and its descendants. Servers such as sshd move these to other process groups. */
function processTree(root: number): number[] {
  const table = execFileSync('ps', ['-e', '-o', 'pid=,ppid='], { encoding: 'utf8' })
  const rows = [...table.matchAll(/(\d+) +(\d+)/g)]
  const treeOf = (pid: number): number[] => [
    pid,
    ...rows.filter((row) => Number(row[2]) === pid).flatMap((row) => treeOf(Number(row[1]))),
  ]
  return treeOf(root)
}

function signalIfAlive(pid: number, signal: NodeJS.Signals = 'SIGKILL'): void {
  try {
    process.kill(pid, signal)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
