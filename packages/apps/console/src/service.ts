import { assert } from '@naru/base'
import { CallerLimit, defineService, type HttpApp, type ServiceContext } from '@naru/service-kit'
import { addAssets } from './assets/asset-routes.ts'
import { Monitors } from './cluster/monitor.ts'
import { keyOfCluster, otherClusters, prefixOf, siteOf } from './clusters.ts'
import { consoleKeys } from './config.ts'
import type { ConsoleContext, Supervisor } from './context.ts'
import { toConsoleError } from './http/errors.ts'
import { EventStreams } from './http/event-streams.ts'
import { addSecurityHeaders } from './http/security-headers.ts'
import { Logins } from './login/logins.ts'
import { RecordMemory } from './records/record-memory.ts'
import { addApi } from './routes/index.ts'
import { startTrends } from './trends/start-trends.ts'

/** With a `supervisor`, the timeline can kill and restart brokers. */
export function webConsole(supervisor?: Supervisor) {
  return defineService({
    name: 'console',
    title: 'Naru Console',
    environmentPrefix: 'CONSOLE',
    keys: consoleKeys,
    keyOf: keyOfCluster,
    otherClusters,
    memoryBounds: { records: { max: 128 << 20, min: 32 << 20, cost: 2, percent: 40 } },
    // A page reports a failure sooner than an application would, and then tries again.
    // Looking at a record must not add to its trace.
    clientOptions: { retryTimeoutMs: 10_000, unknownTopicTimeoutMs: 2000, tracing: false },
    async start(service) {
      const { app, config } = service
      const others = otherClusters(config)
      const logins = new Map<string | undefined, Logins>()
      addSecurityHeaders(app)
      addAssets(app, others.keys().map(prefixOf).toArray())
      for (const [name, own] of [[undefined, config] as const, ...others]) {
        const site = siteOf(name, config['cluster.name'], [...others.keys()])
        const cluster = { site, supervisor: name === undefined ? supervisor : undefined }
        const client = name === undefined ? service.client : service.otherClients.get(name)
        assert(client !== undefined, 'Each cluster must have a client')
        logins.set(name, await addCluster({ ...service, client, config: own }, name, cluster))
      }
      return {
        beforeAuthentication: (request) =>
          logins.get(request.routeOptions.config.cluster)?.beforeAuthentication(request),
      }
    },
  })
}

/**
 * Gives a cluster its own copy of the routes, which therefore need not know about the others.
 * @param name Undefined for the cluster of the top-level keys.
 */
async function addCluster(
  service: ServiceContext<typeof consoleKeys>,
  name: string | undefined,
  cluster: Pick<ConsoleContext, 'site' | 'supervisor'>,
): Promise<Logins> {
  const { anonymousFetch, app, config, clock, random, resources, signal } = service
  const logins = new Logins(service, name === undefined)
  const memory = new RecordMemory(clock, {
    capacity: service.memoryBounds['records'],
    sharePercent: config['principal.share.percent'],
  })
  const monitors = new Monitors(clock)
  const streams = new EventStreams(new CallerLimit(config, 'max.streams', 'streams'), clock, signal)
  const context = {
    ...cluster,
    anonymousFetch,
    config,
    clock,
    random,
    resources,
    trends: startTrends(service),
    memory,
    monitors,
    streams,
  }
  const addRoutes = (api: HttpApp, _options: unknown, done: () => void) => {
    api.addHook('onRoute', (route) => {
      if (name !== undefined) route.config = { ...route.config, cluster: name }
    })
    api.setErrorHandler((error) => {
      throw toConsoleError(error)
    })
    logins.watch(api)
    addApi({ ...context, app: api }, logins)
    done()
  }
  await app.register(addRoutes, { prefix: name === undefined ? '' : prefixOf(name) })
  return logins
}
