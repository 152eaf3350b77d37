import type { Socket } from 'node:net'
import type { ShardStatus } from '@naru/base'
import type { ReadyMessage } from '../brokers/local-broker.ts'
import { ForkedServer, type LaunchOptions, type ServerCommand } from '../processes/forked-server.ts'
import type { ShardMessage, SupervisorMessage } from './protocol.ts'

/**
 * Shorter than the timeout of the Helm chart's health probes, so that a probe gets a response that
 * names the unresponsive shard instead of timing out.
 */
const reportTimeoutMs = 4_000

export interface ShardCommand extends ServerCommand {
  readonly nodeId: number
  /** Sent over IPC, because other users can read the arguments of a process. */
  readonly config: unknown
}

type Gather = (kind: string) => Promise<readonly ShardStatus[]>

/**
 * One process of a shard, from its start to its exit, and the supervisor's end of its IPC channel.
 * protocol.ts describes the messages.
 */
export class ShardProcess extends ForkedServer<ReadyMessage, { nodeId: number }> {
  readonly #attached = Promise.withResolvers<void>()
  /** A request stays here after its timeout, so that none pile up for a shard that hangs. */
  readonly #requests = new Map<string, PromiseWithResolvers<unknown>>()
  #isAttached = false

  constructor(command: ShardCommand, options: LaunchOptions, gather: Gather) {
    super(command, { nodeId: command.nodeId }, options)
    this.onMessage((message) => this.#onMessage(message as ShardMessage, gather))
    this.#send({ event: 'configure', config: command.config })
    void this.exited.then(() => {
      for (const request of this.#requests.values()) request.resolve(undefined)
    })
  }

  /** Resolves once the shard has locked its directories. Stays pending if it exits first. */
  get attached(): Promise<void> {
    return this.#attached.promise
  }

  /** Whether the shard takes requests and connections. */
  get isUp(): boolean {
    return this.#isAttached && this.isRunning
  }

  /** Resolves with undefined if the shard is not up, or does not respond in time. */
  async request(kind: string): Promise<unknown> {
    if (!this.isUp) return undefined
    let request = this.#requests.get(kind)
    if (request === undefined) {
      request = Promise.withResolvers()
      this.#requests.set(kind, request)
      this.#send({ event: 'request', kind })
      const timer = setTimeout(request.resolve, reportTimeoutMs)
      void request.promise.then(() => clearTimeout(timer))
    }
    return request.promise
  }

  /** Transfers a connection, from which nothing may have been read. */
  handOver(socket: Socket): void {
    this.#send({ event: 'connection' }, socket)
  }

  #onMessage(message: ShardMessage, gather: Gather): void {
    if (message.event === 'attached') {
      this.#isAttached = true
      this.#attached.resolve()
    } else if (message.event === 'report') {
      this.#requests.get(message.kind)?.resolve(message.report)
      this.#requests.delete(message.kind)
    } else if (message.event === 'gather') {
      const { kind } = message
      void gather(kind).then((shards) => this.#send({ event: 'gathered', kind, shards }))
    }
  }

  #send(message: SupervisorMessage, socket?: Socket): void {
    this.send(message, socket)
  }
}
