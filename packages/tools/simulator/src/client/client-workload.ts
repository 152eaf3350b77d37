/**
 * A producer and a consumer of `@naru/client` on one topic. Their retry timeout outlasts the
 * faults, so no call may fail, and the nth record sent must be stored and consumed at offset n.
 */
import type { Client, Producer } from '@naru/client'
import { createClient } from '@naru/client/internal'
import { type SeededRandom, SimulatedProcess } from '@naru/fakes'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { kafkaPort } from '../replication/broker-config.ts'
import { ensureFixedTopic, fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Workload } from '../replication/workload.ts'

const { name: topic, topicId } = fixedTopic

/** Record counts of one partition. */
interface Progress {
  readonly partition: number
  sent: number
  acknowledged: number
  consumed: number
}

export class ClientWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #process: SimulatedProcess
  readonly #client: Client
  readonly #producer: Producer
  readonly #partitions: readonly Progress[]
  #isConsuming = false
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#random = cluster.random.split()
    this.#process = new SimulatedProcess(cluster.clock)
    const bootstrap = cluster.nodes.map(({ host }) => ({ host, port: kafkaPort }))
    this.#client = createClient(bootstrap, {
      clock: this.#process,
      random: this.#random.split(),
      transport: cluster.transport.forProcess('client', this.#process),
      requestTimeoutMs: 800,
      retryTimeoutMs: 600_000,
      // Injected faults cause background errors. The checkers validate their effects.
      onError() {},
    })
    this.#producer = this.#client.producer({ lingerMs: this.#random.pick([0, 50]) })
    this.#partitions = Array.from({ length: this.#random.pick([1, 3]) }, (_, partition) => ({
      partition,
      sent: 0,
      acknowledged: 0,
      consumed: 0,
    }))
  }

  step(): void {
    if (this.#isDone || !ensureFixedTopic(this.#cluster, this.#random, this.#partitions.length))
      return
    if (!this.#isConsuming) this.#spawn(this.#consume())
    this.#isConsuming = true
    for (const progress of this.#partitions)
      if (this.#random.chance(0.5)) this.#spawn(this.#produce(progress))
  }

  finish(): void {
    this.#isDone = true
    this.#cluster.transport.lossChance = 0
  }

  close(): void {
    this.#process.kill()
  }

  *problems(): Generator<string> {
    const states = this.#cluster.committedMetadata.image.topicsById.get(topicId)?.partitions
    // The consumer starts only once it has the offsets of all partitions.
    if (states?.some((state) => this.#cluster.isOffline(state))) return
    for (const progress of this.#partitions) {
      const { sent, acknowledged, consumed } = progress
      if (acknowledged < sent || consumed < sent) yield `client: ${JSON.stringify(progress)}`
    }
  }

  check(_: string, partition: number): void {
    const { oracle, invariants } = this.#cluster
    oracle.check(invariants.committedOf(topicId, partition))
  }

  async #produce(progress: Progress): Promise<void> {
    const { partition } = progress
    const sequence = progress.sent++
    const { offset } = await this.#producer.send({ topic, partition, value: `0:${sequence}` })
    const { endOffset } = this.#cluster.invariants.committedOf(topicId, partition)
    checkInvariant(
      offset === BigInt(sequence) && offset < endOffset,
      'acknowledged records are committed once and in order',
      () => `record ${sequence} of ${topic}-${partition} at ${offset}, committed ${endOffset}`,
    )
    progress.acknowledged++
    this.#cluster.oracle.acknowledgedCount++
  }

  async #consume(): Promise<void> {
    for await (const { partition, offset, value } of this.#client.consume(topic, {
      from: 'earliest',
    })) {
      const sequence = (this.#partitions[partition] as Progress).consumed++
      checkInvariant(
        offset === BigInt(sequence) && String(value) === `0:${sequence}`,
        'records are consumed once and in order',
        () => `${topic}-${partition}: got ${value} at ${offset}, expected record ${sequence}`,
      )
    }
  }

  /** Rethrows a rejection from the simulation's event loop, which fails the run. */
  #spawn(task: Promise<void>): void {
    task.catch((error: unknown) =>
      this.#cluster.clock.setImmediate(() => {
        throw error
      }),
    )
  }
}
