/**
 * A pipelining gRPC producer on a topic that grows and changes its size limit. Its streams stall,
 * lose responses and are abandoned, while their brokers keep running the requests.
 */
import { firstIndexWhere } from '@naru/base'
import { partitionForKey } from '@naru/client'
import type { SeededRandom } from '@naru/fakes'
import type { PlainProduceResponse } from '@naru/grpc-api/testing'
import { visibleRecords } from '../applications/stored-records.ts'
import type { Incarnation } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import type { Workload } from '../replication/workload.ts'
import { type Entry, type Failure, ModelProducer } from './model-producer.ts'
import { Gateway, SimulatedStream } from './simulated-stream.ts'

const { name: topic, topicId } = fixedTopic
const maxPartitions = 6
const maxBacklog = 24
const dayMs = 86_400_000
const attemptTimeoutMs = 1_000
/** Both are below the smallest segment. An `oversized` record fits only the second. */
const sizeLimits = ['400', '1900']
const oversizedBytes = 400
const faults = ['negative timestamp', 'future timestamp', 'oversized'] as const

interface SentEntry extends Entry {
  readonly fault: (typeof faults)[number] | undefined
  readonly partition: number | undefined
}

export class StreamWorkload implements Workload {
  /** The cases that have occurred. */
  readonly coverage = new Set<string>()
  readonly #cluster: ReplicationCluster
  readonly #random: SeededRandom
  readonly #chances: Record<'explicit' | 'invalid' | 'growth' | 'limit' | 'streamFault', number>
  readonly #producer = new ModelProducer(topic)
  /** In the order of the application. Each value starts with its index here. */
  readonly #entries: SentEntry[] = []
  readonly #gateways = new Map<Incarnation, Gateway>()
  /** The partition of each record that `check` has found. */
  readonly #found = new Map<number, number>()
  readonly #initialCount: number
  #stream: SimulatedStream | undefined
  #deadlineMs = 0
  #growAtMs: number | undefined
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    const random = cluster.random.split()
    this.#cluster = cluster
    this.#random = random
    this.#initialCount = random.pick([1, 2, 3])
    this.#chances = {
      explicit: random.pick([0, 0, 0.5, 1]),
      invalid: random.pick([0, 0.02, 0.1, 0.2]),
      growth: random.pick([0, 0.001, 0.001, 0.02]),
      limit: random.pick([0, 0, 0.05]),
      streamFault: random.pick([0, 0.03, 0.1]),
    }
  }

  get isWarmingUp(): boolean {
    return this.#entries[0]?.outcome === undefined
  }

  step(): void {
    if (this.#partitions.length === 0) this.#createTopic()
    else if (!this.#isDone) {
      if (!this.isWarmingUp) this.#changeTopic()
      if (this.#random.chance(this.#chances.streamFault)) this.#disturbStream()
      for (let count = this.#random.below(4); count > 0; count--) this.#addBatch()
    }
    const isOverdue = this.#cluster.clock.monotonic() > this.#deadlineMs
    if (this.#producer.inFlight > 0 && isOverdue) this.#endStream()
    this.#send()
  }

  finish(): void {
    this.#isDone = true
    this.#cluster.transport.lossChance = 0
  }

  close(): void {
    this.#stream?.loseResponses()
    for (const { client } of this.#gateways.values()) void client.destroy()
    this.#gateways.clear()
  }

  *problems(): Generator<string> {
    if (this.#partitions.some((state) => this.#cluster.isOffline(state))) return
    if (this.#producer.backlog > 0) yield `producer: ${this.#producer.backlog} batches are pending`
  }

  check(_: string, partition: number): void {
    const stored = visibleRecords(this.#cluster.invariants.committedOf(topicId, partition))
    const indexes = stored.map(({ value }) => Number.parseInt(String(value), 10))
    const describe = (index: number) => () =>
      `record ${index} in ${topic}-${partition}, which has ${indexes.join()}`
    const earlier: number[] = []
    for (const index of indexes) {
      const entry = this.#entries[index] as SentEntry
      checkInvariant(!this.#found.has(index), 'no record is stored twice', describe(index))
      this.#found.set(index, partition)
      checkInvariant(
        this.#belongsIn(entry, partition),
        'a record is in its partition',
        describe(index),
      )
      if (entry.outcome !== undefined && 'reason' in entry.outcome) {
        // An abandoned stream may store such a record at any time.
        checkInvariant(entry.outcome.isUnknown, 'a failed record is not stored', describe(index))
        continue
      }
      const overtaking = earlier.slice(
        firstIndexWhere(earlier.length, (at) => (earlier[at] as number) > index),
      )
      checkInvariant(
        overtaking.every((other) =>
          this.#mayOvertake(this.#entries[other] as SentEntry, entry, partition),
        ),
        'a partition keeps the order',
        describe(index),
      )
      earlier.splice(earlier.length - overtaking.length, 0, index)
    }
    for (const [index, entry] of this.#entries.entries()) {
      const { outcome } = entry
      if (outcome === undefined) continue
      if ('reason' in outcome) this.#checkFailure(index, entry, outcome)
      else if (outcome.partition === partition) {
        const isStored = indexes[Number(outcome.offset)] === index
        checkInvariant(isStored, 'an acknowledged record is at its offset', describe(index))
        this.#cluster.oracle.acknowledgedCount++
      }
    }
  }

  /** A valid record fails only as a replacement, and only if the topic has changed. */
  #checkFailure(index: number, { fault }: SentEntry, failure: Failure): void {
    const hasChanged = this.coverage.has('growth') || this.coverage.has('new limit')
    checkInvariant(
      fault !== undefined || (failure.isReplacement && hasChanged),
      'an invalid record fails alone',
      () => `record ${index}: ${JSON.stringify(failure)}`,
    )
    this.coverage.add(fault ?? 'refused replacement')
  }

  /**
   * Two records for which the broker chooses partitions have no order while they are bound for
   * different ones. If the topic then grows, the retry of the first may bring them together.
   */
  #mayOvertake(later: SentEntry, entry: SentEntry, partition: number): boolean {
    if (later.partition !== undefined || entry.partition !== undefined) return false
    const [laterKey, key] = [later.record.key, entry.record.key]
    const wereApart = (count: number) =>
      count > Math.max(1, partition) &&
      (laterKey === null || partitionForKey(laterKey, count) === partition) &&
      (key === null || partitionForKey(key, count) !== partition)
    for (let count = this.#initialCount; count < this.#partitions.length; count++)
      if (wereApart(count)) return true
    return false
  }

  #belongsIn({ partition: explicit, record: { key } }: SentEntry, partition: number): boolean {
    if (explicit !== undefined || key === null) return (explicit ?? partition) === partition
    return this.#partitions.some((_, index) => partitionForKey(key, index + 1) === partition)
  }

  get #partitions() {
    return this.#cluster.committedMetadata.image.topicsById.get(topicId)?.partitions ?? []
  }

  #createTopic(): void {
    const configs = [
      { name: 'max.message.bytes', value: sizeLimits[0] as string },
      { name: 'message.timestamp.after.max.ms', value: `${30 * dayMs}` },
    ]
    const partitions = this.#initialCount
    const created = { name: topic, partitions, replicationFactor: 3, assignments: [], configs }
    const command = { type: 'createTopic', topic: created, topicId, validateOnly: false } as const
    this.#cluster.submit(command, this.#random)
  }

  #changeTopic(): void {
    const random = this.#random
    const isDue = this.#cluster.clock.monotonic() >= (this.#growAtMs ?? Infinity)
    if (isDue || random.chance(this.#chances.growth)) this.#grow()
    if (random.chance(this.#chances.limit)) {
      const value = random.pick(sizeLimits)
      const changes = [{ name: 'max.message.bytes', operation: 'set', value }] as const
      this.#cluster.submit(
        { type: 'alterTopicConfig', topic, changes, validateOnly: false },
        random,
      )
      this.coverage.add('new limit')
    }
  }

  #grow(): void {
    this.#growAtMs = undefined
    const count = this.#partitions.length + 1
    if (count > maxPartitions) return
    const growth = { name: topic, count, assignments: null, validateOnly: false }
    this.#cluster.submit({ type: 'createPartitions', ...growth }, this.#random)
    this.coverage.add('growth')
  }

  #addBatch(): void {
    if (this.#producer.backlog >= maxBacklog) return
    const random = this.#random
    // A new partition may be unknown to a broker for longer than that waits for it.
    const partition = random.chance(this.#chances.explicit)
      ? random.below(this.#initialCount)
      : undefined
    const entries = Array.from({ length: 1 + random.below(5) }, () => this.#newEntry(partition))
    this.#producer.add(partition, entries)
  }

  #newEntry(partition: number | undefined): SentEntry {
    const random = this.#random
    const fault = random.chance(this.#chances.invalid) ? random.pick(faults) : undefined
    const timestamps = {
      'negative timestamp': -1n,
      'future timestamp': BigInt(this.#cluster.clock.now() + 60 * dayMs),
      oversized: undefined,
    }
    const record = {
      key: random.chance(0.8) ? Buffer.from(`${random.below(20)}`) : null,
      value: Buffer.from(
        `${this.#entries.length}`.padEnd(fault === 'oversized' ? oversizedBytes : 0),
      ),
      headers: [],
      timestamp: fault && timestamps[fault],
    }
    const entry = { record, fault, partition }
    this.#entries.push(entry)
    return entry
  }

  #disturbStream(): void {
    const fault = this.#random.pick(['stall', 'lost responses', 'abandonment', 'late requests'])
    if (fault === 'lost responses') this.#stream?.loseResponses()
    if (fault === 'stall' || fault === 'late requests')
      this.#stream?.stall(this.#random.below(3_000))
    if (fault === 'late requests') {
      this.#addBatch()
      this.#send()
      // By the time they arrive, these requests would be divided differently.
      if (this.#chances.growth > 0)
        this.#growAtMs ??= this.#cluster.clock.monotonic() + this.#random.below(1_000)
    }
    if (fault === 'abandonment' || fault === 'late requests') this.#endStream()
    this.coverage.add(fault)
  }

  #send(): void {
    if (this.#producer.backlog === 0) return
    this.#stream ??= this.#openStream()
    while (this.#stream !== undefined) {
      if (this.#producer.inFlight === 0) this.#restartTimeout()
      const request = this.#producer.next()
      if (request === undefined) return
      if (request.isReplacement) this.coverage.add('replacement')
      if (this.#producer.inFlight === 16) this.coverage.add('full window')
      this.#stream.send(request)
    }
  }

  #openStream(): SimulatedStream | undefined {
    const serving = this.#cluster.brokers.filter(({ isStarted }) => isStarted)
    if (serving.length === 0) return undefined
    const { incarnation } = this.#random.pick(serving)
    const gateway =
      this.#gateways.get(incarnation) ?? new Gateway(this.#cluster, incarnation, this.#random)
    this.#gateways.set(incarnation, gateway)
    return new SimulatedStream(this.#cluster, gateway, this.#random, {
      onResponse: (response) => this.#onResponse(response),
      onEnd: (status) => {
        this.#endStream(status)
        this.#send()
      },
    })
  }

  #onResponse(response: PlainProduceResponse): void {
    for (const { isOutcomeUnknown } of response.errors)
      if (isOutcomeUnknown) this.coverage.add('unknown outcome')
    this.#producer.onResponse(response)
    this.#restartTimeout()
    this.#send()
  }

  #restartTimeout(): void {
    this.#deadlineMs = this.#cluster.clock.monotonic() + attemptTimeoutMs
  }

  #endStream(status = { isPermanent: false }): void {
    this.#stream?.abandon()
    this.#stream = undefined
    this.#producer.onEnd(status)
  }
}
