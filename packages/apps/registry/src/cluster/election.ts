import type { GroupProtocol } from '@naru/client'
import { compileParser, GroupMember, type Static, Type } from '@naru/service-kit'
import type { RegistryContext } from '../config.ts'

export interface Leader {
  readonly url: string
  readonly isLocal: boolean
  /** Aborted when this instance learns that the leadership has ended. */
  readonly signal: AbortSignal
}

const memberShape = Type.Object({
  url: Type.String(),
  isEligible: Type.Boolean(),
  isLeader: Type.Boolean(),
})
const assignmentShape = Type.Union([
  Type.Object({ memberId: Type.String(), url: Type.String() }),
  Type.Null(),
])
const parseMember = compileParser(memberShape)
const parseAssignment = compileParser(assignmentShape)

const heartbeatsPerSession = 10

/** Elects one instance through the group protocol. A leader keeps its role across rebalances. */
export class Election implements AsyncDisposable {
  readonly #context: RegistryContext
  readonly #onElected: () => void
  #term = new AbortController()
  #leader: Leader | undefined
  #member: GroupMember | undefined

  constructor(context: RegistryContext, onElected: () => void) {
    this.#context = context
    this.#onElected = onElected
  }

  get leader(): Leader | undefined {
    return this.#leader
  }

  /** Resolves after the first election. From then on, every failure is retried. */
  join(url: string): Promise<void> {
    const { client, clock, config, logger } = this.#context
    const sessionTimeoutMs = config['kafkagroup.session.timeout.ms']
    this.#member = new GroupMember({
      client,
      clock,
      group: {
        groupId: config['schema.registry.group.id'],
        sessionTimeoutMs,
        rebalanceTimeoutMs: sessionTimeoutMs,
        heartbeatIntervalMs: sessionTimeoutMs / heartbeatsPerSession,
      },
      protocol: this.#protocol(url),
      onFailure: (err) => logger.warn('election-failed', { err }),
    })
    return this.#member.join()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#member?.[Symbol.asyncDispose]()
  }

  #protocol(url: string): GroupProtocol {
    const { config } = this.#context
    // The coordinator rejects members with another protocol name. That keeps out registries of
    // other topics, and Confluent's, whose writes cannot be fenced.
    const name = `naru-v1:${config['kafkastore.topic']}`
    const isEligible = config['leader.eligibility']
    return {
      protocolType: 'sr',
      protocols: () => [
        { name, metadata: encode({ url, isEligible, isLeader: this.#leader?.isLocal === true }) },
      ],
      assign: ({ members }) => {
        const eligible = members
          .map(({ memberId, metadata }) => ({
            ...parseMember(JSON.parse(String(metadata))),
            memberId,
          }))
          .filter((member) => member.isEligible)
        const assignment = encode(eligible.find(({ isLeader }) => isLeader) ?? eligible[0] ?? null)
        return new Map(members.map(({ memberId }) => [memberId, assignment]))
      },
      onAssigned: ({ memberId, assignment }) => {
        const leader = parseAssignment(JSON.parse(String(assignment)))
        this.#setLeader(leader && { url: leader.url, isLocal: leader.memberId === memberId })
      },
      onLost: () => this.#setLeader(null),
    }
  }

  #setLeader(leader: Omit<Leader, 'signal'> | null): void {
    if (leader?.url === this.#leader?.url && leader?.isLocal === this.#leader?.isLocal) return
    this.#term.abort()
    this.#term = new AbortController()
    this.#leader = leader === null ? undefined : { ...leader, signal: this.#term.signal }
    this.#context.logger.info('leader-changed', { leader: leader?.url ?? null })
    if (leader?.isLocal) this.#onElected()
  }
}

function encode(message: Static<typeof memberShape | typeof assignmentShape>): Buffer {
  return Buffer.from(JSON.stringify(message))
}
