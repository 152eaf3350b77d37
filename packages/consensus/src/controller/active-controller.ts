/**
 * The controller, while this node leads the quorum. It decides on a copy of the metadata that includes uncommitted changes, so that
 * commands need not wait for each other. It answers when the records are applied. A new leader starts with a fresh copy.
 */
import { type Clock, TimeSlicer } from '@naru/base'
import {
  type Command,
  type ControllerSettings,
  cloneImage,
  type Decision,
  decide,
  encodeMetadataRecords,
  encodeResult,
  isActive,
  type LogEnds,
  leaderRecords,
  type MetadataImage,
  type MetadataRecord,
  replay,
  type SupportedFeature,
  writtenLevel,
} from '@naru/metadata'
import { ConsensusError } from '../errors.ts'
import type { Proposed, RaftNode } from '../quorum/raft-node.ts'
import { ControllerSessions, type SessionPorts } from './controller-sessions.ts'
import { LeaderRebalance } from './leader-rebalance.ts'
import { rejectOversized } from './payload-limit.ts'
import { UncleanElections } from './unclean-elections.ts'

export interface ActiveControllerOptions {
  readonly nodeId: number
  /** Of this process. */
  readonly incarnationId: string
  readonly node: Pick<RaftNode, 'propose' | 'nextIndex' | 'readBarrier' | 'raft'>
  /** What is applied here. */
  readonly image: MetadataImage
  readonly clock: Clock
  readonly settings: ControllerSettings
  readonly features: readonly SupportedFeature[]
  readonly sessions: SessionPorts
  /** How often preferred leaders are elected. Undefined: never. */
  readonly rebalanceMs: number | undefined
  /** Asks replicas for the ends of their logs. Without it there are no unclean elections except by command. */
  readonly logEnds: LogEnds | undefined
  /** The first records of a new cluster. */
  readonly firstRecords: () => readonly MetadataRecord[]
  /** Called when it knows what is committed, and can take heartbeats. */
  readonly onReady: () => void
}

interface Outcome {
  /** Undefined when nothing changes. */
  readonly proposed: Proposed | undefined
  readonly result: object
}

interface EncodedDecision extends Decision<object> {
  /** The records as a log entry. */
  readonly entry?: Buffer
}

export class ActiveController {
  readonly #options: ActiveControllerOptions
  /** Rejects with NOT_LEADER when the leadership ends first. */
  readonly #ready: Promise<MetadataImage>
  readonly #slicer: TimeSlicer
  #sessions: ControllerSessions | undefined
  #rebalance: LeaderRebalance | undefined
  #elections: UncleanElections | undefined
  #last: Proposed | undefined
  /** Pending while a decision in several batches is under way. */
  #inParts: Promise<void> | undefined
  #isStopped = false

  constructor(options: ActiveControllerOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
    this.#ready = this.#begin()
    this.#ready.catch(() => {})
  }

  /** Undefined until this controller knows what is committed. */
  get sessions(): ControllerSessions | undefined {
    return this.#sessions
  }

  /**
   * Decides a command. Resolves when the decision is committed, with its index. A decision without records waits until the state that it is
   * based on is committed and this node is known to lead still. Rejects like `RaftNode.propose`.
   */
  async submit(command: Command): Promise<{ index: bigint; result: object }> {
    const image = await this.#ready
    const { node } = this.#options
    // These take time in proportion to the partitions that they add, and clients send many at once.
    const isCostly = command.type === 'createTopic' || command.type === 'createPartitions'
    if (isCostly && this.#slicer.shouldYield()) {
      await this.#slicer.yield()
      this.#mustLead()
    }
    const { proposed, result } = await this.#decide(image, command)
    if (proposed !== undefined) {
      const { index, applied } = proposed
      await applied
      return { index, result }
    }
    await this.#last?.applied
    return { index: await node.readBarrier(), result }
  }

  /** Resolves when this controller knows what is committed, and takes commands. Rejects with NOT_LEADER when it never will. */
  async begun(): Promise<void> {
    await this.#ready
  }

  /** Resolves with the index up to which everything is committed that was acknowledged before the call. */
  async readIndex(): Promise<bigint> {
    await this.#ready
    return this.#options.node.readBarrier()
  }

  /** After a change of the metadata. */
  changed(records: readonly MetadataRecord[]): void {
    this.#sessions?.changed(records)
    this.#elections?.changed(records)
  }

  stop(): void {
    this.#isStopped = true
    this.#sessions?.stop()
    this.#rebalance?.stop()
    this.#elections?.stop()
  }

  async #begin(): Promise<MetadataImage> {
    const { nodeId, node, clock, image: committed, firstRecords } = this.#options
    await node.readBarrier()
    const image = cloneImage(committed)
    if (image.clusterId === '') await this.#propose(image, firstRecords()).applied
    const { term } = node.raft
    const records = leaderRecords(image, { nodeId, term, nowMs: clock.now() })
    if (records.length > 0) this.#propose(image, records)
    await this.#finishElections(image)
    if (!this.#isStopped) {
      this.#startDuties()
      this.#options.onReady()
    }
    return image
  }

  /** What a controller does without being asked. */
  #startDuties(): void {
    const { nodeId, image, clock, settings, sessions, rebalanceMs, logEnds } = this.#options
    const shared = { clock, image, submit: (command: Command) => this.submit(command) }
    this.#sessions = new ControllerSessions({ ...sessions, ...shared, nodeId })
    if (rebalanceMs !== undefined) {
      this.#rebalance = new LeaderRebalance({ ...shared, intervalMs: rebalanceMs })
    }
    if (logEnds !== undefined) {
      this.#elections = new UncleanElections({ ...shared, settings, logEnds })
    }
  }

  /** Finishes elections that the previous controller had begun when it unfenced brokers. */
  async #finishElections(image: MetadataImage): Promise<void> {
    for (const broker of [...image.brokers.values()].filter(isActive)) {
      const { nodeId, brokerEpoch } = broker
      await this.#decide(image, { type: 'unfenceBroker', nodeId, brokerEpoch })
    }
  }

  /** Decides in one batch, or in several for large changes, so that other commands are served in between. */
  async #decide(image: MetadataImage, command: Command): Promise<Outcome> {
    let decision = this.#decision(image, command)
    // One at a time: two brokers that stop would move shared partitions to each other, over and over.
    while (decision.isPart === true && this.#inParts !== undefined) {
      await this.#inParts
      this.#mustLead()
      decision = this.#decision(image, command)
    }
    if (decision.isPart !== true) return this.#outcome(image, decision)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#inParts = promise
    try {
      while (decision.isPart === true) {
        this.#propose(image, decision.records, decision.entry)
        await new Promise<void>((next) => this.#options.clock.afterTurn(next))
        this.#mustLead()
        decision = this.#decision(image, command)
      }
      return this.#outcome(image, decision)
    } finally {
      this.#inParts = undefined
      resolve()
    }
  }

  /** Rejects a decision whose log entry or response could not be sent to other nodes. */
  #decision(image: MetadataImage, command: Command): EncodedDecision {
    const { node, clock, settings, features } = this.#options
    const context = { index: node.nextIndex, nowMs: clock.now(), settings, features }
    const decision = decide(image, this.#completed(command), context)
    const { type } = command
    const entry = encodeEntry(image, decision.records)
    const rejection =
      rejectOversized(`The metadata records of ${type}`, entry) ??
      rejectOversized(`The response to ${type}`, encodeResult(type, decision.response))
    return rejection === undefined ? { ...decision, entry } : { records: [], response: rejection }
  }

  #outcome(image: MetadataImage, { records, response, entry }: EncodedDecision): Outcome {
    const proposed = records.length > 0 ? this.#propose(image, records, entry) : undefined
    return { proposed, result: response }
  }

  /** Another controller may have made decisions that this image lacks. */
  #mustLead(): void {
    if (this.#isStopped) throw new ConsensusError('NOT_LEADER', 'This node leads no more')
  }

  /** What only the controller knows of a request. */
  #completed(command: Command): Command {
    if (command.type !== 'registerBroker') return command
    const { nodeId, incarnationId } = command
    // This process holds the lock on the directory, so the previous process is gone.
    const isOwn = incarnationId === this.#options.incarnationId
    return { ...command, isPreviousSilent: isOwn || (this.#sessions?.isSilent(nodeId) ?? true) }
  }

  #propose(
    image: MetadataImage,
    records: readonly MetadataRecord[],
    entry = encodeEntry(image, records),
  ): Proposed {
    const proposed = this.#options.node.propose(entry)
    for (const record of records) replay(image, record)
    this.#last = proposed
    // Avoids an unhandled rejection if nobody waits.
    proposed.applied.catch(() => {})
    return proposed
  }
}

function encodeEntry(image: MetadataImage, records: readonly MetadataRecord[]): Buffer {
  return encodeMetadataRecords(records, writtenLevel(image, records))
}
