import type { ClientHttp2Session } from 'node:http2'
import type { WireClient } from '../support/wire-client.ts'
import type { Values } from './values.ts'

/** Timing out is not a failure: a request may legitimately specify a long wait. */
export const requestTimeoutMs = 1_000

export interface Connections {
  readonly kafka: WireClient
  grpc(): ClientHttp2Session
}

/** A Kafka API or a gRPC method. */
export interface Target {
  readonly name: string
  /**
   * Sends one generated request. Resolves with `ok`, `timeout`, `closed` or the name of the error,
   * and rejects if the response shows a bug.
   */
  send(connections: Connections, values: Values): Promise<string>
}
