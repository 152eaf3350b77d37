/**
 * Periodically restores preferred leaders after broker restarts (`auto.leader.rebalance.enable`).
 */
import type { Clock, Timer } from '@naru/base'
import {
  type Command,
  type ImbalancedPartition,
  imbalancedPartitions,
  type MetadataImage,
} from '@naru/metadata'
import { ConsensusError } from '../errors.ts'

/** Partitions per command, so that other commands can interleave. */
const maxPartitions = 500

export interface LeaderRebalanceOptions {
  readonly clock: Clock
  /** `leader.imbalance.check.interval.seconds` */
  readonly intervalMs: number
  readonly image: MetadataImage
  readonly submit: (command: Command) => Promise<unknown>
}

export class LeaderRebalance {
  readonly #options: LeaderRebalanceOptions
  #timer: Timer | undefined

  constructor(options: LeaderRebalanceOptions) {
    this.#options = options
    this.#schedule()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  #schedule(): void {
    const { clock, intervalMs } = this.#options
    this.#timer = clock.setTimer(intervalMs, () => {
      this.#schedule()
      // A ConsensusError means that leadership was lost. The next controller retries.
      this.#rebalance().catch((error: unknown) => {
        if (!(error instanceof ConsensusError)) throw error
      })
    })
  }

  async #rebalance(): Promise<void> {
    const imbalanced = [...imbalancedPartitions(this.#options.image)]
    for (let start = 0; start < imbalanced.length; start += maxPartitions) {
      await this.#options.submit(electPreferred(imbalanced.slice(start, start + maxPartitions)))
    }
  }
}

function electPreferred(partitions: readonly ImbalancedPartition[]): Command {
  return {
    type: 'electLeaders',
    kind: 'preferred',
    isManual: false,
    partitions: partitions.map((partition) => ({ ...partition, candidates: [] })),
  }
}
