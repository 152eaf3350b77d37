/** The follower's end of the replication stream to one leader broker. Reconnects on failure. */

import { Backoff } from '@naru/async'
import {
  type Address,
  type Clock,
  DecodeError,
  type LinkLog,
  type Logger,
  type MessageNetwork,
  type MessageStream,
  type Timer,
  TransientSet,
} from '@naru/base'
import type { LogDirectory } from '@naru/log'
import { maxBatchBytes } from '@naru/model'
import { FragmentBuffers } from '@naru/rpc/flow'
import type {
  Acknowledgement,
  Batches,
  LeaderFrame,
  OutgoingFollowerFrame,
  Subscription,
} from '@naru/rpc/replication'
import { maxUnacknowledgedBytes } from './feed-queue.ts'
import { CorruptBatchError, type FollowerReplica, type LeaderLink } from './follower-replica.ts'
import type { StreamProgress } from './link-probes.ts'
import { ReplicaCredits } from './replica-credits.ts'
import type { BrokerIdentity } from './serving-stream.ts'
import type { FollowerThrottles } from './throttle.ts'

const reconnectBackoff = { initialMs: 20, maxMs: 500 }
/** Backoff before resubscribing after the leader rejected a subscription. */
const resubscribeBackoffMs = 500
/** Pings detect network failures that leave the stream open. */
const pingIntervalMs = 2_000
/** The stream is closed after this many pings during which no byte has arrived. */
const maxMissedPings = 2
/** How many unacknowledged bytes the replicas on stalled disks may hold: half of the limit. */
const maxStalledBytes = maxUnacknowledgedBytes / 2

type ByDirectory = Map<LogDirectory, Set<FollowerReplica>>

export interface LeaderStreamOptions {
  readonly leader: number
  readonly network: MessageNetwork
  readonly clock: Clock
  readonly logger: Logger
  readonly linkLog: LinkLog
  readonly self: () => BrokerIdentity
  /** Undefined while the address is not known. */
  readonly addressOf: (nodeId: number) => Address | undefined
  /** The follower replication quotas, shared across all leaders. */
  readonly throttles: FollowerThrottles
  /** Returns a subscription id that is unique within this process. */
  readonly nextId: () => number
}

export class LeaderStream implements LeaderLink, StreamProgress {
  readonly #options: LeaderStreamOptions
  readonly #replicas = new Set<FollowerReplica>()
  readonly #byDirectory: ByDirectory = new Map()
  readonly #byId = new Map<number, FollowerReplica>()
  #stream: MessageStream | undefined
  /**
   * Whether the leader has responded to the handshake. Subscriptions wait for that, so an attempt
   * to reach a dead broker costs nothing per partition.
   */
  #isEstablished = false
  readonly #backoff: Backoff
  #reconnectTimer: Timer | undefined
  #pingTimer: Timer | undefined
  /** Missed pings remaining before the stream is closed. */
  #pingsLeft = 0
  #isAwaitingPong = false
  /** `progress` at the last frame or ping. */
  #lastProgress = 0
  #receivedFrames = 0
  /** The receipts that the leader has requested, and that have yet to be sent. */
  #receipts: number[] = []
  readonly #fragments = new FragmentBuffers<FollowerReplica>(maxBatchBytes)
  readonly #toResubscribe: ByDirectory = new Map()
  #resubscribeTimer: Timer | undefined
  #subscriptions: Subscription[] = []
  readonly #toAcknowledge = new TransientSet<FollowerReplica>()
  readonly #credits: ReplicaCredits
  #cancelled: number[] = []
  #isScheduled = false
  #isBlocked = false

  constructor(options: LeaderStreamOptions) {
    this.#options = options
    this.#backoff = new Backoff(options.clock, reconnectBackoff)
    this.#credits = new ReplicaCredits(options.throttles, () => this.#schedule())
  }

  get isEmpty(): boolean {
    return this.#replicas.size === 0
  }

  get peer(): number {
    return this.#options.leader
  }

  get isWaiting(): boolean {
    return !this.#isEstablished || this.#isAwaitingPong
  }

  get progress(): number {
    return this.#receivedFrames + (this.#isEstablished ? (this.#stream?.receivedBytes ?? 0) : 0)
  }

  add(replica: FollowerReplica): void {
    this.#replicas.add(replica)
    addTo(this.#byDirectory, replica)
    replica.attach(this)
    this.subscribe(replica)
  }

  remove(replica: FollowerReplica): void {
    this.#replicas.delete(replica)
    this.#byDirectory.get(replica.directory)?.delete(replica)
    this.#toAcknowledge.delete(replica)
    this.#toResubscribe.get(replica.directory)?.delete(replica)
    this.#cancel(replica)
  }

  acknowledge(replica: FollowerReplica): void {
    this.#toAcknowledge.add(replica)
    this.#schedule()
  }

  subscribe(replica: FollowerReplica): void {
    if (!this.#isEstablished || !this.#replicas.has(replica)) return
    this.#cancel(replica)
    const subscription = replica.subscribe(this.#options.nextId())
    if (subscription === undefined) return
    this.#byId.set(subscription.id, replica)
    this.#subscriptions.push(subscription)
    this.#credits.begin(replica)
    this.#schedule()
  }

  subscribeLater(replica: FollowerReplica): void {
    // The wait for a stalled disk has no limit, and other replicas can use the credit.
    this.#credits.end(replica)
    addTo(this.#toResubscribe, replica)
    this.#scheduleResubscribe()
  }

  throttleChanged(replica: FollowerReplica): void {
    this.#credits.onThrottleChanged(replica)
  }

  stop(): void {
    this.#replicas.clear()
    this.#byDirectory.clear()
    this.#credits.endAll()
    this.#reconnectTimer?.cancel()
    this.#resubscribeTimer?.cancel()
    this.#pingTimer?.cancel()
    this.#stream?.reset()
  }

  /** Opens a new stream, closing any current one. */
  connect(): void {
    this.#stream?.reset()
    this.#resetState()
    this.#reconnectTimer?.cancel()
    this.#reconnectTimer = undefined
    const { leader, network, addressOf, self } = this.#options
    const address = addressOf(leader)
    if (address === undefined) {
      this.#reconnect()
      return
    }
    const stream = network.open(address, 'replication')
    this.#stream = stream
    this.#isBlocked = false
    stream.handle({
      message: (message) => this.#receive(stream, message as LeaderFrame, address),
      drain: () => {
        this.#isBlocked = false
        this.#flush()
      },
      close: (reason, cause = `no valid handshake (${reason})`) =>
        this.#handleClose(stream, address, cause),
    })
    const handshake = { ...self(), expectedNodeId: leader }
    stream.send({ handshake, supportsReceipts: true })
    this.#restartTimeout()
    this.#schedulePing(stream)
  }

  #scheduleResubscribe(): void {
    this.#resubscribeTimer ??= this.#options.clock.setTimer(resubscribeBackoffMs, () => {
      this.#resubscribeTimer = undefined
      // A copy, because a replica that cannot subscribe yet is added again.
      for (const [directory, replicas] of [...this.#toResubscribe]) {
        if (isDiskStalled(replicas)) this.#scheduleResubscribe()
        else {
          this.#toResubscribe.delete(directory)
          for (const replica of replicas) this.subscribe(replica)
        }
      }
    })
  }

  #schedulePing(stream: MessageStream): void {
    this.#pingTimer = this.#options.clock.setTimer(pingIntervalMs, () => {
      if (stream.isConnecting) return this.#schedulePing(stream)
      if (this.progress !== this.#lastProgress) this.#restartTimeout()
      if (this.#pingsLeft-- <= 0) {
        stream.reset()
        return
      }
      this.#suspendStalled()
      this.#isAwaitingPong = true
      if (!this.#isBlocked) this.#send({ subscriptions: [], acknowledgements: [], cancelled: [] })
      this.#schedulePing(stream)
    })
  }

  #restartTimeout(): void {
    this.#pingsLeft = maxMissedPings
    this.#lastProgress = this.progress
  }

  #send(frame: OutgoingFollowerFrame): void {
    if (this.#stream !== undefined) this.#isBlocked = !this.#stream.send(frame)
  }

  #handleClose(stream: MessageStream, address: Address, cause: string): void {
    if (stream !== this.#stream) return
    const { leader: peer, linkLog } = this.#options
    if (!this.#isEstablished && !this.isEmpty) linkLog.onFailed({ peer, address }, cause)
    this.#resetState()
    if (!this.isEmpty) this.#reconnect()
  }

  #resetState(): void {
    this.#stream = undefined
    this.#pingTimer?.cancel()
    if (!this.#isEstablished) return
    this.#isEstablished = false
    this.#byId.clear()
    this.#fragments.clear()
    this.#receipts = []
    this.#subscriptions = []
    this.#cancelled = []
    this.#toAcknowledge.clear()
    this.#credits.endAll()
    for (const replica of this.#replicas) replica.onDisconnect()
  }

  #reconnect(): void {
    this.#reconnectTimer = this.#backoff.schedule(() => {
      this.#reconnectTimer = undefined
      this.connect()
    })
  }

  #receive(stream: MessageStream, frame: LeaderFrame, address: Address): void {
    if (stream !== this.#stream) return
    this.#isAwaitingPong = false
    this.#receivedFrames++
    if (frame.handshake !== undefined && !this.#handleHandshake(frame.handshake, address)) return
    this.#restartTimeout()
    if (frame.wantsReceipt) {
      this.#receipts.push(this.#options.clock.monotonic() | 0)
      this.#schedule()
    }
    for (const response of frame.accepted) this.#byId.get(response.id)?.handleAccepted(response)
    for (const response of frame.diverging) this.#byId.get(response.id)?.handleDiverging(response)
    for (const response of frame.rejected) this.#byId.get(response.id)?.handleRejected(response)
    for (const batches of frame.batches) this.#handleBatches(batches)
  }

  #handleBatches(message: Batches): void {
    const replica = this.#byId.get(message.id)
    if (replica?.id !== message.id) return
    try {
      const { records: part, isFragment } = message
      // A high watermark update may arrive between two fragments.
      const records = part.length === 0 ? part : this.#fragments.join(replica, part, !isFragment)
      if (records === undefined) return
      this.#append(replica, records === part ? message : { ...message, records })
    } catch (error) {
      const isCorrupt = error instanceof CorruptBatchError || error instanceof DecodeError
      if (!isCorrupt) throw error
      this.#handleCorruptBatch(replica)
    }
  }

  #append(replica: FollowerReplica, batches: Batches): void {
    if (replica.admit(batches)) replica.handleBatches(batches)
    else this.#suspend(replica)
    // Handling the batches may have ended the subscription.
    if (replica.id === batches.id) this.#credits.onReceived(replica, batches.records.length)
  }

  /** Resubscribes only this partition. The leader then rereads from disk, verifying checksums. */
  #handleCorruptBatch(replica: FollowerReplica): void {
    const { logName, logEndOffset } = replica
    const { leader, logger } = this.#options
    logger.error('replication-corrupt-batch', { leader, log: logName, logEndOffset })
    this.#suspend(replica)
  }

  /**
   * A stalled disk acknowledges nothing, so its replicas would use up the limit that they share
   * with those on other disks. The leader frees the share of a cancelled subscription.
   */
  #suspendStalled(): void {
    const stalled = [...this.#byDirectory.values()].filter(isDiskStalled)
    let bytes = 0
    for (const replicas of stalled) for (const replica of replicas) bytes += replica.unwrittenBytes
    if (bytes < maxStalledBytes) return
    for (const replicas of stalled)
      for (const replica of replicas) if (replica.id !== undefined) this.#suspend(replica)
  }

  #suspend(replica: FollowerReplica): void {
    this.#cancel(replica)
    replica.onDisconnect()
    this.subscribeLater(replica)
  }

  #handleHandshake(
    handshake: { readonly clusterId: string; readonly nodeId: number },
    address: Address,
  ): boolean {
    const { leader, self, logger, linkLog } = this.#options
    if (handshake.nodeId === leader && handshake.clusterId === self().clusterId) {
      linkLog.onEstablished({ peer: leader, address })
      this.#backoff.reset()
      this.#isEstablished = true
      for (const replica of this.#replicas) this.subscribe(replica)
      return true
    }
    logger.error('replication-wrong-broker', { leader, actual: handshake.nodeId })
    this.#stream?.reset()
    return false
  }

  #cancel(replica: FollowerReplica): void {
    const { id } = replica
    this.#credits.end(replica)
    this.#fragments.discard(replica)
    if (id === undefined || !this.#byId.delete(id)) return
    this.#subscriptions = this.#subscriptions.filter((pending) => pending.id !== id)
    this.#cancelled.push(id)
    this.#schedule()
  }

  /**
   * Flushes in a microtask rather than after the event-loop tick, because producers are waiting for
   * the acknowledgements. Those from one journal write are batched anyway.
   */
  #schedule(): void {
    if (this.#isScheduled || this.#isBlocked || this.#stream === undefined) return
    this.#isScheduled = true
    queueMicrotask(() => {
      this.#isScheduled = false
      this.#flush()
    })
  }

  #flush(): void {
    if (this.#stream === undefined || this.#isBlocked) return
    const acknowledgements: Acknowledgement[] = []
    for (const replica of this.#toAcknowledge) {
      const acknowledgement = replica.acknowledgement()
      if (acknowledgement !== undefined) acknowledgements.push(acknowledgement)
    }
    this.#toAcknowledge.clear()
    const subscriptions = this.#subscriptions
    const cancelled = this.#cancelled
    const credits = this.#credits.take()
    const receipts = this.#receipts
    const sections = [subscriptions, cancelled, acknowledgements, credits, receipts]
    if (sections.every(({ length }) => length === 0)) return
    this.#receipts = []
    this.#subscriptions = []
    this.#cancelled = []
    this.#send({ subscriptions, acknowledgements, cancelled, credits, receipts })
  }
}

function addTo(byDirectory: ByDirectory, replica: FollowerReplica): void {
  const { directory } = replica
  byDirectory.set(directory, (byDirectory.get(directory) ?? new Set()).add(replica))
}

/** For the replicas of one directory. */
function isDiskStalled([first]: ReadonlySet<FollowerReplica>): boolean {
  return first?.isDiskStalled ?? false
}
