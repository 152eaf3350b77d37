/** Describes damaged logs, of which only their own brokers know. */
import { pluralize } from '@naru/base'
import type { PartitionImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import { array, int32, string, struct, uuid } from '@naru/protocol'
import type { LocalReplica, ReplicaRepairs } from '@naru/replicas'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'

const maxListed = 5
const listHint = '`naru partition list --damaged --format wide` lists all'

const partitionDamage = defineOperation({
  name: 'partitionDamage',
  request: struct({ topicId: uuid, partition: int32 }),
  response: struct({ descriptions: array(string) }),
  timeoutMs: 1_000,
})

/** The symptoms of a broker. Damage that is being repaired needs no operator. */
export function describeUnrepairable(nodeId: NodeId, damaged: readonly LocalReplica[]): string[] {
  const replicas = damaged.filter(({ log }) => log.damage.isUnrepairable)
  const listed = replicas.slice(0, maxListed).map((replica) => describeDamage(nodeId, replica))
  const more = replicas.length - listed.length
  if (more > 0)
    listed.push(`broker ${nodeId} cannot repair ${pluralize(more, 'more log')} (${listHint})`)
  return listed
}

export function describeUnidentified(nodeId: NodeId, logNames: readonly string[]): string[] {
  if (logNames.length === 0) return []
  const more = logNames.length > maxListed ? ` and more (${listHint})` : ''
  const listed = `${logNames.slice(0, maxListed).join(', ')}${more}`
  return [
    `broker ${nodeId} keeps ${listed} offline for lack of a valid partition.metadata: see "Corrupt data" in docs/guides/RECOVERY.md`,
  ]
}

/** Serves the damage of this broker, and returns a function that asks a partition's replicas. */
export function servePartitionDamage(
  nodeId: NodeId,
  operations: BrokerOperations,
  repairs: Pick<ReplicaRepairs, 'damaged'>,
): (partition: PartitionImage) => Promise<string[]> {
  operations.register(partitionDamage, async ({ topicId, partition }) => ({
    descriptions: repairs.damaged
      .filter((replica) => replica.topicId === topicId && replica.partition === partition)
      .map((replica) => describeDamage(nodeId, replica)),
  }))
  return async (partition) => {
    const calls = partition.replicas.map((id) => operations.call(id, partitionDamage, partition))
    return (await Promise.all(calls)).flatMap((response) => response?.descriptions ?? [])
  }
}

function describeDamage(nodeId: NodeId, { log, isLeading }: LocalReplica): string {
  const { ranges, isUnrepairable } = log.damage
  const listed = ranges
    .slice(0, maxListed)
    .map(({ baseOffset, endOffset }) => `${baseOffset} to ${endOffset - 1n}`)
  const more = ranges.length > maxListed ? ' and more' : ''
  const subject = `damaged offsets ${listed.join(', ')}${more} of ${log.name}`
  if (!isUnrepairable) return `broker ${nodeId} is repairing ${subject}`
  const effect = isLeading ? ', so consumers and lagging replicas stop there' : ''
  return `broker ${nodeId} cannot repair ${subject}${effect}: see "Corrupt data" in docs/guides/RECOVERY.md`
}
