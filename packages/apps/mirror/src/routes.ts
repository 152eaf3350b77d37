/** A worker's HTTP API. */
import { Readable } from 'node:stream'
import { KeyedQueue, SerialQueue } from '@naru/async'
import { type Clock, sleep } from '@naru/base'
import { type HttpApp, HttpError, StreamedResponse, Type } from '@naru/service-kit'
import { mirrorRequest, topicPatterns } from './definition.ts'
import type { Mirror, WorkerContext } from './mirror.ts'
import * as definitions from './operations/definitions.ts'
import { reversalRequest, reverse } from './operations/reverse.ts'
import { statusOf } from './operations/status.ts'
import { verify } from './operations/verify.ts'
import { promote } from './promotion/promote.ts'
import { type PromotionControl, promotionRequest } from './promotion/protocol.ts'
import { eventsType, streamPromotion } from './promotion/stream.ts'
import { requestedLinks } from './selection.ts'
import type { Worker } from './worker.ts'

const cluster = [{ type: 'cluster' }]
const describing = { access: { operation: 'describe', resources: cluster } } as const
/** A worker reads the source and writes the target with its own permissions. */
const managing = { access: { operation: 'alter', resources: cluster } } as const

interface Change {
  readonly name?: string
  readonly topics: readonly string[]
  readonly force?: boolean
  readonly dryRun?: boolean
}

function describeChange({ name, topics, force, dryRun }: Change): string | null {
  const parts = [name, force && 'forced', topics.length > 0 && `topics ${topics.join(', ')}`]
  return dryRun ? null : parts.filter(Boolean).join(', ')
}

const changing = { ...managing, audit: { describe: describeChange } }

const params = Type.Object({ name: Type.String() })
const newMirrorParams = Type.Object({ name: mirrorRequest.properties.name })
const topicsBody = Type.Object({ topics: topicPatterns }, { additionalProperties: false })

const keepAliveMs = 5000
const stallTimeoutMs = 60_000
const maxPromotions = 16

export function addRoutes(app: HttpApp, worker: Worker): void {
  const { context } = worker
  const { store } = context
  const catchUp = () => Promise.all([store.configs.catchUp(), store.state.catchUp()])
  const find = async (name: string) => {
    await catchUp()
    return worker.mirrorOf(definitions.requireMirror(store, name))
  }
  const describe = async (mirror: Mirror) => {
    const status = await statusOf(mirror)
    return { ...status, error: worker.failure ?? status.error }
  }
  const changingTopics = { config: changing, schema: { params, body: topicsBody } }

  app.get('/mirrors', { config: describing }, async () => {
    await catchUp()
    const all = [...store.mirrors.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
    return Promise.all(all.map((definition) => describe(worker.mirrorOf(definition))))
  })
  app.get('/mirrors/:name', { config: describing, schema: { params } }, async ({ params }) =>
    describe(await find(params.name)),
  )
  app.post('/mirrors', { config: changing, schema: { body: mirrorRequest } }, async ({ body }) => {
    const definition = definitions.defineMirror(context, body)
    await definitions.validateMirror(context, definition)
    if (!(await definitions.createMirror(store, definition)))
      throw new HttpError(409, `Mirror ${body.name} already exists`)
    return describe(await find(body.name))
  })
  app.delete('/mirrors/:name', { config: managing, schema: { params } }, async ({ params }) => {
    await definitions.deleteMirror(context, params.name)
    return {}
  })
  app.post('/mirrors/:name/add', changingTopics, async ({ params, body }) => {
    await definitions.validatePatterns(await find(params.name), body.topics)
    await definitions.addTopics(store, params.name, body.topics)
    return describe(await find(params.name))
  })
  app.post('/mirrors/:name/remove', changingTopics, async ({ params, body }) => {
    await definitions.removeTopics(store, params.name, body.topics)
    return describe(await find(params.name))
  })
  addPromotionRoute(app, context, find)
  // A repeated request waits for one whose client has timed out.
  const reversals = new SerialQueue()
  app.post(
    '/mirrors/:name/reverse',
    { config: changing, schema: { params: newMirrorParams, body: reversalRequest } },
    ({ params, body }) =>
      reversals.run(async () => {
        await catchUp()
        return reverse(context, params.name, body)
      }),
  )
  const verifying = { ...changingTopics, config: { ...managing, audit: { exempt: 'Only reads' } } }
  app.post('/mirrors/:name/verify', verifying, async ({ params, body }, reply) => {
    const mirror = await find(params.name)
    const scope = {
      links: requestedLinks(mirror.definition, mirror.links, body.topics),
      patterns: body.topics,
    }
    const results = keptAlive(context.clock, (signal) => verify(mirror, scope, signal))
    return reply.type('application/json').send(Readable.from(results))
  })
}

function addPromotionRoute(
  app: HttpApp,
  { clock }: WorkerContext,
  find: (name: string) => Promise<Mirror>,
): void {
  // A repeated request waits for one that has lost its client during the last step.
  const queue = new KeyedQueue<string>()
  let requests = 0
  app.post(
    '/mirrors/:name/promote',
    { config: { ...changing, isLongLived: true }, schema: { params, body: promotionRequest } },
    async ({ params, body, headers }, reply) => {
      const mirror = await find(params.name)
      if (requests >= maxPromotions)
        throw new HttpError(429, `A worker accepts at most ${maxPromotions} promotions at a time`)
      const stall = { clock, timeoutMs: stallTimeoutMs }
      using response = new StreamedResponse(reply, { shutdown: mirror.signal, stall })
      const run = (control: PromotionControl) => {
        requests++
        return queue
          .run(params.name, () => promote(mirror, body, control))
          .finally(() => requests--)
      }
      if (headers.accept !== eventsType) return await run({ signal: response.signal, onStep() {} })
      // The client has received the status 200. This one is for the audit log.
      reply.raw.statusCode = await streamPromotion(response, clock, run)
      return undefined
    },
  )
}

/** Yields the result as JSON, preceded by whitespace that keeps the connection from timing out. */
async function* keptAlive(
  clock: Clock,
  work: (signal: AbortSignal) => Promise<object>,
): AsyncGenerator<string> {
  using stack = new DisposableStack()
  const { signal } = stack.adopt(new AbortController(), (request) => request.abort())
  yield '\n'
  const pending = work(signal)
  while (!(await Promise.race([pending, sleep(clock, keepAliveMs, signal)]))) yield '\n'
  yield JSON.stringify(await pending)
}
