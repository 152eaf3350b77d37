/**
 * The entry point of every write by a client, over Kafka or gRPC. Finds the partition's leader on
 * this broker, and passes the batch to append.ts, which validates it, has leader-append.ts append
 * it, and waits for its acknowledgement.
 */
import { isError, kafkaErrors, type Result, type TopicPartition } from '@naru/model'
import type { LocalReplica } from '../partitions/local-replica.ts'
import type { Partitions } from '../partitions/partitions.ts'
import { type AppendRequest, appendInOrder, type OnProduced, produceError } from './append.ts'

export interface ProduceRequest extends TopicPartition, Omit<AppendRequest, 'acks'> {
  /** The `acks` that the client sent, not yet validated. Valid values are -1, 0 and 1. */
  readonly acks: number
}

type Leaders = Pick<Partitions, 'getLeader' | 'getTrustedLeader' | 'rejections'>

/**
 * Appends to a partition that this broker leads. Calls `done` exactly once, possibly before it
 * returns, when the batch is acknowledged or rejected. Takes ownership of `request.bytes`.
 */
export function produce(partitions: Leaders, request: ProduceRequest, done: OnProduced): void {
  const replica = findLeader(partitions, request, request.acks)
  if (isError(replica)) {
    partitions.rejections.record(request, request.bytes, replica)
    done(produceError(replica))
  } else if (hasValidAcks(request)) appendInOrder(replica, request, done)
  else {
    const message = `acks must be -1, 0 or 1, got ${request.acks}`
    done(produceError(kafkaErrors.INVALID_REQUIRED_ACKS.withMessage(message)))
  }
}

/** Whether {@link produce} would find the leader here, with its log loaded. */
export function canProduce(partitions: Leaders, target: TopicPartition, acks: number): boolean {
  const replica = findLeader(partitions, target, acks)
  return !isError(replica) && replica.leader !== undefined
}

/**
 * A broker that has lost contact with the controller may have been replaced as leader without
 * knowing it. It must then reject acks=0 and acks=1 writes, which it would later have to truncate.
 * An acks=all write is safe, because it cannot succeed once the followers have another leader.
 */
function findLeader(
  partitions: Leaders,
  { topic, partition }: TopicPartition,
  acks: number,
): Result<LocalReplica> {
  return acks === -1
    ? partitions.getLeader(topic, partition)
    : partitions.getTrustedLeader(topic, partition)
}

function hasValidAcks(request: ProduceRequest): request is ProduceRequest & AppendRequest {
  return request.acks >= -1 && request.acks <= 1
}
