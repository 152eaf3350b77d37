import { HttpError } from '@naru/service-kit'
import type { ProxyContext } from '../context.ts'
import { toV3Error } from '../errors.ts'
import { useJsonApi } from '../http/json-api.ts'
import type { RecordWriters } from '../produce/record-writer.ts'
import { addClusterRoutes } from './cluster-routes.ts'
import { addConfigRoutes } from './config-routes.ts'
import { addGroupRoutes } from './group-routes.ts'
import { addBatchRoute } from './produce-batch.ts'
import { addStreamingRoute } from './produce-stream.ts'
import { addTopicRoutes } from './topic-routes.ts'

export async function addV3(context: ProxyContext, writers: RecordWriters): Promise<void> {
  const { app, clusterId } = context
  useJsonApi(context, ['application/json'], toV3Error)
  app.addHook('onRequest', ({ params }, _, done) => {
    const { cluster_id: id = clusterId } = params as { cluster_id?: string }
    done(id === clusterId ? undefined : new HttpError(404, `Cluster ${id} not found`))
  })
  addClusterRoutes(context)
  addTopicRoutes(context)
  addConfigRoutes(context)
  addGroupRoutes(context)
  addBatchRoute(context, writers)
  await app.register((scope: typeof app, _, done) => {
    addStreamingRoute({ ...context, app: scope }, writers)
    done()
  })
}
