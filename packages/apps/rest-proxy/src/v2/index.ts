import type { ProxyContext } from '../context.ts'
import { toProxyError } from '../errors.ts'
import { useJsonApi } from '../http/json-api.ts'
import type { RecordWriters } from '../produce/record-writer.ts'
import { addConsumerRoutes } from './consumer-routes.ts'
import { embeddedTypes, genericType } from './media-types.ts'
import { addMetadataRoutes } from './metadata-routes.ts'
import { addProduceRoutes } from './produce-routes.ts'

export function addV2(context: ProxyContext, writers: RecordWriters): void {
  const mediaTypes = [
    genericType,
    ...embeddedTypes,
    'application/vnd.kafka+json',
    'application/json',
  ]
  useJsonApi(context, mediaTypes, toProxyError)
  context.app.addHook('onSend', ({ headers }, reply, _, done) => {
    if (headers.accept !== 'application/json') void reply.type(genericType)
    done()
  })
  addMetadataRoutes(context)
  addProduceRoutes(context, writers)
  addConsumerRoutes(context)
}
