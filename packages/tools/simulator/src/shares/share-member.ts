/**
 * A member of a share group: heartbeats, and keeps a session with each leader that it needs. A
 * worker fetches from all partitions, whatever its assignment.
 */
import type { SeededRandom } from '@naru/fakes'
import { isError, kafkaErrors } from '@naru/model'
import { apis } from '@naru/protocol'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ShareContext } from './share-context.ts'
import { endlessLockMs } from './share-options.ts'
import { ShareSession, type Worker } from './share-session.ts'
import { WorkerLocks } from './worker-locks.ts'

const retryBackoffMs = 40

export class ShareMember {
  readonly locks = new WorkerLocks()
  readonly #context: ShareContext
  readonly #random: SeededRandom
  readonly #memberId: string
  readonly #coordinator: CoordinatorClient
  readonly #sessions = new Map<ClusterNode, ShareSession>()
  readonly #createsQueue: boolean
  /** Set by the first response, if that offers the extensions. */
  #worker: Worker | undefined
  #hasJoined = false
  #assignment: readonly number[] = []
  #memberEpoch = 0
  #sessionCount = 0
  #isLeaving = false

  constructor(context: ShareContext, random: SeededRandom) {
    this.#context = context
    this.#random = random
    this.#memberId = random.bytes(16).toString('base64url')
    this.#coordinator = new CoordinatorClient(context.cluster, random, context.options.groupId)
    this.#createsQueue = random.chance(context.options.workerChance)
    this.#heartbeat()
  }

  /** A partition stays with its session until that fails, so deposed leaders get requests. */
  step(): void {
    for (const [node, session] of this.#sessions) {
      if (session.isClosed) this.#sessions.delete(node)
      for (const partition of session.partitions)
        if (!this.#assignment.includes(partition)) session.partitions.delete(partition)
    }
    for (const partition of this.#assignment) {
      if (this.#sessions.values().some(({ partitions }) => partitions.has(partition))) continue
      const node = leaderOf(this.#context, this.#random, partition)
      if (node !== undefined) this.#sessionWith(node).partitions.add(partition)
    }
  }

  leave(): void {
    this.#isLeaving = true
    for (const session of this.#sessions.values()) session.leave()
  }

  crash(): void {
    this.#coordinator.close()
    for (const session of this.#sessions.values()) session.crash()
  }

  #sessionWith(node: ClusterNode): ShareSession {
    // A session that replaces another inherits its locks, which this member has forgotten.
    const isEndless = this.#context.options.lockDurationMs === endlessLockMs
    const memberId = isEndless ? `${this.#memberId}-${this.#sessionCount++}` : this.#memberId
    const session =
      this.#sessions.get(node) ??
      new ShareSession(this.#context, this.#random, { memberId, worker: this.#worker }, node)
    this.#sessions.set(node, session)
    return session
  }

  #heartbeat(): void {
    const { clock } = this.#context.cluster
    const memberEpoch = this.#isLeaving ? -1 : this.#memberEpoch
    const repeat = (delayMs: number) => {
      if (memberEpoch === -1) this.#coordinator.close()
      else clock.setTimer(delayMs, () => this.#heartbeat())
    }
    this.#coordinator.send({
      api: apis.shareGroupHeartbeat,
      request: {
        groupId: this.#context.options.groupId,
        createsQueue: this.#createsQueue || undefined,
        memberId: this.#memberId,
        memberEpoch,
        rackId: null,
        subscribedTopicNames: memberEpoch === 0 ? [fixedTopic.name] : null,
      },
      errorCode: ({ errorCode }) => errorCode,
      onSuccess: ({ memberEpoch, assignment, heartbeatIntervalMs, queue }) => {
        if (!this.#hasJoined && queue) this.#worker = { locks: this.locks, tasks: new Set() }
        this.#hasJoined = true
        this.#memberEpoch = memberEpoch
        if (this.#worker) this.#assignment = this.#context.oracles.map(({ name }) => name.partition)
        else if (assignment) this.#assignment = assignment.topicPartitions[0]?.partitions ?? []
        repeat(this.#assignment.length === 0 ? retryBackoffMs : heartbeatIntervalMs)
      },
      // A lost response may have had an assignment, which only a new join is sure to repeat.
      onError: (error) => {
        if (!isError(error, kafkaErrors.COORDINATOR_LOAD_IN_PROGRESS)) this.#memberEpoch = 0
        repeat(retryBackoffMs)
      },
    })
  }
}

/** According to a random broker, whose metadata may be stale. */
export function leaderOf(
  { cluster: { ready, nodes } }: ShareContext,
  random: SeededRandom,
  partition: number,
): ClusterNode | undefined {
  const image = ready.length === 0 ? undefined : random.pick(ready).runtime?.image
  const leader = image?.topicsById.get(fixedTopic.topicId)?.partitions[partition]?.leader
  return nodes.find(({ id }) => id === leader)
}
