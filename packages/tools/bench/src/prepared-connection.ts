/**
 * A connection for pre-encoded requests. Brokers respond in order, so no per-request correlation
 * id, promise or timer is needed.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { type Address, ByteWriter } from '@naru/base'
import { Failure } from '@naru/cli-kit'
import { formatAddress } from '@naru/client/internal'
import { type Api, writeRequestHeader } from '@naru/protocol'
import { type Parser, StreamParser } from './stream-parser.ts'

/** Encoded once and sent repeatedly. */
export type PreparedRequest = readonly Buffer[]

/** All connections share one buffer because responses are not retained. */
const readBuffer = Buffer.allocUnsafeSlow(256 << 10)

/** Defaults to the lowest API version, which every broker since Kafka 0.11 supports. */
export function prepare<Q, R>(
  api: Api<Q, R>,
  request: Q,
  apiVersion = api.minVersion,
): PreparedRequest {
  const writer = new ByteWriter(64)
  writer.int32(0)
  writeRequestHeader(writer, api, { apiVersion, correlationId: 0, clientId: 'naru-bench' })
  api.encodeRequest(writer, apiVersion, request)
  const chunks = writer.finishChunks()
  chunks[0]?.writeInt32BE(writer.position - 4)
  return chunks
}

export class PreparedConnection {
  readonly #socket: Socket
  readonly #name: string
  #onChunk: (chunk: Buffer) => void = () => {}

  private constructor(address: Address) {
    this.#name = formatAddress(address)
    const { host, port } = address
    const onread = {
      buffer: readBuffer,
      callback: (size: number, chunk: Uint8Array) => {
        this.#onChunk((chunk as Buffer).subarray(0, size))
        return true
      },
    }
    this.#socket = connect({ host, port, noDelay: true, onread })
  }

  static async open(address: Address, timeoutMs: number): Promise<PreparedConnection> {
    const connection = new PreparedConnection(address)
    try {
      await once(connection.#socket, 'connect', { signal: AbortSignal.timeout(timeoutMs) })
      return connection
    } catch (cause) {
      connection.close()
      const message = `Cannot open a benchmark connection to ${connection.#name}`
      throw new Failure('NO_ROUTE', message, { cause })
    }
  }

  /**
   * Must be called once, in the event-loop tick that opened the connection. `onData` is called
   * after `responses` has parsed each chunk; `onError` is called at most once, as the last event.
   */
  handle(events: { responses: Parser; onData?(): void; onError(error: unknown): void }): void {
    const parser = new StreamParser(events.responses)
    this.#onChunk = (chunk) => {
      try {
        parser.push(chunk)
        events.onData?.()
      } catch (error) {
        this.close()
        events.onError(error)
      }
    }
    // An `error` event, if there is one, comes before `close`.
    let cause: unknown
    this.#socket.on('error', (error) => {
      cause = error
    })
    this.#socket.on('close', () => {
      const message = `Benchmark aborted: ${this.#name} closed the connection`
      events.onError(new Failure('CONNECTION_LOST', message, { cause }))
    })
  }

  /** Sends all chunks in a single write. */
  send(request: PreparedRequest): void {
    this.#socket.cork()
    for (const part of request) this.#socket.write(part)
    this.#socket.uncork()
  }

  close(): void {
    this.#socket.removeAllListeners('close')
    this.#socket.destroy()
  }
}
