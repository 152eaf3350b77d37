/**
 * A group without members, which its coordinator keeps on disk. One client commits, deletes,
 * fetches and lists it, one request at a time. A consumer group (KIP-848) gets its commits from a
 * member that leaves at once, and is not deleted.
 */
import type { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors, offsetsTopic } from '@naru/model'
import { apis } from '@naru/protocol'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { CoordinatorClient } from './coordinator-client.ts'
import { type Committer, VisitingMember } from './visiting-member.ts'

/** These hash to the first of two partitions, so a broker lists all of them or none. */
const consumerGroupIds = ['idle8', 'idle11']
export const idleGroupIds = ['idle0', 'idle2', 'idle4', 'idle6', ...consumerGroupIds]
/** All groups of that partition. The one with members stays in memory while the others do not. */
const neighborIds = [...idleGroupIds, 'g1']

const noOffset = -1n
const nonMember: Committer = { memberId: '', generationIdOrMemberEpoch: -1 }

/** The values that the committed offset of one partition may have. */
class PossibleOffsets {
  /** The last acknowledged write, and the failed ones since. */
  #recent = new Set([noOffset])
  /** Writes without a response, which may take effect at any time. */
  readonly #unanswered = new Set<bigint>()

  get values(): bigint[] {
    return [...this.#recent.union(this.#unanswered)]
  }

  onWritten(offset: bigint, outcome: Outcome): void {
    if (outcome === 'acknowledged') this.#recent = new Set([offset])
    else (outcome === 'failed' ? this.#recent : this.#unanswered).add(offset)
  }
}

type Outcome = 'acknowledged' | 'failed' | 'unanswered'

export class IdleGroup {
  readonly groupId: string
  /** Whether the offsets have been checked after the faults. */
  isVerified = false
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #client: CoordinatorClient
  readonly #visitor: VisitingMember | undefined
  /** By partition. */
  readonly #offsets = [new PossibleOffsets(), new PossibleOffsets()]
  #lastOffset = 0n
  #isBusy = false

  constructor(cluster: ReplicationCluster, random: SeededRandom, groupId: string) {
    this.groupId = groupId
    this.#cluster = cluster
    this.#random = random
    this.#client = new CoordinatorClient(cluster, random, groupId)
    if (consumerGroupIds.includes(groupId))
      this.#visitor = new VisitingMember(this.#client, groupId)
  }

  step({ isFinishing }: { isFinishing: boolean }): void {
    const random = this.#random
    if (this.#isBusy || this.isVerified) return
    if (!isFinishing && this.#lastOffset > 0n && !random.chance(0.08)) return
    this.#isBusy = true
    if (isFinishing) this.#fetch({ isFinal: true })
    else if (this.#lastOffset === 0n || random.chance(0.35)) this.#write(random.below(2))
    else if (this.#visitor === undefined && random.chance(0.25)) this.#delete()
    else if (random.chance(0.3)) this.#list()
    else this.#fetch({ isFinal: false })
  }

  close(): void {
    this.#client.close()
  }

  /** As in Kafka, a replica that lags by more than `delete.retention.ms` can miss a deletion. */
  get #mayBeResurrected(): boolean {
    return this.#cluster.logsFetchedCompacted.has(`${offsetsTopic}-0`)
  }

  #write(partitionIndex: number): void {
    const done = () => {
      this.#isBusy = false
    }
    if (this.#visitor === undefined) this.#commit(partitionIndex, nonMember, done)
    else this.#visitor.visit((member, leave) => this.#commit(partitionIndex, member, leave), done)
  }

  #commit(partitionIndex: number, committer: Committer, onDone: () => void): void {
    const committedOffset = ++this.#lastOffset
    const partitions = [
      { partitionIndex, committedOffset, committedLeaderEpoch: -1, committedMetadata: '' },
    ]
    const done = (outcome: Outcome) => {
      this.#offsets[partitionIndex]?.onWritten(committedOffset, outcome)
      onDone()
    }
    this.#client.send({
      api: apis.offsetCommit,
      request: {
        groupId: this.groupId,
        ...committer,
        groupInstanceId: null,
        retentionTimeMs: -1n,
        topics: [{ ...fixedTopic, partitions }],
      },
      errorCode: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
      onSuccess: () => done('acknowledged'),
      onError: (_, response) => done(response === undefined ? 'unanswered' : 'failed'),
    })
  }

  #delete(): void {
    const done = (outcome: Outcome) => {
      for (const offsets of this.#offsets) offsets.onWritten(noOffset, outcome)
      this.#isBusy = false
    }
    this.#client.send({
      api: apis.deleteGroups,
      request: { groupsNames: [this.groupId] },
      errorCode: ({ results }) => results[0]?.errorCode,
      onSuccess: () => done('acknowledged'),
      onError: (error, response) => {
        if (isError(error, kafkaErrors.GROUP_ID_NOT_FOUND)) this.#checkExistence(false)
        done(response === undefined ? 'unanswered' : 'failed')
      },
    })
  }

  #fetch({ isFinal }: { isFinal: boolean }): void {
    this.#client.fetchOffsets((fetched) => {
      this.#isBusy = false
      if (fetched === undefined) return
      for (const [partition, { values }] of this.#offsets.entries()) {
        const offset = fetched.get(partition) ?? noOffset
        checkInvariant(
          values.includes(offset) || (values.includes(noOffset) && this.#mayBeResurrected),
          'an idle group has its last committed offsets',
          () => `${this.groupId}, partition ${partition}: got ${offset}, expected one of ${values}`,
        )
      }
      this.isVerified = isFinal
    })
  }

  #list(): void {
    this.#client.send({
      api: apis.listGroups,
      request: { statesFilter: [], typesFilter: [] },
      errorCode: ({ errorCode }) => errorCode,
      onSuccess: ({ groups }) => {
        this.#isBusy = false
        const ids = groups.map(({ groupId }) => groupId)
        checkInvariant(new Set(ids).size === ids.length, 'a group is listed once', () => `${ids}`)
        // The broker may no longer be the coordinator.
        if (ids.some((id) => neighborIds.includes(id)))
          this.#checkExistence(ids.includes(this.groupId))
      },
      onError: () => {
        this.#isBusy = false
      },
    })
  }

  #checkExistence(exists: boolean): void {
    const isPossible = exists
      ? this.#mayBeResurrected ||
        // A join creates the group.
        this.#visitor !== undefined ||
        this.#offsets.some(({ values }) => values.some((offset) => offset !== noOffset))
      : this.#offsets.every(({ values }) => values.includes(noOffset))
    checkInvariant(
      isPossible,
      'a group exists from its first commit until its deletion',
      () => `${this.groupId} ${exists ? 'exists' : 'does not exist'}`,
    )
  }
}
