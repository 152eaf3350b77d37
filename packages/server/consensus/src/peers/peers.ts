/**
 * Links to the other brokers, opened on demand. Delivery is best effort, so requests need
 * deadlines.
 */
import {
  type Address,
  backoffMs,
  type Clock,
  LinkLog,
  type Logger,
  type MessageNetwork,
  type MessageServer,
  type MessageStream,
} from '@naru/base'
import { maxReceivedBytes } from '@naru/rpc/peer'
import type { Frame, PeerHandshake } from './frame.ts'
import { FrameOutbox } from './frame-outbox.ts'
import { type LinkCloseReason, PeerLink } from './peer-link.ts'
import { followsLog } from './transfer-sender.ts'

export interface PeersOptions {
  readonly network: MessageNetwork
  readonly clock: Clock
  readonly logger: Logger
  /** Accepts replication streams from partition followers. If omitted, they are reset. */
  readonly acceptReplication?: (stream: MessageStream) => void
  /** Called when a peer shows that the quorum was recovered without this node's metadata log. */
  readonly onSuperseded?: ((peer: PeerHandshake) => void) | undefined
  /** This node's handshake message. */
  readonly self: () => PeerHandshake
  /** A known address of the node. `attempt` is the number of failed connection attempts. */
  addressOf(nodeId: number, attempt: number): Address | undefined
}

export interface PeersEvents {
  /** A peer completed the handshake. */
  handshake(peer: PeerHandshake): void
  frame(peer: PeerHandshake, frame: Frame, link: PeerLink): void
  /** The requests or responses of these outgoing calls have advanced. */
  progress?(peer: PeerHandshake, callIds: readonly number[]): void
  /** The last link to a peer process closed. */
  down(peer: PeerHandshake, reason: LinkCloseReason): void
  /** The frame was dropped without being sent. */
  undelivered(frame: Frame): void
}

const reconnectBackoff = { initialMs: 50, maxMs: 500 }
/** Limits on the messages queued while connecting. */
const pendingLimits = { items: 256, bytes: 8 << 20 } as const

/** A link that this node has opened, until its handshake. */
interface Attempt {
  /** The node that is expected at the address, if any. */
  readonly peer: number | undefined
  readonly address: Address
  readonly resolve: (outcome: PeerHandshake | LinkCloseReason) => void
}

interface DialState {
  readonly pending: FrameOutbox
  isConnecting: boolean
  failures: number
  nextAttemptMs: number
}

export class Peers implements AsyncDisposable {
  readonly #options: PeersOptions
  #events: PeersEvents = { handshake() {}, frame() {}, down() {}, undelivered() {} }
  /** All open links, including those still in the handshake, ordered by last receive time. */
  readonly #links = new Set<PeerLink>()
  readonly #dialing = new Map<number, DialState>()
  readonly #attempts = new Map<PeerLink, Attempt>()
  readonly #linkLog: LinkLog
  /** The incarnation of each node that was last logged as superseded. */
  readonly #superseded = new Map<number, string>()
  #server: MessageServer | undefined
  #isStopped = false

  constructor(options: PeersOptions) {
    this.#options = options
    this.#linkLog = new LinkLog('peer', options)
  }

  handle(events: PeersEvents): void {
    this.#events = events
  }

  /** Accepts streams from peers. Returns the bound address. */
  async listen(address: Address): Promise<Address> {
    const reject = (stream: MessageStream) => stream.reset()
    const { network, acceptReplication = reject } = this.#options
    this.#server = await network.listen(address, (stream, service) => {
      if (this.#isStopped) stream.reset()
      else if (service === 'replication') acceptReplication(stream)
      else this.#addLink(stream, false)
    })
    return this.#server.address
  }

  /**
   * Sends a frame to a node, and opens a link if needed. If two processes claim to be that node,
   * the one with `directoryId` gets it.
   */
  post(nodeId: number, frame: Frame, directoryId?: string): void {
    const link = this.#linkTo(nodeId, directoryId) ?? this.#linkTo(nodeId)
    if (link === undefined) this.#dial(nodeId, frame)
    else if (frame.raft?.some(followsLog)) this.#logLink(link).post(frame)
    else link.post(frame)
  }

  /** Responds on the same link or, if it is closed, on another link to the same process. */
  reply(link: PeerLink, frame: Frame): void {
    this.#returnLink(link)?.post(frame)
  }

  /** Adds to the next frame for a node. Does nothing if there is no link. */
  piggyback(nodeId: number, frame: Frame): void {
    this.#linkTo(nodeId)?.piggyback(frame)
  }

  isConnected(nodeId: number): boolean {
    return this.#linkTo(nodeId) !== undefined
  }

  /** Drops the frames for a node that is down for a moment, instead of connecting for them. */
  backOff(nodeId: number): void {
    const dialing = this.#dialStateOf(nodeId)
    const untilMs = this.#options.clock.monotonic() + reconnectBackoff.initialMs
    dialing.nextAttemptMs = Math.max(dialing.nextAttemptMs, untilMs)
  }

  /** Opens a new link and resolves with the peer's handshake or the close reason. Never rejects. */
  handshake(address: Address, peer?: number): Promise<PeerHandshake | LinkCloseReason> {
    if (this.#isStopped) return Promise.resolve('lost')
    const link = this.#addLink(this.#options.network.open(address, 'peer'), true)
    return new Promise((resolve) => this.#attempts.set(link, { peer, address, resolve }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    for (const link of this.#links) link.end()
    await this.#server?.close()
  }

  #addLink(stream: MessageStream, isInitiator: boolean) {
    const { clock, self } = this.#options
    const link: PeerLink = new PeerLink({
      stream,
      clock,
      self,
      isInitiator,
      events: {
        handshake: (_, handshake) => this.#handleHandshake(link, handshake),
        frame: (_, frame) => {
          if (link.peer === undefined || this.#isOrphaned(link)) return
          // Checked for every frame: an empty log is compatible with any peer, and this node's log
          // may have been empty at the handshake.
          if (!this.#isCompatible(link.peer)) return link.reset()
          this.#markActive(link)
          this.#returnLink(link)?.acknowledge(frame)
          this.#events.frame(link.peer, frame, link)
        },
        progress: (peer, callIds) => this.#events.progress?.(peer, callIds),
        allocated: () => this.#limitIncompleteTransfers(),
        close: (_, reason, cause) => this.#handleClose(link, reason, cause),
      },
    })
    this.#links.add(link)
    return link
  }

  /** Bounds the memory that peers can occupy, by resetting the link that holds the most. */
  #limitIncompleteTransfers(): void {
    const links = [...this.#links]
    if (links.reduce((sum, link) => sum + link.incompleteBytes, 0) <= maxReceivedBytes) return
    links.reduce((a, b) => (b.incompleteBytes > a.incompleteBytes ? b : a)).reset()
  }

  #linkTo(nodeId: number, directoryId?: string): PeerLink | undefined {
    let last: PeerLink | undefined
    for (const link of this.#links) {
      if (link.peer?.nodeId !== nodeId || link.isClosed) continue
      if (directoryId === undefined || link.peer.directoryId === directoryId) last = link
    }
    return last
  }

  /** Log messages stay behind a transfer. On another link, they would overtake or repeat it. */
  #logLink(preferred: PeerLink): PeerLink {
    for (const link of this.#links)
      if (link.peer?.incarnationId === preferred.peer?.incarnationId && link.isSendingLog)
        return link
    return preferred
  }

  /** Prefers the most recently active link, because the others may be half-open. */
  #markActive(link: PeerLink): void {
    this.#links.delete(link)
    this.#links.add(link)
  }

  #dial(nodeId: number, frame: Frame): void {
    const { clock, addressOf } = this.#options
    const dialing = this.#dialStateOf(nodeId)
    dialing.pending.add(frame)
    if (dialing.isConnecting) return
    const address = addressOf(nodeId, dialing.failures)
    if (address === undefined || clock.monotonic() < dialing.nextAttemptMs) {
      this.#drop(dialing)
      return
    }
    dialing.isConnecting = true
    void this.handshake(address, nodeId).then((outcome) => {
      dialing.isConnecting = false
      if (typeof outcome === 'object' && outcome.nodeId === nodeId) return
      const delayMs = backoffMs(reconnectBackoff, dialing.failures++)
      dialing.nextAttemptMs = clock.monotonic() + delayMs
      this.#drop(dialing)
    })
  }

  #dialStateOf(nodeId: number): DialState {
    return this.#dialing.getOrInsertComputed(nodeId, newDialState)
  }

  #drop({ pending }: DialState): void {
    const frame = pending.take()
    if (frame !== undefined) this.#events.undelivered(frame)
  }

  #handleHandshake(link: PeerLink, handshake: PeerHandshake): boolean {
    // The node has connected to itself.
    if (handshake.incarnationId === this.#options.self().incarnationId) return false
    if (!this.#isCompatible(handshake)) return false
    if (this.#attempts.has(link)) this.#retireOlder(link, handshake)
    const other = this.#otherLink(link)
    if (other !== undefined) link.shareLiveness(other)
    const address = this.#attempts.get(link)?.address ?? handshake
    for (const peer of [handshake.nodeId, undefined]) this.#linkLog.onEstablished({ peer, address })
    this.#settle(link, handshake)
    const pending = this.#dialing.get(handshake.nodeId)?.pending.take()
    this.#dialing.delete(handshake.nodeId)
    this.#events.handshake(handshake)
    if (pending !== undefined) link.post(pending)
    return true
  }

  /** Closes older, redundant links to the same process. */
  #retireOlder(link: PeerLink, { incarnationId }: PeerHandshake): void {
    for (const other of this.#links) {
      // A node without a leader reconnects every election timeout. A transfer that started over on
      // each new link would never end.
      if (other.isTransferring) continue
      if (other !== link && other.isInitiator && other.peer?.incarnationId === incarnationId) {
        other.retire()
        this.#requeueUnsent(link, other)
      }
    }
  }

  /** Moves the unsent messages of a closed link to `link`. */
  #requeueUnsent(link: PeerLink | undefined, closed: PeerLink): void {
    const unsent = closed.takeUnsent()
    if (unsent !== undefined) link?.post(unsent)
  }

  #returnLink(link: PeerLink): PeerLink | undefined {
    return link.isClosed ? this.#otherLink(link) : link
  }

  /** The newest other link to the same process. */
  #otherLink(current: PeerLink): PeerLink | undefined {
    let newest: PeerLink | undefined
    for (const link of this.#links) {
      if (link === current || current.peer === undefined || link.isClosed) continue
      if (link.peer?.incarnationId === current.peer.incarnationId) newest = link
    }
    return newest
  }

  /** Logs why a peer cannot be in a cluster with this node. */
  #isCompatible(peer: PeerHandshake): boolean {
    const self = this.#options.self()
    const problem = this.#validatePeer(peer, self)
    if (problem === undefined) return this.#checkHistory(peer, self)
    this.#options.logger.error(problem, { peer: peer.nodeId, address: `${peer.host}:${peer.port}` })
    return false
  }

  #validatePeer(handshake: PeerHandshake, { clusterId, nodeId }: PeerHandshake) {
    if (handshake.nodeId === nodeId) return 'peer-duplicate-node-id'
    const isOtherCluster =
      clusterId !== '' && handshake.clusterId !== '' && clusterId !== handshake.clusterId
    return isOtherCluster ? 'peer-cluster-id-mismatch' : undefined
  }

  /**
   * Returns false if one of the two metadata logs predates a `naru quorum recover` that the other
   * descends from. Such nodes must exchange no messages, and the one with the older log must stop.
   */
  #checkHistory(peer: PeerHandshake, { isEmpty, recoveredAtMs }: PeerHandshake): boolean {
    const { logger, onSuperseded } = this.#options
    if (isEmpty || peer.isEmpty || peer.recoveredAtMs === recoveredAtMs) return true
    if (BigInt(peer.recoveredAtMs) > BigInt(recoveredAtMs)) onSuperseded?.(peer)
    else if (this.#superseded.get(peer.nodeId) !== peer.incarnationId) {
      this.#superseded.set(peer.nodeId, peer.incarnationId)
      logger.warn('peer-superseded', { peer: peer.nodeId, address: `${peer.host}:${peer.port}` })
    }
    return false
  }

  #handleClose(link: PeerLink, reason: LinkCloseReason, cause: string | undefined): void {
    this.#links.delete(link)
    const attempt = this.#attempts.get(link)
    // A bootstrap address may be this node's own, which rejects the handshake.
    const isFailure = cause !== undefined || attempt?.peer !== undefined
    if (attempt !== undefined && isFailure && !this.#isStopped)
      this.#linkLog.onFailed(attempt, cause ?? `no valid handshake (${reason})`)
    this.#settle(link, reason)
    const { peer } = link
    if (peer === undefined || this.#isStopped) return
    const other = this.#otherLink(link)
    this.#requeueUnsent(other, link)
    // The close of a retired link does not indicate that the peer is down.
    if (other === undefined && !link.isRetired) this.#events.down(peer, reason)
  }

  /**
   * Whether the link is retired and its replacement has closed. The peer is then considered down,
   * and its late frames must not revive it.
   */
  #isOrphaned(link: PeerLink): boolean {
    return link.isRetired && this.#otherLink(link) === undefined
  }

  #settle(link: PeerLink, outcome: PeerHandshake | LinkCloseReason): void {
    this.#attempts.get(link)?.resolve(outcome)
    this.#attempts.delete(link)
  }
}

function newDialState(): DialState {
  return {
    pending: new FrameOutbox(pendingLimits),
    isConnecting: false,
    failures: 0,
    nextAttemptMs: Number.NEGATIVE_INFINITY,
  }
}
