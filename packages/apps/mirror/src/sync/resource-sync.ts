import { includes, type Resource, resources } from '../definition.ts'
import type { Mirror } from '../mirror.ts'
import { syncSchemas } from './schema-sync.ts'
import { syncAcls, syncQuotas } from './security-sync.ts'

const syncs: Record<Resource, (mirror: Mirror) => Promise<string[]>> = {
  acls: syncAcls,
  quotas: syncQuotas,
  schemas: syncSchemas,
}

/** Copies ACLs, quotas and schemas, and returns warnings. Tries all before it rejects for one. */
export async function syncResources(mirror: Mirror): Promise<string[]> {
  const included = resources.filter((resource) => includes(mirror.definition, resource))
  const passes = included.map((resource) => syncs[resource](mirror))
  await Promise.allSettled(passes)
  return (await Promise.all(passes)).flat()
}
