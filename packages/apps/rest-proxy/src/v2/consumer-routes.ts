import { randomId } from '@naru/base'
import { HttpError, type TSchema, Type } from '@naru/service-kit'
import { mutuallyExclusive } from '../consume/consumer-instance.ts'
import { ConsumerInstances } from '../consume/consumer-instances.ts'
import { compileTopicPattern } from '../consume/subscription.ts'
import type { ProxyContext } from '../context.ts'
import { codes } from '../errors.ts'
import { MeteredResponse } from '../http/metered-response.ts'
import { acts, bodyParser, name, noContent, toInt64, toTimestamp } from '../http/shapes.ts'
import { requirePartitions } from '../topics.ts'
import { instanceOptionsOf, shapes } from './consumer-shapes.ts'
import { embeddedTypes, formatsIn, mediaTypeOf } from './media-types.ts'

const base = '/consumers/:group/instances/:instance'
const config = acts('read', 'group', 'group')
const longLived = { ...config, isLongLived: true }
const params = Type.Object({ group: name, instance: name })
const parsePartitions = bodyParser(shapes.partitions, 422)
const deletion = { config, schema: { params, response: noContent } }
const update = <Body extends TSchema>(body: Body) => ({
  config,
  schema: { params, body, response: noContent },
})
const lookup = <Body extends TSchema>(body: Body) => ({
  config,
  schema: { params, response: { 200: body } },
})

export function addConsumerRoutes(context: ProxyContext): void {
  const instances = context.resources.use(new ConsumerInstances(context))
  addLifecycleRoutes(context, instances)
  addAssignmentRoutes(context, instances)
  addOffsetRoutes(context, instances)
  addRecordsRoute(context, instances)
}

function addLifecycleRoutes(context: ProxyContext, instances: ConsumerInstances): void {
  const { app, random } = context
  const schema = {
    params: Type.Object({ group: name }),
    body: shapes.create,
    response: { 200: shapes.created },
  }
  app.post('/consumers/:group', { config: longLived, schema }, async (request) => {
    const { group } = request.params
    const body = request.body ?? {}
    const instance = (body.id ?? body.name ?? `rest-consumer-${randomId(random)}`).toWellFormed()
    const timeoutMs = context.config['consumer.request.timeout.ms']
    await instances.create(
      { caller: request.caller, params: { group, instance } },
      instanceOptionsOf(group, body, timeoutMs),
    )
    const path = ['consumers', group, 'instances', instance].map(encodeURIComponent).join('/')
    return { instance_id: instance, base_uri: `${context.baseUrl(request)}/${path}` }
  })
  app.delete(base, deletion, async ({ caller, params }, reply) => {
    await instances.delete({ caller, params })
    void reply.code(204)
  })
}

function addAssignmentRoutes({ app }: ProxyContext, instances: ConsumerInstances): void {
  app.post(
    `${base}/subscription`,
    update(shapes.subscription),
    async ({ caller, params, body }, reply) => {
      const { topics, topic_pattern: pattern } = body
      if (!topics === !pattern) throw mutuallyExclusive()
      const subscription = topics ?? compileTopicPattern(pattern as string)
      await instances.use({ caller, params }, (consumer) => consumer.subscribe(subscription))
      void reply.code(204)
    },
  )
  app.get(`${base}/subscription`, lookup(shapes.subscription), ({ caller, params }) =>
    instances.use({ caller, params }, ({ topics }) => ({ topics })),
  )
  app.delete(`${base}/subscription`, deletion, async ({ caller, params }, reply) => {
    await instances.use({ caller, params }, (consumer) => consumer.unsubscribe())
    void reply.code(204)
  })
  app.post(
    `${base}/assignments`,
    update(shapes.partitions),
    async ({ caller, params, body }, reply) => {
      await instances.use({ caller, params }, (consumer) => consumer.assign(body.partitions))
      void reply.code(204)
    },
  )
  app.get(`${base}/assignments`, lookup(shapes.partitions), ({ caller, params }) =>
    instances.use({ caller, params }, ({ assignment }) => ({ partitions: assignment })),
  )
}

function addOffsetRoutes({ app }: ProxyContext, instances: ConsumerInstances): void {
  app.post(
    `${base}/offsets`,
    { config, schema: { params, body: shapes.offsets } },
    async ({ caller, params, body }) => {
      // A request names the last processed record, whereas Kafka stores the next offset.
      const offsets = body?.offsets?.map((entry) => ({
        ...entry,
        offset: toInt64('offset', entry.offset) + 1n,
        metadata: entry.metadata ?? '',
      }))
      await instances.use({ caller, params }, async (consumer) => {
        await requirePartitions(caller.client, offsets ?? [])
        await consumer.commit(offsets)
      })
      return []
    },
  )
  // This GET has a body, which OpenAPI cannot describe. Without one, it covers the assignment.
  app.get(`${base}/offsets`, lookup(shapes.offsets), ({ caller, params, body }) =>
    instances.use({ caller, params }, async (consumer) => {
      const partitions = body === undefined ? consumer.assignment : parsePartitions(body).partitions
      const committed = await consumer.committed(partitions)
      return { offsets: committed.map(({ leaderEpoch, ...offset }) => offset) }
    }),
  )
  app.post(
    `${base}/positions`,
    update(shapes.positions),
    async ({ caller, params, body }, reply) => {
      const byOffset = (body.offsets ?? []).map((entry) => ({
        ...entry,
        offset: toInt64('offset', entry.offset),
      }))
      const byTime = (body.timestamps ?? []).map((entry) => ({
        ...entry,
        offset: { timestamp: toTimestamp('timestamp', entry.timestamp) },
      }))
      await instances.use({ caller, params }, (consumer) => consumer.seek([...byOffset, ...byTime]))
      void reply.code(204)
    },
  )
  for (const [path, offset] of Object.entries({ beginning: 'earliest', end: 'latest' } as const)) {
    app.post(
      `${base}/positions/${path}`,
      update(shapes.partitions),
      async ({ caller, params, body }, reply) => {
        await instances.use({ caller, params }, (consumer) => {
          const partitions = body.partitions.length > 0 ? body.partitions : consumer.assignment
          return consumer.seek(partitions.map((partition) => ({ ...partition, offset })))
        })
        void reply.code(204)
      },
    )
  }
}

function addRecordsRoute(context: ProxyContext, instances: ConsumerInstances): void {
  const limit = Type.Optional(Type.Integer({ minimum: -1 }))
  const querystring = Type.Object({ timeout: limit, max_bytes: limit })
  const schema = { params, querystring, produces: embeddedTypes, response: { 200: shapes.records } }
  const maxTimeoutMs = 0.8 * context.config['idle.timeout.ms']
  const maxBytes = context.config['consumer.request.max.bytes']
  context.app.get(`${base}/records`, { config: longLived, schema }, async (request, reply) => {
    const { timeout = -1, max_bytes = -1 } = request.query
    if (timeout > maxTimeoutMs)
      throw new HttpError(
        400,
        `timeout must be <= ${maxTimeoutMs} (80% of idle.timeout.ms), got ${timeout}`,
      )
    using response = new MeteredResponse(context, reply)
    const { text, delivery } = await instances.use(request, async (consumer, deleted) => {
      const { format, requestTimeoutMs } = consumer.options
      const accepted = formatsIn(request.headers.accept)
      if (accepted.length > 0 && !accepted.includes(format))
        throw new HttpError(codes.formatMismatch, `This consumer returns ${mediaTypeOf(format)}`)
      const records = await consumer.read({
        timeoutMs: timeout < 0 ? Math.min(requestTimeoutMs, maxTimeoutMs) : timeout,
        maxBytes: max_bytes > 0 ? Math.min(max_bytes, maxBytes) : maxBytes,
        signal: AbortSignal.any([response.signal, deleted]),
      })
      for (const [header, notices] of Object.entries(consumer.notices))
        if (!notices.isEmpty && !response.signal.aborted)
          reply.raw.setHeader(header, notices.take())
      response.begin(mediaTypeOf(format))
      const { socket } = request.raw
      return { text: `[${records}]`, delivery: records.length > 0 && consumer.deliver(socket) }
    })
    using _ = delivery || undefined
    await response.write(text)
  })
}
