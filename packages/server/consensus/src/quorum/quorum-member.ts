/**
 * A quorum member: the local replica of the metadata log and its links to peers. Entries are opaque
 * here.
 *
 * A log that turns out to be an older copy is marked as restored, which weakens its vote. A copy
 * made after a clean stop is only *presumed* restored, because the operator may still declare it
 * the latest state with `naru.storage.moved`. See docs/internals/RESTORED-STORAGE.md.
 */
import {
  type Address,
  type Clock,
  type Logger,
  type MessageNetwork,
  type MessageStream,
  type Random,
  sleep,
} from '@naru/base'
import type { Entry, Message, RaftEvent, RejectionReason, ReplicaKey } from '@naru/raft'
import { ConsensusError } from '../errors.ts'
import type { Frame, NodeAddress, PeerHandshake } from '../peers/frame.ts'
import { type LinksEvents, QuorumLinks } from '../peers/quorum-links.ts'
import { type RaftStorage, votersOf } from '../storage/raft-storage.ts'
import { isEmptyLog, maybeBootstrap } from './bootstrap.ts'
import type { QuorumChangeRequest, QuorumRejection } from './quorum-operations.ts'
import type { QuorumSettings } from './quorum-settings.ts'
import { type LogLimits, RaftNode, type RaftNodeOptions, restoreSnapshot } from './raft-node.ts'
import { directoryIdOf, nodeOf, replicaKey } from './replica-key.ts'
import { RestoreDetector, type RestoreDetectorOptions } from './restore-detector.ts'

export interface QuorumMemberOptions extends RestoreDetectorOptions {
  readonly nodeId: number
  /** Id of the directory that holds the metadata. */
  readonly directoryId: string
  readonly incarnationId: string
  readonly quorum: QuorumSettings
  readonly logLimits?: LogLimits
  /** Opens the storage. Called again after the first entry was written. */
  readonly openStorage: () => Promise<RaftStorage>
  /** Called before this node bootstraps a new cluster. Throws to prevent that. */
  readonly beforeNewCluster?: () => void
  /** Called before any entry is applied. */
  readonly onStorage: (log: { readonly isEmpty: boolean }) => Promise<void> | undefined
  readonly stateMachine: RaftNodeOptions['stateMachine']
  /** Empty until the log is applied, which takes a majority. */
  readonly clusterId: () => string
  /**
   * The cluster id in the node's directories. The handshake uses it while `clusterId` is empty, so
   * that the leader of another cluster cannot overwrite the log.
   */
  readonly directoryClusterId?: string | undefined
  /** Time of the quorum recovery that the applied log descends from; 0 if there was none. */
  readonly recoveredAtMs: () => bigint
  readonly onSuperseded?: ((peer: PeerHandshake) => void) | undefined
  /** Extracts node addresses from unapplied entries, for reaching those nodes at startup. */
  readonly addressesIn: (entries: readonly Entry[]) => Iterable<NodeAddress>
  /** The node's address according to its registration. */
  readonly registeredAddress: (nodeId: number) => Address | undefined
  readonly network: MessageNetwork
  /** Accepts replication streams from partition followers. If omitted, they are reset. */
  readonly acceptReplication?: (stream: MessageStream) => void
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly events: QuorumEvents
  readonly onFatal: (error: unknown) => void
}

export interface QuorumEvents extends Omit<LinksEvents, 'likelyExited'> {
  raft(event: RaftEvent): void
  /** Added to each heartbeat reply to the leader. */
  heartbeatPiggyback(): Frame
}

const maxHeartbeatMs = 150
const changeRetryMs = 50
const retriableRejections: ReadonlySet<RejectionReason> = new Set([
  'lagging',
  'changeInProgress',
  'notReady',
  'busy',
])

export class QuorumMember implements AsyncDisposable {
  readonly self: ReplicaKey
  readonly links: QuorumLinks
  readonly #options: QuorumMemberOptions
  /** Whether the log was empty at startup. */
  #isEmpty = true
  #onStepDown: () => void = () => {}
  #storage: RaftStorage | undefined
  #node: RaftNode | undefined
  #detector: RestoreDetector | undefined

  private constructor(options: QuorumMemberOptions) {
    this.#options = options
    const { events } = options
    this.self = replicaKey(options)
    this.links = new QuorumLinks({
      ...options,
      settings: options.quorum,
      self: () => this.#handshake(),
      hasLeader: () => this.leader !== undefined,
      events: {
        call: (operation, payload, from) => events.call(operation, payload, from),
        frame: (peer, frame) => {
          for (const message of frame.raft ?? []) this.#receive(message)
          events.frame(peer, frame)
        },
        handshake: (peer) => events.handshake(peer),
        down: (peer, end) => events.down(peer, end),
        // An election overlaps with the second probe. It needs a majority that has lost the leader,
        // so other voters confirm the exit instead (rule R6).
        likelyExited: (peer) => this.#node?.onPeerExit(replicaKey(peer)),
        exited: (peer) => {
          this.#node?.onPeerExit(replicaKey(peer))
          events.exited(peer)
        },
      },
    })
  }

  /** Resolves once the replica is running. There may be no leader yet. */
  static async start(options: QuorumMemberOptions): Promise<QuorumMember> {
    await using onFailure = new AsyncDisposableStack()
    const member = onFailure.use(new QuorumMember(options))
    // Opened before listening, because the handshake reports whether the log is empty.
    const storage = await options.openStorage()
    member.#storage = storage
    member.#isEmpty = isEmptyLog(storage)
    await options.onStorage({ isEmpty: member.#isEmpty })
    member.#loadAddressHints(storage)
    // The handshake also reports the quorum recovery, which only the snapshot records.
    const stateBytes = await restoreSnapshot(storage, options.stateMachine)
    await member.links.listen()
    member.#storage = await maybeBootstrap(storage, {
      ...options,
      self: member.self,
      handshake: (nodeId) => member.links.handshake(nodeId),
      findCluster: () => member.links.findCluster(),
      onBootstrap: () => {
        member.#isEmpty = false
      },
    })
    await member.#run(member.#storage, stateBytes)
    onFailure.move()
    return member
  }

  get node(): RaftNode {
    return this.#node as RaftNode
  }

  /** Node ID of the last known leader. */
  get leader(): number | undefined {
    const key = this.#node?.raft.leader
    return key === undefined ? undefined : nodeOf(key)
  }

  get isVoter(): boolean {
    return this.#node?.raft.voters.includes(this.self) ?? false
  }

  get voterIds(): readonly number[] {
    return this.node.raft.voters.map(nodeOf)
  }

  /** The voters that this one cannot reach, if it is only presumed to be restored. */
  async awaitedVoters(): Promise<number[]> {
    if (!this.isVoter || !this.node.isPresumedRestored) return []
    const { voterIds } = this
    const failures = await Promise.all(voterIds.map((nodeId) => this.links.connect(nodeId)))
    return voterIds.filter((_, index) => failures[index] !== undefined)
  }

  /**
   * Changes the quorum on the leader. Resolves once committed, or with the rejection reason.
   * `validate` precedes each attempt, because a concurrent change may have invalidated this one.
   */
  async change(
    { kind, nodeId, directoryId, maxWaitMs }: QuorumChangeRequest,
    validate: () => QuorumRejection | undefined,
  ): Promise<QuorumRejection | undefined> {
    if (kind === 'transfer') {
      const target = this.node.raft.voters.find((key) => nodeOf(key) === nodeId)
      return target === undefined ? 'unknownVoter' : this.#transferLeadership(target)
    }
    const key = replicaKey({ nodeId, directoryId })
    const change = kind === 'add' ? { add: key } : { remove: key }
    const { clock } = this.#options
    const deadlineMs = clock.monotonic() + maxWaitMs
    for (;;) {
      const invalid = validate()
      if (invalid !== undefined) return invalid
      const rejection = await this.#changeVoters(change)
      const isDone = rejection === undefined || !retriableRejections.has(rejection)
      if (isDone || clock.monotonic() >= deadlineMs) return rejection
      await sleep(clock, changeRetryMs)
    }
  }

  /** Shuts down gracefully: a leader transfers leadership first. */
  async [Symbol.asyncDispose](): Promise<void> {
    const successor = this.#node === undefined ? undefined : successorOf(this.node.raft, this.self)
    if (successor !== undefined) await this.#transferLeadership(successor)
    await this.#node?.[Symbol.asyncDispose]()
    await this.links[Symbol.asyncDispose]()
    await this.#storage?.[Symbol.asyncDispose]()
  }

  async #changeVoters(change: { add: ReplicaKey } | { remove: ReplicaKey }) {
    try {
      await this.node.changeVoters(change).applied
      return undefined
    } catch (error) {
      if (error instanceof ConsensusError && error.rejection !== undefined) return error.rejection
      throw error
    }
  }

  /** Resolves when this node steps down, or after an election timeout. */
  async #transferLeadership(target: ReplicaKey): Promise<RejectionReason | undefined> {
    if (target === this.self) return undefined
    const rejection = this.node.transferLeadership(target)
    if (rejection !== undefined) return rejection
    const { clock, quorum } = this.#options
    await new Promise<void>((resolve) => {
      this.#onStepDown = resolve
      clock.setTimer(quorum.electionTimeoutMs, resolve)
    })
    return this.node.isLeader ? 'lagging' : undefined
  }

  /**
   * Scans the stored entries for voter addresses. Skipped if all are configured, because a long log
   * is slow to decode.
   */
  #loadAddressHints({ stored }: RaftStorage): void {
    const { nodeId: self, quorum, addressesIn } = this.#options
    const others = votersOf(stored)
      .map(nodeOf)
      .filter((nodeId) => nodeId !== self)
    if (others.every((nodeId) => quorum.voters.has(nodeId))) return
    for (const { nodeId, ...address } of addressesIn(stored.entries)) {
      this.links.addAddressHint(nodeId, address)
    }
  }

  async #run(storage: RaftStorage, stateBytes: number): Promise<void> {
    const { quorum, logLimits, stateMachine, clock, random, events, onFatal } = this.#options
    const { electionTimeoutMs } = quorum
    const detector = new RestoreDetector(this.#options, storage.stored.entries)
    this.#detector = detector
    this.#node = await RaftNode.start({
      ...logLimits,
      stateBytes,
      self: this.self,
      storage,
      clock,
      random,
      logger: this.#options.logger,
      stateMachine,
      transport: {
        send: (message) => {
          const toStamp = detector.stampOf(message.to)
          const frame = { raft: [{ ...message, toStamp }], ...this.#piggybackFor(message) }
          this.links.post(nodeOf(message.to), frame, directoryIdOf(message.to))
        },
      },
      contacts: this.links.contacts,
      electionBaseMs: electionTimeoutMs,
      heartbeatMs: Math.min(maxHeartbeatMs, electionTimeoutMs / 4),
      onEvent: (event) => {
        if (event.type === 'role') {
          this.links.updateDiscovery()
          this.#onStepDown()
        }
        events.raft(event)
      },
      onFatal,
    })
    const { restoredReason, isCleanCopy = false } = this.#options.localStamp ?? {}
    const isPresumed = isCleanCopy && !storage.stored.isRecovering
    if (restoredReason !== undefined) this.#markRestored(restoredReason, { isPresumed })
    this.links.updateDiscovery()
  }

  #receive(message: Message): void {
    if (this.#node === undefined || message.to !== this.self) return
    // The peer has proved that this copy is outdated. Store that, so that a restart with
    // `naru.storage.moved` cannot make it trusted.
    if (this.#detector?.isOutdatedBy(message)) this.#node.confirmRestored()
    const reason = this.#detector?.inspect(message, this.#node.raft)
    if (reason === undefined) this.#node.receive(message)
    else this.#markRestored(reason)
  }

  /**
   * Marks the storage as restored. Even a sole voter then waits for an election timeout, in case
   * the quorum has grown since.
   */
  #markRestored(reason: string, { isPresumed = false } = {}): void {
    if (isPresumed) this.node.presumeRestored()
    else if (!this.node.markRestored()) return
    this.#options.logger.warn('metadata-log-restored', {
      reason,
      hint: 'This node catches up from a majority of the other voters, or once all voters are running. link-failing names those that it cannot reach. See docs/guides/RECOVERY.md',
    })
  }

  /**
   * Data piggybacked on a message: the broker heartbeat, or the leader's address for a redirect.
   */
  #piggybackFor(message: Message): Frame {
    if (message.type === 'heartbeatReply') return this.#options.events.heartbeatPiggyback()
    if (message.type !== 'redirect') return {}
    return { addresses: this.links.addressesOf(nodeOf(message.leader)) }
  }

  #handshake(): Omit<PeerHandshake, 'host' | 'port'> {
    const { nodeId, directoryId, incarnationId, directoryClusterId = '' } = this.#options
    const isEmpty = this.#isEmpty && (this.#node?.raft.log.lastIndex ?? 0n) === 0n
    const recoveredAtMs = `${this.#options.recoveredAtMs()}`
    const clusterId = this.#options.clusterId() || (this.#isEmpty ? '' : directoryClusterId)
    return { clusterId, nodeId, directoryId, incarnationId, isEmpty, recoveredAtMs }
  }
}

/** The other voter with the highest match index. */
function successorOf({ role, voters, progress }: RaftNode['raft'], self: ReplicaKey) {
  if (role !== 'leader') return undefined
  const matchOf = (key: ReplicaKey) => progress.get(key)?.matchIndex ?? 0n
  const others = voters.filter((key) => key !== self)
  return others.sort((a, b) => (matchOf(a) > matchOf(b) ? -1 : 1))[0]
}
