/**
 * The request with which the controller prepares a handover. Even an in-sync successor may lack
 * records that were acknowledged with acks=1. The controller therefore names the successor to the
 * leader, which responds with the number of such records (the lag), and asks again until that is 0.
 * See "Handovers" in docs/internals/REPLICATION.md.
 */
import { type PrepareHandovers, unknownLag } from '@naru/metadata'
import { array, int32, int64, struct, uuid } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import type { Partitions } from './partitions.ts'

/**
 * An older broker rejects this request, and the controller then changes the leader without waiting.
 * The request therefore needs no feature level.
 */
const prepareHandovers = defineOperation({
  name: 'prepareHandovers',
  request: struct({
    handovers: array(
      struct({ topicId: uuid, partition: int32, leaderEpoch: int32, successor: int32 }),
    ),
  }),
  response: struct({ lags: array(int64) }),
  // Less than the default session timeout, after which a silent leader is replaced in any case.
  timeoutMs: 1_500,
})

/** The leader's side, which responds from memory. */
export function serveHandovers(
  operations: BrokerOperations,
  partitions: Pick<Partitions, 'leaderReplica'>,
): void {
  operations.register(prepareHandovers, async ({ handovers }) => ({
    lags: handovers.map(({ topicId, partition, leaderEpoch, successor }) => {
      const leader = partitions.leaderReplica(topicId, partition)
      return leader?.core.leaderEpoch === leaderEpoch
        ? leader.prepareHandover(successor)
        : unknownLag
    }),
  }))
}

/** The controller's side. */
export function handoverClient(operations: BrokerOperations): PrepareHandovers {
  return async (leader, handovers) =>
    (await operations.call(leader, prepareHandovers, { handovers: [...handovers] }))?.lags
}
