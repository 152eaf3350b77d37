/**
 * The protocol of the control socket. A connection carries one request and one response, each a
 * line of JSON. A paused broker stays paused until the connection of its request ends.
 */
import type { Socket } from 'node:net'

export type Request =
  | { readonly method: 'status' | 'describe' }
  | { readonly method: 'kill' | 'stop' | 'restart' | 'pause'; readonly nodeId: number }

export interface Response {
  readonly result?: unknown
  readonly error?: { readonly message: string; readonly hint?: string | undefined }
}

export interface ClusterStatus {
  readonly nodeIds: readonly number[]
  /** Node ids, in start order. */
  readonly running: readonly number[]
  /** The latest exits, with times in epoch milliseconds. */
  readonly exits: readonly { readonly nodeId: number; readonly atMs: number }[]
  /** The Kafka listeners of all brokers, running or not. */
  readonly listeners: readonly { readonly nodeId: number; readonly port: number }[]
}

/** What a client needs, besides the brokers' ports, to use the cluster of a `naru dev`. */
export interface DevEnvironment {
  /** The absolute path of the data directory. */
  readonly directory: string
  /** The properties file of the administrator, if the cluster is secured. */
  readonly commandConfig?: string | undefined
  /** The services that are running or starting, by name. */
  readonly services: Readonly<Record<string, ServiceLocation>>
}

export interface ServiceLocation {
  readonly url: string
  /** The directory in which the launcher allows the service's users to open files. */
  readonly filesDirectory?: string | undefined
}

export interface ClusterDescription extends ClusterStatus, DevEnvironment {
  readonly clusterId: string
}

const maxMessageCharacters = 1 << 17

export function writeMessage(socket: Socket, message: Request | Response): void {
  socket.write(`${JSON.stringify(message)}\n`)
}

/** Parses the first line and discards the rest. Rejects if the connection ends before that. */
export async function readMessage(socket: Socket): Promise<unknown> {
  const { promise: line, resolve, reject } = Promise.withResolvers<string>()
  let text = ''
  const onData = (chunk: string) => {
    text += chunk
    if (chunk.includes('\n')) resolve(text.slice(0, text.indexOf('\n')))
    else if (text.length > maxMessageCharacters) {
      reject(new Error(`a message must be <= ${maxMessageCharacters} characters`))
    }
  }
  const onEnd = () => reject(new Error('the connection was closed'))
  socket.setEncoding('utf8').on('data', onData).on('error', reject)
  socket.on('end', onEnd).on('close', onEnd)
  return JSON.parse(await line.finally(() => socket.off('data', onData)))
}
