/**
 * Transfers the leadership of the quorum to a healthier voter while this node is demoted. See
 * docs/internals/decisions/0013-demote-brokers-that-cannot-serve.md.
 */
import type { Clock, Logger, Timer } from '@naru/base'
import { controllerImpairmentOf, type MetadataImage } from '@naru/metadata'
import { type Impairment, impairments } from '@naru/model'
import type { ReplicaKey } from '@naru/raft'
import type { RaftNode } from '../quorum/raft-node.ts'
import { nodeOf } from '../quorum/replica-key.ts'

/**
 * The node must be impaired at two checks in a row. The delay lets the demotion's partition
 * elections commit first, because Raft rejects proposals during a transfer.
 */
const checkIntervalMs = 500
/** Longer than a transfer, so that the controller keeps working if all attempts fail. */
const retryBackoffMs = 5_000
/**
 * A broker counts as responsive for this long after a response. The time allows for a connection
 * that a large message has blocked to be reset and opened again.
 */
const contactMs = 8_000

export interface DemotedControllerOptions {
  readonly nodeId: number
  readonly node: Pick<RaftNode, 'raft' | 'transferLeadership'>
  readonly image: MetadataImage
  /** Whether this node's broker cannot exchange records with some peer. */
  readonly hasBrokenLink: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

export class DemotedController {
  readonly #options: DemotedControllerOptions
  readonly #activatedMs: number
  #timer: Timer | undefined

  constructor(options: DemotedControllerOptions) {
    this.#options = options
    this.#activatedMs = options.clock.monotonic()
    this.#schedule(checkIntervalMs, { wasImpaired: false })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #schedule(delayMs: number, { wasImpaired }: { wasImpaired: boolean }): void {
    const { clock, node, logger } = this.#options
    this.#timer = clock.setTimer(delayMs, () => {
      const impairment = this.#impairment()
      const successor = wasImpaired ? this.#successor(impairment) : undefined
      const isStarted = successor !== undefined && node.transferLeadership(successor) === undefined
      if (isStarted) logger.info('controller-demoted', { successor: nodeOf(successor) })
      const nextMs = isStarted ? retryBackoffMs : checkIntervalMs
      this.#schedule(nextMs, { wasImpaired: impairment !== impairments.none })
    })
  }

  /**
   * Also detects a bad network that leads to no demotion. A demotion needs broken links to two
   * unfenced brokers. But if the controller's network drops large packets, a restarted broker
   * cannot fetch the metadata, so it stays fenced and the second link is never reported.
   */
  #impairment(): Impairment {
    const { nodeId, image, hasBrokenLink } = this.#options
    if (hasBrokenLink() && this.#isBrokerLockedOut()) return impairments.stalled
    return controllerImpairmentOf(image, nodeId)
  }

  /** Whether a fenced broker responds to this controller, but lacks committed entries. */
  #isBrokerLockedOut(): boolean {
    const { image, node, clock } = this.#options
    const { progress, log } = node.raft
    const sinceMs = Math.max(this.#activatedMs, clock.monotonic() - contactMs)
    return [...progress].some(
      ([replica, { matchIndex, lastContactMs }]) =>
        image.brokers.get(nodeOf(replica))?.isFenced === true &&
        lastContactMs > sinceMs &&
        matchIndex < log.commitIndex,
    )
  }

  /** The least impaired voter that has all committed entries, if it is fitter than this node. */
  #successor(own: Impairment): ReplicaKey | undefined {
    const { image, node } = this.#options
    const { voters, progress, log } = node.raft
    const impairmentOf = (voter: ReplicaKey) => controllerImpairmentOf(image, nodeOf(voter))
    return voters
      .filter((voter) => impairmentOf(voter) < own)
      .filter((voter) => image.brokers.get(nodeOf(voter))?.isFenced !== true)
      .filter((voter) => (progress.get(voter)?.matchIndex ?? -1n) >= log.commitIndex)
      .sort((a, b) => impairmentOf(a) - impairmentOf(b))[0]
  }
}
