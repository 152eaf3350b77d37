/**
 * The active controller, which runs while this node leads the quorum. Commands are decided against
 * an image that includes uncommitted records, so they can be pipelined; responses wait until the
 * records are applied. Each new leader starts from a copy of the committed image. Rule H1 is in
 * docs/internals/decisions/0015-one-history.md.
 */
import { TimeSlicer } from '@naru/base'
import {
  type Command,
  type ControllerSettings,
  cloneImage,
  type DecideContext,
  type Decision,
  decide,
  encodeMetadataRecords,
  encodeResult,
  encodingLevel,
  type Handover,
  handoversIn,
  historyIdOf,
  isActive,
  type LogEnds,
  leaderRecords,
  type MetadataImage,
  type MetadataRecord,
  replay,
  type SupportedFeature,
} from '@naru/metadata'
import { ConsensusError } from '../errors.ts'
import type { PendingProposal, RaftNode } from '../quorum/raft-node.ts'
import { nodeOf, replicaKey } from '../quorum/replica-key.ts'
import { AbsentBrokers } from './absent-brokers.ts'
import { ControllerSessions, type SessionPorts } from './controller-sessions.ts'
import { DemotedController } from './demoted-controller.ts'
import { HandoverBarrier, type HandoverBarrierOptions } from './handover-barrier.ts'
import { LeaderRebalance } from './leader-rebalance.ts'
import { rejectOversized } from './payload-limit.ts'
import { ThrottleExpiry } from './throttle-expiry.ts'
import { UncleanElections } from './unclean-elections.ts'
import { VoterReplacement } from './voter-replacement.ts'

export interface ActiveControllerOptions extends HandoverBarrierOptions {
  readonly nodeId: number
  readonly incarnationId: string
  readonly node: Pick<
    RaftNode,
    | 'propose'
    | 'applied'
    | 'nextIndex'
    | 'readBarrier'
    | 'raft'
    | 'changeVoters'
    | 'transferLeadership'
  >
  /** The committed metadata, as applied on this node. */
  readonly image: MetadataImage
  readonly settings: ControllerSettings
  readonly features: readonly SupportedFeature[]
  readonly sessions: SessionPorts
  /** The previous controller, if it was replaced because it stopped responding. */
  readonly silentLeader?: RaftNode['silentLeader']
  /** Interval between preferred leader elections. Undefined disables them. */
  readonly rebalanceIntervalMs: number | undefined
  /** Queries the log end offsets of replicas. Required for automatic unclean elections. */
  readonly logEnds: LogEnds | undefined
  /** Opens a link to a node unless there is one. Never rejects. */
  readonly connect: (nodeId: number) => Promise<void>
  /** The records that bootstrap a new cluster. */
  readonly bootstrapRecords: () => readonly MetadataRecord[]
  /** Called once the controller has applied all committed entries and accepts heartbeats. */
  readonly onReady: () => void
}

interface Outcome {
  /** Undefined if the command produced no records. */
  readonly proposed: PendingProposal | undefined
  readonly result: object
}

interface EncodedDecision extends Decision<object> {
  /** The records as a log entry. */
  readonly entry?: Buffer
}

export class ActiveController {
  readonly #options: ActiveControllerOptions
  /** Rejects with NOT_LEADER if leadership is lost before activation completes. */
  readonly #ready: Promise<MetadataImage>
  readonly #slicer: TimeSlicer
  #sessions: ControllerSessions | undefined
  #rebalance: LeaderRebalance | undefined
  #elections: UncleanElections | undefined
  #throttleExpiry: ThrottleExpiry | undefined
  #voterReplacement: VoterReplacement | undefined
  #absentBrokers: AbsentBrokers | undefined
  #demotedController: DemotedController | undefined
  #lastProposal: PendingProposal | undefined
  /** Pending while a multi-batch decision is in progress. */
  #multiBatchDecision: Promise<void> | undefined
  #isStopped = false
  readonly #stopped = Promise.withResolvers<void>()

  constructor(options: ActiveControllerOptions) {
    this.#options = options
    this.#slicer = new TimeSlicer(options.clock)
    this.#ready = this.#activate()
    this.#ready.catch(() => {})
  }

  /** Undefined until activation completes. */
  get sessions(): ControllerSessions | undefined {
    return this.#sessions
  }

  /** Undefined until activation completes. */
  get voterReplacement(): VoterReplacement | undefined {
    return this.#voterReplacement
  }

  /**
   * Decides a command and resolves with its log index once committed. A command without records
   * waits until the state it read is committed and leadership is confirmed. Rejects like
   * `RaftNode.propose`.
   */
  async submit(command: Command): Promise<{ index: bigint; result: object }> {
    const image = await this.#ready
    const { node } = this.#options
    // Creating topics and partitions takes time in proportion to the partitions added, and clients
    // send many such commands at once.
    const isExpensive = command.type === 'createTopic' || command.type === 'createPartitions'
    if (isExpensive && this.#slicer.shouldYield()) {
      await this.#slicer.yield()
      this.#ensureActive()
    }
    const { proposed, result } = await this.#decide(image, command)
    if (proposed !== undefined) {
      const { index, applied } = proposed
      await applied
      return { index, result }
    }
    await this.#lastProposal?.applied
    return { index: await node.readBarrier(), result }
  }

  /** Resolves once the controller accepts commands. Rejects with NOT_LEADER if it resigns first. */
  async awaitActive(): Promise<void> {
    await this.#ready
  }

  /** Resolves with a commit index that covers every write acknowledged before the call. */
  async readIndex(): Promise<bigint> {
    await this.#ready
    return this.#options.node.readBarrier()
  }

  /** Called after metadata records are applied. */
  onMetadataApplied(records: readonly MetadataRecord[]): void {
    this.#sessions?.onMetadataApplied(records)
    this.#elections?.onMetadataApplied(records)
    this.#throttleExpiry?.onMetadataApplied(records)
    this.#voterReplacement?.onMetadataApplied(records)
  }

  stop(): void {
    this.#isStopped = true
    this.#stopped.resolve()
    this.#sessions?.stop()
    this.#rebalance?.stop()
    this.#elections?.stop()
    this.#throttleExpiry?.stop()
    this.#voterReplacement?.stop()
    this.#absentBrokers?.stop()
    this.#demotedController?.stop()
  }

  async #activate(): Promise<MetadataImage> {
    const { nodeId, node, clock, image: committed, bootstrapRecords } = this.#options
    // The term's empty entry commits all earlier ones. Its commit also shows that a majority has
    // followed this node since the election, for which a read barrier would take a round trip.
    await Promise.race([node.applied(node.raft.log.lastIndex), this.#stopped.promise])
    this.#ensureActive()
    const image = cloneImage(committed)
    if (image.clusterId === '') await this.#propose(image, bootstrapRecords()).applied
    // After a rollback, most voters run on restored disks. The term's first proposal must record
    // it, because it clears their restored state, which a later leader would need (rule H1).
    if (node.raft.isAfterRollback) await this.#startHistory(image)
    const { term } = node.raft
    this.#propose(image, leaderRecords({ nodeId, term, nowMs: clock.now() }))
    await this.#finishElections(image)
    if (!this.#isStopped) {
      this.#startBackgroundTasks()
      this.#options.onReady()
    }
    return image
  }

  async #startHistory(image: MetadataImage): Promise<void> {
    const cause = 'restored-disks'
    await this.#decide(image, { type: 'startHistory', cause, parentId: historyIdOf(image) })
    this.#options.logger.warn('history-started', { ...image.history })
  }

  #startBackgroundTasks(): void {
    const { nodeId, image, clock, settings, sessions, rebalanceIntervalMs, logEnds } = this.#options
    const shared = { clock, image, submit: (command: Command) => this.submit(command) }
    const { silentLeader } = this.#options
    this.#sessions = new ControllerSessions({ ...sessions, ...shared, nodeId, silentLeader })
    this.#throttleExpiry = new ThrottleExpiry(shared)
    const { node, logger, connect } = this.#options
    const silenceMs = sessions.timing.sessionTimeoutMs
    this.#voterReplacement = new VoterReplacement({ ...shared, node, logger, silenceMs })
    this.#absentBrokers = new AbsentBrokers({ clock, image, connect })
    const hasBrokenLink = () => this.#sessions?.hasBrokenLink(nodeId) ?? false
    this.#demotedController = new DemotedController({
      ...shared,
      nodeId,
      node,
      logger,
      hasBrokenLink,
    })
    if (rebalanceIntervalMs !== undefined) {
      this.#rebalance = new LeaderRebalance({ ...shared, intervalMs: rebalanceIntervalMs })
    }
    if (logEnds !== undefined) {
      this.#elections = new UncleanElections({ ...shared, settings, logEnds })
    }
  }

  /** Completes the leader elections that the previous controller started when unfencing brokers. */
  async #finishElections(image: MetadataImage): Promise<void> {
    for (const broker of [...image.brokers.values()].filter(isActive)) {
      const { nodeId, brokerEpoch } = broker
      await this.#decide(image, { type: 'unfenceBroker', nodeId, brokerEpoch })
    }
  }

  /** Splits large changes into several batches, so that other commands can interleave. */
  async #decide(image: MetadataImage, command: Command): Promise<Outcome> {
    const barrier = new HandoverBarrier(command, this.#options)
    const handoversOf = this.#handoverFinder(image, command)
    let decision = this.#decideBatch(image, command)
    for (;;) {
      // Serialized: two brokers in controlled shutdown would otherwise keep transferring leadership
      // of shared partitions to each other.
      const previous = decision.isPartial === true ? this.#multiBatchDecision : undefined
      const wait = previous ?? barrier.check(() => handoversOf(decision))
      if (wait === undefined) break
      await wait
      this.#ensureActive()
      decision = this.#decideBatch(image, barrier.command)
    }
    if (decision.isPartial !== true) return this.#proposeDecision(image, decision)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#multiBatchDecision = promise
    try {
      while (decision.isPartial === true) {
        this.#propose(image, decision.records, decision.entry)
        await new Promise<void>((next) => this.#options.clock.setImmediate(next))
        this.#ensureActive()
        decision = this.#decideBatch(image, command)
      }
      return this.#proposeDecision(image, decision)
    } finally {
      this.#multiBatchDecision = undefined
      resolve()
    }
  }

  /**
   * Finds the leader changes for which the `HandoverBarrier` may have to wait. Covers all batches
   * of a command, so that it never waits between two of them. That visits every partition, and is
   * repeated only if the metadata has changed.
   */
  #handoverFinder(image: MetadataImage, command: Command): (first: Decision<object>) => Handover[] {
    let found: { index: bigint; handovers: Handover[] } | undefined
    return (first) => {
      if (first.isPartial !== true) return handoversIn(image, first.records)
      const context = this.#context()
      if (found?.index !== context.index) {
        const settings = { ...context.settings, changesPerBatch: Number.POSITIVE_INFINITY }
        const { records } = decide(image, command, { ...context, settings })
        found = { index: context.index, handovers: handoversIn(image, records) }
      }
      return found.handovers
    }
  }

  #context(): DecideContext {
    const { node, clock, settings, features } = this.#options
    const voterIds = node.raft.voters.map(nodeOf)
    return { index: node.nextIndex, nowMs: clock.now(), settings, features, voterIds }
  }

  /** Rejects a decision whose log entry or response could not be sent to other nodes. */
  #decideBatch(image: MetadataImage, command: Command): EncodedDecision {
    const decision = decide(image, this.#withSessionState(command), this.#context())
    const { type } = command
    const entry = encodeEntry(image, decision.records)
    const rejection =
      rejectOversized(`The metadata records of ${type}`, entry) ??
      rejectOversized(`The response to ${type}`, encodeResult(type, decision.response))
    return rejection === undefined ? { ...decision, entry } : { records: [], response: rejection }
  }

  #proposeDecision(image: MetadataImage, { records, response, entry }: EncodedDecision): Outcome {
    const proposed = records.length > 0 ? this.#propose(image, records, entry) : undefined
    return { proposed, result: response }
  }

  /**
   * After resignation the image may be stale, because another controller may have written records.
   */
  #ensureActive(): void {
    if (this.#isStopped)
      throw new ConsensusError(
        'NOT_LEADER',
        `Node ${this.#options.nodeId} is no longer the active controller`,
      )
  }

  /** Fills in the command fields that depend on the controller's session state. */
  #withSessionState(command: Command): Command {
    if (command.type === 'registerController')
      return { ...command, isPreviousUnresponsive: this.#isControllerSilent(command.nodeId) }
    if (command.type !== 'registerBroker') return command
    const { nodeId, incarnationId } = command
    // This process holds the directory lock, so the previous incarnation has exited.
    const isLocalBroker = incarnationId === this.#options.incarnationId
    return {
      ...command,
      isPreviousUnresponsive: isLocalBroker || (this.#sessions?.isUnresponsive(nodeId) ?? true),
    }
  }

  /** Whether the registered directory of a dedicated controller has stopped following the log. */
  #isControllerSilent(nodeId: number): boolean {
    const { node, image, clock, sessions } = this.#options
    const directoryId = image.controllers.get(nodeId)?.metadataDirectory ?? ''
    const lastContactMs = node.raft.progress.get(replicaKey({ nodeId, directoryId }))?.lastContactMs
    if (lastContactMs === undefined) return true
    return clock.monotonic() - lastContactMs >= sessions.timing.sessionTimeoutMs
  }

  #propose(
    image: MetadataImage,
    records: readonly MetadataRecord[],
    entry = encodeEntry(image, records),
  ): PendingProposal {
    const proposed = this.#options.node.propose(entry)
    for (const record of records) replay(image, record)
    this.#lastProposal = proposed
    // Avoids an unhandled rejection if no caller awaits the proposal.
    proposed.applied.catch(() => {})
    return proposed
  }
}

function encodeEntry(image: MetadataImage, records: readonly MetadataRecord[]): Buffer {
  return encodeMetadataRecords(records, encodingLevel(image, records))
}
