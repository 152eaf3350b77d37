import { type HttpApp, HttpError, Type } from '@naru/service-kit'
import type { Backend } from '../backend.ts'
import { authenticated } from './requests.ts'

/** The release of ksqlDB whose API this is. Clients choose features by it. */
const version = '7.9.0'
const healthTimeoutMs = 5000

export async function addStatusRoutes(app: HttpApp, { context, log }: Backend): Promise<void> {
  const { client, config } = context
  const { clusterId: kafkaClusterId } = await client.admin.cluster.describe()
  const ksqlServiceId = config['ksql.service.id']
  const open = (summary: string) => ({ config: { access: 'public' }, schema: { summary } }) as const
  app.get('/info', open('Identify the server'), () => ({
    KsqlServerInfo: {
      version,
      kafkaClusterId,
      ksqlServiceId,
      serverStatus: log.corruption ? 'DEGRADED' : 'RUNNING',
    },
  }))
  app.get('/healthcheck', open('Check the brokers and the command topic'), async (_, reply) => {
    const isReachable = await log.catchUp(AbortSignal.timeout(healthTimeoutMs)).then(
      () => true,
      () => false,
    )
    const isHealthy = isReachable && log.isHealthy
    const details = {
      metastore: { isHealthy: log.corruption === undefined },
      kafka: { isHealthy: isReachable },
      commandRunner: { isHealthy: log.isHealthy },
    }
    return reply.code(isHealthy ? 200 : 503).send({ isHealthy, details })
  })
  app.get(
    '/status',
    { config: authenticated, schema: { summary: 'List the commands' } },
    async () => {
      await log.catchUp()
      return {
        commandStatuses: Object.fromEntries(log.statuses.keys().map((id) => [id, 'SUCCESS'])),
      }
    },
  )
  const params = Type.Object({ type: Type.String(), entity: Type.String(), action: Type.String() })
  app.get(
    '/status/:type/:entity/:action',
    { config: authenticated, schema: { summary: 'Get the status of a command', params } },
    async ({ params: { type, entity, action } }) => {
      await log.catchUp()
      const message =
        log.statuses.get(`${type}/${entity}/${action}`) ??
        log.statuses.get(`${type}/\`${entity}\`/${action}`)
      if (message === undefined)
        throw new HttpError(40400, `Command ${type}/${entity}/${action} does not exist`)
      return { status: 'SUCCESS', message }
    },
  )
}
