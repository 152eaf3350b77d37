/** Adds flipped bits and power losses to the transaction workload. */
import type { SeededRandom, SimulatedFile } from '@naru/fakes'
import { readableBytes } from '@naru/log'
import { batchesOf, lastOffsetAt } from '@naru/records'
import type { LocalReplica } from '@naru/replicas'
import type { ClusterNode } from '../cluster/cluster-node.ts'
import { checkInvariant } from '../raft/raft-oracle.ts'
import type { DataDisk } from '../replication/data-disk.ts'
import { firstHole, shadowOf } from '../replication/log-shadow.ts'
import type { ReplicationCluster } from '../replication/replication-cluster.ts'
import { canTolerateDataLoss } from '../replication/replication-faults.ts'
import type { Workload } from '../replication/workload.ts'
import { TransactionWorkload } from '../transactions/transaction-workload.ts'
import { holds, SegmentFlips } from './segment-flips.ts'

const derivedFile = /(index|\.snapshot|\.aborted|leader-epoch-checkpoint)$/
/** A simulated broker does not read `meta.properties`. */
const sparedFile = /(\.log|\.swap|\.cleaned|\.deleted|meta\.properties)$/
/** Damage to the last round of the journal looks like a torn write until later ones are durable. */
const witnessRecords = 20n

export class BitFlipWorkload implements Workload {
  readonly #cluster: ReplicationCluster
  readonly #inner: TransactionWorkload
  readonly #random: SeededRandom
  readonly #flips = new SegmentFlips()
  readonly #flippedStartupFiles = new WeakSet<SimulatedFile>()
  /** The node whose compacted logs stay intact: a replica that differs needs a whole prefix. */
  readonly #keeper: ClusterNode
  /** The node that loses journal rounds, identities or its whole checkpoint, and hence logs. */
  readonly #victim: ClusterNode | undefined
  #planned: { file: SimulatedFile; content: Buffer; dueRecords: bigint } | undefined
  #flippedIdentity: string | undefined
  #isDone = false

  constructor(cluster: ReplicationCluster) {
    this.#cluster = cluster
    this.#inner = new TransactionWorkload(cluster, { reassigns: false })
    this.#random = cluster.random.split()
    this.#keeper = this.#random.pick(cluster.nodes)
    const others = cluster.nodes.filter((node) => node !== this.#keeper)
    this.#victim = this.#random.chance(0.4) ? this.#random.pick(others) : undefined
    cluster.readSegment = (file, logName) => this.#flips.originalOf(file, logName)
  }

  get isWarmingUp(): boolean {
    return this.#inner.isWarmingUp
  }

  step(): void {
    this.#inner.step()
    if (this.#victim !== undefined) this.#removeUnidentifiedLog(this.#victim)
    if (this.#isDone) this.#repeatDeletions()
    if (this.#isDone || this.isWarmingUp) return
    const random = this.#random
    const node = random.pick(this.#cluster.nodes)
    if (random.chance(0.7)) this.#flipSegment(node)
    if (random.chance(0.2)) {
      const file = this.#pickFile(node, (path) => derivedFile.test(path))
      file?.flipBit(random.below(file.sizeBytes), random.below(8))
    }
    for (const other of this.#cluster.nodes) this.#flipStartupFiles(other)
    if (this.#victim !== undefined) this.#flipRecoveryFile(this.#victim)
    if (random.chance(0.005)) this.#cluster.kill(node, { isPowerLost: true })
  }

  finish(): void {
    this.#isDone = true
    this.#inner.finish()
  }

  close(): void {
    this.#inner.close()
  }

  *problems(): Generator<string> {
    for (const node of this.#cluster.nodes) {
      for (const replica of this.#replicasOf(node)) {
        const { name, damage } = replica.log
        if (damage.ranges.length > 0 || damage.isStateIncomplete)
          yield `broker ${node.id} has not completed the repair of ${name}`
        else if (this.#hasFlips(node, replica)) yield `${name} on broker ${node.id} is damaged`
      }
    }
    yield* this.#inner.problems()
  }

  /** Compares the files with the committed log, which was recorded from the leaders' appends. */
  check(topicId: string, partition: number): void {
    this.#inner.check()
    const committed = this.#cluster.invariants.committedOf(topicId, partition)
    for (const node of this.#cluster.nodes) {
      const log = this.#cluster.brokerOf(node.id)?.partitions?.getById(topicId, partition)?.log
      if (log === undefined || log.logStartOffset === log.logEndOffset) continue
      const stored = shadowOf(log, committed, (path) => {
        const { disk } = this.#diskOf(node)
        // Compaction may just have renamed its swap file.
        const file = disk.file(path) ?? disk.file(path.replace(/-\d+\.swap$/, '.log'))
        return file && this.#flips.originalOf(file, log.name)
      })
      checkInvariant(
        committed.isPrefixOf(stored),
        'repaired segments hold the committed log',
        () => `${log.name} on broker ${node.id}`,
      )
    }
  }

  #hasFlips(node: ClusterNode, { log }: LocalReplica): boolean {
    return log.segments.some((segment) => {
      const file = this.#diskOf(node).disk.file(segment.path)
      if (file === undefined) return readableBytes(log, segment) > 0
      const content = this.#flips.originalOf(file, log.name)
      if (firstHole(content) !== undefined) return true
      return batchesOf(content)
        .filter((batch) => lastOffsetAt(batch, 0) >= log.logStartOffset)
        .some((batch) => !holds(file.cached, batch.byteOffset - content.byteOffset, batch))
    })
  }

  #flipSegment(node: ClusterNode): void {
    const replicas = this.#replicasOf(node)
    if (replicas.length === 0) return
    const replica = this.#random.pick(replicas)
    const { topicId, partition, config } = replica
    const committedOn = ({ id }: ClusterNode) =>
      this.#cluster.brokerOf(id)?.partitions?.getById(topicId, partition)?.lastStableOffset ?? 0n
    const keepers = (config.compaction === undefined ? this.#cluster.nodes : [this.#keeper])
      .filter((other) => other !== node && other !== this.#victim)
      .map((other) => ({ nodeId: other.id, endOffset: committedOn(other) }))
    const fileOf = (path: string) => this.#diskOf(node).disk.file(path)
    this.#flips.flip({ replica, fileOf, keepers, committedOffset: committedOn(node) }, this.#random)
  }

  /** One flipped bit in each of these files must cost nothing, even on all brokers at once. */
  #flipStartupFiles(node: ClusterNode): void {
    const { disk, path } = this.#cluster.metadataDiskOf(node)
    for (const file of [this.#checkpointOf(node), disk.file(`${path}/naru-high-watermarks`)]) {
      if (!file?.sizeBytes || this.#flippedStartupFiles.has(file)) continue
      this.#flippedStartupFiles.add(file)
      // The middle of a small checkpoint is padding.
      const distance = this.#random.below(Math.min(file.sizeBytes, 512))
      const position = this.#random.pick([distance, file.sizeBytes - 1 - distance])
      file.flipBit(position, this.#random.below(8))
    }
  }

  #checkpointOf(node: ClusterNode): SimulatedFile | undefined {
    const { disk, path } = this.#diskOf(node)
    return disk.file(`${path}/naru-checkpoint`)
  }

  /** Only a startup reads these files, so the broker is killed. */
  #flipRecoveryFile(node: ClusterNode): void {
    const cluster = this.#cluster
    const logs = this.#replicasOf(node).map(({ log }) => log)
    const records = logs.reduce((sum, log) => sum + log.confirmedOffset, 0n)
    if (!canTolerateDataLoss(cluster)) this.#planned = undefined
    else if (this.#planned === undefined) {
      const isJournal = this.#random.chance(0.5)
      const dueRecords = records + (isJournal ? witnessRecords : 1n)
      const file = this.#pickFile(
        node,
        (path) =>
          !derivedFile.test(path) &&
          !sparedFile.test(path) &&
          path.includes('.journal') === isJournal,
      )
      const used = file?.cached.subarray(0, file.cached.findLastIndex((byte) => byte !== 0) + 1)
      if (file !== undefined && used?.length)
        this.#planned = { file, content: Buffer.from(used), dueRecords }
    } else if (records >= this.#planned.dueRecords) {
      const { file, content } = this.#planned
      this.#planned = undefined
      if (!holds(file.cached, 0, content)) return
      cluster.kill(node, { isPowerLost: false })
      if (this.#flippedStartupFiles.has(file)) {
        this.#checkpointOf(node)?.truncateDurably(0)
        cluster.lostJournals.add(node.id)
      } else file.flipBit(this.#random.below(content.length), this.#random.below(8))
      const data = this.#diskOf(node)
      for (const { name } of logs) cluster.invariants.onLogLost(node.id, { data, name })
      this.#flippedIdentity ??= logs.find(
        ({ path }) => data.disk.file(`${path}/partition.metadata`) === file,
      )?.name
      cluster.start(node)
    }
  }

  /** Acts as the operator: a broker leaves a log with a damaged identity untouched and offline. */
  #removeUnidentifiedLog(node: ClusterNode): void {
    const name = this.#flippedIdentity
    if (name === undefined || this.#cluster.brokerOf(node.id)?.isStarted !== true) return
    this.#flippedIdentity = undefined
    if (this.#replicasOf(node).some(({ log }) => log.name === name)) return
    const data = this.#diskOf(node)
    this.#cluster.kill(node, { isPowerLost: false })
    data.disk.lose(`${data.path}/${name}`)
    this.#cluster.invariants.onLogLost(node.id, { data, name })
    this.#cluster.start(node)
  }

  /**
   * Acts as the operator. A deletion that missed the next leader may have removed the only intact
   * copies of what that leader still has. The documented remedy is to delete it there too.
   */
  #repeatDeletions(): void {
    const replicas = this.#cluster.nodes.flatMap((node) => this.#replicasOf(node))
    for (const replica of replicas) {
      const { name, damage } = replica.log
      const endOffset = damage.ranges[0]?.endOffset
      if (!damage.isUnrepairable || endOffset === undefined) continue
      const copies = replicas.filter(({ log }) => log.name === name)
      const kept = copies.filter(({ log }) => (log.segments[0]?.baseOffset ?? 0n) < endOffset)
      if (kept.length < copies.length && kept.every(({ log }) => log.damage.at(endOffset - 1n)))
        void copies.find(({ leader }) => leader !== undefined)?.deleteRecords(endOffset)
    }
  }

  #pickFile(node: ClusterNode, matches: (path: string) => boolean): SimulatedFile | undefined {
    const { disk } = this.#diskOf(node)
    const files = [...disk.paths()].filter(matches).flatMap((path) => disk.file(path) ?? [])
    const filled = files.filter(({ sizeBytes }) => sizeBytes > 0)
    return filled.length === 0 ? undefined : this.#random.pick(filled)
  }

  #replicasOf({ id }: ClusterNode): LocalReplica[] {
    return [...(this.#cluster.brokerOf(id)?.partitions?.all() ?? [])]
  }

  #diskOf(node: ClusterNode): DataDisk {
    return this.#cluster.disksOf(node)[0] as DataDisk
  }
}
