/**
 * A classic-protocol group member that joins, syncs, fetches offsets, commits and heartbeats. It
 * occasionally stalls past the session timeout and then resumes with stale state.
 */

import type { SeededRandom } from '@naru/fakes'
import type { GroupOffsets, JoinedGroup, Outcomes, SyncedGroup } from '@naru/group-coordinator'
import { isError, type KafkaError, kafkaErrors, type Result, zeroTopicId } from '@naru/model'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { type Command, CoordinatorClient } from './coordinator-client.ts'
import type { GroupHistory, MemberIdentity } from './group-history.ts'

/** The partition count of the subscribed topic. */
export const partitionCount = 4
export const topic = 'read'
const sessionTimeoutMs = 1_000
const rebalanceTimeoutMs = 1_500
const heartbeatMs = 150
const requestTimeoutMs = 900
/** Covers waiting for the other members to join and for the leader's assignment. */
const joinTimeoutMs = 5_000
const retryBackoffMs = 30
const slowAssignmentMs = 200
const stallMs = 2_500

export class SimulatedMember {
  readonly name: string
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #groupId: string
  readonly #history: GroupHistory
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
    member: { readonly name: string; readonly groupId: string; readonly history: GroupHistory },
  ) {
    this.#cluster = cluster
    this.#random = random
    this.name = member.name
    this.#groupId = member.groupId
    this.#history = member.history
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
    this.#coordinator.send<Outcomes>(
      requestTimeoutMs,
      (coordinator, respond, now) =>
        coordinator.leaveGroup(this.#groupId, [this.#identity], respond, now),
      () => this.#coordinator.close(),
    )
  }

  get #identity(): MemberIdentity {
    return { memberId: this.#memberId, generationId: this.#generationId, groupInstanceId: null }
  }

  #join(): void {
    if (this.#positions !== undefined)
      this.#staleCommit = { identity: this.#identity, positions: this.#positions }
    this.#positions = undefined
    const newMemberId = `${this.name}-${this.#random.bytes(4).toString('hex')}`
    const request = {
      groupId: this.#groupId,
      memberId: this.#memberId,
      newMemberId,
      groupInstanceId: null,
      clientId: this.name,
      clientHost: '',
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      protocolType: 'consumer',
      protocols: [{ name: 'even', metadata: Buffer.alloc(0) }],
      requireKnownMemberId: true,
      canSkipAssignment: true,
    }
    this.#send<JoinedGroup>(
      joinTimeoutMs,
      (coordinator, respond, now) => coordinator.joinGroup(request, respond, now),
      (response) => {
        if (isError(response, kafkaErrors.MEMBER_ID_REQUIRED)) {
          this.#memberId = newMemberId
          this.#join()
        } else if (isError(response)) this.#handleError(response)
        else {
          this.#memberId = response.memberId
          this.#generationId = response.generationId
          const assignments = assignRoundRobin(response.members.map(({ memberId }) => memberId))
          this.#schedule(this.#random.chance(0.2) ? slowAssignmentMs : 0, () =>
            this.#sync(assignments),
          )
        }
      },
    )
  }

  #sync(assignments: ReadonlyMap<string, Buffer>): void {
    const request = {
      ...this.#identity,
      groupId: this.#groupId,
      assignments,
      protocolType: 'consumer',
      protocolName: 'even',
    }
    this.#send<SyncedGroup>(
      joinTimeoutMs,
      (coordinator, respond, now) => coordinator.syncGroup(request, respond, now),
      (response) => {
        if (isError(response)) this.#handleError(response)
        else {
          const partitions = [...response.assignment]
          this.#history.recordAssignment(this.#identity, partitions)
          this.#fetch(partitions)
        }
      },
    )
  }

  #fetch(partitions: readonly number[]): void {
    const ackedOffsets = partitions.map((partition) => this.#history.ackedOffset(partition))
    this.#send<GroupOffsets>(
      requestTimeoutMs,
      (coordinator, respond) => coordinator.fetchOffsets(this.#groupId, respond),
      (offsets) => {
        if (isError(offsets)) {
          this.#schedule(retryBackoffMs, () => this.#fetch(partitions))
          return
        }
        this.#positions = new Map()
        for (const [index, partition] of partitions.entries()) {
          const offset = offsets.get(topic)?.get(partition)?.offset ?? 0n
          this.#history.checkFetchedOffset(partition, {
            offset,
            ackedOffset: ackedOffsets[index] ?? 0n,
          })
          this.#positions.set(partition, offset)
        }
        this.#poll()
      },
    )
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
    const { latestGeneration } = this.#history
    for (const [partition, offset] of positions)
      this.#history.recordCommitRequest(partition, offset)
    const offsets = [...positions].map(([partition, offset]) => ({
      topic,
      topicId: zeroTopicId,
      partition,
      offset,
      leaderEpoch: -1,
      metadata: '',
    }))
    const request = { ...identity, groupId: this.#groupId, retentionMs: -1n, offsets }
    this.#send<Outcomes>(
      requestTimeoutMs,
      (coordinator, respond, now) => coordinator.commitOffsets(request, respond, now),
      (outcomes) => {
        if (isError(outcomes)) this.#handleError(outcomes)
        else {
          this.#history.recordCommit(identity, positions, latestGeneration)
          this.#poll()
        }
      },
    )
  }

  #heartbeat(): void {
    const request = { ...this.#identity, groupId: this.#groupId }
    this.#send<undefined>(
      requestTimeoutMs,
      (coordinator, respond, now) => coordinator.heartbeat(request, respond, now),
      (error) => {
        if (error === undefined) this.#poll()
        else this.#handleError(error)
      },
    )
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

  #send<T>(
    timeoutMs: number,
    command: Command<T>,
    onResponse: (response: Result<T>) => void,
  ): void {
    this.#coordinator.send(timeoutMs, command, (response) => {
      if (!this.#isClosed) onResponse(response)
    })
  }

  #schedule(delayMs: number, action: () => void): void {
    this.#cluster.clock.setTimer(delayMs, () => {
      if (!this.#isClosed) action()
    })
  }
}

/** Assigns partitions round-robin, encoded as one byte per partition. */
function assignRoundRobin(members: readonly string[]): Map<string, Buffer> {
  const partitions = Array.from({ length: partitionCount }, (_, partition) => partition)
  return new Map(
    members.map((member, index) => [
      member,
      Buffer.from(partitions.filter((partition) => partition % members.length === index)),
    ]),
  )
}
