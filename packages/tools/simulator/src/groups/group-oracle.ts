/**
 * Records the responses received by a group's members. In each generation a partition has one
 * owner, and only that owner commits its offsets.
 */
import { checkInvariant } from '../raft/raft-oracle.ts'

export interface MemberIdentity {
  readonly memberId: string
  readonly groupInstanceId: null
  readonly generationId: number
}

export class GroupOracle {
  /** Owners by generation, then by partition. */
  readonly #owners = new Map<number, Map<number, string>>()
  /** The highest acknowledged and the highest requested commit offset, by partition. */
  readonly #ackedOffsets = new Map<number, bigint>()
  readonly #requestedOffsets = new Map<number, bigint>()
  /** The latest generation in which a member received an assignment. */
  latestGeneration = 0
  commits = 0

  /** Checks that no other member owns these partitions in this generation. */
  recordAssignment(
    { memberId, generationId }: MemberIdentity,
    partitions: readonly number[],
  ): void {
    this.latestGeneration = Math.max(this.latestGeneration, generationId)
    const owners = this.#owners.get(generationId) ?? new Map<number, string>()
    this.#owners.set(generationId, owners)
    for (const partition of partitions) {
      const owner = owners.get(partition) ?? memberId
      checkInvariant(
        owner === memberId,
        'one owner per partition and generation',
        () => `partition ${partition}, generation ${generationId}: ${owner} and ${memberId}`,
      )
      owners.set(partition, memberId)
    }
  }

  /** The lower bound for any later offset fetch of the partition. */
  ackedOffset(partition: number): bigint {
    return this.#ackedOffsets.get(partition) ?? 0n
  }

  recordCommitRequest(partition: number, offset: bigint): void {
    const highest = this.#requestedOffsets.get(partition) ?? 0n
    if (offset > highest) this.#requestedOffsets.set(partition, offset)
  }

  /** `latestGeneration` is sampled when the commit request is sent. */
  recordCommit(
    identity: MemberIdentity,
    offsets: ReadonlyMap<number, bigint>,
    latestGeneration: number,
  ): void {
    this.commits++
    checkInvariant(
      identity.generationId >= latestGeneration,
      'commits from stale generations are rejected',
      () =>
        `${identity.memberId} committed with generation ${identity.generationId}, latest is ${latestGeneration}`,
    )
    for (const [partition, offset] of offsets) {
      if (offset > this.ackedOffset(partition)) this.#ackedOffsets.set(partition, offset)
    }
  }

  /** `ackedOffset` is sampled when the fetch request is sent. */
  checkFetchedOffset(
    partition: number,
    { offset, ackedOffset }: { offset: bigint; ackedOffset: bigint },
  ): void {
    const requestedOffset = this.#requestedOffsets.get(partition) ?? 0n
    checkInvariant(
      offset >= ackedOffset && offset <= requestedOffset,
      'group resumes from its committed offsets',
      () =>
        `partition ${partition}: fetched offset ${offset}, expected ${ackedOffset} to ${requestedOffset}`,
    )
  }
}
