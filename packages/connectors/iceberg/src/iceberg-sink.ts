import { defineSink, type TaskContext } from '@naru/connect-api'
import { systemRandom } from '@naru/platform'
import { createFetch } from '@naru/platform/http'
import { catalogProperties, icebergKeys, keepsCopies, validateConfig } from './keys.ts'

export const icebergSink = defineSink({
  name: 'IcebergSink',
  aliases: [
    'org.apache.iceberg.connect.IcebergSinkConnector',
    'io.tabular.iceberg.connect.IcebergSinkConnector',
  ],
  keys: icebergKeys,
  storesOffsets: true,
  validate: validateConfig,
  requiresAllRecords: keepsCopies,
  async start(context) {
    const { IcebergTask } = await import('./task/iceberg-task.ts')
    return IcebergTask.start({ ...context, catalog: await connect(context), random: systemRandom })
  },
  async openTables(context) {
    const { icebergCopies } = await import('./read/copies.ts')
    return icebergCopies({ ...context, catalog: await connect(context), random: systemRandom })
  },
})

async function connect(context: TaskContext<typeof icebergKeys>) {
  const { RestCatalog } = await import('./io/rest-catalog.ts')
  const fetch = createFetch(undefined, { allowsProxy: true })
  return RestCatalog.connect(catalogProperties(context.config), { ...context, fetch })
}
