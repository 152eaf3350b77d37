import { maxHeaderSize, type ServerOptions } from 'node:http'
import { fastifySwagger } from '@fastify/swagger'
import { assert, type Clock, type Logger } from '@naru/base'
import { hostGuard } from '@naru/platform/http'
import { addProcessMetrics } from '@naru/runtime/metrics'
import { fastify } from 'fastify'
import { Histogram, Registry } from 'prom-client'
import { advertisedHostOf, type ServiceConfig } from './config.ts'
import { HttpError, toHttpError } from './http-error.ts'
import { limitRequests } from './request-limits.ts'
import {
  compileValidator,
  errorResponse,
  type HttpApp,
  type HttpReply,
  type HttpRequest,
  type TypeBoxProvider,
} from './routes.ts'
import {
  type AccessOptions,
  authenticates,
  browserGuard,
  Cors,
  type CorsPolicy,
  challenge,
  enforceAccess,
  RequestAudit,
} from './security/index.ts'

export interface HttpServerOptions {
  readonly title: string
  readonly config: ServiceConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly isReady: () => boolean
  readonly access: AccessOptions
  readonly cors?: CorsPolicy | undefined
  readonly beforeAuthentication?: (request: HttpRequest) => void | Promise<void>
  /** The PEM key and certificate chain. Undefined for plain HTTP. */
  readonly tls?: { readonly key?: string; readonly cert?: string } | undefined
}

const operational = { config: { access: 'public' }, schema: { hide: true } } as const

/** Creates a server with the operational endpoints. It is not listening yet. */
export async function createHttpServer(
  options: HttpServerOptions,
): Promise<{ app: HttpApp; metrics: Registry; audit: RequestAudit }> {
  const { title, config, clock, logger, isReady } = options
  const audit = new RequestAudit(logger, clock)
  const cors = options.cors && new Cors(options.cors)
  const sendError = (error: Error, request: HttpRequest, reply: HttpReply) => {
    const { method, url } = request
    const { statusCode, errorCode, message } = toHttpError(error)
    audit.rejection(request, statusCode, message)
    if (statusCode >= 500) logger.error('request-failed', { method, url, err: error })
    if (statusCode === 429 || statusCode === 503) void reply.header('retry-after', 1)
    if (statusCode === 401) void reply.header('www-authenticate', challenge)
    // The handler may have set a serializer for the response that this error replaces.
    void reply.type('application/json').serializer(JSON.stringify)
    void reply.code(statusCode).send({ error_code: errorCode, message })
  }
  const app = fastify({
    bodyLimit: config['max.request.bytes'],
    connectionTimeout: config['idle.timeout.ms'],
    keepAliveTimeout: config['idle.timeout.ms'],
    ...serverOptions(options),
    exposeHeadRoutes: false,
    // These errors precede all hooks.
    frameworkErrors: (error: Error, request: HttpRequest, reply: HttpReply) => {
      cors?.admit(request, reply)
      sendError(error, request, reply)
    },
    routerOptions: {
      ignoreTrailingSlash: true,
      ignoreDuplicateSlashes: true,
      maxParamLength: maxHeaderSize,
    },
  }).withTypeProvider<TypeBoxProvider>()
  app.setValidatorCompiler(compileValidator)
  app.setSerializerCompiler(() => (value) => JSON.stringify(value))
  app.setErrorHandler(sendError)
  app.setNotFoundHandler(() => {
    throw new HttpError(404, 'HTTP 404 Not Found')
  })
  // Any web page may post text/plain to a loopback address without a CORS preflight.
  app.removeContentTypeParser('text/plain')
  app.addHook('onRoute', (route) => {
    assert(route.config?.access !== undefined, `${route.method} ${route.url} must declare access`)
    const response = { default: errorResponse, ...(route.schema?.response as object) }
    const extensions = route.config.isLongLived ? { 'x-long-lived': true } : {}
    route.schema = { ...route.schema, ...extensions, response }
  })
  audit.watch(app)
  const guard = browserGuard(hostGuardOf(config))
  app.addHook('onRequest', (request, reply, done) => {
    const mayCrossOrigins = cors?.admit(request, reply)
    guard(request, mayCrossOrigins)
    if (mayCrossOrigins && cors?.handlePreflight(request, reply)) return
    const pending = options.beforeAuthentication?.(request)
    if (pending instanceof Promise) pending.then(() => done(), done)
    else done()
  })
  enforceAccess(app, options.access)
  limitRequests(app, config, clock, authenticates(options.access))
  await app.register(fastifySwagger, {
    openapi: { openapi: '3.1.0', info: { title, version: '1' } },
  })
  app.get('/openapi.json', operational, () => app.swagger())
  app.get('/healthz/live', operational, () => ({ status: 'live' }))
  app.get('/healthz/ready', operational, (_, reply) => {
    void (isReady() ? reply.send({ status: 'ready' }) : reply.code(503).send({ status: 'unready' }))
  })
  return { app, metrics: addMetrics(app, clock), audit }
}

function hostGuardOf(config: ServiceConfig) {
  return hostGuard({
    listenHost: new URL(config.listeners).hostname,
    advertisedHosts: [advertisedHostOf(config)],
    allowedHosts: config['allowed.hosts'].split(','),
  })
}

/** Routes see the same interface over HTTPS, so the server keeps the type of an HTTP server. */
function serverOptions({ config, tls }: HttpServerOptions): { http: ServerOptions } {
  const timeoutMs = config['request.timeout.ms']
  const http = { connectionsCheckingInterval: Math.ceil(timeoutMs / 4) }
  return { http, ...(tls && { https: { ...http, ...tls, handshakeTimeout: timeoutMs } }) }
}

function addMetrics(app: HttpApp, clock: Clock): Registry {
  const metrics = new Registry()
  let sampling: Disposable | undefined
  app.addHook('onClose', async () => sampling?.[Symbol.dispose]())
  const durations = new Histogram({
    name: 'naru_http_request_duration_seconds',
    help: 'Time from the start of a request to the end of its response.',
    labelNames: ['method', 'route', 'status'],
    buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5],
    registers: [metrics],
  })
  app.addHook('onResponse', ({ method, routeOptions }, reply, done) => {
    const labels = { method, route: routeOptions.url ?? '', status: reply.statusCode }
    durations.observe(labels, reply.elapsedTime / 1000)
    done()
  })
  app.get('/metrics', operational, (_, reply) => {
    // Sampling wakes the process ten times a second, which is wasted without a scraper.
    sampling ??= addProcessMetrics(metrics, clock)
    void reply.type(metrics.contentType)
    return metrics.metrics()
  })
  return metrics
}
