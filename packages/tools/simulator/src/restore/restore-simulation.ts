/**
 * Simulates the loss of a cluster and its restore from the bucket, while brokers crash and the
 * store fails. See docs/internals/CLUSTER-RESTORE.md. Rules T9 and T13 are in
 * docs/internals/TIERED-STORAGE.md.
 */
import {
  healthyObjectStore,
  randomObjectStoreFaults,
  SeededRandom,
  type SimulatedObjectStore,
} from '@naru/fakes'
import { remoteLogIdOf } from '@naru/metadata'
import { isError } from '@naru/model'
import type { RestoreReport } from '@naru/tiering'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { SimulatedBroker } from '../replication/simulated-broker.ts'
import { watchGarbage } from '../tiering/merge-audit.ts'
import { eraseLongRetained } from '../tiering/retained-topics.ts'
import { BucketAudit, prefixOf } from './bucket-audit.ts'
import { RestoreCluster } from './restore-cluster.ts'
import {
  deleteTopic,
  permanentTopics,
  RestoreWorkload,
  temporaryTopics,
} from './restore-workload.ts'
import { checkRestoredState, type Restore, reportedEnd } from './restored-state.ts'

const stepIntervalMs = 25
const progressTimeoutMs = 45_000
const storeTimeoutMs = 200
const maxLateMs = 1_000

class RestoreSimulation {
  /** Oldest first. */
  readonly clusters: RestoreCluster[] = []
  readonly #random: SeededRandom
  readonly #store: SimulatedObjectStore
  readonly #audit: BucketAudit
  readonly #workloads: RestoreWorkload[] = []
  #faults = { untilMs: 0, crashChance: 0, outageChance: 0 }
  #failure: unknown

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
    this.#store = this.#addCluster().objectStore as SimulatedObjectStore
    this.#audit = new BucketAudit(this.#store, this.clusters)
  }

  async run(): Promise<void> {
    const random = this.#random
    const lost = this.#current
    const workload = this.#startWorkload()
    await this.#waitFor('the topics are backed up', () =>
      permanentTopics.filter((name) => !this.#audit.backup?.topics.some((it) => it.name === name)),
    )
    await this.#runFor(random.below(1_000))
    this.#injectFaults(Number.POSITIVE_INFINITY)
    await this.#runFor(random.below(3_000))
    if (random.chance(0.6)) {
      workload.close()
      lost.destroy()
    }
    if (random.chance(0.35)) {
      await this.#restore({ isInterrupted: true })
      this.#current.destroy()
      // A late write of the marker would supersede the next cluster, which then rightly gives up.
      await this.#runFor(storeTimeoutMs + maxLateMs)
    }
    const report = (await this.#restore({ isInterrupted: false })) as RestoreReport
    const restore = { lost, restored: this.#current, report, audit: this.#audit }
    await this.#complete('the restored state is read', checkRestoredState(restore))
    this.#faults.untilMs = 0
    await this.#checkNewWrites(restore)
    const garbage = watchGarbage(this.#store, this.#current.committedMetadata.image)
    await this.#checkDeletions()
    await this.#waitFor('no unreferenced object remains', garbage)
  }

  get coverage(): readonly string[] {
    return this.#audit.coverage
  }

  stop(): void {
    for (const workload of this.#workloads) workload.close()
    for (const cluster of this.clusters) cluster.destroy()
  }

  get #current(): RestoreCluster {
    return this.clusters.at(-1) as RestoreCluster
  }

  get #nowMs(): number {
    return this.#current.clock.monotonic()
  }

  #addCluster(): RestoreCluster {
    const cluster = new RestoreCluster(this.#random.uint32(), this.clusters.at(-1))
    this.clusters.push(cluster)
    return cluster
  }

  #startWorkload(): RestoreWorkload {
    const workload = new RestoreWorkload(this.#current)
    this.#workloads.push(workload)
    return workload
  }

  /** Starts a cluster and requests the restore from random brokers, as often as it takes. */
  async #restore({ isInterrupted }: { isInterrupted: boolean }) {
    const random = this.#random
    const cluster = this.#addCluster()
    const serving = () => cluster.brokers.filter(({ restorer }) => restorer !== undefined)
    this.#faults.crashChance = 0
    await this.#waitFor('the brokers start', () =>
      serving().length === cluster.nodes.length ? [] : [`${serving().length} serve requests`],
    )
    this.#injectFaults(random.below(4_000))
    const endMs = isInterrupted ? this.#nowMs + random.below(random.pick([150, 1_000])) : Infinity
    let report: RestoreReport | undefined
    let called: SimulatedBroker | undefined
    let status = 'no response'
    await this.#waitFor('the restore completes', () => {
      if (report !== undefined || this.#nowMs >= endMs) return []
      const brokers = serving()
      if (brokers.length === 0 || (called && brokers.includes(called))) return [status]
      called = random.pick(brokers)
      const call = called.restorer?.restore({ isDryRun: false }).then((result) => {
        called = undefined
        if (!isError(result)) report = result.report
        status = isError(result) ? result.message : `loading ${result.loadingPartitions}`
      })
      this.#watch(call)
      return [status]
    })
    return report
  }

  /** Every permanent partition must get new records, and the bucket must get them too. */
  async #checkNewWrites(restore: Restore): Promise<void> {
    const workload = this.#startWorkload()
    const { image } = restore.restored.committedMetadata
    await this.#waitFor('new records are uploaded', () =>
      permanentTopics.flatMap((name) =>
        (image.topics.get(name)?.partitions ?? []).flatMap(({ topicId, partition }) => {
          const prefix = prefixOf(topicId, remoteLogIdOf(image, topicId) ?? null, partition)
          const endOffset = this.#audit.endOffsetAt(prefix)
          return endOffset > reportedEnd(restore, name, partition) ? [] : `${name}-${partition}`
        }),
      ),
    )
    workload.close()
  }

  /** Rules T9 and T13, for the deletions of the lost cluster and of the restored one. */
  async #checkDeletions(): Promise<void> {
    const cluster = this.#current
    await this.#waitFor('deleted topics leave no object', () => {
      const { topics, topicsById } = cluster.committedMetadata.image
      const remaining = temporaryTopics.flatMap((name) => topics.get(name)?.topicId ?? [])
      for (const topicId of remaining) deleteTopic(cluster, topicId)
      eraseLongRetained(cluster, this.#random)
      return [...remaining, ...this.#audit.leftovers(topicsById)]
    })
  }

  #injectFaults(durationMs: number): void {
    const random = this.#random
    const faults = randomObjectStoreFaults(random)
    const delayMs = Math.min(faults.delayMs, 20)
    this.#store.faults = { ...faults, delayMs, timeoutMs: storeTimeoutMs, maxLateMs }
    this.#faults = {
      untilMs: this.#nowMs + durationMs,
      crashChance: random.pick([0, 0.01, 0.03]),
      outageChance: random.pick([0, 0.01]),
    }
  }

  async #step(): Promise<void> {
    const random = this.#random
    const store = this.#store
    const { untilMs, crashChance, outageChance } = this.#faults
    const isFaulty = this.#nowMs < untilMs
    if (!isFaulty) {
      store.isDown = false
      store.faults = { ...healthyObjectStore, timeoutMs: storeTimeoutMs }
    } else if (random.chance(store.isDown ? 0.08 : outageChance)) store.isDown = !store.isDown
    for (const cluster of this.clusters) cluster.step(random, isFaulty ? crashChance : 0)
    for (const workload of this.#workloads) workload.step()
    await this.#current.runUntil(this.#nowMs + 1 + random.below(2 * stepIntervalMs))
    this.#audit.check()
    if (this.#failure !== undefined) throw this.#failure
  }

  async #runFor(durationMs: number): Promise<void> {
    const endMs = this.#nowMs + durationMs
    while (this.#nowMs < endMs) await this.#step()
  }

  async #waitFor(goal: string, problems: () => readonly string[]): Promise<void> {
    const endMs = this.#nowMs + progressTimeoutMs
    for (let remaining = problems(); remaining.length > 0; remaining = problems()) {
      checkInvariant(this.#nowMs < endMs, 'progress', () => `${goal}: ${remaining.join('; ')}`)
      await this.#step()
    }
  }

  #complete(goal: string, task: Promise<void>): Promise<void> {
    const pending = ['timed out']
    this.#watch(task.then(() => pending.pop()))
    return this.#waitFor(goal, () => pending)
  }

  #watch(task: Promise<unknown> | undefined): void {
    task?.catch((error: unknown) => {
      this.#failure ??= error
    })
  }
}

async function runOnce(seed: number) {
  const simulation = new RestoreSimulation(seed)
  const { clusters } = simulation
  try {
    await simulation.run()
    const trace = clusters.map(({ network }) => network.trace.value).join('-')
    return { trace, virtualMs: clusters[0]?.clock.monotonic() ?? 0, coverage: simulation.coverage }
  } finally {
    simulation.stop()
  }
}

/** Runs one simulation, and repeats every fiftieth seed to verify determinism. */
export async function simulateRestore(seed: number) {
  const summary = await runOnce(seed)
  if (seed % 50 !== 0) return summary
  const { trace } = await runOnce(seed)
  checkInvariant(
    trace === summary.trace,
    'simulation is deterministic',
    () => `${trace}, ${summary.trace}`,
  )
  return summary
}
