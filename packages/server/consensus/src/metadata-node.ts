/**
 * Composes this node's metadata log replica, state machine and, while it leads, the active
 * controller.
 */
import { type Address, randomId } from '@naru/base'
import {
  inheritTiming,
  type MetadataRecord,
  type SessionHeartbeat,
  type SessionState,
} from '@naru/metadata'
import type { RaftEvent } from '@naru/raft'
import { ActiveController } from './controller/active-controller.ts'
import { LeaderOperations } from './controller/leader-operations.ts'
import { internalAddressesIn, registeredAddressOf } from './internal-addresses.ts'
import type { PeerStatus } from './isolation/isolation.ts'
import type { MetadataNodeOptions } from './metadata-node-options.ts'
import { MetadataStateMachine } from './metadata-state-machine.ts'
import type { CallOutcome, Frame, PeerHandshake } from './peers/frame.ts'
import { QuorumMember } from './quorum/quorum-member.ts'
import { impairedVotersOf } from './quorum/quorum-view.ts'
import { Timeline } from './timeline/timeline.ts'

export interface MetadataNodeEvents {
  /** The active controller may have changed. */
  leaderChanged(): void
  applied(records: readonly MetadataRecord[]): void
  /** A heartbeat response from the controller. */
  session(state: SessionState): void
  /** The broker heartbeat to piggyback on a Raft heartbeat response. */
  nextHeartbeat(): Frame
  hasValidLease(): boolean
}

/** The peer call behind `statusOf`. Its response is one byte: 1 for yes. */
const hasControllerOperation = 'hasController'

export class MetadataNode implements AsyncDisposable {
  readonly stateMachine: MetadataStateMachine
  readonly incarnationId: string
  readonly #timeline: Timeline | undefined
  readonly #options: MetadataNodeOptions
  readonly #events: MetadataNodeEvents
  readonly #operations: LeaderOperations
  #member: QuorumMember | undefined
  #controller: ActiveController | undefined
  #lastRole: (RaftEvent & { type: 'role' }) | undefined

  private constructor(options: MetadataNodeOptions, events: MetadataNodeEvents) {
    this.#options = options
    this.#events = events
    this.incarnationId = randomId(options.random)
    this.#timeline = createTimeline(options, () => this.#storesEvents)
    this.stateMachine = new MetadataStateMachine({
      clock: options.clock,
      recorder: this.#timeline,
      onEvents: options.onEvents,
      prepareSnapshot: options.prepareSnapshot,
      onApplied: (records) => {
        this.#controller?.onMetadataApplied(records)
        events.applied(records)
        options.onApplied?.(records)
      },
      onFatal: options.onFatal,
    })
    this.#operations = new LeaderOperations({
      clock: options.clock,
      logger: options.logger,
      image: this.stateMachine.image,
      member: () => this.#member,
      controller: () => this.#controller,
    })
  }

  /** Resolves once the replica is running. There may be no leader yet. */
  static async start(
    options: MetadataNodeOptions,
    events: MetadataNodeEvents,
  ): Promise<MetadataNode> {
    const node = new MetadataNode(options, events)
    node.#member = await QuorumMember.start({
      ...options,
      onStorage: (log) => node.#timeline?.open(log),
      incarnationId: node.incarnationId,
      stateMachine: node.stateMachine,
      clusterId: () => node.stateMachine.image.clusterId,
      recoveredAtMs: () => node.stateMachine.image.recovery?.timestampMs ?? 0n,
      addressesIn: internalAddressesIn,
      image: node.stateMachine.image,
      registeredAddress: (nodeId) => registeredAddressOf(node.stateMachine.image, nodeId),
      events: {
        raft: (event) => node.#handleRaftEvent(event),
        call: (operation, payload) => node.#handlePeerRequest(operation, payload),
        frame: (peer, frame) => node.#handleFrame(peer, frame),
        handshake: (peer) => node.#controller?.sessions?.onPeerConnected(peer),
        down: (peer, end) => node.#controller?.sessions?.onPeerDisconnected(peer, end),
        exited: (peer) => node.#controller?.sessions?.onPeerExit(peer),
        heartbeatPiggyback: () => events.nextHeartbeat(),
      },
    })
    node.#handleLeaderChange()
    return node
  }

  /** Node ID of the last known controller. */
  get leader(): number | undefined {
    return this.#member?.leader
  }

  get term(): number {
    return Number(this.#startedMember.node.raft.term)
  }

  /** Undefined on a node that stores no events. */
  get timeline(): Timeline | undefined {
    return this.#storesEvents ? this.#timeline : undefined
  }

  get voterIds(): readonly number[] {
    return this.#startedMember.voterIds
  }

  awaitedVoters(): Promise<number[]> {
    return this.#startedMember.awaitedVoters()
  }

  get impairedVoters() {
    return impairedVotersOf(this.#startedMember, this.stateMachine.image)
  }

  leadsMajority(withinMs: number): boolean {
    return this.#member?.node.leadsMajority(withinMs) ?? false
  }

  get appliedIndex(): bigint {
    return this.#member?.node.appliedIndex ?? 0n
  }

  /** The advertised inter-broker address. */
  get internalAddress(): Address {
    return this.#startedMember.links.advertised
  }

  /** Resolves once the entry at `index` is applied locally. */
  applied(index: bigint): Promise<void> {
    return this.#startedMember.node.applied(index)
  }

  /** Handles a request addressed to the quorum leader. */
  handleLeaderRequest(operation: string, payload: Buffer): Promise<CallOutcome> {
    return this.#operations.handle(operation, payload)
  }

  /** Dispatches a peer's request to the broker or the controller. */
  async #handlePeerRequest(operation: string, payload: Buffer): Promise<CallOutcome> {
    if (operation === hasControllerOperation)
      return { index: 0n, payload: Buffer.of(Number(this.#hasController)) }
    const response = this.#options.handlePeerCall?.(operation, payload)
    if (response === undefined) return this.handleLeaderRequest(operation, payload)
    return { index: 0n, payload: await response }
  }

  /** Sends a request to another node. */
  call(
    nodeId: number,
    request: { operation: string; payload: Buffer; timeoutMs: number },
  ): Promise<CallOutcome> {
    return this.#startedMember.links.calls.call(nodeId, request)
  }

  /** Asks another node whether it has a controller. */
  async statusOf(nodeId: number, timeoutMs: number): Promise<PeerStatus> {
    const failure = await this.#startedMember.links.connect(nodeId)
    if (failure !== undefined) return failure === 'refused' ? 'down' : 'silent'
    const request = { operation: hasControllerOperation, payload: Buffer.alloc(0), timeoutMs }
    const outcome = await this.call(nodeId, request)
    if (!('payload' in outcome)) return 'silent'
    return outcome.payload[0] === 1 ? 'has-controller' : 'no-controller'
  }

  /** Sends a broker heartbeat to the active controller, local or remote. */
  sendHeartbeat(heartbeat: SessionHeartbeat): void {
    const { nodeId } = this.#options
    const { leader } = this
    if (leader === nodeId) this.#controller?.sessions?.heartbeat(nodeId, heartbeat)
    else if (leader !== undefined) this.#startedMember.links.post(leader, { heartbeat })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#controller?.stop()
    await this.stateMachine.awaitFollower().catch(() => {})
    await this.#member?.[Symbol.asyncDispose]()
    await this.#timeline?.close(this.appliedIndex)
  }

  get #startedMember(): QuorumMember {
    return this.#member as QuorumMember
  }

  /**
   * Whether this node is in touch with a controller. A voter asks Raft, which forgets a silent
   * leader; it may be a dedicated controller, and so have no broker lease to go by.
   */
  get #hasController(): boolean {
    return this.#member?.isVoter ? this.leader !== undefined : this.#events.hasValidLease()
  }

  /**
   * Whether this node keeps the timeline of cluster events. Normally the voters do. If there are
   * dedicated controllers, which clients cannot reach, every broker does.
   */
  get #storesEvents(): boolean {
    return this.#member?.isVoter === true || this.stateMachine.image.controllers.size > 0
  }

  #handleRaftEvent(event: RaftEvent): void {
    const { type, ...fields } = event
    if (!this.#isRepeatedRole(event)) this.#options.logger.info(`metadata-${type}`, fields)
    if (type === 'role') this.#handleLeaderChange()
  }

  /** Without a majority, a voter starts a pre-vote of the same term several times per second. */
  #isRepeatedRole(event: RaftEvent): boolean {
    if (event.type !== 'role') return false
    const last = this.#lastRole
    this.#lastRole = event
    return event.role === last?.role && event.term === last.term && event.leader === last.leader
  }

  #handleLeaderChange(): void {
    const node = this.#member?.node
    if (node === undefined) return
    if (node.isLeader) this.#controller ??= this.#newController(node)
    else {
      this.#controller?.stop()
      this.#controller = undefined
    }
    this.#events.leaderChanged()
  }

  #newController(node: QuorumMember['node']): ActiveController {
    const { nodeId, clock, controller: settings, features, bootstrapRecords } = this.#options
    const timing = inheritTiming(this.stateMachine.image, this.#options.liveness, settings)
    return new ActiveController({
      nodeId,
      incarnationId: this.incarnationId,
      node,
      image: this.stateMachine.image,
      clock,
      logger: this.#options.logger,
      settings,
      features,
      bootstrapRecords,
      silentLeader: node.silentLeader,
      rebalanceIntervalMs: this.#options.rebalanceIntervalMs,
      logEnds: this.#options.logEnds,
      prepareHandovers: this.#options.prepareHandovers,
      connect: async (id) => void (await this.#startedMember.links.connect(id)),
      onReady: () => this.#events.leaderChanged(),
      sessions: {
        timing,
        appliedIndex: () => node.appliedIndex,
        leadsMajority: (withinMs) => node.leadsMajority(withinMs),
        post: (to, frame) => this.#startedMember.links.post(to, frame),
        piggyback: (to, frame) => this.#startedMember.links.piggyback(to, frame),
        probe: (id) => this.#startedMember.links.handshake(id),
        connectedPeers: () => this.#startedMember.links.connectedPeers,
        closedStreams: () => this.#startedMember.links.closedStreams,
        respondLocally: (state) => this.#events.session(state),
        // A dedicated controller sends no heartbeats, but dates metadata such as deleted topics.
        clusterTime: this.#options.controller.isDedicated ? this.#options.clusterTime : undefined,
      },
    })
  }

  #handleFrame({ nodeId }: PeerHandshake, { heartbeat, session }: Frame): void {
    const sessions = this.#controller?.sessions
    if (heartbeat !== undefined && sessions !== undefined) {
      // A controlled shutdown waits until all other brokers have applied it. The controller's own
      // broker has no periodic heartbeat, so it sends one alongside those of other brokers.
      const { nodeId: self } = this.#options
      const { heartbeat: localHeartbeat } = this.#events.nextHeartbeat()
      if (localHeartbeat !== undefined && heartbeat.wantShutdown)
        sessions.heartbeat(self, localHeartbeat)
      sessions.heartbeat(nodeId, heartbeat)
      if (localHeartbeat?.wantShutdown === true) sessions.heartbeat(self, localHeartbeat)
    }
    if (session !== undefined) this.#events.session(session)
  }
}

function createTimeline(
  { timeline, clock, logger, onFatal }: MetadataNodeOptions,
  isEnabled: () => boolean,
): Timeline | undefined {
  if (timeline === undefined) return undefined
  return new Timeline({ ...timeline, clock, logger, isEnabled, onUnexpectedError: onFatal })
}
