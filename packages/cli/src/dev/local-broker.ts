import { type ChildProcess, fork } from 'node:child_process'
import { dirname, join } from 'node:path'
import type { BrokerEnd } from './broker-end.ts'
import type { BrokerPlace } from './broker-places.ts'
import { RotatingLog } from './rotating-log.ts'

/** The message of a forked broker to its launcher when it is ready. */
interface Told {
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

export interface Ready extends Told {
  readonly pid: number
}

/** Beside each broker's configuration file. */
export const logFileName = 'broker.log'
const keptLines = 20
const keptCharacters = 65_536

export class LocalBroker {
  readonly nodeId: number
  readonly ready: Promise<Ready>
  readonly ended: Promise<BrokerEnd>
  isReady = false
  isRunning = true
  readonly #process: ChildProcess
  readonly #log: RotatingLog
  #tail = ''

  constructor({ nodeId, file, settings }: BrokerPlace, entrance: string) {
    this.nodeId = nodeId
    this.#log = new RotatingLog(join(dirname(file), logFileName))
    const flags = settings.flatMap((setting) => ['--set', setting])
    const child = fork(entrance, ['start', '-c', file, ...flags], { execArgv: [], silent: true })
    this.#process = child
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => this.#keep(text))
    }
    this.ready = new Promise((resolve) => {
      child.on('message', (message) => {
        if ((message as Told).event !== 'ready') return
        this.isReady = true
        resolve({ ...(message as Told), pid: child.pid as number })
      })
    })
    this.ended = this.#end(child, nodeId)
  }

  /** A broker stops when the pipe to its launcher closes. */
  stop(): void {
    if (this.#process.connected) this.#process.disconnect()
  }

  kill(): void {
    this.#process.kill('SIGKILL')
  }

  async #end(child: ChildProcess, nodeId: number): Promise<BrokerEnd> {
    const streams = [child.stdout, child.stderr].map(
      (stream) => new Promise((resolve) => stream?.on('close', resolve)),
    )
    const [code, signal] = await new Promise<[number | null, NodeJS.Signals | null]>((resolve) => {
      child.on('exit', (...end) => resolve(end))
      child.on('error', (error) => {
        this.#keep(error.message)
        if (child.pid === undefined) resolve([null, null])
      })
    })
    // Its last lines may arrive after its exit. (`close` is not emitted once this side has closed the IPC channel.)
    if (child.pid !== undefined) await Promise.all(streams)
    this.isRunning = false
    const lastLines = this.#tail.trimEnd().split('\n').slice(-keptLines)
    return { nodeId, code, signal, lastLines }
  }

  #keep(text: string): void {
    this.#log.write(text)
    this.#tail = `${this.#tail}${text}`.slice(-keptCharacters)
  }
}
