/** The bookkeeping of share sessions (KIP-932). It performs no I/O. */
import { SharedLimit } from '@naru/base'
import { instanceIdOfShareMember, type KafkaError, kafkaErrors, type Result } from '@naru/model'
import type { SharePartitionId } from '../ports.ts'

export const initialEpoch = 0
export const finalEpoch = -1
const maxEpoch = 2 ** 31 - 1

export interface SessionLimits {
  /** `group.share.max.share.sessions` */
  readonly maxSessions: number
  /** The partitions of all sessions together. */
  readonly maxPartitions: number
  /** `naru.principal.share.percent` */
  readonly sharePercent: number
}

export interface Member {
  readonly groupId: string
  readonly memberId: string
  readonly principal: string
}

export interface SessionPartition<Attachment> extends SharePartitionId {
  /** Disposed of when the partition leaves the session. */
  attachment?: Attachment | undefined
}

export interface ShareSession<Attachment> extends Member {
  /**
   * The name under which the member holds record locks. The name includes the principal, so a user
   * cannot acknowledge another user's records by sending the same member id.
   */
  readonly owner: string
  /** In the order in which to fetch them. */
  readonly partitions: Map<string, SessionPartition<Attachment>>
  /** Called when the session is closed or replaced. */
  readonly endListeners: Set<() => void>
  /** Whether the member takes its locks to the next leader, as of its last fetch. */
  keepsLocks: boolean
  nextEpoch: number
}

export function partitionKey({ topicId, partition }: SharePartitionId): string {
  return `${topicId}:${partition}`
}

/**
 * For a member with an instance id, returns a test for the lock owners that are earlier members of
 * the same instance. See `handover.ts`.
 */
export function predecessorsOf(member: Member): ((owner: string) => boolean) | undefined {
  const instanceId = instanceIdOfShareMember(member.memberId)
  if (instanceId === null) return undefined
  return (owner) => {
    const [principal, memberId] = JSON.parse(owner) as [string, string]
    if (principal !== member.principal || memberId === member.memberId) return false
    return instanceIdOfShareMember(memberId) === instanceId
  }
}

export class ShareSessions<Attachment extends Disposable> {
  readonly #sessions = new Map<string, ShareSession<Attachment>>()
  readonly #slots: SharedLimit
  readonly #partitionSlots: SharedLimit

  constructor({ maxSessions, maxPartitions, sharePercent }: SessionLimits) {
    const subject = 'share sessions (group.share.max.share.sessions)'
    this.#slots = new SharedLimit({ subject, capacity: maxSessions, sharePercent })
    this.#partitionSlots = new SharedLimit({
      subject: 'partitions in share sessions',
      capacity: maxPartitions,
      sharePercent,
    })
  }

  get size(): number {
    return this.#sessions.size
  }

  /** Replaces the member's session, if it has one. That is allowed even beyond the limit. */
  open(member: Member): Result<ShareSession<Attachment>> {
    const { groupId, memberId, principal } = member
    const key = sessionKey(member)
    const previous = this.#sessions.get(key)
    if (previous !== undefined) this.close(previous)
    else if (!this.#slots.allows(principal)) return limitReached(this.#slots, principal)
    const session: ShareSession<Attachment> = {
      groupId,
      memberId,
      principal,
      keepsLocks: false,
      owner: JSON.stringify([principal, memberId]),
      partitions: new Map(),
      endListeners: new Set(),
      nextEpoch: 1,
    }
    this.#slots.charge(principal, 1)
    this.#sessions.set(key, session)
    return session
  }

  /** Finds the session of a request that does not open one, and advances its epoch. */
  resume(member: Member, epoch: number): Result<ShareSession<Attachment>> {
    if (epoch === initialEpoch) {
      const message = 'Only ShareFetch can open a share session, so the epoch must not be 0'
      return kafkaErrors.INVALID_SHARE_SESSION_EPOCH.withMessage(message)
    }
    const session = this.#sessions.get(sessionKey(member))
    if (session === undefined) return kafkaErrors.SHARE_SESSION_NOT_FOUND
    if (epoch === finalEpoch) return session
    if (epoch !== session.nextEpoch) {
      const message = `The share session epoch must be ${session.nextEpoch}, got ${epoch}`
      return kafkaErrors.INVALID_SHARE_SESSION_EPOCH.withMessage(message)
    }
    session.nextEpoch = epoch === maxEpoch ? 1 : epoch + 1
    return session
  }

  /** Changes the partitions, or nothing if that would exceed the principal's share of them. */
  update(
    { principal, partitions }: ShareSession<Attachment>,
    added: readonly SharePartitionId[],
    forgotten: readonly SharePartitionId[],
  ): KafkaError | undefined {
    const missing = added.filter((id) => !partitions.has(partitionKey(id)))
    if (missing.length > 0 && !this.#partitionSlots.allows(principal, missing.length))
      return limitReached(this.#partitionSlots, principal)
    const previousSize = partitions.size
    for (const { topicId, partition } of missing)
      partitions.set(partitionKey({ topicId, partition }), { topicId, partition })
    for (const key of forgotten.map(partitionKey)) {
      partitions.get(key)?.attachment?.[Symbol.dispose]()
      partitions.delete(key)
    }
    this.#partitionSlots.charge(principal, partitions.size - previousSize)
    return undefined
  }

  /** Returns false if the session has already been closed or replaced. */
  close(session: ShareSession<Attachment>): boolean {
    const { principal, partitions } = session
    const key = sessionKey(session)
    if (this.#sessions.get(key) !== session) return false
    this.#sessions.delete(key)
    for (const listener of session.endListeners) listener()
    for (const { attachment } of partitions.values()) attachment?.[Symbol.dispose]()
    this.#slots.charge(principal, -1)
    this.#partitionSlots.charge(principal, -partitions.size)
    partitions.clear()
    return true
  }
}

function sessionKey({ groupId, memberId, principal }: Member): string {
  return JSON.stringify([groupId, principal, memberId])
}

function limitReached(limit: SharedLimit, principal: string): KafkaError {
  return kafkaErrors.SHARE_SESSION_LIMIT_REACHED.withMessage(limit.explain(principal))
}
