/** Generates a harmless request for any Kafka API from its schema. */
import { zeroTopicId } from '@naru/model'
import type { Api, Codec } from '@naru/protocol'
import { batch } from './requests.ts'

/** A topic, group and transactional id of the same name. */
export interface Target {
  readonly name: string
  readonly topicId: string
  /** By field name. */
  readonly values?: Fields | undefined
}

type Fields = Record<string, unknown>

/** Values that get a request past the validation that precedes authorization in Kafka. */
const valuesByField: Fields = {
  acks: 1,
  records: batch(['value'], {
    isTransactional: true,
    producerId: 999n,
    producerEpoch: 0,
    baseSequence: 0,
  }),
  timeoutMs: 5_000,
  validateOnly: true,
  replicaId: -1,
  sessionEpoch: -1,
  shareSessionEpoch: 0,
  maxRecords: 1,
  acknowledgementBatches: [],
  currentLeaderEpoch: -1,
  lastFetchedEpoch: -1,
  endpointType: 1,
  brokerId: 999,
  voterId: 999,
  memberEpoch: -1,
  generationIdOrMemberEpoch: -1,
  groupInstanceId: null,
  instanceId: null,
  cursor: null,
  responsePartitionLimit: 100,
  includeAuthorizedOperations: true,
  includeTopicAuthorizedOperations: true,
  includeClusterAuthorizedOperations: true,
  forgottenTopicsData: [],
  assignments: [],
  configs: [],
  numPartitions: 1,
  replicationFactor: 1,
  resourceType: 2,
  resourceTypes: [2],
  resourcePatternType: 3,
  resourceTypeFilter: 1,
  patternTypeFilter: 1,
  operation: 3,
  permissionType: 3,
  entityType: 'user',
}

/** Lists have an element for each target. A resource outside of any list is the first target. */
export function sampleRequest(
  api: Api<unknown, unknown>,
  version: number,
  targets: readonly Target[],
): Fields {
  const codec = api.definition.request.resolve({ version, isFlexible: api.isFlexible(version) })
  const [first = {}, ...others] = targets.map(
    (target) => sample(codec as Codec<unknown>, target) as Fields,
  )
  const merged = Object.entries(first).map(([name, value]) => [
    name,
    Array.isArray(value) && !(name in valuesByField)
      ? value.concat(...others.map((other) => other[name]))
      : value,
  ])
  return Object.fromEntries(merged)
}

function sample({ shape }: Codec<unknown>, target: Target): unknown {
  switch (shape?.kind) {
    case 'struct':
      return Object.fromEntries(
        shape.fields.map((field) => [
          field.name,
          'tag' in field ? field.absent : sampleField(field, target),
        ]),
      )
    case 'array':
      return [sample(shape.element, target)]
    case 'string':
      return target.name
    default:
      return scalars[shape?.kind ?? ''] ?? 0
  }
}

const scalars: Fields = { uuid: zeroTopicId, int64: 0n, bytes: Buffer.alloc(0), boolean: false }

function sampleField({ name, codec }: { name: string; codec: Codec<unknown> }, target: Target) {
  if (target.values !== undefined && name in target.values) return target.values[name]
  if (name === 'topicId') return target.topicId
  // Kafka merges the markers of one producer.
  if (name === 'producerId') return BigInt(1_000 + target.name.length)
  return name in valuesByField ? valuesByField[name] : sample(codec, target)
}
