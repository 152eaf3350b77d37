/**
 * Gives a new replica the append times of its leader. The built-in retention would otherwise start
 * again with every copy, and a partition that moves every few days would never lose a record. A
 * replica that does not get the times keeps its own, later ones.
 */
import { Semaphore } from '@naru/async'
import { crashOnAssertion } from '@naru/base'
import { appendTimesOf, inheritAppendTimes, type Log } from '@naru/log'
import type { NodeId, TopicConfig, TopicId } from '@naru/model'
import { array, int32, int64, struct, uuid, type ValueOf } from '@naru/protocol'
import { type BrokerOperations, defineOperation } from '@naru/rpc/operations'
import { storageError } from '../storage-error.ts'

const leaderTimes = struct({
  /** The leader epoch of the last record. It tells whether a copy has the same ones (KIP-101). */
  lastEpoch: int32,
  /** Empty unless the broker leads the partition. */
  segments: array(struct({ endOffset: int64, appendedMs: int64 })),
})

const appendTimes = defineOperation({
  name: 'appendTimes',
  request: struct({ topicId: uuid, partition: int32 }),
  response: leaderTimes,
  timeoutMs: 10_000,
})

const unavailable = { lastEpoch: -1, segments: [] }
/** A broker with a new disk copies all its partitions at once. */
const maxConcurrentRequests = 16

interface Copy {
  readonly topicId: TopicId
  readonly partition: number
  readonly log: Log
  readonly config: Pick<TopicConfig, 'countsFromAppend' | 'retentionMs'>
}

interface Replica {
  readonly log: Log
  readonly leader: unknown
  epochOf(offset: bigint): number
  openAsLeader(): Promise<unknown>
}

export class CopiedAppendTimes {
  readonly #operations: Pick<BrokerOperations, 'call' | 'register'>
  readonly #requests = new Semaphore(maxConcurrentRequests)
  readonly #pending = new WeakMap<Log, ValueOf<typeof leaderTimes>>()

  constructor(
    operations: Pick<BrokerOperations, 'call' | 'register'>,
    replicaOf: (topicId: TopicId, partition: number) => Replica | undefined,
  ) {
    this.#operations = operations
    operations.register(appendTimes, async ({ topicId, partition }) => {
      const replica = replicaOf(topicId, partition)
      try {
        return replica === undefined ? unavailable : await timesOf(replica)
      } catch (error) {
        storageError(error)
        return unavailable
      }
    })
  }

  /** Asks when a copy begins, because the old replicas may be deleted as soon as it is complete. */
  request(replica: Copy, leader: NodeId): void {
    const { countsFromAppend, retentionMs } = replica.config
    if (countsFromAppend && retentionMs >= 0) this.#fetch(replica, leader).catch(crashOnAssertion)
  }

  /** Backdates the replica's segments, once it has all the records that the times describe. */
  async apply(replica: Replica): Promise<void> {
    const { lastEpoch, segments } = this.#pending.get(replica.log) ?? unavailable
    const endOffset = segments.at(-1)?.endOffset
    if (endOffset === undefined || replica.log.confirmedOffset < endOffset) return
    this.#pending.delete(replica.log)
    if (replica.epochOf(endOffset - 1n) !== lastEpoch) return
    const times = segments.map((it) => ({ ...it, appendedMs: Number(it.appendedMs) }))
    await inheritAppendTimes(replica.log, times)
  }

  async #fetch(replica: Copy, leader: NodeId): Promise<void> {
    const { topicId, partition } = replica
    await this.#requests.acquire()
    const times = await this.#operations.call(leader, appendTimes, { topicId, partition })
    this.#requests.release()
    if (times?.segments.length) this.#pending.set(replica.log, times)
  }
}

async function timesOf(replica: Replica): Promise<ValueOf<typeof leaderTimes>> {
  const leader = await replica.openAsLeader()
  if (leader === undefined) return unavailable
  const lastEpoch = replica.epochOf(replica.log.logEndOffset - 1n)
  const times = await appendTimesOf(replica.log)
  const segments = times.map((it) => ({ ...it, appendedMs: BigInt(Math.ceil(it.appendedMs)) }))
  return replica.leader === leader ? { lastEpoch, segments } : unavailable
}
