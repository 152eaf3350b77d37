/**
 * Process-wide bounds on the memory and time that HTTP clients can hold. Large request and response
 * bodies are charged to a *budget*, `max.buffered.bytes`, until their request ends. Each user may
 * take only a *share* of it (see caller-limit.ts), and gets status 429 beyond that.
 */
import type { Socket } from 'node:net'
import { type Readable, Transform } from 'node:stream'
import type { Clock } from '@naru/base'
import { CallerLimit } from './caller-limit.ts'
import type { ServiceConfig } from './config.ts'
import { HttpError } from './http-error.ts'
import { OpenConnections } from './open-connections.ts'
import type { HttpApp, HttpReply, HttpRequest } from './routes.ts'

/** Smaller bodies bypass the budget, so that large ones cannot starve them. */
const smallBodyBytes = 8192
/** Node dispatches pipelined requests without waiting for earlier responses. */
const maxPipelinedRequests = 32

export function limitRequests(
  app: HttpApp,
  config: ServiceConfig,
  clock: Clock,
  authenticates: boolean,
): void {
  const inFlight = new InFlightRequests()
  const budget = new BufferBudget(config, inFlight)
  const requests = new CallerLimit(config, 'max.connections', 'requests in flight')
  const connections = authenticates
    ? new OpenConnections(app.server, config['max.connections'])
    : undefined
  if (!authenticates) app.server.maxConnections = config['max.connections']
  app.server.headersTimeout = config['request.timeout.ms']

  // Runs after the route's access has been checked.
  app.addHook('preParsing', (request, reply, body, done) => {
    const { caller, headers, raw, socket } = request
    const resources = inFlight.admit(reply)
    if (resources === undefined) return void socket.destroy()
    if (connections !== undefined && caller !== undefined) {
      resources.use(requests.acquire(caller))
      resources.defer(connections.pin(socket))
    }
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
    // Only the response to a repeatable request may be replaced with an error. Any other request
    // may have taken effect, so its response is sent even if that exceeds the budget.
    const rejection = request.routeOptions.config.isRepeatable && budget.check(request)
    if (rejection) return done(rejection)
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
      const rejection = bytes > smallBodyBytes && budget.check(reply.request)
      if (rejection) return done(rejection)
      budget.charge(reply, chunk.length)
      done(null, chunk)
    },
  })
  // The body parser handles errors, but a request that is rejected early has none.
  meter.on('error', () => {})
  reply.raw.once('close', () => body.unpipe(meter).resume())
  return body.pipe(meter)
}

class BufferBudget {
  readonly #bytes: CallerLimit
  readonly #inFlight: InFlightRequests
  readonly #held = new WeakMap<HttpReply, number>()

  constructor(config: ServiceConfig, inFlight: InFlightRequests) {
    this.#bytes = new CallerLimit(config, 'max.buffered.bytes', 'bytes of large bodies in flight')
    this.#inFlight = inFlight
  }

  /** Returns an error if the sender has used up its share. */
  check(request: HttpRequest): HttpError | undefined {
    const principal = principalOf(request)
    if (this.#bytes.allows(principal)) return undefined
    return new HttpError(429, this.#bytes.explain(principal))
  }

  /** The bytes are held until the response is sent or the connection closes. */
  charge(reply: HttpReply, bytes: number): void {
    const resources = this.#inFlight.resourcesOf(reply)
    if (resources === undefined) return
    const principal = principalOf(reply.request)
    const held = this.#held.get(reply)
    if (held === undefined)
      resources.defer(() => this.#bytes.charge(principal, -(this.#held.get(reply) as number)))
    this.#held.set(reply, (held ?? 0) + bytes)
    this.#bytes.charge(principal, bytes)
  }
}

/** With authentication, the requests for public routes have one share together. */
function principalOf({ caller }: HttpRequest): string {
  return caller?.principal ?? 'the public'
}

/** What each request holds, by connection. */
class InFlightRequests {
  readonly #connections = new WeakMap<Socket, Map<HttpReply, DisposableStack>>()

  /** Returns undefined if the connection has too many requests in flight. */
  admit(reply: HttpReply): DisposableStack | undefined {
    const { socket } = reply.request
    const requests = this.#connections.get(socket) ?? this.#track(socket)
    if (socket.destroyed || requests.size >= maxPipelinedRequests) return undefined
    const resources = new DisposableStack()
    requests.set(reply, resources)
    resources.defer(() => void requests.delete(reply))
    reply.raw.on('close', () => resources.dispose())
    return resources
  }

  /** Undefined once the request has ended. */
  resourcesOf(reply: HttpReply): DisposableStack | undefined {
    return this.#connections.get(reply.request.socket)?.get(reply)
  }

  #track(socket: Socket): Map<HttpReply, DisposableStack> {
    const requests = new Map<HttpReply, DisposableStack>()
    this.#connections.set(socket, requests)
    // A response that is queued behind another emits no `close` event of its own.
    socket.once('close', () => {
      for (const resources of requests.values()) resources.dispose()
    })
    return requests
  }
}
