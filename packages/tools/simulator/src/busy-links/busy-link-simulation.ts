/**
 * Simulates a healthy cluster whose producers write faster than its network carries. That must slow
 * the producers down, and do nothing else. See decision record 0022. The checks use only responses,
 * appended batches and committed metadata, and never the state of the flow control.
 */
import { SeededRandom } from '@naru/fakes'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { hasConverged } from '../replication/replication-health.ts'
import {
  type ClusterSimulation,
  checkReplicas,
  runDeterministically,
} from '../replication/replication-simulation.ts'
import { LinkCluster } from './link-cluster.ts'
import { assignmentsOf, type LinkLoad, randomLoad } from './link-load.ts'
import { LinkWorkload } from './link-workload.ts'

const timeoutMs = 200_000
const minUtilization = 0.7
/** For the reassignment's metadata, the producers' pipelines and the growth of windows. */
const startupRoundTrips = 20
/** A catch-up is promised a fifth of its link. */
const minCatchUpShare = 0.15
/** A follower appends what the leader has read at once only when all of it has arrived. */
const readBytes = 1 << 20

class BusyLinkSimulation implements ClusterSimulation {
  readonly cluster: LinkCluster
  readonly workload: LinkWorkload
  readonly #load: LinkLoad
  readonly #coverage: Set<string>
  /** The longest round trip, with a full queue in each direction. */
  readonly #roundTripMs: number
  /** The batches that the new replica has, and since when. */
  #copied = { batches: 0, sinceMs: 0 }

  constructor(seed: number, coverage: Set<string>) {
    this.#load = randomLoad(new SeededRandom(-seed))
    this.#coverage = coverage
    const { links } = this.#load
    this.#roundTripMs = Math.max(...links.roundTripsMs) + 2 * links.maxQueueMs
    this.cluster = new LinkCluster(seed, links)
    this.workload = new LinkWorkload(this.cluster, this.#load)
  }

  async run(): Promise<void> {
    try {
      await this.cluster.setUp(assignmentsOf(this.#load))
      await this.#runLoad()
    } catch (error) {
      const nowMs = Math.round(this.cluster.clock.monotonic())
      if (error instanceof Error)
        error.message += `\nat ${nowMs} ms of ${JSON.stringify(this.#load)}`
      throw error
    }
  }

  async #runLoad(): Promise<void> {
    const { cluster, workload } = this
    const { catchUp } = this.#load
    const { term } = cluster.committedMetadata.last?.entry ?? {}
    cluster.committedMetadata.onRecord = () => this.#checkMetadata()
    workload.history.produce(catchUp.batches)
    await cluster.waitFor('the backlog is written', timeoutMs, () => workload.history.isIdle)
    const startMs = cluster.clock.monotonic()
    this.#copied.sinceMs = startMs + catchUp.delayMs
    workload.start()
    await cluster.waitFor('the load and the catch-up end', timeoutMs, () => {
      if (cluster.clock.monotonic() > startMs) workload.step()
      this.#checkCatchUp()
      return workload.isBulkDone && workload.isCaughtUp
    })
    const elapsedMs = cluster.clock.monotonic() - startMs
    workload.finish()
    // A verdict that the load has caused may still be on its way to the controller.
    await cluster.runUntil(cluster.clock.monotonic() + 3 * this.#roundTripMs)
    await cluster.waitFor('the cluster converges', timeoutMs, () => hasConverged(cluster, workload))
    const lastTerm = cluster.committedMetadata.last?.entry.term
    checkInvariant(
      lastTerm === term,
      'load causes no controller election',
      () => `term ${lastTerm}`,
    )
    checkReplicas(cluster, workload)
    this.#checkQuietLatency()
    this.#checkUtilization(elapsedMs)
    if (workload.bulk.some(({ retries }) => retries > 0)) this.#coverage.add('a batch is refused')
  }

  #checkMetadata(): void {
    const { brokers, demotions, topics } = this.cluster.committedMetadata.image
    checkInvariant(demotions.size === 0, 'load demotes no broker', () => `${[...demotions.keys()]}`)
    for (const { nodeId, isFenced } of brokers.values())
      checkInvariant(!isFenced, 'load fences no broker', () => `${nodeId}`)
    for (const { name, partitions } of topics.values()) {
      for (const { partition, leader, replicas, addingReplicas, isr } of partitions) {
        const detail = () => `${name}-${partition} ${JSON.stringify({ leader, replicas, isr })}`
        const isComplete = replicas.every((id) => isr.includes(id) || addingReplicas.includes(id))
        checkInvariant(isComplete, 'load shrinks no ISR', detail)
        checkInvariant(leader === replicas[0], 'load moves no leader', detail)
      }
    }
  }

  #checkCatchUp(): void {
    const { cluster, workload } = this
    if (workload.isCaughtUp) return
    const { catchUp, links, producers, hasSpreadLeaders } = this.#load
    const nowMs = cluster.clock.monotonic()
    const { length: batches } = cluster.storedAt(catchUp.target, workload.historyPartition)
    if (batches > this.#copied.batches) {
      this.#copied = { batches, sinceMs: nowMs }
      if (!workload.isBulkDone) this.#coverage.add('the catch-up progresses during the bulk load')
    }
    // The link gets one connection's share of a host.
    const clients = producers.filter(({ sharesLinks }) => sharesLinks && hasSpreadLeaders)
    const linkBytesPerMs =
      links.bytesPerSecond / 1_000 / (links.roundTripsMs.length - 1 + clients.length)
    const limitMs =
      1_000 +
      10 * this.#roundTripMs +
      Math.max(readBytes, catchUp.batchBytes) / (minCatchUpShare * linkBytesPerMs)
    checkInvariant(
      nowMs - this.#copied.sinceMs <= limitMs,
      'a catch-up is not starved',
      () => `at ${batches} batches for ${Math.round(limitMs)} ms`,
    )
  }

  /** A write may wait one round trip for the send window, and takes another one itself. */
  #checkQuietLatency(): void {
    const latenciesMs = this.workload.quiet.writes
      .map(({ latencyMs }) => latencyMs)
      .sort((a, b) => a - b)
    const medianMs = latenciesMs[(latenciesMs.length - 1) >> 1] ?? 0
    const limitMs = 2 * this.#roundTripMs + 150
    checkInvariant(
      medianMs <= limitMs,
      'a quiet topic does not wait behind the load',
      () =>
        `median of ${Math.round(medianMs)} ms in ${latenciesMs.length} writes, expected <= ${limitMs}`,
    )
  }

  #checkUtilization(elapsedMs: number): void {
    const { transferMs } = this.workload
    const { links, producers, catchUp } = this.#load
    // A leader has nothing to send until a whole batch has arrived.
    const firstBytes = producers.reduce((sum, it) => sum + (it.sharesLinks ? it.batchBytes : 0), 0)
    const idleMs = Math.max(catchUp.delayMs, (1_000 * firstBytes) / links.bytesPerSecond)
    const limitMs =
      transferMs / minUtilization + idleMs + startupRoundTrips * this.#roundTripMs + 200
    checkInvariant(
      elapsedMs <= limitMs,
      'the load uses the bandwidth',
      () =>
        `took ${Math.round(elapsedMs)} ms for a transfer of ${Math.round(transferMs)} ms, expected <= ${Math.round(limitMs)}`,
    )
    for (const seconds of [1, 5, 30])
      if (transferMs > 1_000 * seconds) this.#coverage.add(`a host is saturated for ${seconds} s`)
  }
}

export async function simulateBusyLinks(seed: number) {
  const coverage = new Set<string>()
  const summary = await runDeterministically(seed, () => new BusyLinkSimulation(seed, coverage))
  return { ...summary, coverage: [...coverage] }
}
