/**
 * Copies what applications need besides topics and group offsets. definition.ts explains the modes
 * of a mirror.
 */
import type { Comparison } from '../comparison/comparison.ts'
import { type Definition, includes, type Resource, resources } from '../definition.ts'
import type { Mirror } from '../mirror.ts'
import { syncGroupConfigs } from './group-config-sync.ts'
import { hiddenResources } from './hidden-resources.ts'
import { repeatedJobs, standbyOmissions } from './omissions.ts'
import { syncSchemas } from './schema-sync.ts'
import { syncAcls, syncQuotas } from './security-sync.ts'
import { serviceOmissions } from './service-omissions.ts'

/** Returns warnings. */
type Step = (mirror: Mirror, comparison: Comparison) => Promise<string[]>

const syncs: Record<Resource, Step> = { acls: syncAcls, quotas: syncQuotas, schemas: syncSchemas }

/** For a target that is meant to take over the source's applications. */
const standbySteps: Record<Definition['mode'], readonly Step[]> = {
  preserve: [syncGroupConfigs, serviceOmissions, async (_, compared) => standbyOmissions(compared)],
  rollback: [serviceOmissions, async (_, compared) => repeatedJobs(compared)],
  prefixed: [],
}

/**
 * Copies ACLs, quotas, schemas and group configs, and returns warnings about what the target still
 * lacks. Tries all before it rejects for one.
 */
export async function syncResources(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  const { definition } = mirror
  const steps = resources.filter((it) => includes(definition, it)).map((it) => syncs[it])
  const isCopying = comparison.topics.some(({ phase }) => phase === 'new' || phase === 'active')
  if (isCopying) steps.push(...standbySteps[definition.mode])
  if (isCopying || comparison.topics.length === 0) steps.push(hiddenResources)
  const passes = steps.map((step) => step(mirror, comparison))
  await Promise.allSettled(passes)
  return (await Promise.all(passes)).flat()
}
