/** Answers requests of other nodes to the leader of the quorum. */
import type { Clock, Logger } from '@naru/base'
import { type Command, decodeCommand, encodeResult, refusal } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import { ConsensusError } from '../errors.ts'
import type { CallOutcome } from '../peers/frame.ts'
import type { QuorumMember } from '../quorum/quorum-member.ts'
import { type AskedChange, quorumCodecs } from '../quorum/quorum-operations.ts'
import { quorumView } from '../quorum/quorum-view.ts'
import type { ActiveController } from './active-controller.ts'

export type Operation = 'submit' | 'readIndex' | 'quorumStatus' | 'quorumChange'

export interface LeaderOperationsOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Undefined until it runs. Others may still take this node for the leader, from its previous process. */
  readonly member: () => QuorumMember | undefined
  /** Undefined while this node does not lead. */
  readonly controller: () => ActiveController | undefined
}

const nothing = Buffer.alloc(0)
const notLeader = { index: 0n, failure: 'NOT_LEADER' } as const

export class LeaderOperations {
  readonly #options: LeaderOperationsOptions
  readonly #operations: Readonly<Record<Operation, (payload: Buffer) => Promise<CallOutcome>>> = {
    submit: (payload) => this.#submit(decodeCommand(payload)),
    readIndex: () => this.#readIndex(),
    quorumStatus: () => this.#quorumStatus(),
    quorumChange: (payload) => this.#changeQuorum(payload),
  }

  constructor(options: LeaderOperationsOptions) {
    this.#options = options
  }

  /** Rejects with DecodeError for a payload that the operation does not know. */
  async answer(operation: string, payload: Buffer): Promise<CallOutcome> {
    if (!Object.hasOwn(this.#operations, operation)) return { index: 0n, failure: 'REFUSED' }
    try {
      return await this.#operations[operation as Operation](payload)
    } catch (error) {
      if (!(error instanceof ConsensusError)) throw error
      const isBefore = error.code === 'NOT_LEADER' || error.code === 'REFUSED'
      return isBefore ? notLeader : { index: 0n, failure: 'LEADERSHIP_LOST' }
    }
  }

  async #submit(command: Command): Promise<CallOutcome> {
    const controller = this.#options.controller()
    if (controller === undefined) return notLeader
    try {
      const { index, result } = await controller.submit(command)
      return { index, payload: encodeResult(command.type, result) }
    } catch (error) {
      if (error instanceof ConsensusError) throw error
      // Safe to continue: deciding is pure, and records are encoded before they are proposed.
      this.#options.logger.error('command-failed', { command: command.type, err: error })
      const message = `The controller failed to process ${command.type}; see its log`
      const failed = refusal(kafkaErrors.UNKNOWN_SERVER_ERROR, message)
      return { index: 0n, payload: encodeResult(command.type, failed) }
    }
  }

  async #readIndex(): Promise<CallOutcome> {
    const index = await this.#options.controller()?.readIndex()
    return index === undefined ? notLeader : { index, payload: nothing }
  }

  async #quorumStatus(): Promise<CallOutcome> {
    const member = this.#options.member()
    if (member === undefined) return notLeader
    // Confirms the leadership first: a leader that was cut off would describe an old quorum.
    const index = await member.node.readBarrier()
    const view = quorumView(member.node, member.self, this.#options.clock)
    return { index, payload: quorumCodecs.status.encode(view) }
  }

  async #changeQuorum(payload: Buffer): Promise<CallOutcome> {
    const change = quorumCodecs.change.decode(payload) as AskedChange
    // Who hands over takes no records: a controller that has not begun never would, should the other one not take the lead.
    await this.#options.controller()?.begun()
    const member = this.#options.member()
    const refused = member === undefined ? 'notLeader' : await member.change(change)
    if (refused === 'notLeader') return notLeader
    return { index: 0n, payload: quorumCodecs.answer.encode({ refusal: refused ?? '' }) }
  }
}
