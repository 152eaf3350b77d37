/** A raw Kafka protocol client, for any API version and for requests that no library would send. */
import { once } from 'node:events'
import net from 'node:net'
import { ByteReader, ByteWriter, FrameSplitter } from '@naru/base'
import { type Api, hasResponseHeaderTags, readHeaderTags, writeRequestHeader } from '@naru/protocol'

/** Why there is no response: the connection closed, or stayed silent until the timeout. */
export type NoResponse = 'closed' | 'silent'

const maxResponseBytes = 256 << 20
/** Far longer than any expected response time. */
const defaultRequestTimeoutMs = 20_000

export class WireClient implements AsyncDisposable {
  readonly #address: { host: string; port: number }
  #socket: net.Socket | undefined
  #splitter = new FrameSplitter(maxResponseBytes)
  #frames: Buffer[] = []
  #wake: (() => void) | undefined
  #isClosed = false
  #correlationId = 0
  readonly #requestTimeoutMs: number

  constructor(bootstrap: string, { requestTimeoutMs = defaultRequestTimeoutMs } = {}) {
    const [host, port] = bootstrap.split(':')
    this.#address = { host: host ?? '', port: Number(port) }
    this.#requestTimeoutMs = requestTimeoutMs
  }

  /** Sends a request and decodes its response. Reconnects if the connection was closed. */
  async request<Q, R>(api: Api<Q, R>, apiVersion: number, request: Q): Promise<R | NoResponse> {
    await this.send(api, apiVersion, request)
    return this.receive(api, apiVersion)
  }

  async send<Q, R>(api: Api<Q, R>, apiVersion: number, request: Q): Promise<void> {
    const writer = new ByteWriter(256)
    const correlationId = ++this.#correlationId
    writeRequestHeader(writer, api, { apiVersion, correlationId, clientId: 'wire' })
    api.encodeRequest(writer, apiVersion, request)
    await this.sendFrame(Buffer.concat(writer.finishChunks()))
  }

  async receive<Q, R>(api: Api<Q, R>, apiVersion: number): Promise<R | NoResponse> {
    const frame = await this.nextFrame()
    if (typeof frame === 'string') return frame
    const reader = new ByteReader(frame, 4)
    if (hasResponseHeaderTags(api, apiVersion)) readHeaderTags(reader)
    return api.decodeResponse(reader, apiVersion)
  }

  /** Sends arbitrary bytes with a length prefix. */
  async sendFrame(content: Buffer): Promise<void> {
    const length = Buffer.alloc(4)
    length.writeInt32BE(content.length)
    await this.sendBytes(Buffer.concat([length, content]))
  }

  async sendBytes(bytes: Buffer): Promise<void> {
    const socket = await this.#ensureConnected()
    socket.write(bytes)
  }

  /** The next response frame, including its header. */
  async nextFrame(): Promise<Buffer | NoResponse> {
    const deadline = performance.now() + this.#requestTimeoutMs
    for (;;) {
      const frame = this.#frames.shift()
      if (frame !== undefined) return frame
      if (this.#isClosed) return 'closed'
      if (!(await this.#waitForEvent(deadline - performance.now()))) return 'silent'
    }
  }

  #waitForEvent(timeoutMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => resolve(false), Math.max(0, timeoutMs))
      this.#wake = () => {
        clearTimeout(timer)
        resolve(true)
      }
    })
  }

  async #ensureConnected(): Promise<net.Socket> {
    if (this.#socket !== undefined && !this.#isClosed) return this.#socket
    const socket = net.connect({ ...this.#address, noDelay: true })
    await once(socket, 'connect')
    this.#socket = socket
    this.#splitter = new FrameSplitter(maxResponseBytes)
    this.#frames = []
    this.#isClosed = false
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => {
      this.#frames.push(...this.#splitter.push(chunk))
      this.#wake?.()
    })
    socket.on('close', () => {
      this.#isClosed = true
      this.#wake?.()
    })
    return socket
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const socket = this.#socket
    if (socket === undefined || this.#isClosed) return
    const closed = once(socket, 'close')
    socket.destroy()
    await closed
  }
}
