/** Connectivity to the other nodes: links, address resolution and exit detection. */
import type { Address, Clock, Logger, MessageNetwork, MessageStream } from '@naru/base'
import type { ReplicaKey } from '@naru/raft'
import type { QuorumSettings } from '../quorum/quorum-settings.ts'
import { nodeOf, replicaKey } from '../quorum/replica-key.ts'
import { Calls } from './calls.ts'
import type { CallOutcome, Frame, NodeAddress, PeerHandshake } from './frame.ts'
import { LeaderDiscovery } from './leader-discovery.ts'
import { PeerExitDetector } from './peer-exit-detector.ts'
import type { LinkCloseReason } from './peer-link.ts'
import { Peers } from './peers.ts'

export interface QuorumLinksOptions {
  readonly nodeId: number
  readonly settings: QuorumSettings
  readonly network: MessageNetwork
  readonly clock: Clock
  readonly logger: Logger
  /** The handshake of this node, without its address. */
  readonly self: () => Omit<PeerHandshake, 'host' | 'port'>
  /** The node's address according to its registration. */
  readonly registeredAddress: (nodeId: number) => Address | undefined
  readonly hasLeader: () => boolean
  /** Accepts replication streams from partition followers. If omitted, they are reset. */
  readonly acceptReplication?: (stream: MessageStream) => void
  readonly onSuperseded?: ((peer: PeerHandshake) => void) | undefined
  readonly events: LinksEvents
}

export interface LinksEvents {
  /** Handles a request from a peer. */
  call(operation: string, payload: Buffer, from: PeerHandshake): Promise<CallOutcome>
  frame(peer: PeerHandshake, frame: Frame): void
  /** A peer completed the handshake. */
  handshake(peer: PeerHandshake): void
  down(peer: PeerHandshake, reason: LinkCloseReason): void
  /** A peer has closed its last link and refused a new one. */
  likelyExited(peer: PeerHandshake): void
  /** A peer process has definitely exited. */
  exited(peer: PeerHandshake): void
}

/** The last stream to a peer process, which the peer's end has closed. */
export interface ClosedStream extends Pick<PeerHandshake, 'nodeId' | 'incarnationId'> {
  readonly closedMs: number
  /** When the exit of the process was confirmed, if it has been. */
  readonly exitedMs?: number
}

export class QuorumLinks implements AsyncDisposable {
  readonly calls: Calls
  /** Replicas that have completed a handshake. An observer contacts them to find the leader. */
  readonly contacts: ReplicaKey[] = []
  readonly #options: QuorumLinksOptions
  readonly #peers: Peers
  /** By node id. */
  readonly #closedStreams = new Map<number, ClosedStream>()
  /** The nodes whose last link timed out, so that their process was not seen to exit. */
  readonly #lostPeers = new Set<number>()
  readonly #exitDetector: PeerExitDetector
  readonly #discovery: LeaderDiscovery
  /** The latest handshake from each node. */
  readonly #handshakes = new Map<number, PeerHandshake>()
  /** Node addresses reported by third parties. */
  readonly #hints = new Map<number, Address>()
  #advertised: Address
  #hasSeenLog = false

  constructor(options: QuorumLinksOptions) {
    this.#options = options
    const { clock, logger, network, settings, events, self, acceptReplication } = options
    this.#advertised = settings.advertised
    this.#peers = new Peers({
      ...(acceptReplication === undefined ? {} : { acceptReplication }),
      network,
      clock,
      logger,
      onSuperseded: options.onSuperseded,
      self: () => ({ ...self(), host: this.#advertised.host, port: this.#advertised.port }),
      addressOf: (id, attempt) => this.#addressOf(id, attempt),
    })
    this.calls = new Calls({
      clock,
      post: (id, frame) => this.post(id, frame),
      reply: (link, frame) => this.#peers.reply(link, frame),
      handleCall: (operation, payload, from) => events.call(operation, payload, from),
    })
    this.#exitDetector = new PeerExitDetector({
      clock,
      handshake: (peer) => this.#probe(peer),
      onLikelyExit: (peer) => events.likelyExited(peer),
      onExit: (peer) => this.#handleExit(peer),
    })
    this.#discovery = new LeaderDiscovery({
      clock,
      intervalMs: settings.electionTimeoutMs,
      isNeeded: () => !options.hasLeader(),
      contactSeeds: () => this.#contactSeeds(),
    })
    this.#peers.handle({
      handshake: (peer) => this.#handleHandshake(peer),
      frame: (peer, frame, link) => {
        for (const { nodeId, ...address } of frame.addresses ?? [])
          this.addAddressHint(nodeId, address)
        this.calls.handleFrame(peer, frame, link)
        events.frame(peer, frame)
      },
      down: (peer, reason) => this.#handleDisconnect(peer, reason),
      progress: (peer, callIds) => this.calls.onProgress(peer, callIds),
      undelivered: (frame) => this.calls.failUndelivered(frame),
    })
  }

  /** The advertised inter-broker address. */
  get advertised(): Address {
    return this.#advertised
  }

  /** Accepts links from peers if an internal listener is configured. */
  async listen(): Promise<void> {
    const { listen, advertised } = this.#options.settings
    if (listen === undefined) return
    const { port } = await this.#peers.listen(listen)
    this.#advertised = { ...advertised, port: advertised.port === 0 ? port : advertised.port }
  }

  post(nodeId: number, frame: Frame, directoryId?: string): void {
    this.#peers.post(nodeId, frame, directoryId)
  }

  /** Adds to the next frame for the node. */
  piggyback(nodeId: number, frame: Frame): void {
    this.#peers.piggyback(nodeId, frame)
  }

  /** Records a node address learned from a peer or the log. */
  addAddressHint(nodeId: number, address: Address): void {
    this.#hints.set(nodeId, address)
  }

  /** The node's known address, if any, for sharing with peers. */
  addressesOf(nodeId: number): NodeAddress[] {
    const { nodeId: self } = this.#options
    const address = nodeId === self ? this.#advertised : this.#addressOf(nodeId)
    return address === undefined ? [] : [{ nodeId, host: address.host, port: address.port }]
  }

  /**
   * Opens a new link and resolves with the node's handshake or the close reason. Never rejects.
   */
  handshake(nodeId: number): Promise<PeerHandshake | LinkCloseReason> {
    const address = this.#addressOf(nodeId)
    return address === undefined ? Promise.resolve('lost') : this.#peers.handshake(address, nodeId)
  }

  /**
   * Opens a link to another node unless there is one. Resolves with the close reason if that fails.
   * A peer that fell silent counts as lost even if it is refused now: a firewall's ICMP errors
   * refuse new connections, but do not close established ones. Never rejects.
   */
  async connect(nodeId: number): Promise<LinkCloseReason | undefined> {
    if (nodeId === this.#options.nodeId || this.#peers.isConnected(nodeId)) return undefined
    const outcome = await this.handshake(nodeId)
    if (typeof outcome === 'object') return undefined
    return this.#lostPeers.has(nodeId) ? 'lost' : outcome
  }

  /** Contacts the bootstrap servers, and resolves with whether any peer so far has had a log. */
  async findCluster(): Promise<boolean> {
    const { bootstrapServers } = this.#options.settings
    await Promise.all(bootstrapServers.map((address) => this.#peers.handshake(address)))
    return this.#hasSeenLog
  }

  /** Starts or stops leader discovery, depending on whether a leader is known. */
  updateDiscovery(): void {
    this.#discovery.check()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#discovery.stop()
    this.calls.stop()
    await this.#peers[Symbol.asyncDispose]()
  }

  /** Known addresses may be out of date, so each attempt tries the next one. */
  #addressOf(nodeId: number, attempt = 0): Address | undefined {
    const { settings, registeredAddress } = this.#options
    const override = settings.peerAddresses.get(nodeId)
    if (override !== undefined) return override
    const candidates = [
      this.#handshakes.get(nodeId),
      this.#hints.get(nodeId),
      registeredAddress(nodeId),
      settings.voters.get(nodeId),
    ].filter((address) => address !== undefined)
    return candidates[attempt % Math.max(1, candidates.length)]
  }

  #contactSeeds(): void {
    const { settings, nodeId } = this.#options
    for (const id of settings.voters.keys()) if (id !== nodeId) void this.handshake(id)
    for (const address of settings.bootstrapServers) void this.#peers.handshake(address)
  }

  /** The latest handshake of each node with which a link is open. */
  get connectedPeers(): Iterable<PeerHandshake> {
    return this.#handshakes.values().filter(({ nodeId }) => this.#peers.isConnected(nodeId))
  }

  /** The peers that have not reconnected since they closed their stream. */
  get closedStreams(): Iterable<ClosedStream> {
    return this.#closedStreams.values()
  }

  #handleHandshake(peer: PeerHandshake): void {
    this.#handshakes.set(peer.nodeId, peer)
    this.#hasSeenLog ||= !peer.isEmpty
    const others = this.contacts.filter((key) => nodeOf(key) !== peer.nodeId)
    this.contacts.splice(0, this.contacts.length, ...others, replicaKey(peer))
    this.#closedStreams.delete(peer.nodeId)
    this.#lostPeers.delete(peer.nodeId)
    this.#options.events.handshake(peer)
  }

  #handleDisconnect(peer: PeerHandshake, reason: LinkCloseReason): void {
    const { nodeId, incarnationId } = peer
    const closedMs = this.#options.clock.monotonic()
    if (reason === 'lost') this.#lostPeers.add(nodeId)
    else this.#closedStreams.set(nodeId, { nodeId, incarnationId, closedMs })
    this.calls.onPeerDisconnected(peer)
    this.#exitDetector.onPeerDisconnected(peer, reason)
    this.#options.events.down(peer, reason)
  }

  /** Connecting is expensive, and a failover must not wait for attempts that are bound to fail. */
  async #probe({ nodeId }: PeerHandshake): Promise<PeerHandshake | LinkCloseReason> {
    const outcome = await this.handshake(nodeId)
    if (outcome === 'refused') this.#peers.backOff(nodeId)
    return outcome
  }

  #handleExit(peer: PeerHandshake): void {
    const { clock, events } = this.#options
    const stream = this.#closedStreams.get(peer.nodeId)
    if (stream?.incarnationId === peer.incarnationId)
      this.#closedStreams.set(peer.nodeId, { ...stream, exitedMs: clock.monotonic() })
    events.exited(peer)
  }
}
