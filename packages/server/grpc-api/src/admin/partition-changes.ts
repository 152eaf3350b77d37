/** `ElectLeaders` and `MovePartition`. */

import type { PartitionAdmin, PartitionOutcome } from '@naru/admin'
import type { MetadataImage } from '@naru/metadata'
import { isError, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type {
  ElectionType,
  ElectLeadersRequest,
  MovePartitionRequest,
  MovePartitionResponse,
} from '@naru/proto/admin'
import { lookupTopic, validatePartitions } from '../calls/local-metadata.ts'
import { invalidField } from '../calls/rejection.ts'
import type { LocalAdmin } from './local-admin.ts'
import { findOperation } from './operation.ts'

export interface ChangePorts {
  readonly image: MetadataImage
  readonly admin: Pick<LocalAdmin, 'electLeaders' | 'reassign'>
  /** Computes the outcome of a change without applying it. */
  readonly dryRun: PartitionAdmin['dryRun']
}

const kinds: Readonly<Record<ElectionType, 'preferred' | 'unclean'>> = {
  ELECTION_TYPE_UNSPECIFIED: 'preferred',
  ELECTION_TYPE_PREFERRED: 'preferred',
  ELECTION_TYPE_UNCLEAN: 'unclean',
}

/** Timeout for fetching log end offsets from the brokers. */
const dryRunTimeoutMs = () => 10_000

export async function electLeaders(
  { image, admin, dryRun }: ChangePorts,
  request: ElectLeadersRequest,
) {
  const kind = kinds[request.kind]
  if (kind === undefined)
    return invalidField(
      'kind',
      `kind must be ELECTION_TYPE_PREFERRED or ELECTION_TYPE_UNCLEAN, got ${request.kind}`,
    )
  const selected = selectPartitions(image, request)
  if (isError(selected)) return selected
  const outcomes = request.validateOnly
    ? await dryRun.elect(kind, selected, dryRunTimeoutMs)
    : await admin.electLeaders(kind, selected)
  if (isError(outcomes)) return outcomes
  const needed = outcomes
    .filter(({ rejection }) => !isError(rejection, kafkaErrors.ELECTION_NOT_NEEDED))
    .sort((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
  return { outcomes: needed.map(outcomeMessage) }
}

/** Returns null to select all partitions of the cluster. */
function selectPartitions(
  image: MetadataImage,
  { topic: name, partitions }: ElectLeadersRequest,
): Result<{ topic: string; partition: number }[] | null> {
  if (name === '' && partitions.length === 0) return null
  const topic = lookupTopic(image, name, 'topic')
  const invalid = isError(topic) ? topic : validatePartitions(topic, partitions)
  if (isError(topic) || invalid !== undefined) return invalid as KafkaError
  const indexes = partitions.length > 0 ? partitions : [...topic.partitions.keys()]
  return indexes.map((partition) => ({ topic: name, partition }))
}

function outcomeMessage({ topic, partition, rejection }: PartitionOutcome) {
  return { topic, partition, reason: rejection?.name ?? '', message: rejection?.message ?? '' }
}

export async function movePartition(
  { image, admin, dryRun }: ChangePorts,
  { topic, partition, replicaIds, validateOnly }: MovePartitionRequest,
): Promise<Result<MovePartitionResponse>> {
  if (topic === '') return invalidField('topic', 'topic is required')
  if (replicaIds.length === 0) {
    return invalidField('replica_ids', 'replica_ids must not be empty')
  }
  if (validateOnly) {
    const reassignment = { topic, partition, replicas: replicaIds }
    const outcomes = await dryRun.reassign([reassignment], {
      allowReplicationFactorChange: true,
      remainingMs: dryRunTimeoutMs,
    })
    const rejection = isError(outcomes) ? outcomes : outcomes[0]?.rejection
    return rejection === undefined ? {} : rejection
  }
  const rejection = await admin.reassign({ topic, partition }, replicaIds)
  const operation = rejection ?? findOperation(image, { topic, partition })
  return isError(operation) ? operation : { operation }
}
