import type { MemberProtocol } from '../member-protocol.ts'
import type { Responder } from '../outbox.ts'

/** The fields that each JoinGroup request of a member replaces. */
export interface MemberSettings {
  clientId: string
  clientHost: string
  rebalanceTimeoutMs: number
  sessionTimeoutMs: number
  /** In order of preference. */
  protocols: readonly MemberProtocol[]
}

export interface ClassicMember extends MemberSettings {
  readonly memberId: string
  /** Set for a static member, which keeps its partitions during a restart (KIP-345). */
  readonly groupInstanceId: string | null
  assignment: Buffer
  /** True until the member completes its first join. New members do not send heartbeats. */
  isNew: boolean
  /**
   * Session expiration time. Ignored while the member awaits a response, unless the member is new.
   */
  sessionDeadlineMs: number
  awaitingJoin: Responder<JoinedGroup> | undefined
  awaitingSync: Responder<SyncedGroup> | undefined
}

export interface JoinedGroup {
  readonly memberId: string
  readonly generationId: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly leaderId: string
  /** Tells the leader to keep the current assignment (KIP-814). */
  readonly skipsAssignment: boolean
  /** For the leader, which assigns the partitions. Empty for others. */
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly metadata: Buffer
  }[]
}

export interface SyncedGroup {
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignment: Buffer
}

export const emptyBuffer = Buffer.alloc(0)

function isAwaiting({ awaitingJoin, awaitingSync }: ClassicMember): boolean {
  return awaitingJoin !== undefined || awaitingSync !== undefined
}

/** When the member expires. */
export function memberDeadline(member: ClassicMember): number {
  return isAwaiting(member) && !member.isNew ? Number.POSITIVE_INFINITY : member.sessionDeadlineMs
}

export function memberMetadata({ protocols }: ClassicMember, protocolName: string | null): Buffer {
  return protocols.find(({ name }) => name === protocolName)?.metadata ?? emptyBuffer
}

export function protocolsEqual(
  left: readonly MemberProtocol[],
  right: readonly MemberProtocol[],
): boolean {
  return (
    left.length === right.length &&
    left.every(({ name, metadata }, i) => {
      const other = right[i] as MemberProtocol
      return name === other.name && metadata.equals(other.metadata)
    })
  )
}
