/**
 * A share group whose members join, leave, crash and stall, on a topic with transactions,
 * compaction and retention. The group must drain the topic after the faults, and again after an
 * offset reset.
 */
import { healthyNetwork, type SeededRandom } from '@naru/fakes'
import { healthyDisk } from '../cluster/cluster-options.ts'
import { CoordinatorClient } from '../groups/coordinator-client.ts'
import { fixedTopic } from '../replication/fixed-topic.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { DeliveryHistory } from './delivery-history.ts'
import { headerOf, JobLog } from './job-log.ts'
import { acknowledgeForeignRecord, describeOffsets, resetOffsets } from './share-clients.ts'
import { ShareMember } from './share-member.ts'
import { deadLetterTopic, groupId, randomShareOptions, type ShareOptions } from './share-options.ts'
import type { ShareContext } from './share-session.ts'
import { ShareTopic } from './share-topic.ts'

const maxMembers = 4

export class ShareWorkload implements ShareContext {
  readonly cluster: ReplicationCluster
  readonly options: ShareOptions
  readonly histories: readonly DeliveryHistory[]
  readonly maxWarmUpMs = 12_000
  isDraining = false
  readonly #random: SeededRandom
  readonly #topic: ShareTopic
  readonly #admin: CoordinatorClient
  readonly #deadLetters: JobLog
  readonly #members = new Set<ShareMember>()
  readonly #formerMembers: ShareMember[] = []
  #deadLetterCount = 0
  #hasFaults = false
  #isAdminBusy = false
  #needsReset: boolean
  /** Set from the first attempt of the reset until it is confirmed. */
  #resetOffsets: readonly bigint[] | undefined

  constructor(cluster: ReplicationCluster, hasUncleanElections: boolean) {
    const random = cluster.random.split()
    this.cluster = cluster
    this.#random = random
    this.options = randomShareOptions(random, hasUncleanElections)
    const names = Array.from({ length: this.options.partitionCount }, (_, partition) => ({
      topic: fixedTopic.name,
      topicId: fixedTopic.topicId,
      partition,
    }))
    this.histories = names.map((name) => new DeliveryHistory(cluster, name, this.options))
    this.#topic = new ShareTopic(this, random)
    this.#admin = new CoordinatorClient(cluster, random, groupId)
    const { name: topic, topicId } = deadLetterTopic
    this.#deadLetters = new JobLog(cluster, { topic, topicId, partition: 0 })
    this.#needsReset = this.options.resetsOffsets
    cluster.isDiskSlow = false
    cluster.transport.lossChance = 0
    // A faulty quorum makes the warm-up the longest part of a run, so only some runs have one.
    if (random.chance(0.1)) return
    cluster.network.faults = healthyNetwork
    cluster.disk = healthyDisk
  }

  /** Until the internal topics exist, faults would hit no delivery. */
  get isWarmingUp(): boolean {
    return this.histories.every(({ startOffset }) => startOffset < 0n)
  }

  step(): void {
    this.check()
    if (!this.isDraining && !this.isWarmingUp) this.#beginFaults()
    if (!this.#topic.ensureCreated()) return
    if (!this.isDraining) this.#disturb()
    else if (this.#needsReset && this.#backlog().length === 0 && !this.#isAdminBusy)
      this.#resetOffsets ??= this.#beginReset()
    if (this.#resetOffsets === undefined) this.#consume()
    else this.#reset(this.#resetOffsets)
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

  #consume(): void {
    while (this.#members.size < 2) this.#members.add(new ShareMember(this, this.#random.split()))
    for (const member of this.#members) member.step()
    if (this.#isAdminBusy || !(this.isDraining || this.#random.chance(0.3))) return
    this.#isAdminBusy = true
    describeOffsets(this, this.#admin, () => {
      this.#isAdminBusy = false
    })
  }

  finish(): void {
    this.isDraining = true
    this.cluster.transport.lossChance = 0
    this.#topic.close()
  }

  close(): void {
    for (const member of [...this.#members, ...this.#formerMembers]) member.crash()
    this.#topic.close()
    this.#admin.close()
  }

  *problems(): Generator<string> {
    const { cluster } = this
    const topics = cluster.committedMetadata.image.topics.values()
    if (topics.some(({ partitions }) => partitions.some((state) => cluster.isOffline(state))))
      return
    yield* this.#backlog()
    if (this.#needsReset) yield 'the offsets have not been reset'
  }

  /** Responses are checked as they arrive. */
  check(): void {
    this.#topic.check()
    this.readDeadLetters()
  }

  readDeadLetters(): void {
    for (const { record } of this.#deadLetters.jobs.values().drop(this.#deadLetterCount)) {
      this.#deadLetterCount++
      this.histories[Number(headerOf(record, '__dlq.errors.partition'))]?.onDeadLetter(record)
    }
  }

  /** A history has checked every record before its start offset. */
  #backlog(): string[] {
    return this.histories
      .filter(({ startOffset, log }) => startOffset !== log.committed.endOffset)
      .map(
        ({ name, startOffset, log }) =>
          `partition ${name.partition} is finished to ${startOffset} of ${log.committed.endOffset}`,
      )
  }

  #disturb(): void {
    const random = this.#random
    this.#topic.step(this.isWarmingUp)
    if (this.isWarmingUp) return
    if (this.#members.size < maxMembers && random.chance(0.04))
      this.#members.add(new ShareMember(this, random.split()))
    if (this.#members.size > 0 && random.chance(0.03)) this.#remove(random.pick([...this.#members]))
    if (random.chance(0.1)) acknowledgeForeignRecord(this, random)
  }

  #remove(member: ShareMember): void {
    this.#members.delete(member)
    this.#formerMembers.push(member)
    if (this.#random.chance(0.5)) member.crash()
    else member.leave()
  }

  #beginReset(): bigint[] {
    for (const member of this.#members) this.#remove(member)
    return this.histories.map(({ startOffset }) =>
      BigInt(this.#random.below(Number(startOffset) + 1)),
    )
  }

  /** The coordinator refuses it until the group is empty. */
  #reset(offsets: readonly bigint[]): void {
    if (this.#isAdminBusy) return
    this.#isAdminBusy = true
    resetOffsets(this.#admin, offsets, (isConfirmed) => {
      this.#isAdminBusy = false
      if (!isConfirmed) return
      for (const member of this.#formerMembers) member.crash()
      this.readDeadLetters()
      for (const history of this.histories)
        history.onReset(offsets[history.name.partition] as bigint)
      this.#resetOffsets = undefined
      this.#needsReset = false
    })
  }
}
