/** One connection to a broker. */
import {
  type Address,
  ByteReader,
  type ByteSocket,
  type ByteTransport,
  ByteWriter,
  type Clock,
  DecodeError,
  FrameSplitter,
  type Timer,
  type TransportError,
} from '@naru/base'
import { kafkaErrors } from '@naru/model'
import {
  type Api,
  apis,
  hasResponseHeaderTags,
  skipHeaderTags,
  writeRequestHeader,
} from '@naru/protocol'
import { NaruError } from '../errors.ts'
import { addressText, notKafka, unreachable } from './diagnosis.ts'

const responseBytesMax = 256 << 20
/** What brokers note of who asks. */
export const clientSoftware = { clientSoftwareName: 'naru', clientSoftwareVersion: '0.1.0' }

export interface RequestOptions {
  /** How long the broker may wait by request, on top of the request timeout. */
  readonly waitMs?: number
  /** Allows later answers to overtake this one, on brokers of Naru. */
  readonly isUnordered?: boolean
}

interface Waiting {
  /** Grows with each request. */
  readonly number: number
  readonly deliver: (frame: Buffer) => void
  readonly fail: (error: NaruError) => void
  readonly timer: Timer
}

export interface ConnectionOptions {
  readonly transport: Pick<ByteTransport, 'connect'>
  readonly clock: Clock
  readonly clientId: string
  readonly requestTimeoutMs: number
}

export class Connection {
  readonly address: Address
  readonly #options: ConnectionOptions
  readonly #socket: ByteSocket
  readonly #splitter = new FrameSplitter(responseBytesMax)
  readonly #waiting = new Map<number, Waiting>()
  readonly #versions = new Map<number, { min: number; max: number }>()
  #nextNumber = 1
  /** Highest correlation id that was answered. */
  #lastAnswered = 0
  /** First bytes that were received, which tell a broker from another server. */
  #heard: Buffer | undefined
  #ended: NaruError | undefined

  private constructor(address: Address, socket: ByteSocket, options: ConnectionOptions) {
    this.address = address
    this.#socket = socket
    this.#options = options
    socket.handle({
      data: (chunk) => this.#receive(chunk),
      drain() {},
      close: (error) => this.#end(this.#lost(error)),
    })
  }

  /** Connects and agrees on versions. The signal gives that up. */
  static async open(
    address: Address,
    options: ConnectionOptions,
    signal: AbortSignal,
  ): Promise<Connection> {
    let socket: ByteSocket
    try {
      socket = await options.transport.connect(address, options.requestTimeoutMs)
    } catch (error) {
      throw unreachable(address, error)
    }
    const connection = new Connection(address, socket, options)
    const abort = () => connection.close()
    signal.addEventListener('abort', abort)
    try {
      if (signal.aborted) abort()
      await connection.#agree()
    } catch (error) {
      socket.reset()
      throw error
    } finally {
      signal.removeEventListener('abort', abort)
    }
    return connection
  }

  get isOpen(): boolean {
    return this.#ended === undefined
  }

  /** The highest version that both sides have. */
  versionOf<Q, R>(api: Api<Q, R>, maxVersion = api.maxVersion): number {
    const offered = this.#versions.get(api.key)
    const version = Math.min(maxVersion, offered?.max ?? -1)
    if (offered !== undefined && version >= Math.max(api.minVersion, offered.min)) return version
    throw new NaruError('NARU_UNSUPPORTED', `${this.#name} does not offer ${api.name}`, {
      reason: 'UNSUPPORTED_API',
      at: this.address,
    })
  }

  request<Q, R>(
    api: Api<Q, R>,
    request: Q,
    { maxVersion = api.maxVersion, ...options }: RequestOptions & { maxVersion?: number } = {},
  ): Promise<R> {
    const apiVersion = this.versionOf(api, maxVersion)
    return this.#send(api, apiVersion, request, options)
  }

  close(): void {
    const closed = new NaruError('NARU_CLOSED', 'the connection was closed', { reason: 'CLOSED' })
    if (this.#waiting.size > 0) this.#breakOff(closed)
    this.#end(closed)
    this.#socket.end()
  }

  get #name(): string {
    return addressText(this.address)
  }

  get #isAgreed(): boolean {
    return this.#versions.size > 0
  }

  async #agree(): Promise<void> {
    const api = apis.apiVersions
    let answer = await this.#send(api, 3, clientSoftware)
    // A broker that does not know this version answers in version 0, with the versions that it has (KIP-511).
    if (answer.errorCode === kafkaErrors.UNSUPPORTED_VERSION.code) {
      answer = await this.#send(api, 0, clientSoftware)
    }
    for (const { apiKey, minVersion, maxVersion } of answer.apiKeys) {
      this.#versions.set(apiKey, { min: minVersion, max: maxVersion })
    }
    this.#heard = undefined
  }

  #send<Q, R>(
    api: Api<Q, R>,
    apiVersion: number,
    request: Q,
    { waitMs = 0, isUnordered = false }: RequestOptions = {},
  ): Promise<R> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended)
    const number = this.#nextNumber++
    const correlationId = number & 0x7fffffff
    const writer = new ByteWriter(256)
    const { clientId } = this.#options
    try {
      writeRequestHeader(writer, api, { apiVersion, correlationId, clientId, isUnordered })
      api.encodeRequest(writer, apiVersion, request)
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
      const message = `Cannot encode the ${api.name} request: ${error.message}`
      return Promise.reject(new NaruError('NARU_INVALID', message))
    }
    const length = Buffer.alloc(4)
    length.writeInt32BE(writer.position)
    return new Promise((resolve, reject) => {
      const timeoutMs = this.#options.requestTimeoutMs + waitMs
      const timer = this.#options.clock.setTimer(timeoutMs, () => {
        const what = `${this.#name} did not answer ${api.name} in ${timeoutMs} ms`
        const options = { at: this.address, reason: 'REQUEST_TIMEOUT', outcome: 'unknown' } as const
        const late = new NaruError('NARU_TIMEOUT', what, options)
        if (this.#lastAnswered < number) return this.#breakOff(late)
        this.#waiting.delete(correlationId)
        reject(late)
      })
      const deliver = (frame: Buffer) => {
        try {
          resolve(decode(api, apiVersion, frame))
        } catch (error) {
          reject(this.#unreadable(error))
        }
      }
      this.#waiting.set(correlationId, { number, deliver, fail: reject, timer })
      this.#socket.write([length, ...writer.finishChunks()])
    })
  }

  #receive(chunk: Buffer): void {
    if (!this.#isAgreed) this.#heard ??= chunk
    try {
      for (const frame of this.#splitter.push(chunk)) this.#deliver(frame)
    } catch (error) {
      this.#breakOff(this.#unreadable(error))
    }
  }

  #deliver(frame: Buffer): void {
    const correlationId = new ByteReader(frame).int32()
    const waiting = this.#waiting.get(correlationId)
    // An answer that nobody has asked for.
    if (waiting === undefined) return
    this.#waiting.delete(correlationId)
    this.#lastAnswered = Math.max(this.#lastAnswered, waiting.number)
    waiting.timer.cancel()
    waiting.deliver(frame)
  }

  /**
   * Closes the connection after a timeout. Brokers answer in order, so no later answer would come either, unless one has overtaken this
   * one.
   */
  #breakOff(error: NaruError): void {
    this.#end(error)
    this.#socket.reset()
  }

  #end(error: NaruError): void {
    if (this.#ended !== undefined) return
    this.#ended = error
    for (const { fail, timer } of this.#waiting.values()) {
      timer.cancel()
      fail(error)
    }
    this.#waiting.clear()
  }

  #lost(cause: TransportError | undefined): NaruError {
    const at = this.address
    if (!this.#isAgreed && this.#heard !== undefined) return notKafka(at, this.#heard, cause)
    const [reason, how] = this.#isAgreed
      ? (['CONNECTION_LOST', ''] as const)
      : (['CLOSED_WITHOUT_ANSWER', ' without an answer'] as const)
    const text = `${this.#name} closed the connection${how}`
    return new NaruError('NARU_UNREACHABLE', text, { reason, at, outcome: 'unknown', cause })
  }

  #unreadable(cause: unknown): NaruError {
    const at = this.address
    if (!this.#isAgreed) return notKafka(at, this.#heard ?? Buffer.alloc(0), cause)
    const why = cause instanceof DecodeError ? cause.message : String(cause)
    const text = `${this.#name} sent an answer that cannot be read: ${why}`
    const reason = 'UNREADABLE_ANSWER'
    return new NaruError('NARU_NOT_KAFKA', text, { reason, at, outcome: 'unknown', cause })
  }
}

function decode<Q, R>(api: Api<Q, R>, version: number, frame: Buffer): R {
  const reader = new ByteReader(frame)
  reader.int32()
  if (hasResponseHeaderTags(api, version)) skipHeaderTags(reader)
  try {
    return api.decodeResponse(reader, version)
  } catch (error) {
    // The version 0 body of a refusal (KIP-511).
    if (api.key !== apis.apiVersions.key || !(error instanceof DecodeError)) throw error
    const again = new ByteReader(frame, 4)
    return api.decodeResponse(again, 0)
  }
}
