/**
 * Logs the changes, denials and failed logins of a service, in the format of a broker's audit log.
 */
import {
  type AuditCaller,
  type AuditDetails,
  type AuditEvent,
  type AuditLog,
  type Clock,
  type Logger,
  RateLimitedAuditLog,
} from '@naru/base'
import type { FastifyContextConfig } from 'fastify'
import type { HttpApp, HttpRequest } from '../routes.ts'

const safeMethods = new Set(['GET', 'HEAD', 'OPTIONS'])

export class RequestAudit {
  readonly #log: AuditLog

  constructor(logger: Logger, clock: Pick<Clock, 'setTimer'>) {
    this.#log = new RateLimitedAuditLog(logger.child('audit'), clock)
  }

  /** Audits each later route of `app` whose method may change something, unless it is exempt. */
  watch(app: HttpApp): void {
    app.decorateRequest('clientAddress', '')
    app.decorateRequest('change')
    app.addHook('onRequest', (request, _, done) => {
      request.clientAddress = request.ip
      const { url, config } = request.routeOptions
      if (url !== undefined && !safeMethods.has(request.method) && !exemptionOf(config))
        request.change = resourceOf(request)
      done()
    })
    const finish = this.#finish.bind(this)
    app.addHook('onRoute', (route) => {
      const { method, config = {}, handler } = route
      if ([method].flat().every((name) => safeMethods.has(name))) return
      const exemption = exemptionOf(config)
      if (exemption !== undefined) {
        route.schema = Object.assign({ 'x-audit-exempt': exemption }, route.schema)
        return
      }
      // The handler is wrapped, because Fastify may skip response hooks after a disconnect.
      route.handler = function (request, reply) {
        const detail = config.audit?.describe?.(
          declaredPart(route.schema?.body, request.body) as never,
        )
        if (detail === null) request.change = undefined
        else if (detail) request.change &&= `${request.change}: ${detail}`
        const result = handler.call(this, request, reply)
        // An error is recorded by `rejection`, once its status is known.
        Promise.resolve(result).then(
          () => finish(request, reply.statusCode),
          () => {},
        )
        return result
      }
    })
  }

  /**
   * Runs one of several changes in a request, and records its caller and outcome.
   * @param change Names the object and the action. It must not contain secrets.
   */
  async change<T>(request: HttpRequest, change: string, apply: () => Promise<T>): Promise<T> {
    try {
      const result = await apply()
      this.#recordChange(request, { change, outcome: 'succeeded' })
      return result
    } catch (error) {
      this.#recordChange(request, { change, outcome: 'failed' })
      throw error
    }
  }

  /** Records an error response. The server does so for what a route throws. */
  rejection(request: HttpRequest, status: number, reason: string): void {
    if (status === 403)
      this.#record('access-denied', request, { resource: resourceOf(request), reason })
    // A request without credentials is no failed login: a client may wait for the challenge.
    if (status === 401 && request.headers.authorization !== undefined)
      this.#record('login-failed', request, { reason })
    if (request.caller !== undefined) this.#finish(request, status)
  }

  #finish(request: HttpRequest, status: number): void {
    const { change } = request
    if (change === undefined) return
    request.change = undefined
    this.#recordChange(request, { change, outcome: outcomeOf(status), status })
  }

  /** Only failed changes are logged at a limited rate, since any user can cause them. */
  #recordChange(request: HttpRequest, details: AuditDetails): void {
    if (details['outcome'] === 'failed') this.#record('admin-change', request, details)
    else this.#log.recordChange(callerOf(request), { api: apiOf(request), ...details })
  }

  #record(event: AuditEvent, request: HttpRequest, details: AuditDetails): void {
    this.#log.record(event, callerOf(request), { api: apiOf(request), ...details })
  }
}

function exemptionOf({ access, audit }: FastifyContextConfig): string | undefined {
  return access === 'public' ? 'The route has no caller' : audit?.exempt
}

/**
 * Returns the fields of the body that the route's schema declares. Dry runs are not logged, so a
 * client could otherwise hide a change by sending `dryRun` to a route that ignores that field.
 */
function declaredPart(schema: unknown, body: unknown): unknown {
  const { properties } = Object(schema)
  if (properties === undefined) return body
  const fields = Object.entries(Object(body))
  return Object.fromEntries(fields.filter(([name]) => Object.hasOwn(properties, name)))
}

/** After a timeout, in this service or in one that it calls (424), a change may still apply. */
function outcomeOf(status: number): 'succeeded' | 'failed' | 'unknown' {
  if (status < 400) return 'succeeded'
  return status >= 500 || status === 424 ? 'unknown' : 'failed'
}

/**
 * The route's path with its parameters, and the query parameters that it declares. The URL itself
 * could contain a secret, or padding that pushes the names beyond the length limit of an event.
 */
function resourceOf({ routeOptions, params, query }: HttpRequest): string {
  const values = { ...(query as object), ...(params as object) } as Record<string, unknown>
  const path = (routeOptions.url ?? '').replace(/:(:|\w+)/g, (_, name) =>
    name === ':' ? name : String(values[name]),
  )
  const { properties = {} } = (routeOptions.schema?.querystring ?? {}) as { properties?: object }
  const pairs = Object.keys(properties).flatMap((name) =>
    values[name] === undefined ? [] : `${name}=${values[name]}`,
  )
  return pairs.length === 0 ? path : `${path}?${pairs.join('&')}`
}

function callerOf({ caller, clientAddress }: HttpRequest): AuditCaller {
  return { principal: caller?.principal, clientAddress }
}

function apiOf({ method, routeOptions }: HttpRequest): string {
  return `${method} ${routeOptions.url ?? '*'}`
}
