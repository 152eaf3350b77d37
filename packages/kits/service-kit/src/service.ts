/**
 * The life cycle that all *services* share: HTTP servers that run beside a cluster, such as the
 * schema registry and Connect. `startService` connects to the cluster, sets up TLS, authentication
 * and metrics, lets the definition load its state and add its routes, and then opens the port.
 */
import type { AddressInfo } from 'node:net'
import type { Server as TlsServer } from 'node:tls'
import { type Clock, type Logger, type MemoryBound, type Random, silentLogger } from '@naru/base'
import { type Client, type ConnectOptions, connect } from '@naru/client'
import { createClient, logErrors, parseAddresses } from '@naru/client/internal'
import { systemClock, systemRandom } from '@naru/platform'
import type { Fetch } from '@naru/platform/http'
import type { Registry } from 'prom-client'
import {
  advertisedHostOf,
  type ConfigDefinition,
  resolveConfig,
  type ServiceConfig,
  type ServiceKeys,
} from './config.ts'
import { createHttpServer } from './http-server.ts'
import { applyMemoryBounds } from './memory.ts'
import type { HttpApp, HttpRequest } from './routes.ts'
import {
  type AccessRules,
  addExpiryMetrics,
  anonymousCaller,
  authenticate,
  authenticates,
  type Caller,
  type CorsPolicy,
  clientKeysOf,
  clusterSecurity,
  diagnoseMissingLogin,
  ListenerTls,
  ownHeaders,
  type RequestAudit,
  Sessions,
  watchSecrets,
  withCredentials,
} from './security/index.ts'

export interface ServiceDefinition<Keys extends ServiceKeys = ServiceKeys>
  extends ConfigDefinition<Keys> {
  readonly name: string
  /** The title of the OpenAPI document. */
  readonly title: string
  readonly clientOptions?: ConnectOptions
  /**
   * Limits that are lowered in a container with little memory. A bound that is named like a config
   * key supplies the default of that key.
   */
  readonly memoryBounds?: Readonly<Record<string, MemoryBound>>
  /** A resource type without a rule, except `topic` and `cluster`, needs ALTER on the cluster. */
  readonly accessRules?: AccessRules
  /**
   * The configs of further clusters, by the name that a route gives as its `cluster`. If there are
   * any, the service starts without contacting a cluster, so that an outage of one does not affect
   * the others. Rotated secrets are updated in place in `config`, so the returned configs must read
   * them from there instead of copying them.
   */
  otherClusters?(config: ServiceConfig<Keys>): ReadonlyMap<string, ServiceConfig>
  /** The web pages of other origins that may call the service. Default: none. */
  cors?(config: ServiceConfig<Keys>): CorsPolicy
  /** Loads state and adds routes. The port stays closed until this resolves. */
  start(context: ServiceContext<Keys>): Promise<ServiceHooks>
}

export interface ServiceContext<Keys = unknown> {
  readonly app: HttpApp
  readonly config: ServiceConfig<Keys>
  /** The values of the definition's `memoryBounds`. */
  readonly memoryBounds: Readonly<Record<string, number>>
  /** Has the service's own permissions, unlike the client of `request.caller`. */
  readonly client: Client
  /** Likewise for each of `otherClusters`, by name. They connect on their first use. */
  readonly otherClients: ReadonlyMap<string, Client>
  /** Opens another client with the same settings, which the caller must close. */
  openClient(clientId: string, onEvent?: ConnectOptions['onEvent']): Promise<Client>
  /** Verifies an Authorization header for a public route. Rejects with 401 if it is invalid. */
  authenticate(request: HttpRequest, header: string): Promise<Caller>
  /** Calls another service with this service's credentials. Suits `SchemaRegistryClient`. */
  readonly fetch: Fetch
  /** Like `fetch`, it trusts the listener's truststore, but it adds no credentials. */
  readonly anonymousFetch: Fetch
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly metrics: Registry
  readonly audit: RequestAudit
  /** Aborted when shutdown begins. Long polls and streams must end then. */
  readonly signal: AbortSignal
  /** Disposed of after the last request and before the client, or when startup fails. */
  readonly resources: AsyncDisposableStack
}

export interface ServiceHooks {
  /** Completes startup. `url` is the advertised address. */
  onListening?(url: string): Promise<void>
  /** Runs first for every request. May reject it, or set its Authorization header. */
  beforeAuthentication?(request: HttpRequest): void | Promise<void>
  /** Reported at `/healthz/ready`. */
  isReady?(): boolean
}

export interface ServiceOptions<Keys> {
  /** Omitted keys have their defaults. */
  readonly config: Partial<ServiceConfig<Keys>>
  /** Resolves the config again, for the secrets that it has from files. */
  readonly reread?: () => Promise<ServiceConfig>
  /** The limit from which `memorySettings` has derived the defaults of `config`. */
  readonly memoryLimitBytes?: number
  readonly logger?: Logger
  readonly clock?: Clock
  readonly random?: Random
}

/** Disposal shuts the service down gracefully. */
export interface RunningService extends AsyncDisposable {
  /** The advertised address, such as `https://host:port`. */
  readonly url: string
}

/** Infers the types of the config values from `keys`. */
export function defineService<const Keys extends ServiceKeys>(
  definition: ServiceDefinition<Keys>,
): ServiceDefinition<Keys> {
  return definition
}

/** Resolves when the service is ready. A failed startup releases everything that it acquired. */
export async function startService<Keys extends ServiceKeys>(
  definition: ServiceDefinition<Keys>,
  options: ServiceOptions<NoInfer<Keys>>,
): Promise<RunningService> {
  const { logger = silentLogger, clock = systemClock, random = systemRandom } = options
  const { name, title } = definition
  const config = { ...resolveConfig(definition, []), ...options.config }
  const { memoryLimitBytes: limitBytes = Number.POSITIVE_INFINITY } = options
  const memoryBounds = applyMemoryBounds(definition, config, { limitBytes, logger })
  const withDeadline = async (closing: PromiseLike<unknown>, force: () => void) => {
    const timer = clock.setTimer(config['shutdown.graceful.ms'], force)
    await closing
    timer.cancel()
  }
  await using stack = new AsyncDisposableStack()
  const resources = new AsyncDisposableStack()
  const tls = new ListenerTls(config, { clock, logger })
  const accessTo = (cluster: ServiceConfig) =>
    clusterAccess(definition, cluster, { clock, random, logger })
  const { openClient, lazyClient, sessions } = accessTo(config)
  const otherConfigs = definition.otherClusters?.(config) ?? new Map<string, ServiceConfig>()
  const client = resources.use(
    otherConfigs.size > 0 ? lazyClient() : await openClient(`naru-${name}`),
  )
  resources.use(sessions)
  stack.defer(() => withDeadline(resources.disposeAsync(), () => void client.destroy()))
  const otherClusters = new Map(
    otherConfigs.entries().map(([cluster, otherConfig]) => {
      const other = accessTo(otherConfig)
      const anonymous = anonymousCaller(resources.adopt(other.lazyClient(), (own) => own.destroy()))
      return [cluster, { anonymous, sessions: resources.use(other.sessions) }]
    }),
  )

  let started: ServiceHooks | undefined
  const isReady = () => started !== undefined && (started.isReady?.() ?? true)
  const rules = definition.accessRules
  const access = { anonymous: anonymousCaller(client), sessions, otherClusters, rules }
  const server = { title, config, clock, logger, isReady, access, tls: tls.identity }
  const { app, metrics, audit } = await createHttpServer({
    ...server,
    cors: definition.cors?.(config),
    beforeAuthentication: (request) => hooks.beforeAuthentication?.(request),
  })
  const keys = [tls.keys, clientKeysOf(config, { listener: 'client', clock, logger })]
  for (const [cluster, other] of otherConfigs)
    keys.push(clientKeysOf(other, { listener: `client:${cluster}`, clock, logger }))
  addExpiryMetrics(metrics, keys)
  stack.defer(() => withDeadline(drain(app), () => app.server.closeAllConnections()))
  const { signal } = stack.adopt(new AbortController(), (shutdown) => shutdown.abort())

  const context = { app, config, client, clock, random, logger, metrics, signal, resources }
  const hooks: ServiceHooks = await definition.start({
    ...context,
    audit,
    memoryBounds,
    otherClients: new Map(
      otherClusters.entries().map(([cluster, { anonymous }]) => [cluster, anonymous.client]),
    ),
    openClient,
    authenticate: (request, header) => authenticate(access, request, header),
    fetch: withCredentials(tls.fetch, ownHeaders(config)),
    anonymousFetch: tls.fetch,
  })
  const url = await listen(app, config)
  if (tls.identity) tls.attach(app.server as unknown as TlsServer)
  else if (authenticates(access) && !isLoopback(app.server.address() as AddressInfo)) {
    const hint = 'Callers send their credentials unencrypted; configure an https listener'
    logger.warn('plaintext-credentials', { listeners: config.listeners, hint })
  }
  const validate = (latest: ServiceConfig) => {
    clusterSecurity(latest)
    definition.otherClusters?.(latest as ServiceConfig<Keys>)
  }
  void watchSecrets({ ...context, keys, validate, reread: options.reread })
  await hooks.onListening?.(url)
  started = hooks
  return Object.assign(stack.move(), { url })
}

const defaultBrokerPort = 9092

/** How the service and its callers reach the cluster. */
function clusterAccess(
  { name, clientOptions }: Pick<ServiceDefinition, 'name' | 'clientOptions'>,
  config: ServiceConfig,
  { clock, random, logger }: Pick<ServiceContext, 'clock' | 'random' | 'logger'>,
) {
  const { own, callers } = clusterSecurity(config)
  const shared = { ...clientOptions, clock, random, onError: logErrors(logger, clock) }
  const addresses = (servers: string) => servers.replaceAll(/\w+:\/\//g, '')
  const open = (servers: string, options: ConnectOptions) =>
    connect(addresses(servers), { ...shared, ...options })
  const servers = config['bootstrap.servers']
  const callerServers = config['authentication.bootstrap.servers'] || servers
  return {
    openClient: (clientId: string, onEvent?: ConnectOptions['onEvent']) =>
      open(servers, { ...own, clientId, ...(onEvent && { onEvent }) }).catch(async (error) => {
        if (own.sasl !== undefined) throw error
        throw await diagnoseMissingLogin(error, (login) => open(servers, { ...own, ...login }))
      }),
    /** A client of the service that connects on its first use. */
    lazyClient: () =>
      createClient(parseAddresses(addresses(servers), defaultBrokerPort), {
        ...shared,
        ...own,
        clientId: `naru-${name}`,
      }),
    sessions:
      callers &&
      new Sessions({
        clock,
        logger,
        mechanism: callers.mechanism,
        subjectClaim: config['authentication.sub.claim.name'],
        cacheMs: config['authentication.cache.ms'],
        maxSessions: config['authentication.max.callers'],
        connect: (sasl, onDisconnect) =>
          open(callerServers, {
            ssl: callers.ssl,
            sasl,
            clientId: `naru-${name}`,
            onEvent: ({ type }) => void (type === 'disconnect' && onDisconnect?.()),
          }),
      }),
  }
}

/** Returns the advertised URL. */
async function listen(app: HttpApp, config: ServiceConfig): Promise<string> {
  const listener = new URL(config.listeners)
  // For `localhost` Fastify would start a second server, which the limits do not cover.
  const host = listener.hostname.replace(/^localhost$/, '127.0.0.1').replace(/^\[|\]$/g, '')
  await app.listen({ host, port: listenerPort(listener) })
  const { port } = app.server.address() as AddressInfo
  return `${listener.protocol}//${advertisedHostOf(config)}:${port}`
}

const isLoopback = ({ address }: AddressInfo) => address === '::1' || address.startsWith('127.')

/** A URL omits the default port of its scheme. */
export function listenerPort({ port, protocol }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80))
}

function drain(app: HttpApp): Promise<unknown> {
  // Shorten keep-alive, or a connection that is busy now would stay open after its response.
  Object.assign(app.server, { keepAliveTimeout: 1, keepAliveTimeoutBuffer: 0 })
  return app.close()
}
