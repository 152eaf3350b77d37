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
 *
 * Each offset is committed with the leader that its task knew, and with the failovers that it had
 * yet to pass. A new instance compares those with the current leaders, and so also waits for a
 * change that happened while no instance was running.
 */
import { type Address, max, min, sleep } from '@naru/base'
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

type Committed = TopicPartition & { readonly metadata: string | null }

/** The cluster as one session sees it. */
export interface FailoverPorts {
  /** Aborts when the session ends. */
  readonly signal: AbortSignal
  /** The cached metadata of each client. A client knows of a leader before it reads from it. */
  viewsOf(topic: string): readonly (TopicView | undefined)[]
  addressOf(brokerId: number): Address | undefined
  /** Includes those that the cluster has fenced. */
  brokers(): Promise<readonly (Address & { readonly nodeId: number })[]>
  /** The offsets of all tasks of the application. */
  committed(): Promise<readonly Committed[]>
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

interface LeaderChange {
  readonly formerLeader: number
  /** Undefined if it must be looked up. */
  readonly address: Address | undefined
  /** This and `noticedAt` are on the monotonic clock. */
  readonly lastFetchAt: number
}

interface Failover extends LeaderChange {
  readonly noticedAt: number
  /** By partition. Undefined for those that this instance was not reading. */
  readonly startOffsets: (bigint | undefined)[]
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
  changeCount = 0
  readonly #config: Config
  readonly #topics = new Map<string, Topic>()
  #session: { readonly names: readonly string[]; readonly ports: FailoverPorts } | undefined
  #hasRecalled = false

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

  /** Begins the failovers that earlier instances have missed or not finished. Follows `follow`. */
  async recall(): Promise<void> {
    if (this.#hasRecalled || !this.#session?.names.length) return
    const { ports } = this.#session
    const committed = Map.groupBy(await ports.committed(), ({ topic }) => topic)
    this.update()
    for (const [name, topic] of this.#topics) {
      const formerLeaders = (committed.get(name) ?? []).flatMap(({ partition, metadata }) => {
        const field = parseField(metadata)
        if (field === undefined) return []
        const hasChanged = field.leaderEpoch < (topic.partitions[partition]?.leaderEpoch ?? -1)
        return hasChanged ? [field.leader, ...field.formerLeaders] : field.formerLeaders
      })
      // The address is not committed, or whoever may commit could obtain the client's credentials.
      // How long producers have failed is unknown, so they get the longest backoff.
      for (const formerLeader of new Set(formerLeaders))
        this.#begin(
          name,
          topic,
          { formerLeader, address: undefined, lastFetchAt: -Infinity },
          ports,
        )
    }
    this.#hasRecalled = true
  }

  /** Takes over the end offsets that the previous owner of a task had seen. */
  adopt(committed: readonly Committed[]): void {
    for (const { topic: name, partition, metadata } of committed) {
      const { endOffset } = parseField(metadata) ?? {}
      const topic = this.#topics.get(name)
      const known = topic?.partitions[partition]
      if (endOffset === undefined || topic === undefined || known === undefined) continue
      known.lastFetch ??= { fetchedAtMs: this.#config.clock.monotonic(), endOffset }
      for (const { startOffsets } of topic.failovers) startOffsets[partition] ??= endOffset
    }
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
    return topic.failovers.find(
      (it) => isAhead(it, partition, offset) && offset >= (it.startOffsets[partition] ?? 0n),
    )?.formerLeader
  }

  /** For example, ` leader=3,7,120,1`: broker 3 in epoch 7, and from offset 120, a wait for 1. */
  fieldAt({ topic: name, partition }: TopicPartition, offset: bigint): string {
    const topic = this.#topics.get(name)
    const known = topic?.partitions[partition]
    if (topic === undefined || known === undefined) return ''
    const ahead = topic.failovers.filter((it) => isAhead(it, partition, offset))
    const endOffset = ahead.reduce(
      (first, { startOffsets }) => min(first, startOffsets[partition] ?? offset),
      known.lastFetch?.endOffset ?? offset,
    )
    const formerLeaders = new Set(ahead.map(({ formerLeader }) => formerLeader))
    return ` leader=${[known.leader, known.leaderEpoch, endOffset, ...formerLeaders].join()}`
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
    const now = this.#config.clock.monotonic()
    for (const [formerLeader, lost] of Map.groupBy(former, ({ leader }) => leader)) {
      const lastFetchAt = Math.min(...lost.map(({ lastFetch }) => lastFetch?.fetchedAtMs ?? now))
      this.#begin(name, topic, { formerLeader, address: lost[0]?.address, lastFetchAt }, ports)
    }
  }

  #begin(name: string, topic: Topic, change: LeaderChange, ports: FailoverPorts): void {
    const failover = {
      ...change,
      noticedAt: this.#config.clock.monotonic(),
      startOffsets: topic.partitions.map(({ lastFetch }) => lastFetch?.endOffset),
      endOffsets: undefined,
    }
    const ended = topic.failovers.filter((it) => !isPending(it)).slice(-maxEndedFailovers)
    topic.failovers = [...ended, ...topic.failovers.filter(isPending), failover]
    topic.endedAt = Infinity
    this.changeCount++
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
        this.changeCount++
        return ports.wake()
      } catch (err) {
        if (!NaruError.is(err)) throw err
        if (!signal.aborted) logger.warn('streams-end-offsets-failed', { err })
      }
    }
  }

  async #awaitFormerLeader(topic: string, failover: Failover, ports: FailoverPorts) {
    const { applicationId, clock, logger } = this.#config
    const { formerLeader: brokerId, noticedAt } = failover
    const { signal } = ports
    if (brokerId < 0) return
    for (let attempts = 0; clock.monotonic() < noticedAt + maxFailoverMs; attempts++) {
      const address = failover.address ?? (await findBroker(ports, brokerId))
      if ((address !== undefined && !(await ports.isSilent(address))) || signal.aborted) return
      if (attempts === 0) logger.warn('streams-silent-leader', { applicationId, topic, brokerId })
      await sleep(clock, retryDelayMs, signal)
    }
  }
}

const isPending = ({ endOffsets }: Failover) => endOffsets === undefined

/** Whether a task at `offset` has yet to pass the rows that a failover may have delayed. */
function isAhead({ startOffsets, endOffsets }: Failover, partition: number, offset: bigint) {
  if (endOffsets === undefined) return true
  // Without a start, an ended failover would stop the time of a backlog of any length.
  const start = startOffsets[partition]
  return start !== undefined && max(start, offset) < (endOffsets.get(partition) ?? 0n)
}

/** Undefined for the offsets of an earlier release, or of a tool that resets them. */
function parseField(metadata: string | null) {
  const match = / leader=(-?\d+),(-?\d+),(\d+)((?:,-?\d+)*)/.exec(metadata ?? '')
  if (match === null) return undefined
  const [, leader, leaderEpoch, endOffset = '', formerLeaders = ''] = match
  return {
    leader: Number(leader),
    leaderEpoch: Number(leaderEpoch),
    endOffset: BigInt(endOffset),
    formerLeaders: formerLeaders.split(',').slice(1).map(Number),
  }
}

async function findBroker(ports: FailoverPorts, brokerId: number): Promise<Address | undefined> {
  try {
    return (await ports.brokers()).find(({ nodeId }) => nodeId === brokerId)
  } catch (error) {
    if (!NaruError.is(error)) throw error
    return undefined
  }
}
