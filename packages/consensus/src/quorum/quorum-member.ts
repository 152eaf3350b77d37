/** This node in the quorum: its replica of the metadata log, and the links to the others. Independent of the content of the log. */
import {
  type Address,
  type Clock,
  type Logger,
  type MessageNetwork,
  type MessageStream,
  pause,
  type Random,
} from '@naru/base'
import type { Entry, Message, RaftEvent, Refusal, ReplicaKey } from '@naru/raft'
import { ConsensusError } from '../errors.ts'
import type { Frame, Hello, NodeAddress } from '../peers/frame.ts'
import { type LinksEvents, QuorumLinks } from '../peers/quorum-links.ts'
import type { RaftStorage } from '../storage/raft-storage.ts'
import { foundedStorage, isEmptyLog } from './first-quorum.ts'
import type { AskedChange } from './quorum-operations.ts'
import type { QuorumSettings } from './quorum-settings.ts'
import { type LogLimits, RaftNode } from './raft-node.ts'
import { diskOf, nodeOf, replicaKey } from './replica-key.ts'
import type { StateMachine } from './state-machine.ts'

export interface QuorumMemberOptions {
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
  readonly stateMachine: StateMachine
  readonly clusterId: () => string
  /** Addresses of nodes in entries that are not applied yet, to find these nodes. */
  readonly addressesIn: (entries: readonly Entry[]) => Iterable<NodeAddress>
  /** Where the metadata says that a node is. */
  readonly registeredAddress: (nodeId: number) => Address | undefined
  readonly network: MessageNetwork
  /** Takes streams of followers of partitions on this broker. Without it they are refused. */
  readonly acceptReplication?: (stream: MessageStream) => void
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  readonly events: QuorumEvents
  readonly onFatal: (error: unknown) => void
}

export interface QuorumEvents extends Omit<LinksEvents, 'gone'> {
  raft(event: RaftEvent): void
  /** Added to each heartbeat reply to the leader. */
  besideHeartbeatReply(): Frame
}

const heartbeatMsMax = 150
const changeRetryMs = 50
const passing: ReadonlySet<Refusal> = new Set(['lagging', 'changeInProgress', 'notReady', 'busy'])

export class QuorumMember implements AsyncDisposable {
  readonly self: ReplicaKey
  readonly links: QuorumLinks
  readonly #options: QuorumMemberOptions
  /** The log had nothing at the start. */
  #isEmpty = true
  #leadsNoMore: () => void = () => {}
  #storage: RaftStorage | undefined
  #node: RaftNode | undefined

  private constructor(options: QuorumMemberOptions) {
    this.#options = options
    const { events } = options
    this.self = replicaKey(options)
    this.links = new QuorumLinks({
      ...options,
      settings: options.quorum,
      self: () => this.#hello(),
      hasLeader: () => this.leader !== undefined,
      events: {
        call: (operation, payload, from) => events.call(operation, payload, from),
        frame: (peer, frame) => {
          for (const message of frame.raft ?? []) this.#node?.receive(message)
          events.frame(peer, frame)
        },
        hello: (peer) => events.hello(peer),
        down: (peer, end) => events.down(peer, end),
        gone: (peer) => this.#node?.forget(replicaKey(peer)),
      },
    })
  }

  /** Resolves when the replica runs. There may be no leader yet. */
  static async start(options: QuorumMemberOptions): Promise<QuorumMember> {
    await using onFailure = new AsyncDisposableStack()
    const member = onFailure.use(new QuorumMember(options))
    // Before other nodes can ask whether the log is empty.
    const storage = await options.openStorage()
    member.#storage = storage
    member.#isEmpty = isEmptyLog(storage)
    await options.onStorage({ isEmpty: member.#isEmpty })
    member.#hintAddresses(storage)
    await member.links.listen()
    member.#storage = await foundedStorage(storage, {
      ...options,
      self: member.self,
      greet: (nodeId) => member.links.greet(nodeId),
      onFounding: () => {
        member.#isEmpty = false
      },
    })
    await member.#run(member.#storage)
    onFailure.move()
    return member
  }

  get node(): RaftNode {
    return this.#node as RaftNode
  }

  /** Node id of the leader, as far as this node knows. */
  get leader(): number | undefined {
    const key = this.#node?.raft.leader
    return key === undefined ? undefined : nodeOf(key)
  }

  get isVoter(): boolean {
    return this.#node?.raft.voters.includes(this.self) ?? false
  }

  /** Node ids. */
  get voterIds(): readonly number[] {
    return this.node.raft.voters.map(nodeOf)
  }

  /** Changes the quorum, if this node leads. Resolves when that is committed, or with a refusal. */
  async change({
    kind,
    nodeId,
    directoryId,
    patienceMs,
  }: AskedChange): Promise<Refusal | undefined> {
    if (kind === 'transfer') {
      const target = this.node.raft.voters.find((key) => nodeOf(key) === nodeId)
      return target === undefined ? 'unknownVoter' : this.#handOver(target)
    }
    const key = replicaKey({ nodeId, directoryId })
    const change = kind === 'add' ? { add: key } : { remove: key }
    const { clock } = this.#options
    const deadlineMs = clock.monotonic() + patienceMs
    for (;;) {
      const refusal = await this.#changeVoters(change)
      const isOver = refusal === undefined || !passing.has(refusal)
      if (isOver || clock.monotonic() >= deadlineMs) return refusal
      await pause(clock, changeRetryMs)
    }
  }

  /** Stops in order: a leader hands over first. */
  async [Symbol.asyncDispose](): Promise<void> {
    const successor = this.#node === undefined ? undefined : successorOf(this.node.raft, this.self)
    if (successor !== undefined) await this.#handOver(successor)
    await this.#node?.[Symbol.asyncDispose]()
    await this.links[Symbol.asyncDispose]()
    await this.#storage?.[Symbol.asyncDispose]()
  }

  async #changeVoters(change: { add: ReplicaKey } | { remove: ReplicaKey }) {
    try {
      await this.node.changeVoters(change).applied
      return undefined
    } catch (error) {
      if (error instanceof ConsensusError && error.refusal !== undefined) return error.refusal
      throw error
    }
  }

  /** Resolves when this node leads no more, or after a timeout. */
  async #handOver(target: ReplicaKey): Promise<Refusal | undefined> {
    if (target === this.self) return undefined
    const refusal = this.node.transferLeadership(target)
    if (refusal !== undefined) return refusal
    const { clock, quorum } = this.#options
    await new Promise<void>((resolve) => {
      this.#leadsNoMore = resolve
      clock.setTimer(quorum.electionTimeoutMs, resolve)
    })
    return this.node.isLeader ? 'lagging' : undefined
  }

  /** Finds addresses of voters in the stored entries, unless the configuration names all: a long log takes time to read. */
  #hintAddresses({ stored }: RaftStorage): void {
    const { nodeId: self, quorum, addressesIn } = this.#options
    const others = votersOf(stored)
      .map(nodeOf)
      .filter((nodeId) => nodeId !== self)
    if (others.every((nodeId) => quorum.voters.has(nodeId))) return
    for (const { nodeId, ...address } of addressesIn(stored.entries)) {
      this.links.hint(nodeId, address)
    }
  }

  async #run(storage: RaftStorage): Promise<void> {
    const { quorum, logLimits, stateMachine, clock, random, events, onFatal } = this.#options
    const { electionTimeoutMs } = quorum
    this.#node = await RaftNode.start({
      ...logLimits,
      self: this.self,
      storage,
      clock,
      random,
      stateMachine,
      transport: {
        send: (message) => {
          const frame = { raft: [message], ...this.#beside(message) }
          this.links.post(nodeOf(message.to), frame, diskOf(message.to))
        },
      },
      contacts: this.links.contacts,
      electionBaseMs: electionTimeoutMs,
      heartbeatMs: Math.min(heartbeatMsMax, electionTimeoutMs / 4),
      onEvent: (event) => {
        if (event.type === 'role') {
          this.links.search()
          this.#leadsNoMore()
        }
        events.raft(event)
      },
      onFatal,
    })
    this.links.search()
  }

  /** Additions to a message: the heartbeat of the broker, and the address of a leader that the message names. */
  #beside(message: Message): Frame {
    if (message.type === 'heartbeatReply') return this.#options.events.besideHeartbeatReply()
    if (message.type !== 'redirect') return {}
    return { addresses: this.links.addressesOf(nodeOf(message.leader)) }
  }

  #hello(): Omit<Hello, 'host' | 'port'> {
    const { nodeId, directoryId, incarnationId, clusterId } = this.#options
    const isEmpty = this.#isEmpty && (this.#node?.raft.log.lastIndex ?? 0n) === 0n
    return { clusterId: clusterId(), nodeId, directoryId, incarnationId, isEmpty }
  }
}

/** The voters, by the log on the disk. */
function votersOf({ entries, snapshot }: RaftStorage['stored']): readonly ReplicaKey[] {
  const last = entries.findLast(({ kind }) => kind === 'voters')
  return last?.kind === 'voters' ? last.voters : (snapshot?.voters ?? [])
}

/** Of the other voters the one that has most. */
function successorOf({ role, voters, progress }: RaftNode['raft'], self: ReplicaKey) {
  if (role !== 'leader') return undefined
  const matchOf = (key: ReplicaKey) => progress.get(key)?.matchIndex ?? 0n
  const others = voters.filter((key) => key !== self)
  return others.sort((a, b) => (matchOf(a) > matchOf(b) ? -1 : 1))[0]
}
