/** Kafka Connect's REST API. */

import { abortable } from '@naru/async'
import { parsePositions } from '@naru/connect-api/internal'
import { type HttpApp, HttpError } from '@naru/service-kit'
import { OffsetAdmin } from '../cluster/connector-offsets.ts'
import { Connectors } from '../cluster/connectors.ts'
import type { Worker, WorkerDependencies } from '../cluster/worker.ts'
import type { WorkerContext } from '../config/worker-keys.ts'
import { version } from '../version.ts'
import { addConfigRoutes, addConnectorRoutes } from './connector-routes.ts'
import { addOffsetRoutes, addTopicRoutes } from './offset-routes.ts'
import { addPluginRoutes } from './plugin-routes.ts'
import { type Api, route } from './requests.ts'
import { addLifecycleRoutes, addTaskRoutes } from './task-routes.ts'
import { addVerifyRoute } from './verify-route.ts'

const writeTimeoutMs = 30_000
const catchUpTimeoutMs = 2000

export async function addApi(
  context: WorkerContext,
  dependencies: WorkerDependencies,
  worker: Worker,
): Promise<void> {
  const { group } = worker
  const { config, client } = context
  const { clusterId } = await client.admin.cluster.describe()
  const connectors = new Connectors({ ...dependencies, group, worker })
  const api: Api = {
    ...dependencies,
    connectors,
    offsetAdmin: new OffsetAdmin(context, dependencies, connectors),
    withDeadline: (operation) => withDeadline(context, writeTimeoutMs, operation),
  }
  // A plugin, so that its hooks do not apply to the operational endpoints.
  await context.app.register((app: HttpApp, _options, registered) => {
    parseBodies(app)
    // Shows the writes through other workers. Without brokers, the last known state is served.
    app.addHook('preHandler', async ({ url }) => {
      if (!url.startsWith('/connectors')) return
      await withDeadline(context, catchUpTimeoutMs, (signal) =>
        api.configs.topic.catchUp(signal),
      ).catch(() => {})
    })
    app.get('/', route('describe', 'Identify the worker', {}), () => ({
      version,
      commit: 'unknown',
      kafka_cluster_id: clusterId,
    }))
    app.get('/storage-topics', route('describe', "List the worker's own topics", {}), () => [
      config['config.storage.topic'],
      config['offset.storage.topic'],
      config['status.storage.topic'],
    ])
    app.get(
      '/health',
      { config: { access: 'public' }, schema: { summary: 'Check the worker (KIP-1017)' } },
      (_, reply) => {
        void (group.isMember && api.configs.topic.isReadable
          ? reply.send({ status: 'healthy', message: 'The worker is ready to handle requests' })
          : reply.code(500).send({
              status: 'unhealthy',
              message: 'The worker cannot reach its group or its config topic',
            }))
      },
    )
    addConnectorRoutes(app, api)
    addConfigRoutes(app, api)
    addLifecycleRoutes(app, api)
    addTaskRoutes(app, api)
    addOffsetRoutes(app, api)
    addTopicRoutes(app, api, config['topic.tracking.enable'])
    addVerifyRoute(app, api, context)
    addPluginRoutes(app, api)
    registered()
  })
}

/** Keeps 64-bit offsets exact, and accepts the empty body that clients send with `pause`. */
function parseBodies(app: HttpApp): void {
  app.removeContentTypeParser('application/json')
  app.addContentTypeParser('application/json', { parseAs: 'string' }, (_, body, done) => {
    try {
      done(null, body === '' ? undefined : parsePositions(String(body)))
    } catch {
      // The parser's message would quote the body, which may hold a secret.
      done(new HttpError(400, 'The request body is not valid JSON'))
    }
  })
}

async function withDeadline<T>(
  { clock }: WorkerContext,
  timeoutMs: number,
  operation: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const deadline = new AbortController()
  const timer = clock.setTimer(timeoutMs, () =>
    deadline.abort(
      new HttpError(500, `Timed out after ${timeoutMs} ms; a change may still take effect`),
    ),
  )
  try {
    return await abortable(operation(deadline.signal), deadline.signal)
  } finally {
    timer.cancel()
  }
}
