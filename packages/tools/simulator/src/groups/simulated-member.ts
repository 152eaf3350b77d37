/**
 * A classic-protocol group member that joins, syncs, fetches offsets, commits and heartbeats. It
 * occasionally stalls past the session timeout and then resumes with stale state.
 */

import type { SeededRandom } from '@naru/fakes'
import { isError, type KafkaError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type Call, CoordinatorClient } from './coordinator-client.ts'
import type { GroupOracle, MemberIdentity } from './group-oracle.ts'

/** The partition count of the subscribed topic. */
export const partitionCount = 4
const sessionTimeoutMs = 1_000
const rebalanceTimeoutMs = 1_500
const heartbeatMs = 150
/** Covers waiting for the other members to join and for the leader's assignment. */
const joinTimeoutMs = 5_000
const retryBackoffMs = 30
const slowAssignmentMs = 200
const stallMs = 2_500

interface Assignment {
  readonly memberId: string
  readonly assignment: Buffer
}

const errorCode = (response: { errorCode: number }) => response.errorCode

export class SimulatedMember {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #groupId: string
  readonly #oracle: GroupOracle
  readonly #coordinator: CoordinatorClient
  #memberId = ''
  #generationId = -1
  /** Next offset to read, by partition; undefined while the member has no assignment. */
  #positions: Map<number, bigint> | undefined
  /** A commit from the previous generation, to be sent after rejoining. */
  #staleCommit:
    | { readonly identity: MemberIdentity; readonly positions: ReadonlyMap<number, bigint> }
    | undefined
  #isClosed = false

  constructor(
    cluster: ReplicationCluster,
    random: SeededRandom,
    member: { readonly groupId: string; readonly oracle: GroupOracle },
  ) {
    this.#cluster = cluster
    this.#random = random
    this.#groupId = member.groupId
    this.#oracle = member.oracle
    this.#coordinator = new CoordinatorClient(cluster, random, member.groupId)
    this.#join()
  }

  /** Undefined until the member has completed a rebalance. */
  get assignment():
    | { readonly generationId: number; readonly partitions: readonly number[] }
    | undefined {
    if (this.#positions === undefined) return undefined
    return { generationId: this.#generationId, partitions: [...this.#positions.keys()] }
  }

  /** Stops without sending LeaveGroup. */
  crash(): void {
    this.#isClosed = true
    this.#coordinator.close()
  }

  leave(): void {
    this.#isClosed = true
    const members = [{ ...this.#identity, reason: null }]
    this.#coordinator.send({
      api: apis.leaveGroup,
      request: { groupId: this.#groupId, memberId: '', members },
      errorCode,
      onSuccess: () => this.#coordinator.close(),
      onError: () => this.#coordinator.close(),
    })
  }

  get #identity(): MemberIdentity {
    return { memberId: this.#memberId, generationId: this.#generationId, groupInstanceId: null }
  }

  #join(): void {
    if (this.#positions !== undefined)
      this.#staleCommit = { identity: this.#identity, positions: this.#positions }
    this.#positions = undefined
    const request = {
      groupId: this.#groupId,
      memberId: this.#memberId,
      groupInstanceId: null,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType: 'consumer',
      protocols: [{ name: 'even', metadata: Buffer.alloc(0) }],
      reason: null,
    }
    this.#send({
      api: apis.joinGroup,
      request,
      timeoutMs: joinTimeoutMs,
      errorCode,
      onSuccess: (response) => {
        this.#memberId = response.memberId
        this.#generationId = response.generationId
        const assignments = assignRoundRobin(response.members.map(({ memberId }) => memberId))
        this.#schedule(this.#random.chance(0.2) ? slowAssignmentMs : 0, () =>
          this.#sync(assignments),
        )
      },
      onError: (error, response) => {
        if (isError(error, kafkaErrors.MEMBER_ID_REQUIRED) && response !== undefined) {
          this.#memberId = response.memberId
          this.#join()
        } else this.#handleError(error)
      },
    })
  }

  #sync(assignments: Assignment[]): void {
    const request = {
      ...this.#identity,
      groupId: this.#groupId,
      assignments,
      protocolType: 'consumer',
      protocolName: 'even',
    }
    this.#send({
      api: apis.syncGroup,
      request,
      timeoutMs: joinTimeoutMs,
      errorCode,
      onSuccess: (response) => {
        const partitions = [...response.assignment]
        this.#oracle.recordAssignment(this.#identity, partitions)
        this.#fetch(partitions)
      },
      onError: (error) => this.#handleError(error),
    })
  }

  #fetch(partitions: readonly number[]): void {
    const ackedOffsets = partitions.map((partition) => this.#oracle.ackedOffset(partition))
    this.#coordinator.fetchOffsets((offsets) => {
      if (offsets === undefined) {
        this.#schedule(retryBackoffMs, () => this.#fetch(partitions))
        return
      }
      this.#positions = new Map()
      for (const [index, partition] of partitions.entries()) {
        const offset = offsets.get(partition) ?? 0n
        this.#oracle.checkFetchedOffset(partition, {
          offset,
          ackedOffset: ackedOffsets[index] ?? 0n,
        })
        this.#positions.set(partition, offset)
      }
      this.#poll()
    })
  }

  /** Advances the positions, then commits or heartbeats. */
  #poll(): void {
    const isStalled = this.#random.chance(0.02)
    this.#schedule(isStalled ? stallMs : heartbeatMs, () => {
      const staleCommit = this.#staleCommit
      this.#staleCommit = undefined
      // Within the same generation the commit would succeed, and the next one would rewind it.
      const isStale =
        staleCommit !== undefined && staleCommit.identity.generationId !== this.#generationId
      if (isStale && this.#random.chance(0.3)) {
        this.#commit(staleCommit.positions, staleCommit.identity)
        return
      }
      const positions = this.#positions ?? new Map<number, bigint>()
      for (const [partition, offset] of positions) {
        positions.set(partition, offset + BigInt(this.#random.below(4)))
      }
      if (this.#random.chance(0.5)) this.#commit(new Map(positions), this.#identity)
      else this.#heartbeat()
    })
  }

  #commit(positions: ReadonlyMap<number, bigint>, identity: MemberIdentity): void {
    // OffsetCommit reports errors per partition, so an empty one could not reveal a rebalance.
    if (positions.size === 0) {
      this.#heartbeat()
      return
    }
    const { latestGeneration } = this.#oracle
    for (const [partition, offset] of positions) this.#oracle.recordCommitRequest(partition, offset)
    const partitions = [...positions].map(([partitionIndex, committedOffset]) => ({
      partitionIndex,
      committedOffset,
      committedLeaderEpoch: -1,
      committedMetadata: '',
    }))
    this.#send({
      api: apis.offsetCommit,
      request: {
        ...identity,
        groupId: this.#groupId,
        generationIdOrMemberEpoch: identity.generationId,
        retentionTimeMs: -1n,
        topics: [{ ...fixedTopic, partitions }],
      },
      errorCode: ({ topics }) => topics[0]?.partitions[0]?.errorCode,
      onSuccess: () => {
        this.#oracle.recordCommit(identity, positions, latestGeneration)
        this.#poll()
      },
      onError: (error) => this.#handleError(error),
    })
  }

  #heartbeat(): void {
    this.#send({
      api: apis.heartbeat,
      request: { ...this.#identity, groupId: this.#groupId },
      errorCode,
      onSuccess: () => this.#poll(),
      onError: (error) => this.#handleError(error),
    })
  }

  /** Rejoins after a membership or rebalance error; otherwise keeps consuming. */
  #handleError(error: KafkaError): void {
    const isFenced =
      isError(error, kafkaErrors.UNKNOWN_MEMBER_ID) ||
      isError(error, kafkaErrors.ILLEGAL_GENERATION)
    if (isError(error, kafkaErrors.UNKNOWN_MEMBER_ID)) this.#memberId = ''
    if (
      isFenced ||
      isError(error, kafkaErrors.REBALANCE_IN_PROGRESS) ||
      this.#positions === undefined
    ) {
      this.#schedule(retryBackoffMs, () => this.#join())
    } else this.#poll()
  }

  #send<Q, R>(call: Call<Q, R>): void {
    if (!this.#isClosed) this.#coordinator.send(call)
  }

  #schedule(delayMs: number, action: () => void): void {
    this.#cluster.clock.setTimer(delayMs, () => {
      if (!this.#isClosed) action()
    })
  }
}

/** Assigns partitions round-robin, encoded as one byte per partition. */
function assignRoundRobin(members: readonly string[]): Assignment[] {
  const partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
  return members.map((memberId, index) => ({
    memberId,
    assignment: Buffer.from(partitions.filter((partition) => partition % members.length === index)),
  }))
}
