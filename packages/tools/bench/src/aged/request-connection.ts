import { type Address, ByteReader } from '@naru/base'
import { Failure } from '@naru/cli-kit'
import { formatAddress } from '@naru/client/internal'
import { type Api, hasResponseHeaderTags, readHeaderTags } from '@naru/protocol'
import { PreparedConnection, type PreparedRequest, prepare } from '../prepared-connection.ts'
import type { Parser } from '../stream-parser.ts'

/** An encoded request, which may be sent repeatedly, and the decoder of its response. */
export interface Call<Response> {
  readonly request: PreparedRequest
  decode(frame: Buffer): Response
}

interface PendingCall {
  resolve(frame: Buffer): void
  reject(error: unknown): void
}

const connectTimeoutMs = 120_000
const correlationIdBytes = 4

/** The byte fields of the response are views of a buffer that the next read overwrites. */
export function call<Q, R>(api: Api<Q, R>, version: number, request: Q): Call<R> {
  return {
    request: prepare(api, request, version),
    decode(frame) {
      const reader = new ByteReader(frame, correlationIdBytes)
      if (hasResponseHeaderTags(api, version)) readHeaderTags(reader)
      return api.decodeResponse(reader, version)
    },
  }
}

/** Whether a request failed because its connection did. */
export function isDisconnect(error: unknown): boolean {
  return error instanceof Failure && ['CONNECTION_LOST', 'NO_ROUTE'].includes(error.reason)
}

/**
 * Pipelines requests without a handshake, timers or retries, so that thousands of clients cost the
 * load generator little. The requests of one tick go out in one write.
 */
export class RequestConnection implements Disposable {
  readonly #address: Address
  readonly #pending: PendingCall[] = []
  #unsent: Buffer[] = []
  #connection: PreparedConnection | undefined
  #error: unknown

  constructor(address: Address) {
    this.#address = address
    this.#open().catch((error: unknown) => this.#fail(error))
  }

  get isClosed(): boolean {
    return this.#error !== undefined
  }

  send<Response>({ request, decode }: Call<Response>): Promise<Response> {
    if (this.isClosed) return Promise.reject(this.#error)
    if (this.#unsent.length === 0) process.nextTick(() => this.#flush())
    this.#unsent.push(...request)
    return new Promise((resolve, reject) => {
      this.#pending.push({ resolve: (frame) => resolve(decode(frame)), reject })
    })
  }

  [Symbol.dispose](): void {
    const message = `The connection to ${formatAddress(this.#address)} was closed`
    this.#fail(new Failure('CLOSED', message))
  }

  async #open(): Promise<void> {
    const connection = await PreparedConnection.open(this.#address, connectTimeoutMs)
    connection.handle({ responses: this.#parseResponses(), onError: (error) => this.#fail(error) })
    this.#connection = connection
    if (this.isClosed) connection.close()
    else this.#flush()
  }

  *#parseResponses(): Parser {
    for (;;) {
      const frame = yield (yield 4).readInt32BE()
      // A call whose response is malformed must stay pending, so that `#fail` rejects it.
      this.#pending[0]?.resolve(frame)
      this.#pending.shift()
    }
  }

  #flush(): void {
    if (this.#connection === undefined || this.isClosed || this.#unsent.length === 0) return
    this.#connection.send(this.#unsent)
    this.#unsent = []
  }

  #fail(error: unknown): void {
    this.#error ??= error
    this.#connection?.close()
    for (const { reject } of this.#pending.splice(0)) reject(this.#error)
  }
}
