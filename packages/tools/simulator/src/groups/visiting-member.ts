/**
 * A member with the consumer protocol (KIP-848) that joins a group for one commit, so that the
 * group is empty, and on disk, most of the time.
 */
import { apis } from '@naru/protocol'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { CoordinatorClient } from './coordinator-client.ts'

const memberId = 'visitor'
const joinEpoch = 0
const leaveEpoch = -1

export interface Committer {
  readonly memberId: string
  readonly generationIdOrMemberEpoch: number
}

export class VisitingMember {
  readonly #client: CoordinatorClient
  readonly #groupId: string
  /** The member epoch of the last visit that ended with an acknowledged leave. */
  #leftEpoch = 0

  /** The group must never be deleted, which would reset its epoch. */
  constructor(client: CoordinatorClient, groupId: string) {
    this.#client = client
    this.#groupId = groupId
  }

  /** Joins, runs `commit` and leaves. After a failure, the member stays until its next visit. */
  visit(commit: (committer: Committer, done: () => void) => void, done: () => void): void {
    this.#heartbeat(joinEpoch, (epoch) => {
      if (epoch === undefined) return done()
      checkInvariant(
        epoch > this.#leftEpoch,
        'an empty consumer group keeps its epoch',
        () => `${this.#groupId}: joined in epoch ${epoch}, after leaving in ${this.#leftEpoch}`,
      )
      commit({ memberId, generationIdOrMemberEpoch: epoch }, () =>
        this.#heartbeat(leaveEpoch, (left) => {
          if (left !== undefined) this.#leftEpoch = epoch
          done()
        }),
      )
    })
  }

  /** Calls `done` with the member's new epoch, or with undefined on failure. */
  #heartbeat(memberEpoch: number, done: (memberEpoch: number | undefined) => void): void {
    const isJoin = memberEpoch === joinEpoch
    this.#client.send({
      api: apis.consumerGroupHeartbeat,
      request: {
        groupId: this.#groupId,
        memberId,
        memberEpoch,
        instanceId: null,
        rackId: null,
        rebalanceTimeoutMs: isJoin ? 1_000 : -1,
        subscribedTopicNames: isJoin ? [fixedTopic.name] : null,
        subscribedTopicRegex: null,
        serverAssignor: null,
        topicPartitions: isJoin ? [] : null,
      },
      errorCode: ({ errorCode }) => errorCode,
      onSuccess: (response) => done(response.memberEpoch),
      onError: () => done(undefined),
    })
  }
}
