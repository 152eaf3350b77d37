/**
 * Detects that this broker is cut off from the rest of a working cluster. While the broker has no
 * lease, it periodically asks all other nodes whether they have a controller. `isolation.ts`
 * evaluates these *surveys*.
 */
import type { Clock, Logger, Timer } from '@naru/base'
import type { PartitionImage } from '@naru/metadata'
import type { NodeId } from '@naru/model'
import type { MetadataRuntime } from '../metadata-runtime.ts'
import { Isolation, type Peer, type PeerStatus, type Survey } from './isolation.ts'

export interface IsolationMonitorOptions {
  readonly nodeId: NodeId
  readonly metadata: Pick<MetadataRuntime, 'image' | 'voterIds' | 'statusOf'> & {
    readonly membership: Pick<MetadataRuntime['membership'], 'hasValidLease'>
  }
  /** `broker.session.timeout.ms` */
  readonly sessionTimeoutMs: number
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * At this rate, the lease and `surveysUntilIsolated` surveys take about two session timeouts. The
 * controller has therefore fenced the broker by the time that it sends its clients away.
 */
const surveysPerSession = 4

export class IsolationMonitor implements Disposable {
  readonly #options: IsolationMonitorOptions
  readonly #isolation = new Isolation()
  readonly #listeners: (() => void)[] = []
  /** The latest responses since the lease expired. */
  readonly #statuses = new Map<NodeId, PeerStatus>()
  readonly #asking = new Set<NodeId>()
  #isDeflecting = false
  #timer: Timer | undefined

  constructor(options: IsolationMonitorOptions) {
    this.#options = options
  }

  /** The brokers that may be serving in place of this one. Empty unless it is isolated. */
  get rivals(): readonly NodeId[] {
    return this.#isolation.rivals
  }

  /** Whether clients must be sent to other brokers now. */
  get isDeflecting(): boolean {
    return this.#isDeflecting
  }

  mayHaveMoved(partition: PartitionImage): boolean {
    return this.#isolation.mayHaveMoved(partition)
  }

  /** Calls `listener` after each survey, for as long as `isDeflecting`. */
  whileDeflecting(listener: () => void): void {
    this.#listeners.push(listener)
  }

  /** Call once the broker is unfenced. */
  start(): void {
    const { clock, sessionTimeoutMs } = this.#options
    this.#timer = clock.setTimer(sessionTimeoutMs / surveysPerSession, () => {
      this.start()
      this.#check()
    })
  }

  [Symbol.dispose](): void {
    this.#timer?.cancel()
  }

  #check(): void {
    const { metadata, clock, logger } = this.#options
    const { hasValidLease } = metadata.membership
    if (hasValidLease) this.#statuses.clear()
    const wasIsolated = this.rivals.length > 0
    const nowMs = clock.monotonic()
    this.#isolation.update(hasValidLease ? undefined : this.#survey(), nowMs)
    this.#isDeflecting = this.#isolation.isDeflecting(nowMs)
    const { rivals } = this
    if (!wasIsolated && rivals.length > 0) {
      const hint =
        'Clients are sent to other brokers. Check the network, the metadata disk, and that the voters run'
      logger.warn('broker-isolated', { rivals, hint })
    } else if (wasIsolated && rivals.length === 0) {
      const cause = hasValidLease ? 'controller reached' : 'no other broker has a controller'
      logger.info('broker-isolation-ended', { cause })
    }
    if (this.#isDeflecting) for (const listener of this.#listeners) listener()
  }

  /** Returns the responses so far, and asks for new ones. */
  #survey(): Survey {
    const { image, voterIds } = this.#options.metadata
    const nodeIds = new Set([...voterIds, ...image.brokers.keys()])
    nodeIds.delete(this.#options.nodeId)
    const peers = [...nodeIds].map((nodeId): Peer => {
      const broker = image.brokers.get(nodeId)
      return {
        nodeId,
        status: this.#statuses.get(nodeId) ?? 'silent',
        isVoter: voterIds.includes(nodeId),
        role: broker === undefined ? 'controller' : broker.isFenced ? 'fenced-broker' : 'broker',
      }
    })
    for (const nodeId of nodeIds) if (!this.#asking.has(nodeId)) void this.#ask(nodeId)
    return { peers, voterCount: voterIds.length }
  }

  async #ask(nodeId: NodeId): Promise<void> {
    const { metadata, sessionTimeoutMs } = this.#options
    this.#asking.add(nodeId)
    this.#statuses.set(nodeId, await metadata.statusOf(nodeId, sessionTimeoutMs))
    this.#asking.delete(nodeId)
  }
}
