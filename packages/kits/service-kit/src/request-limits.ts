/** Process-wide bounds on the memory and time that HTTP clients can hold. */
import type { Socket } from 'node:net'
import { type Readable, Transform } from 'node:stream'
import type { Clock } from '@naru/base'
import type { ServiceConfig } from './config.ts'
import { HttpError } from './http-error.ts'
import type { HttpApp, HttpReply } from './routes.ts'

/** Smaller bodies bypass the budget, so that large ones cannot starve them. */
const smallBodyBytes = 8192
/** Node dispatches pipelined requests without waiting for earlier responses. */
const maxPipelinedRequests = 32

export function limitRequests(app: HttpApp, config: ServiceConfig, clock: Clock): void {
  const budget = new BufferBudget(config['max.buffered.bytes'])
  app.server.maxConnections = config['max.connections']
  app.server.headersTimeout = config['request.timeout.ms']

  app.addHook('preParsing', (request, reply, body, done) => {
    const { headers, raw, socket } = request
    if (!budget.admit(reply)) return void socket.destroy()
    const bytes = headers['transfer-encoding'] ? Infinity : Number(headers['content-length'] ?? 0)
    if (bytes === 0 || request.routeOptions.config.isStreaming) return done()
    const timer = clock.setTimer(config['request.timeout.ms'], () => {
      if (!raw.complete) socket.destroy()
    })
    raw.once('close', () => timer.cancel())
    done(null, bytes <= smallBodyBytes ? body : metered(body, reply, budget))
  })

  app.addHook('onSend', (request, reply, body, done) => {
    const bytes = typeof body === 'string' || Buffer.isBuffer(body) ? body.length : 0
    if (bytes <= smallBodyBytes) return done()
    // Other requests may have taken effect, so their responses overdraw the budget.
    if (budget.isExhausted && request.routeOptions.config.isRepeatable) return done(overloaded())
    budget.charge(reply, bytes)
    done()
  })
}

/** Charges bytes as they arrive: a Content-Length header alone reserves nothing. */
function metered(body: Readable, reply: HttpReply, budget: BufferBudget): Readable {
  let bytes = 0
  const meter = new Transform({
    transform(chunk: Buffer, _, done) {
      bytes += chunk.length
      if (bytes > smallBodyBytes && budget.isExhausted) return done(overloaded())
      budget.charge(reply, chunk.length)
      done(null, chunk)
    },
  })
  // The body parser handles errors, but a request that is rejected early has none.
  meter.on('error', () => {})
  reply.raw.once('close', () => body.unpipe(meter).resume())
  return body.pipe(meter)
}

function overloaded(): HttpError {
  return new HttpError(429, 'Too many large requests are in flight (max.buffered.bytes)')
}

class BufferBudget {
  #freeBytes: number
  /** The bytes of each request in flight, by connection. */
  readonly #connections = new WeakMap<Socket, Map<HttpReply, number>>()

  constructor(capacityBytes: number) {
    this.#freeBytes = capacityBytes
  }

  get isExhausted(): boolean {
    return this.#freeBytes <= 0
  }

  /** Returns false if the connection has too many requests in flight. */
  admit(reply: HttpReply): boolean {
    const { socket } = reply.request
    const requests = this.#connections.get(socket) ?? this.#track(socket)
    if (socket.destroyed || requests.size >= maxPipelinedRequests) return false
    requests.set(reply, 0)
    reply.raw.on('close', () => this.#release(requests, reply))
    return true
  }

  /** The bytes are held until the response is sent or the connection closes. */
  charge(reply: HttpReply, bytes: number): void {
    const requests = this.#connections.get(reply.request.socket)
    const held = requests?.get(reply)
    if (held === undefined) return
    requests?.set(reply, held + bytes)
    this.#freeBytes -= bytes
  }

  #track(socket: Socket): Map<HttpReply, number> {
    const requests = new Map<HttpReply, number>()
    this.#connections.set(socket, requests)
    // A response that is queued behind another emits no `close` event of its own.
    socket.once('close', () => {
      for (const reply of requests.keys()) this.#release(requests, reply)
    })
    return requests
  }

  #release(requests: Map<HttpReply, number>, reply: HttpReply): void {
    this.#freeBytes += requests.get(reply) ?? 0
    requests.delete(reply)
  }
}
