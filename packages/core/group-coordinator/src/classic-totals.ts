import type { MemberProtocol } from './member-protocol.ts'
import { Tally } from './tally.ts'

/** The fields of a classic member that have a variable size. */
export interface ClassicMemberFields {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly protocols: readonly MemberProtocol[]
}

/** Upper bound for the other fields of a stored member. */
const overheadBytes = 128

/** Totals over the classic members of a group, so that a join need not visit the other members. */
export class ClassicTotals {
  #memberCount = 0
  #storedBytes = 0
  readonly #protocols = new Tally<string>()

  get memberCount(): number {
    return this.#memberCount
  }

  /** The sum of {@link storedMemberBytes}. */
  get storedBytes(): number {
    return this.#storedBytes
  }

  add(member: ClassicMemberFields, delta: 1 | -1): void {
    this.#memberCount += delta
    this.#storedBytes += delta * storedMemberBytes(member)
    // A member may list a protocol twice.
    for (const name of namesOf(member.protocols)) this.#protocols.add(name, delta)
  }

  /** The first of `protocols` that all members support, apart from the one with `except`. */
  findCommonProtocol(
    protocols: readonly MemberProtocol[],
    except?: readonly MemberProtocol[],
  ): MemberProtocol | undefined {
    const excepted = except && namesOf(except)
    const memberCount = this.#memberCount - (excepted ? 1 : 0)
    return protocols.find(
      ({ name }) => this.#protocols.count(name) - (excepted?.has(name) ? 1 : 0) === memberCount,
    )
  }
}

/**
 * An upper bound for the size of a member in the record of its group, without its assignment. The
 * record has the metadata of only one protocol.
 */
export function storedMemberBytes(member: ClassicMemberFields): number {
  const { memberId, groupInstanceId, clientId, protocols } = member
  let bytes = overheadBytes
  for (const id of [memberId, groupInstanceId ?? '', clientId]) bytes += storedStringBytes(id)
  return bytes + protocols.reduce((largest, { metadata }) => Math.max(largest, metadata.length), 0)
}

export function storedStringBytes(value: string): number {
  return 2 + Buffer.byteLength(value)
}

function namesOf(protocols: readonly MemberProtocol[]): ReadonlySet<string> {
  return new Set(protocols.map(({ name }) => name))
}
