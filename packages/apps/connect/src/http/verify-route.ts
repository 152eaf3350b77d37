import { abortable, SerialQueue } from '@naru/async'
import { SharedLimit, sleep } from '@naru/base'
import { type HttpApp, HttpError, StreamedResponse, Type } from '@naru/service-kit'
import type { WorkerContext } from '../config/worker-keys.ts'
import { traceOf } from '../tasks/failures.ts'
import type { VerifyEvent } from '../verify/report.ts'
import { Verification, type VerifyOptions } from '../verify/verification.ts'
import { type Api, connectorParams as params, route } from './requests.ts'

const body = Type.Object(
  {
    tables: Type.Optional(Type.Array(Type.String(), { maxItems: 1000 })),
    repair: Type.Optional(Type.Boolean()),
    wait_ms: Type.Optional(Type.Integer({ minimum: 0 })),
  },
  { additionalProperties: false },
)

const maxVerifications = 4
/** Twice the default commit interval of the Iceberg sink. */
const defaultWaitMs = 600_000
const progressIntervalMs = 500
const stallTimeoutMs = 60_000

export function addVerifyRoute(app: HttpApp, api: Api, context: WorkerContext): void {
  const { clock, config } = context
  const limit = new SharedLimit({
    subject: 'verifications',
    capacity: maxVerifications,
    sharePercent: config['principal.share.percent'],
  })
  // A verification reveals keys, loads both databases and can produce records.
  const options = route(
    'alter',
    'Compare the tables of a sink with their sources',
    {
      params,
      body,
    },
    { describe: ({ repair }: { repair?: boolean }) => (repair ? 'repair' : 'compare') },
  )

  app.post(
    '/connectors/:connector/verify',
    { ...options, config: { ...options.config, isLongLived: true } },
    async (request, reply) => {
      const { tables = [], repair = false, wait_ms: waitMs = defaultWaitMs } = request.body
      const { principal } = request.caller
      using lease = limit.tryAcquire(principal)
      if (lease === undefined) throw new HttpError(429, limit.explain(principal))
      const stall = { clock, timeoutMs: stallTimeoutMs }
      using response = new StreamedResponse(reply, { shutdown: context.signal, stall })
      const environment = { context, api, signal: response.signal, waitMs }
      await using verification = await Verification.open(environment, request.params.connector)
      response.begin('application/x-ndjson')
      await stream(context, response, verification, { tables, repair })
    },
  )
}

async function stream(
  { clock }: WorkerContext,
  response: StreamedResponse,
  verification: Verification,
  options: VerifyOptions,
): Promise<void> {
  const writes = new SerialQueue()
  const send = (event: VerifyEvent) =>
    writes.run(() => response.write(`${JSON.stringify(event)}\n`))
  const ended = new AbortController()
  const reportProgress = async () => {
    while (!ended.signal.aborted) {
      await send({ progress: verification.progress })
      await sleep(clock, progressIntervalMs, ended.signal)
    }
  }
  const forward = async () => {
    for await (const event of verification.run(options)) await send(event)
  }
  const reporting = reportProgress()
  const last = await abortable(forward(), response.signal).then(
    (): VerifyEvent => ({ done: true }),
    (error): VerifyEvent => ({
      error: response.signal.aborted
        ? 'The worker is shutting down'
        : traceOf(error, verification.redact).replace(/^ConnectError: /, ''),
    }),
  )
  ended.abort()
  await reporting
  await send(last)
}
