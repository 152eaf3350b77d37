/** Audits the requests that change the cluster. */
import { formatAcl, isError, kafkaErrorByCode } from '@naru/model'
import type { Route } from '@naru/network'
import type { AccessControl } from '@naru/pipeline'
import { type apis, parseAcl, parseAclFilter, type RequestOf } from '@naru/protocol'
import type { BatchExecutor } from './batch-executor.ts'

type ApiName = keyof typeof apis

const topicNames = ({ topics }: { topics: readonly { name: string }[] }) =>
  topics.map(({ name }) => name)
/** Omits the values, which may be secrets. */
const configNames = ({ resources }: RequestOf<typeof apis.alterConfigs>) =>
  resources.map(
    ({ resourceName, configs }) => `${resourceName}: ${configs.map(({ name }) => name).join(', ')}`,
  )
const shareGroupTopics = ({ groupId, topics }: RequestOf<typeof apis.deleteShareGroupOffsets>) => [
  `${groupId}: ${topics.map(({ topicName }) => topicName).join(', ')}`,
]
const voter = ({ voterId }: { voterId: number }) => [`voter ${voterId}`]

/** Describes each change of a request. */
const changes: { readonly [A in ApiName]?: (request: RequestOf<(typeof apis)[A]>) => string[] } = {
  createTopics: topicNames,
  createPartitions: topicNames,
  deleteRecords: topicNames,
  alterPartitionReassignments: topicNames,
  alterReplicaLogDirs: ({ dirs }) =>
    dirs.flatMap(({ path, topics }) => topics.map(({ name }) => `${name} to ${path}`)),
  deleteTopics: ({ topics, topicNames: names }) => [
    ...names,
    ...topics.map(({ name, topicId }) => name ?? topicId),
  ],
  electLeaders: ({ topicPartitions }) => topicPartitions?.map(({ topic }) => topic) ?? ['*'],
  deleteGroups: ({ groupsNames }) => groupsNames,
  offsetDelete: ({ groupId }) => [groupId],
  alterShareGroupOffsets: shareGroupTopics,
  deleteShareGroupOffsets: shareGroupTopics,
  writeTxnMarkers: ({ markers }) => markers.map(({ producerId }) => `producer ${producerId}`),
  alterConfigs: configNames,
  incrementalAlterConfigs: configNames,
  updateFeatures: ({ featureUpdates }) =>
    featureUpdates.map(({ feature, maxVersionLevel }) => `${feature}=${maxVersionLevel}`),
  unregisterBroker: ({ brokerId }) => [`broker ${brokerId}`],
  addRaftVoter: voter,
  removeRaftVoter: voter,
  createAcls: ({ creations }) =>
    creations.map(parseAcl).map((acl) => (isError(acl) ? acl.message : formatAcl(acl))),
  deleteAcls: ({ filters }) => filters.map((filter) => JSON.stringify(parseAclFilter(filter))),
  alterUserScramCredentials: ({ deletions, upsertions }) => [
    ...deletions.map(({ name }) => `delete credential of ${name}`),
    ...upsertions.map(({ name }) => `set credential of ${name}`),
  ],
  alterClientQuotas: ({ entries }) => entries.map((entry) => JSON.stringify(entry)),
}

export function withChangeAudit(
  name: ApiName,
  route: Route,
  access: AccessControl,
  executor: Pick<BatchExecutor, 'yield'>,
): Route {
  const describe = changes[name]
  if (describe === undefined) return route
  return {
    ...route,
    async handle(request, context) {
      const response = await route.handle(request, context)
      if (isDryRun(name, request)) return response
      const codes = errorCodesOf(response)
      const operation = {
        api: route.api.name,
        errors: [...codes].filter((code) => code !== 0).map(kafkaErrorByCode),
        hasFailed: codes.size > 0 && !codes.has(0),
      }
      const steps = access.auditInSteps(context, operation, describe(request as never))
      // Not `executor.build`, which stops when the caller disconnects.
      while (!steps.next().done) await executor.yield()
      return response
    },
  }
}

function isDryRun(name: ApiName, request: unknown): boolean | undefined {
  return name === 'deleteRecords'
    ? (request as RequestOf<typeof apis.deleteRecords>).options?.validateOnly
    : (request as { validateOnly?: boolean }).validateOnly
}

/** The error codes of the response and of its items, including 0 for a success. */
function errorCodesOf(response: unknown): Set<number> {
  const codes = new Set<number>()
  const visit = (value: unknown) => {
    if (typeof value !== 'object' || value === null) return
    const { errorCode } = value as { errorCode?: number }
    if (errorCode !== undefined) codes.add(errorCode)
    for (const field of Object.values(value)) visit(field)
  }
  visit(response)
  return codes
}
