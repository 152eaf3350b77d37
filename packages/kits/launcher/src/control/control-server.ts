/** The Unix socket through which the console and the demos control the brokers of `naru dev`. */
import { once } from 'node:events'
import net from 'node:net'
import { finished } from 'node:stream/promises'
import { Failure, messageOf } from '@naru/cli-kit'
import type { ReadyBroker } from '../brokers/local-broker.ts'
import type { LocalCluster } from '../brokers/local-cluster.ts'
import {
  type ClusterStatus,
  type DevEnvironment,
  type Request,
  readMessage,
  writeMessage,
} from './protocol.ts'
import { newSocketPath, socketDirectory } from './socket-files.ts'

export class ControlServer implements AsyncDisposable {
  readonly path: string
  readonly #cluster: LocalCluster
  readonly #clusterId: string
  readonly #environment: () => DevEnvironment
  readonly #listeners: ClusterStatus['listeners']
  readonly #sockets = new Set<net.Socket>()
  // Half-open, so that the client of a pause can wait for the broker to resume.
  readonly #server = net.createServer({ allowHalfOpen: true }, (socket) => {
    this.#sockets.add(socket)
    void this.#serve(socket).finally(() => {
      this.#sockets.delete(socket)
      socket.destroy()
    })
  })

  private constructor(
    path: string,
    cluster: LocalCluster,
    brokers: readonly ReadyBroker[],
    environment: () => DevEnvironment,
  ) {
    this.path = path
    this.#cluster = cluster
    this.#clusterId = brokers[0]?.clusterId ?? ''
    this.#environment = environment
    this.#listeners = brokers.flatMap(({ nodeId, listeners }) =>
      listeners.map(({ port }) => ({ nodeId, port })),
    )
  }

  /** Rejects if `directory` cannot be created or is accessible to other users. */
  static async listen(
    cluster: LocalCluster,
    brokers: readonly ReadyBroker[],
    environment: () => DevEnvironment,
    directory = socketDirectory(),
  ): Promise<ControlServer> {
    const path = await newSocketPath(directory)
    const control = new ControlServer(path, cluster, brokers, environment)
    await once(control.#server.listen(path), 'listening')
    // A failed accept(2) must not stop the launcher and with it the cluster.
    control.#server.on('error', () => {})
    return control
  }

  /** Removes the socket and closes its connections, which resumes paused brokers. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()
    if (this.#server.listening) await this.#server[Symbol.asyncDispose]()
  }

  async #serve(socket: net.Socket): Promise<void> {
    const ended = finished(socket, { writable: false }).catch(() => {})
    await using pauses = new AsyncDisposableStack()
    try {
      const request = (await readMessage(socket)) as Request
      writeMessage(socket, { result: await this.#handle(request, pauses) })
    } catch (error) {
      const hint = error instanceof Failure ? error.hint : undefined
      writeMessage(socket, { error: { message: messageOf(error), hint } })
    }
    await ended
  }

  async #handle(request: Request, pauses: AsyncDisposableStack): Promise<unknown> {
    const cluster = this.#cluster
    const { nodeIds, running, exited, exits } = cluster
    const status: ClusterStatus = { nodeIds, running, exits, listeners: this.#listeners }
    switch (request.method) {
      case 'status':
        return status
      case 'describe':
        return { ...status, ...this.#environment(), clusterId: this.#clusterId }
      case 'restart':
        if (exited.includes(request.nodeId)) return cluster.restart(request.nodeId)
        throw new Error(`Broker ${request.nodeId} has not exited`)
      case 'pause':
        checkRunning(request.nodeId, running)
        return pauses.use(await cluster.pause(request.nodeId)).atMs
      case 'kill':
      case 'stop':
        checkRunning(request.nodeId, running)
        // `naru dev` exits together with its last broker.
        if (running.length > 1) return cluster[request.method](request.nodeId)
        throw new Error(`Broker ${request.nodeId} is the last one running`)
      default:
        throw new Error(`Unknown request ${JSON.stringify(request)}`)
    }
  }
}

function checkRunning(nodeId: number, running: readonly number[]): void {
  if (!running.includes(nodeId)) throw new Error(`Broker ${nodeId} is not running`)
}
