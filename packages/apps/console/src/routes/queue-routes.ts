/**
 * The routes that only queues (share groups) have. group-routes.ts describes and seeks them.
 *
 * A route is `isRepeatable` if it is safe to retry, so that a large response may be replaced with
 * an error when memory is short.
 */
import { type Clock, sleep } from '@naru/base'
import type { FailedJob as DeadLetter } from '@naru/client'
import { type Caller, HttpError, Type } from '@naru/service-kit'
import type { Config, FailedJob, FailedJobs, QueueCounts, Redrive } from '../api-types.ts'
import { type ConsoleContext, requires } from '../context.ts'
import { pausedKey } from '../groups/delivery.ts'
import { countJobs } from '../groups/queue-counts.ts'
import { type PayloadDecoder, truncate } from '../records/payloads.ts'
import { groupParams as params } from './group-routes.ts'

/** The limits of one request. */
const listing = { limit: 100, maxBytes: 8 << 20, timeoutMs: 5000 }
const redriving = { limit: 10_000, timeoutMs: 20_000 }
const maxTextLength = 1024

const redriveShape = Type.Object({
  /** Whether to pass over a failed job whose original record has been deleted. */
  skipsMissing: Type.Optional(Type.Boolean()),
  job: Type.Optional(Type.String({ minLength: 1, maxLength: maxTextLength })),
})
const describeRedrive = ({ skipsMissing, job }: typeof redriveShape.static) =>
  [job && `job ${job}`, skipsMissing && 'skipping missing records'].filter(Boolean).join(', ') ||
  'all records'

type DecoderFor = (caller: Caller) => PayloadDecoder

export function addQueueRoutes(context: ConsoleContext, decoderFor: DecoderFor): void {
  const { app, clock, memory, streams } = context
  const config = requires.user
  app.get(
    '/api/queues/:group/configs',
    { config, schema: { params } },
    async ({ caller, params: { group: name } }): Promise<Config[]> => {
      const configs = await caller.client.admin.configs.describe({ kind: 'group', name })
      return configs.filter((entry) => !/^(consumer|streams)\./.test(entry.name))
    },
  )

  app.get(
    '/api/queues/:group/counts',
    { config: { ...config, isRepeatable: true }, schema: { params } },
    async ({ caller, params: { group } }): Promise<QueueCounts> => {
      using resources = streams.reserve(caller)
      // The callback must stop a reader whose memory is taken back. It has nothing to do here,
      // because no records are kept between reads, and later reads just fail.
      const budget = resources.use(memory.budget(caller.principal, () => {}))
      return await countJobs(caller, group, { clock, budget })
    },
  )

  for (const [action, value] of [
    ['pause', 'true'],
    ['resume', undefined],
  ] as const) {
    app.post(
      `/api/queues/:group/${action}`,
      { config, schema: { params } },
      async ({ caller, params: { group: name } }) => {
        await caller.client.admin.configs.alter({ kind: 'group', name }, { [pausedKey]: value })
        return {}
      },
    )
  }
  addFailedJobRoutes(context, decoderFor)
}

function addFailedJobRoutes(
  { app, clock, memory, streams }: ConsoleContext,
  decoderFor: DecoderFor,
): void {
  const config = requires.user
  app.get(
    '/api/queues/:group/failed',
    { config: { ...config, isRepeatable: true }, schema: { params } },
    async ({ caller, params: { group } }, reply): Promise<FailedJobs> => {
      using resources = streams.reserve(caller)
      const budget = resources.use(memory.budget(caller.principal, () => reply.raw.destroy()))
      const { timeoutMs, ...limits } = listing
      const signal = deadline(resources, clock, timeoutMs)
      const { queues } = caller.client.admin
      const { topic, jobs, isComplete } = await queues.failed(group, { ...limits, budget, signal })
      if (!isComplete && jobs.length === 0)
        throw new HttpError(503, `Reading ${topic} takes too long; try \`naru queue failed\``)
      const decoder = decoderFor(caller)
      const previews: FailedJob[] = []
      for (const job of jobs) previews.push(await previewOf(job, decoder))
      return { topic, jobs: previews, isComplete }
    },
  )

  app.post(
    '/api/queues/:group/redrive',
    {
      config: { ...config, audit: { describe: describeRedrive } },
      schema: { params, body: redriveShape },
    },
    async ({ caller, params: { group }, body }, reply): Promise<Redrive> => {
      using resources = streams.reserve(caller)
      let progress: Redrive = { sent: 0, skipped: 0, isComplete: false }
      const redrive = caller.client.admin.queues.redrive(group, {
        limit: redriving.limit,
        job: body.job,
        skipMissing: body.skipsMissing,
        budget: resources.use(memory.budget(caller.principal, () => reply.raw.destroy())),
        signal: deadline(resources, clock, redriving.timeoutMs),
        onProgress: ({ sent, skipped }) => {
          progress = { ...progress, skipped, sent: sent.values().reduce((a, b) => a + b, 0) }
        },
      })
      try {
        const { isComplete } = await redrive
        const hasSentJob = body.job !== undefined && progress.sent > 0
        return { ...progress, isComplete: isComplete || hasSentJob }
      } catch (error) {
        // A plain error would hide that jobs have been sent or skipped.
        if (progress.sent + progress.skipped === 0) throw error
        return { ...progress, problem: (error as Error).message }
      }
    },
  )
}

function deadline(resources: DisposableStack, clock: Clock, timeoutMs: number): AbortSignal {
  const controller = resources.adopt(new AbortController(), (owned) => owned.abort())
  void sleep(clock, timeoutMs, controller.signal).then(() => controller.abort())
  return controller.signal
}

async function previewOf(job: DeadLetter, decoder: PayloadDecoder): Promise<FailedJob> {
  const { letter, source, failedAtMs, attempts, error, headers } = job
  const decode = async (data: Buffer | null, isKey: boolean) => {
    const context = { topic: source?.topic ?? letter.topic, headers, isKey }
    return truncate(await decoder.decode(data, 'auto', context), maxTextLength)
  }
  return {
    letter: `${letter.partition}/${letter.offset}`,
    source: source && job.name.slice(-maxTextLength),
    failedAtMs,
    attempts,
    error: error.slice(0, maxTextLength),
    key: await decode(job.key, true),
    value: await decode(job.value, false),
  }
}
