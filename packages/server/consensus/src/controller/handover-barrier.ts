/**
 * Delays the command of a handover until the successor has every acknowledged record. Even an
 * in-sync follower may lack records that were acknowledged with `acks=1`. See rule D23 in
 * docs/internals/REPLICATION.md.
 *
 * The barrier polls the leaders for the lag of their successors. The controller decides the command
 * again after each round, so nothing is stored in the metadata, and no other command is delayed.
 */
import { type Clock, type Logger, sleep } from '@naru/base'
import { type Command, type Handover, type PrepareHandovers, unknownLag } from '@naru/metadata'
import { type NodeId, topicPartitionKey } from '@naru/model'

interface Limits {
  /** The longest wait during which no successor makes progress. */
  readonly stallMs: number
  readonly totalMs: number
}

/** For a leader that is demoted, or that is shutting down and exits after 10 s in any case. */
const urgent: Limits = { stallMs: 2_000, totalMs: 8_000 }
/** For a healthy leader. A successor that does not catch up leaves the ISR, which ends the wait. */
const patient: Limits = { stallMs: 60_000, totalMs: 60_000 }

/** The planned changes. Other commands replace a leader because it has failed, and never wait. */
const limitsByCommand: Partial<Record<Command['type'], Limits>> = {
  controlledShutdown: urgent,
  setDemotion: urgent,
  electLeaders: patient,
  reassignPartitions: patient,
  // A larger ISR or a lower `min.insync.replicas` may complete a reassignment.
  alterPartition: patient,
  alterTopicConfig: patient,
  replaceTopicConfig: patient,
  alterBrokerConfig: patient,
}

const pollIntervalMs = { min: 5, max: 100 }

export interface HandoverBarrierOptions {
  readonly clock: Clock
  readonly logger: Logger
  /** Without it, no command waits. */
  readonly prepareHandovers?: PrepareHandovers | undefined
}

export class HandoverBarrier {
  readonly #options: HandoverBarrierOptions
  readonly #startedMs: number
  /** The leaders that have failed to respond, and are not waited for. */
  readonly #silent = new Set<NodeId>()
  #command: Command
  /** The responses of the last round. */
  #lags = new Map<string, bigint>()
  #progressMs: number

  constructor(command: Command, options: HandoverBarrierOptions) {
    this.#command = command
    this.#options = options
    this.#startedMs = options.clock.monotonic()
    this.#progressMs = this.#startedMs
  }

  /** The command to decide, without the partitions that `#postponeIsrChanges` has dropped. */
  get command(): Command {
    return this.#command
  }

  /**
   * Returns undefined if a decision with these handovers may be proposed now. Otherwise the command
   * must be decided again when the result resolves.
   */
  check(findHandovers: () => readonly Handover[]): Promise<void> | undefined {
    const { clock, logger, prepareHandovers } = this.#options
    const { type } = this.#command
    const limits = limitsByCommand[type]
    if (limits === undefined || prepareHandovers === undefined) return undefined
    const handovers = findHandovers()
    const behind = handovers.filter((handover) => this.#lagOf(handover) !== 0n)
    if (behind.length === 0) return undefined
    const awaited = behind.filter(({ leader }) => !this.#silent.has(leader))
    // A broker that has not begun to lead gets the short limit. Its partition is unavailable during
    // the wait, and it would never end the wait by removing the successor from the ISR.
    const isServing = awaited.some((handover) => this.#lagOf(handover) !== unknownLag)
    const { stallMs } = isServing ? limits : urgent
    const deadlineMs = Math.min(this.#progressMs + stallMs, this.#startedMs + limits.totalMs)
    if (awaited.length > 0 && clock.monotonic() < deadlineMs)
      return this.#poll(handovers, prepareHandovers)
    logger.warn('handover-incomplete', {
      command: type,
      leaders: [...new Set(behind.map(({ leader }) => leader))],
      partitions: behind.length,
      hint: 'The new leaders may lack records that were acknowledged with acks=1',
    })
    return undefined
  }

  /**
   * Asks the leaders for the lags. Successors that have caught up are named again, because a leader
   * stops waiting for one that it has not been reminded of, which could then fall behind.
   */
  async #poll(handovers: readonly Handover[], prepare: PrepareHandovers): Promise<void> {
    const { clock } = this.#options
    const waitedMs = clock.monotonic() - this.#startedMs
    if (this.#lags.size > 0)
      await sleep(clock, Math.min(Math.max(waitedMs, pollIntervalMs.min), pollIntervalMs.max))
    const lags = new Map<string, bigint>()
    const ask = async ([leader, led]: [NodeId, Handover[]]) => {
      const response = this.#silent.has(leader) ? undefined : await prepare(leader, led)
      if (response === undefined) return void this.#silent.add(leader)
      for (const [index, handover] of led.entries())
        lags.set(keyOf(handover), response[index] ?? unknownLag)
    }
    await Promise.all([...Map.groupBy(handovers, ({ leader }) => leader)].map(ask))
    if (lags.entries().some(([key, lag]) => lag !== this.#lags.get(key)))
      this.#progressMs = clock.monotonic()
    this.#lags = lags
    this.#postponeIsrChanges(handovers)
  }

  /**
   * A broker has one `alterPartition` in flight, so a wait would delay the ISR changes of all its
   * partitions. The proposals that would wait are dropped instead, and the broker repeats them.
   */
  #postponeIsrChanges(handovers: readonly Handover[]): void {
    if (this.#command.type !== 'alterPartition') return
    const behind = handovers.filter((handover) => (this.#lagOf(handover) ?? 0n) !== 0n)
    const postponed = new Set(behind.map(partitionKeyOf))
    const partitions = this.#command.partitions.filter((it) => !postponed.has(partitionKeyOf(it)))
    this.#command = { ...this.#command, partitions }
  }

  #lagOf(handover: Handover): bigint | undefined {
    return this.#lags.get(keyOf(handover))
  }
}

function partitionKeyOf({ topicId, partition }: Pick<Handover, 'topicId' | 'partition'>): string {
  return topicPartitionKey(topicId, partition)
}

function keyOf(handover: Handover): string {
  return `${partitionKeyOf(handover)}/${handover.leaderEpoch}/${handover.successor}`
}
