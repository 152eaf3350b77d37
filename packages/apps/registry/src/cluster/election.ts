import { sleep } from '@naru/base'
import { type GroupProtocol, NaruError } from '@naru/client'
import { compileParser, type Static, Type } from '@naru/service-kit'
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

const rejoinBackoffMs = 500
const heartbeatsPerSession = 10

/** Elects one instance through the group protocol. A leader keeps its role across rebalances. */
export class Election implements AsyncDisposable {
  readonly #context: RegistryContext
  readonly #onElected: () => void
  readonly #closing = new AbortController()
  #term = new AbortController()
  #leader: Leader | undefined
  #membership: AsyncDisposable | undefined
  #hasJoined = false

  constructor(context: RegistryContext, onElected: () => void) {
    this.#context = context
    this.#onElected = onElected
  }

  get leader(): Leader | undefined {
    return this.#leader
  }

  /** Resolves after the first election. From then on, every failure is retried. */
  join(url: string): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#participate(this.#protocol(url, resolve)).catch(reject)
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort()
    await this.#membership?.[Symbol.asyncDispose]()
  }

  async #participate(protocol: GroupProtocol): Promise<void> {
    const { client, clock, config, logger } = this.#context
    const { signal } = this.#closing
    const sessionTimeoutMs = config['kafkagroup.session.timeout.ms']
    const options = {
      groupId: config['schema.registry.group.id'],
      sessionTimeoutMs,
      rebalanceTimeoutMs: sessionTimeoutMs,
      heartbeatIntervalMs: sessionTimeoutMs / heartbeatsPerSession,
    }
    while (!signal.aborted) {
      const membership = client.groupMembership(options, protocol)
      this.#membership = membership
      try {
        await membership.run()
      } catch (error) {
        if (!this.#hasJoined && !(NaruError.is(error) && error.isRetriable)) throw error
        logger.warn('election-failed', { err: error })
        await sleep(clock, rejoinBackoffMs, signal)
      }
    }
  }

  #protocol(url: string, onJoined: () => void): GroupProtocol {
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
        this.#hasJoined = true
        onJoined()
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
