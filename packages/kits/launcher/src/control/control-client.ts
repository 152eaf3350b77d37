import net from 'node:net'
import { Failure, messageOf } from '@naru/cli-kit'
import type { BrokerControl } from '../brokers/broker-control.ts'
import type { Pause } from '../processes/pause.ts'
import {
  type ClusterDescription,
  type ClusterStatus,
  type Request,
  type Response,
  readMessage,
  writeMessage,
} from './protocol.ts'
import { findSockets, socketDirectory } from './socket-files.ts'

/** Names the control socket to the console that `naru dev` starts. */
export const controlSocketVariable = '_NARU_CONTROL_SOCKET'

/** Covers a controlled shutdown, or a startup with log recovery. */
const timeoutMs = 120_000

/**
 * Controls the brokers of a running `naru dev`. Methods reject with a `Failure` if the launcher is
 * unreachable, or refuses: it does not end its last broker, or restart one that is running.
 */
export class ControlClient implements BrokerControl {
  readonly #path: string

  constructor(path: string) {
    this.#path = path
  }

  /** Returns undefined unless `naru dev` has given this process its socket. */
  static inherited(): ControlClient | undefined {
    const path = process.env[controlSocketVariable]
    return path ? new ControlClient(path) : undefined
  }

  /** Describes the cluster of each `naru dev` that the current user is running. */
  static async list(
    directory = socketDirectory(),
  ): Promise<(ClusterDescription & { readonly control: ControlClient })[]> {
    const responses = await Promise.allSettled(
      findSockets(directory).map(async (path) => {
        const control = new ControlClient(path)
        return { ...(await control.#call<ClusterDescription>({ method: 'describe' })), control }
      }),
    )
    return responses.flatMap((response) => (response.status === 'fulfilled' ? response.value : []))
  }

  status(): Promise<ClusterStatus> {
    return this.#call({ method: 'status' })
  }

  kill(nodeId: number): Promise<number> {
    return this.#call({ method: 'kill', nodeId })
  }

  stop(nodeId: number): Promise<void> {
    return this.#call({ method: 'stop', nodeId })
  }

  restart(nodeId: number): Promise<void> {
    return this.#call({ method: 'restart', nodeId })
  }

  async pause(nodeId: number): Promise<Pause> {
    await using connection = new AsyncDisposableStack()
    const atMs = await this.#exchange<number>({ method: 'pause', nodeId }, connection)
    return Object.assign(connection.move(), { atMs })
  }

  async #call<T>(request: Request): Promise<T> {
    await using connection = new AsyncDisposableStack()
    return await this.#exchange<T>(request, connection)
  }

  /** The connection stays open until `owner` is disposed. */
  async #exchange<T>(request: Request, owner: AsyncDisposableStack): Promise<T> {
    const socket = net.connect({ path: this.#path, timeout: timeoutMs })
    const closed = new Promise((resolve) => socket.on('close', resolve))
    owner.defer(async () => {
      socket.setTimeout(timeoutMs).end()
      await closed
    })
    socket.on('timeout', () => socket.destroy(new Error(`no response in ${timeoutMs / 1000} s`)))
    writeMessage(socket, request)
    const { result, error } = (await readMessage(socket).catch((cause) => {
      const message = `Cannot reach \`naru dev\` at ${this.#path}: ${messageOf(cause)}`
      throw new Failure('BROKERS_NOT_LOCAL', message, { cause })
    })) as Response
    socket.setTimeout(0)
    if (error !== undefined) throw new Failure('NO_RECOVERY', error.message, { hint: error.hint })
    return result as T
  }
}
