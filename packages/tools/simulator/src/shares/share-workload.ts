/** Several share groups on one topic with transactions, compaction and retention. */
import { healthyNetwork } from '@naru/fakes'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { headerOf, JobLog } from './job-log.ts'
import { pageCoverage } from './page-coverage.ts'
import { type GroupEnvironment, ShareGroup } from './share-group.ts'
import { randomShareOptions, randomTopicOptions, type Scenario } from './share-options.ts'
import { ShareTopic } from './share-topic.ts'

export class ShareWorkload implements GroupEnvironment {
  readonly cluster: ReplicationCluster
  readonly logs: readonly JobLog[]
  readonly coverage = new Set<string>()
  readonly maxWarmUpMs = 12_000
  isDraining = false
  readonly #groups: readonly ShareGroup[]
  readonly #topic: ShareTopic
  /** By topic, with the number of letters that have been read. */
  readonly #deadLetters = new Map<string, { readonly log: JobLog; count: number }>()
  #hasFaults = false

  constructor(cluster: ReplicationCluster, scenario: Scenario) {
    const random = cluster.random.split()
    const options = randomTopicOptions(random, scenario)
    const { name: topic, topicId } = fixedTopic
    this.cluster = cluster
    this.logs = Array.from(
      { length: options.partitionCount },
      (_, partition) => new JobLog(cluster, { topic, topicId, partition }),
    )
    for (const { committed } of this.logs)
      committed.allowsUncleanElections = options.hasUncleanElections
    const { maxRoundTripMs } = cluster.network.links
    this.#groups = Array.from({ length: options.groupCount }, (_, index) => {
      const groupOptions = randomShareOptions(random, options, { index, maxRoundTripMs })
      return new ShareGroup(this, groupOptions, random.split())
    })
    this.#topic = new ShareTopic(this, options, random)
    cluster.isDiskSlow = false
    cluster.transport.lossChance = 0
    // A faulty quorum makes the warm-up the longest part of a run, so only some runs have one.
    if (random.chance(0.1)) return
    cluster.network.faults = healthyNetwork
    cluster.disk = healthyDisk
  }

  /** Until the internal topics exist, faults would hit no delivery. */
  get isWarmingUp(): boolean {
    return !this.#groups.some(({ hasPosition }) => hasPosition)
  }

  step(): void {
    this.check()
    if (!this.isDraining && !this.isWarmingUp) this.#beginFaults()
    const configureGroups = () => this.#groups.filter((it) => !it.ensureConfigured()).length === 0
    if (!this.#topic.ensureCreated(configureGroups)) return
    if (!this.isDraining) this.#topic.step(this.isWarmingUp)
    for (const group of this.#groups) group.step()
  }

  finish(): void {
    this.isDraining = true
    this.cluster.transport.lossChance = 0
    this.#topic.close()
  }

  close(): void {
    for (const group of this.#groups) group.close()
    this.#topic.close()
  }

  *problems(): Generator<string> {
    const { cluster } = this
    const topics = cluster.committedMetadata.image.topics.values()
    if (topics.some(({ partitions }) => partitions.some((state) => cluster.isOffline(state))))
      return
    for (const group of this.#groups) yield* group.problems()
  }

  /** Responses are checked as they arrive. */
  check(): void {
    this.#topic.check()
    this.readDeadLetters()
    for (const group of this.#groups) group.check()
  }

  readDeadLetters(): void {
    for (const [topic, { topicId }] of this.cluster.committedMetadata.image.topics) {
      if (!topic.startsWith('dlq.')) continue
      const letters = this.#deadLetters.get(topic) ?? {
        log: new JobLog(this.cluster, { topic, topicId, partition: 0 }),
        count: 0,
      }
      this.#deadLetters.set(topic, letters)
      const { jobs } = letters.log
      if (jobs.size === letters.count) continue
      for (const { name, record } of jobs.values().drop(letters.count)) {
        letters.count++
        const groupId = headerOf(record, '__dlq.errors.group')
        const group = this.#groups.find(({ options }) => options.groupId === groupId)
        checkInvariant(
          group?.options.deadLetterTopic === topic,
          'a dead letter is in the topic of its group',
          () => `${name} of ${groupId}`,
        )
        if (topic === `dlq.${groupId}`) this.coverage.add('letters: in a topic of the broker')
        group?.oracles[Number(headerOf(record, '__dlq.errors.partition'))]?.onDeadLetter(record)
      }
    }
  }

  /** The cases that have occurred, once the run has ended. */
  summarize(): string[] {
    const cases = new Set([...this.coverage, ...pageCoverage(this.cluster)])
    for (const { options } of this.#groups.filter(({ hasPosition }) => hasPosition)) {
      if (options.isQueue) cases.add('group: queue created by a worker')
      if (options.recordsPerSecond > 0) cases.add('group: rate limited')
    }
    return [...cases]
  }

  #beginFaults(): void {
    if (this.#hasFaults) return
    const { cluster } = this
    this.#hasFaults = true
    cluster.isDiskSlow = true
    cluster.transport.lossChance = cluster.dataOptions.lossChance
    cluster.network.faults = cluster.options.network
    cluster.disk = cluster.options.disk
  }
}
