/**
 * Stops the event time of an input topic while its producers may be looking for a new leader.
 *
 * A host that hangs or loses power closes no connections. The cluster replaces it within seconds,
 * but a Kafka producer waits for a response for 30 s or more. The partition then has a leader and
 * no backlog, and looks idle. If it took the time of its source, the rows that the producer still
 * holds would be late. Its next row proves nothing either, because that may come from a producer
 * that has recovered sooner than another. A producer that waits for one partition can also delay
 * its writes to the others, so the whole topic stops.
 *
 * Each change of a leader is a *failover* here, and ends in three steps:
 *
 * 1. The former leader responds, or its host refuses the connection. Either ends the wait of a
 *    producer too. Otherwise, this step ends after `maxFailoverMs`.
 * 2. Producers back off for longer the longer they fail, so they get as much time again as the
 *    partition has gone without a successful fetch, up to `maxBackoffMs`.
 * 3. The end offsets are looked up. Every delayed row is below them.
 *
 * Invariant: a partition's time stops from the last end offset that was seen before the
 * change, up to that of step 3. Its records are processed as usual. Since the span is one of
 * offsets, a task with a backlog stops its time only when it gets there.
 *
 * A planned change, as for a restart or a preferred leader, needs no rule of its own. The former
 * leader responds at once and the last fetch is recent, so all steps take a moment. Slowness alone
 * never starts a failover.
 */
import { type Address, sleep } from '@naru/base'
import { NaruError, type TopicPartition, type TopicView } from '@naru/client'
import { type FailoverStatus, maxFailoverMs } from '../processor/ports.ts'
import type { StreamsConfig } from './config.ts'

/** The longest default backoff of a Kafka client: librdkafka's `reconnect.backoff.max.ms`. */
const maxBackoffMs = 10_000
const retryDelayMs = 1000
/** How many ended failovers of a topic are kept for tasks that have yet to read their rows. */
const maxEndedFailovers = 16

export interface LastFetch {
  /** On the monotonic clock. */
  readonly fetchedAtMs: number
  readonly endOffset: bigint
}

/** The cluster as one session sees it. */
export interface FailoverPorts {
  /** Aborts when the session ends. */
  readonly signal: AbortSignal
  /** The cached metadata of each client. A client knows of a leader before it reads from it. */
  viewsOf(topic: string): readonly (TopicView | undefined)[]
  addressOf(brokerId: number): Address | undefined
  lastFetchOf(partition: TopicPartition): LastFetch | undefined
  isSilent(address: Address): Promise<boolean>
  endOffsetsOf(topic: string): Promise<ReadonlyMap<number, bigint>>
  /** Called when a failover has ended. */
  wake(): void
  fail(error: unknown): void
}

interface Partition {
  leaderEpoch: number
  /** While the partition has no leader, the last one that it had. */
  leader: number
  address: Address | undefined
  /** Undefined if another instance reads the partition. */
  lastFetch: LastFetch | undefined
}

interface Failover {
  readonly formerLeader: number
  readonly address: Address | undefined
  /** This and `lastFetchAt` are on the monotonic clock. */
  readonly noticedAt: number
  readonly lastFetchAt: number
  /** By partition. Undefined for those that this instance was not reading. */
  readonly startOffsets: readonly (bigint | undefined)[]
  endOffsets: ReadonlyMap<number, bigint> | undefined
}

interface Topic {
  readonly topicId: string
  readonly partitions: Partition[]
  failovers: Failover[]
  /** When the last failover ended. Infinity while one is pending. */
  endedAt: number
  /** The end offsets of the last failover that has ended. */
  endOffsets?: ReadonlyMap<number, bigint>
}

type Config = Pick<StreamsConfig, 'applicationId' | 'clock' | 'logger'>

/** Outlives sessions, because the failure of a broker often ends one. */
export class Failovers implements FailoverStatus {
  readonly #config: Config
  readonly #topics = new Map<string, Topic>()
  #session: { readonly names: readonly string[]; readonly ports: FailoverPorts } | undefined

  constructor(config: Config) {
    this.#config = config
  }

  /** Starts to follow topics in a new session, which resumes the failovers of the previous one. */
  follow(names: readonly string[], ports: FailoverPorts): void {
    this.#session = { names, ports }
    for (const [name, topic] of this.#topics) {
      for (const failover of topic.failovers.filter(isPending))
        this.#awaitProducers(name, topic, failover, ports).catch(ports.fail)
    }
    this.update()
  }

  /** Looks for new leaders, without I/O. Call it before tasks get records or end offsets. */
  update(): void {
    if (this.#session === undefined) return
    const { names, ports } = this.#session
    for (const name of names) {
      for (const view of ports.viewsOf(name)) if (view !== undefined) this.#compare(view, ports)
      // This follows the comparison, because the last fetch may already be from the new leader.
      for (const [partition, known] of this.#topics.get(name)?.partitions.entries() ?? [])
        known.lastFetch = ports.lastFetchOf({ topic: name, partition }) ?? known.lastFetch
    }
  }

  /** Forgets the last fetch of all other partitions, which would look like a long outage. */
  retain(assigned: readonly TopicPartition[]): void {
    for (const [name, { partitions }] of this.#topics) {
      const own = new Set(assigned.flatMap((it) => (it.topic === name ? it.partition : [])))
      for (const [partition, known] of partitions.entries())
        if (!own.has(partition)) known.lastFetch = undefined
    }
  }

  formerLeaderAt({ topic: name, partition }: TopicPartition, offset: bigint): number | undefined {
    const topic = this.#topics.get(name)
    if (topic === undefined) return undefined
    // This runs for each record, and almost all of them follow the last failover.
    if (topic.endedAt < Infinity && offset >= (topic.endOffsets?.get(partition) ?? 0n))
      return undefined
    for (const failover of topic.failovers) {
      const start = failover.startOffsets[partition]
      if (start !== undefined && offset < start) continue
      // Without a start, an ended failover would stop the time of a backlog of any length.
      const end = start === undefined ? 0n : (failover.endOffsets?.get(partition) ?? 0n)
      if (isPending(failover) || offset < end) return failover.formerLeader
    }
    return undefined
  }

  endedAt(name: string): number {
    return this.#topics.get(name)?.endedAt ?? -Infinity
  }

  #compare({ name, topicId, partitions }: TopicView, ports: FailoverPorts): void {
    let topic = this.#topics.get(name)
    if (topic?.topicId !== topicId) {
      topic = { topicId, partitions: [], failovers: [], endedAt: -Infinity }
      this.#topics.set(name, topic)
    }
    const former: Partition[] = []
    for (const { partition, leader, leaderEpoch } of partitions) {
      const known = topic.partitions[partition]
      if (known !== undefined && leaderEpoch <= known.leaderEpoch) continue
      if (known !== undefined) former.push(known)
      const broker = leader < 0 && known ? known : { leader, address: ports.addressOf(leader) }
      topic.partitions[partition] = {
        leaderEpoch,
        leader: broker.leader,
        address: broker.address,
        lastFetch: known?.lastFetch,
      }
    }
    if (former.length === 0) return
    for (const lost of Map.groupBy(former, ({ leader }) => leader).values())
      this.#begin(name, topic, lost, ports)
  }

  /** @param lost The partitions that one broker has lost, as they were before. */
  #begin(name: string, topic: Topic, lost: readonly Partition[], ports: FailoverPorts): void {
    const { leader: formerLeader, address } = lost[0] as Partition
    const noticedAt = this.#config.clock.monotonic()
    const failover = {
      formerLeader,
      address,
      noticedAt,
      lastFetchAt: Math.min(...lost.map(({ lastFetch }) => lastFetch?.fetchedAtMs ?? noticedAt)),
      startOffsets: topic.partitions.map(({ lastFetch }) => lastFetch?.endOffset),
      endOffsets: undefined,
    }
    const ended = topic.failovers.filter((it) => !isPending(it)).slice(-maxEndedFailovers)
    topic.failovers = [...ended, ...topic.failovers.filter(isPending), failover]
    topic.endedAt = Infinity
    this.#awaitProducers(name, topic, failover, ports).catch(ports.fail)
  }

  async #awaitProducers(name: string, topic: Topic, failover: Failover, ports: FailoverPorts) {
    const { clock, logger } = this.#config
    const { signal } = ports
    await this.#awaitFormerLeader(name, failover, ports)
    const now = clock.monotonic()
    const leftMs = Math.max(0, failover.noticedAt + maxFailoverMs - now)
    await sleep(clock, Math.min(now - failover.lastFetchAt, maxBackoffMs, leftMs), signal)
    for (; !signal.aborted; await sleep(clock, retryDelayMs, signal)) {
      try {
        failover.endOffsets = await ports.endOffsetsOf(name)
        topic.endOffsets = failover.endOffsets
        if (!topic.failovers.some(isPending)) topic.endedAt = clock.monotonic()
        return ports.wake()
      } catch (err) {
        if (!NaruError.is(err)) throw err
        if (!signal.aborted) logger.warn('streams-end-offsets-failed', { err })
      }
    }
  }

  async #awaitFormerLeader(topic: string, failover: Failover, { signal, isSilent }: FailoverPorts) {
    const { applicationId, clock, logger } = this.#config
    const { address, formerLeader: brokerId, noticedAt } = failover
    if (address === undefined) return
    for (let attempts = 0; clock.monotonic() < noticedAt + maxFailoverMs; attempts++) {
      if (!(await isSilent(address)) || signal.aborted) return
      if (attempts === 0) logger.warn('streams-silent-leader', { applicationId, topic, brokerId })
      await sleep(clock, retryDelayMs, signal)
    }
  }
}

const isPending = ({ endOffsets }: Failover) => endOffsets === undefined
