import { MemoryPool, TimeSlicer } from '@naru/base'
import { addGauge, defineService, type HttpApp, securityAliases } from '@naru/service-kit'
import { proxyKeys } from './config.ts'
import { addEventStream } from './consume/event-stream.ts'
import type { ProxyContext } from './context.ts'
import { allowGetBodies } from './http/json-api.ts'
import { traceRequests } from './http/request-spans.ts'
import { KeyClaims } from './produce/key-claims.ts'
import { RecordWriters } from './produce/record-writer.ts'
import { Schemas } from './schemas/schemas.ts'
import { addV2 } from './v2/index.ts'
import { addV3 } from './v3/index.ts'

export const restProxy = defineService({
  name: 'rest',
  title: 'Naru REST Proxy',
  environmentPrefix: 'KAFKA_REST',
  keys: proxyKeys,
  memoryBounds: { 'max.in.flight.bytes': { max: 128 << 20, min: 16 << 20, cost: 3, percent: 50 } },
  aliases: securityAliases('client.'),
  // The proxy acts as the caller, so the brokers authorize. A write is also checked in advance,
  // because it may first register a schema or claim an idempotency key.
  accessRules: {
    cluster: () => undefined,
    group: () => undefined,
    topic: (caller, operation, name = '') =>
      operation === 'write' ? caller.requireTopics('WRITE', [name]) : undefined,
  },
  // Long enough for a topic to be created automatically, and short enough for a 404.
  clientOptions: { unknownTopicTimeoutMs: 3000 },
  cors: (config) => ({
    origins: config['access.control.allow.origin'],
    methods: config['access.control.allow.methods'],
    headers: config['access.control.allow.headers'],
  }),
  async start(service) {
    const { config, client, clock } = service
    let advertisedUrl = config['advertised.listeners']
    const context: ProxyContext = {
      ...service,
      clusterId: (await client.admin.cluster.describe()).clusterId,
      schemas: service.resources.use(
        new Schemas(
          config['schema.registry.url'],
          service,
          config['rule.executors._default_.disabled'],
        ),
      ),
      memory: new MemoryPool(config['max.in.flight.bytes'], clock),
      slicer: new TimeSlicer(clock),
      baseUrl: ({ protocol, host }) => advertisedUrl || `${protocol}://${host.slice(0, 260)}`,
    }
    addGauge(
      context.metrics,
      'naru_rest_buffered_bytes',
      'Use of max.in.flight.bytes.',
      () => context.memory.usedBytes,
    )
    allowGetBodies(service.app)
    const writers = new RecordWriters(context, new KeyClaims(service))
    // Each API has its own scope, and thus its own media types and error codes.
    for (const addApi of [addV2, addV3, addEventStream])
      await service.app.register(async (app: HttpApp) => {
        traceRequests(app, client)
        await addApi({ ...context, app }, writers)
      })
    return {
      async onListening(url) {
        if (config['host.name'] !== '') advertisedUrl ||= url
      },
    }
  },
})
