/**
 * Warns if the worker's permissions may hide topics or groups that the mirror selects. A cluster
 * silently omits from its listings what a client may not describe, but it denies a request for such
 * a name even if nothing has that name. A *probe* is a name that is requested to find that out.
 */
import type { Client } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { aclWildcard, kafkaErrors } from '@naru/model'
import type { Comparison } from '../comparison/comparison.ts'
import { known, required, settle } from '../comparison/result.ts'
import { includes, schemasTopic, selectsTopic } from '../definition.ts'
import { hasKafkaError } from '../errors.ts'
import type { Mirror } from '../mirror.ts'
import { listed } from './warnings.ts'

/** Keeps each request small. The probes of the mirror's own patterns come first. */
const maxProbes = 1000

const isWildcard = (pattern: string) => pattern.includes('*')
const probeOf = (pattern: string) => pattern.replaceAll('*', 'probe')

export async function hiddenResources(mirror: Mirror, comparison: Comparison): Promise<string[]> {
  if (hasKafkaError(comparison.source.acls, kafkaErrors.SECURITY_DISABLED)) return []
  const source = await mirror.source()
  const hidden = await settle(
    Promise.all([hiddenTopics(source, comparison), hiddenGroups(source, comparison)]),
  )
  if (hidden instanceof Error)
    return [`Cannot check whether permissions hide topics or groups: ${hidden.message}`]
  const subject = (kind: string) =>
    `The worker may lack DESCRIBE on source ${kind} with these names, which would stay behind unnoticed`
  return [...listed(subject('topics'), hidden[0]), ...listed(subject('groups'), hidden[1])]
}

/**
 * Also probes the topics that the source's ACLs name, because a denial or, with
 * `allow.everyone.if.no.acl.found`, another user's grant can hide a single topic.
 */
async function hiddenTopics({ admin }: Client, { definition, source }: Comparison) {
  const named = (known(source.acls) ?? [])
    .filter(
      ({ resourceType, resourceName }) => resourceType === 'TOPIC' && resourceName !== aclWildcard,
    )
    .map(({ resourceName, patternType }) => resourceName + (patternType === 'PREFIXED' ? '*' : ''))
  const visible = new Set(required(source.topicNames))
  const selected = [...definition.topics.filter(isWildcard), ...named].filter((pattern) =>
    selectsTopic(definition, probeOf(pattern)),
  )
  const candidates = new Set([
    ...(includes(definition, 'schemas') ? [schemasTopic] : []),
    ...selected,
  ])
  const patterns = [...candidates.difference(visible)].slice(0, maxProbes)
  if (patterns.length === 0) return []
  const operations = await admin.acls.topicOperations([...new Set(patterns.map(probeOf))])
  return patterns.filter((pattern) => operations.get(probeOf(pattern))?.length === 0)
}

async function hiddenGroups(client: Client, { definition, source }: Comparison) {
  // DESCRIBE on the cluster, which the ACLs have required, lists all groups.
  if (known(source.acls) !== undefined || definition.groups.length === 0) return []
  const patterns = definition.groups.slice(0, maxProbes)
  const forbidden = new Set(await client[batchApi].groups().forbidden(patterns.map(probeOf)))
  return patterns.filter((pattern) => forbidden.has(probeOf(pattern)))
}
