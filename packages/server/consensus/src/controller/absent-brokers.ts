/**
 * After `naru quorum recover` has rebuilt the quorum from one surviving node, contacts the nodes
 * that have not registered since, and may not know that node's address. A node with an empty disk
 * thereby finds the cluster instead of bootstrapping another, and one with metadata from before the
 * recovery learns that it must stop.
 */
import type { Clock, Timer } from '@naru/base'
import type { MetadataImage } from '@naru/metadata'
import { contactIntervalMs } from '../quorum/bootstrap.ts'

export interface AbsentBrokersOptions {
  readonly clock: Clock
  readonly image: MetadataImage
  /** Opens a link to the node unless there is one. Never rejects. */
  readonly connect: (nodeId: number) => Promise<void>
}

export class AbsentBrokers {
  readonly #options: AbsentBrokersOptions
  readonly #connecting = new Set<number>()
  #timer: Timer | undefined

  constructor(options: AbsentBrokersOptions) {
    this.#options = options
    this.#contactAll()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #contactAll(): void {
    const { clock, image, connect } = this.#options
    const recoveryIndex = image.recovery?.index ?? -1n
    const absent = [
      ...image.brokers.values().filter(({ brokerEpoch }) => brokerEpoch < recoveryIndex),
      // A dedicated controller has no epoch to compare. It is a pending voter until it returns.
      ...image.controllers.values().filter(({ nodeId }) => image.pendingVoters.has(nodeId)),
    ]
    for (const { nodeId } of absent) {
      if (this.#connecting.has(nodeId)) continue
      this.#connecting.add(nodeId)
      void connect(nodeId).then(() => this.#connecting.delete(nodeId))
    }
    if (absent.length > 0) this.#timer = clock.setTimer(contactIntervalMs, () => this.#contactAll())
  }
}
