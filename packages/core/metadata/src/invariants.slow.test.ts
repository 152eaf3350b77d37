// Property tests: the image invariants hold for any sequence of controller commands.

import { isError } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { shutdownKinds } from './brokers/registration.ts'
import type { Command } from './commands/commands.ts'
import { cloneImage, emptyImage, type MetadataImage } from './image.ts'
import type { PartitionImage } from './partition-image.ts'
import { imageRecords, restoreImage } from './records/image-records.ts'
import { decodeMetadataRecords, encodeMetadataRecords } from './records/records.ts'
import { replay } from './records/replay.ts'
import { directoryOfBroker, idOf, TestCluster } from './testing/cluster.ts'

const brokers = [1, 2, 3, 4]
const topics = ['a', 'b']

/** Repeated entries act as weights. Each kind interprets the step's parameters differently. */
const kinds = [
  'start',
  'start',
  'fence',
  'fence',
  'unfence',
  'unfence',
  'unfence',
  'stop',
  'create',
  'grow',
  'minIsr',
  'flush',
  'unclean',
  'delete',
  'confirm',
  'propose',
  'propose',
  'propose',
  'propose',
  'repeat',
  'electPreferred',
  'electUnclean',
  'reassign',
  'cancel',
  'fail',
  'unregister',
] as const

interface Step {
  readonly kind: (typeof kinds)[number]
  readonly broker: number
  readonly topic: string
  readonly pick: number
}

const steps = fc.array(
  fc.record<Step>({
    kind: fc.constantFrom(...kinds),
    broker: fc.constantFrom(...brokers),
    topic: fc.constantFrom(...topics),
    pick: fc.nat(255),
  }),
  { minLength: 20, maxLength: 80 },
)

class Simulation {
  readonly cluster = new TestCluster(...brokers)
  readonly #sent: Command[] = []
  #topics = 0

  /** Returns the step's command, or undefined if it does not apply in the current state. */
  commandOf({ kind, broker: nodeId, topic, pick }: Step): Command | undefined {
    const { cluster } = this
    const { image } = cluster
    const key = cluster.key(nodeId)
    const partition = this.#partition(topic, pick)
    const target = { topicId: partition?.topicId ?? idOf(0), partition: partition?.partition ?? 0 }
    const setting = (name: string, value: string): Command => ({
      type: 'alterTopicConfig',
      topic,
      changes: [{ name, operation: 'set', value }],
      validateOnly: false,
    })
    switch (kind) {
      case 'start': {
        const shutdownKind = shutdownKinds[pick % 4] ?? 'unknown'
        const metadataDirectory = pick % 16 === 0 ? idOf(77) : directoryOfBroker(nodeId)
        const directories = [cluster.directory(nodeId, { shutdownKind })]
        const registration = cluster.registration(nodeId, { directories, metadataDirectory })
        return { type: 'registerBroker', ...registration, isPreviousUnresponsive: pick % 8 !== 0 }
      }
      case 'fence':
        return { type: 'fenceBroker', ...key, cause: 'test' }
      case 'unfence':
        return { type: 'unfenceBroker', ...key }
      case 'stop':
        return { type: 'controlledShutdown', ...key }
      case 'fail':
        return pick % 4 === 0
          ? { type: 'reportOfflineDirectories', ...key, directories: [directoryOfBroker(nodeId)] }
          : undefined
      case 'unregister':
        return pick % 4 === 0 ? { type: 'unregisterBroker', nodeId } : undefined
      case 'create':
        return this.#create(topic, pick)
      case 'grow':
        return {
          type: 'createPartitions',
          name: topic,
          count: 2,
          assignments: null,
          validateOnly: false,
        }
      case 'minIsr':
        return setting('min.insync.replicas', String(1 + (pick % 3)))
      case 'flush':
        return setting('naru.flush', pick % 2 === 0 ? 'ack' : 'async')
      case 'unclean':
        return setting('unclean.leader.election.enable', String(pick % 2 === 0))
      case 'delete':
        return pick % 4 === 0 ? { type: 'deleteTopic', name: topic, topicId: idOf(0) } : undefined
      case 'confirm':
        return { type: 'confirmDeletion', nodeId, deletions: this.#pending() }
      case 'propose':
        return this.#propose(partition, pick)
      case 'repeat':
        return this.#sent[pick % Math.max(1, this.#sent.length)]
      case 'electPreferred':
        return {
          type: 'electLeaders',
          kind: 'preferred',
          isManual: true,
          partitions: [{ ...target, candidates: [] }],
        }
      case 'electUnclean': {
        const candidates = brokers.map((id) => ({
          ...cluster.key(id),
          lastEpoch: pick % 3,
          logEndOffset: BigInt((pick * id) % 7),
        }))
        const isManual = pick % 2 === 0
        return {
          type: 'electLeaders',
          kind: 'unclean',
          isManual,
          partitions: [{ ...target, candidates }],
        }
      }
      case 'reassign':
        return {
          type: 'reassignPartitions',
          allowReplicationFactorChange: true,
          partitions: [{ ...target, replicas: subset(brokers, pick) }],
        }
      case 'cancel':
        return image.topics.has(topic)
          ? {
              type: 'reassignPartitions',
              allowReplicationFactorChange: true,
              partitions: [{ ...target, replicas: null }],
            }
          : undefined
    }
  }

  #partition(topic: string, pick: number): PartitionImage | undefined {
    const partitions = this.cluster.image.topics.get(topic)?.partitions ?? []
    return partitions[pick % Math.max(1, partitions.length)]
  }

  #create(name: string, pick: number): Command {
    const replicationFactor = 1 + (pick % 3)
    const topicId = idOf(100 + ++this.#topics)
    const configs = [{ name: 'naru.flush', value: pick % 2 === 0 ? 'ack' : 'async' }]
    const partitions = 1 + (pick & 1)
    const topic = { name, partitions, replicationFactor, assignments: [], configs }
    return { type: 'createTopic', topic, topicId, validateOnly: false }
  }

  #propose(partition: PartitionImage | undefined, pick: number): Command | undefined {
    if (partition === undefined || partition.leader === -1) return undefined
    const { leader, leaderEpoch, partitionEpoch, topicId, isRecovering } = partition
    const members = [...new Set([leader, ...subset(partition.replicas, pick)])]
    const isr = members.map((nodeId) => this.cluster.key(nodeId))
    const state = { leaderEpoch, partitionEpoch, isr, isRecovering: isRecovering && pick % 2 === 0 }
    const flags = { hasFlushed: pick % 3 === 0, bump: pick % 5 === 0 }
    const proposed = { topicId, partition: partition.partition, ...state, ...flags }
    const command = {
      type: 'alterPartition',
      ...this.cluster.key(leader),
      partitions: [proposed],
    } as const
    this.#sent.push(command)
    return command
  }

  #pending() {
    const { deletedTopics, topics: live } = this.cluster.image
    const deleted = [...deletedTopics.keys()].map((topicId) => ({ topicId, partition: -1 }))
    const removed = [...live.values()].flatMap(({ topicId, partitions }) =>
      partitions.map(({ partition }) => ({ topicId, partition })),
    )
    return [...deleted, ...removed]
  }
}

function subset(ids: readonly number[], pick: number): number[] {
  const chosen = ids.filter((_, position) => (pick >> position) & 1)
  return pick % 2 === 0 ? chosen : chosen.reverse()
}

function* partitionsOf(image: MetadataImage): Generator<PartitionImage> {
  for (const { partitions } of image.topics.values()) yield* partitions
}

const nameOf = ({ topicId, partition }: PartitionImage) => `${topicId}-${partition}`

/** The leader is in the ISR, the ISR and ELR are disjoint, and no ISR member is fenced. */
function checkState(image: MetadataImage): void {
  for (const partition of partitionsOf(image)) {
    const { leader, isr, elr, lastKnownElr, replicas, minIsr } = partition
    const { addingReplicas, removingReplicas, directories, removedReplicas } = partition
    if (leader !== -1) expect(isr).toContain(leader)
    for (const id of isr) expect(image.brokers.get(id)?.isFenced).toBe(false)
    for (const id of [...isr, ...elr, ...lastKnownElr, ...addingReplicas, ...removingReplicas]) {
      expect(replicas).toContain(id)
    }
    expect(isr.filter((id) => elr.includes(id))).toEqual([])
    if (isr.length >= minIsr) expect(elr).toEqual([])
    expect(new Set(replicas).size).toBe(replicas.length)
    expect(directories).toHaveLength(replicas.length)
    expect(removedReplicas.filter((id) => replicas.includes(id))).toEqual([])
    expect(minIsr).toBeGreaterThan(0)
  }
}

/** Epochs are monotonic, and each leader epoch has at most one leader. */
class EpochChecker {
  readonly #leaders = new Map<string, number>()
  readonly #seen = new Set<bigint>()

  check(before: MetadataImage, after: MetadataImage): void {
    for (const [nodeId, broker] of after.brokers) {
      const epoch = broker.brokerEpoch
      const old = before.brokers.get(nodeId)?.brokerEpoch
      if (epoch === old) continue
      expect(this.#seen.has(epoch)).toBe(false)
      this.#seen.add(epoch)
      if (old !== undefined) expect(epoch).toBeGreaterThan(old)
    }
    for (const current of partitionsOf(after)) {
      const key = `${nameOf(current)}@${current.leaderEpoch}`
      expect(this.#leaders.get(key) ?? current.leader).toBe(current.leader)
      this.#leaders.set(key, current.leader)
      const old = before.topicsById.get(current.topicId)?.partitions[current.partition]
      if (old === undefined) continue
      const { removedReplicas: a, ...oldState } = old
      const { removedReplicas: b, ...state } = current
      if (current.partitionEpoch === old.partitionEpoch) expect(state).toEqual(oldState)
      expect(current.partitionEpoch).toBeGreaterThanOrEqual(old.partitionEpoch)
      expect(current.leaderEpoch).toBeGreaterThanOrEqual(old.leaderEpoch)
    }
  }
}

/**
 * Only complete replicas lead, barring a permitted unclean election. Reassignments keep min ISR.
 */
function checkChanges(
  before: MetadataImage,
  cluster: TestCluster,
  models: Map<string, ReplicaModel>,
): void {
  for (const current of partitionsOf(cluster.image)) {
    const old = before.topicsById.get(current.topicId)?.partitions[current.partition]
    if (old === undefined) continue
    const unclean = cluster.records.find(
      (record) =>
        record.type === 'uncleanElection' &&
        record.topicId === current.topicId &&
        record.partition === current.partition,
    )
    const joined = current.isr.filter((id) => !old.isr.includes(id))
    if (current.leader !== old.leader && current.leader !== -1 && unclean === undefined) {
      const isProposed = cluster.records[0]?.type === 'change' && joined.includes(current.leader)
      const wasComplete = [...old.isr, ...old.elr].includes(current.leader)
      if (!isProposed) expect(wasComplete).toBe(true)
    }
    if (unclean?.type === 'uncleanElection' && !unclean.isManual) {
      const topic = cluster.image.topicsById.get(current.topicId)?.name
      const uncleanEnabled = before.configs.get(`2:${topic}`)?.get('unclean.leader.election.enable')
      expect(uncleanEnabled).toBe('true')
    }
    const left = old.replicas.filter(
      (id) => !current.replicas.includes(id) && cluster.image.brokers.has(id),
    )
    expect(current.removedReplicas).toEqual(expect.arrayContaining(left))
    if (left.length > 0 && old.isr.length >= old.minIsr) {
      expect(current.isr.length).toBeGreaterThanOrEqual(current.minIsr)
    }
    models.get(nameOf(current))?.onElection(unclean !== undefined ? current.leader : undefined)
  }
}

/** Models the data on each replica, assuming that records commit whenever possible. */
class ReplicaModel {
  /** Replicas that hold every committed record. */
  readonly complete = new Set<number>()
  /** Replicas with unflushed committed records. */
  readonly dirty = new Set<number>()

  onElection(uncleanLeader: number | undefined): void {
    if (uncleanLeader !== undefined) this.complete.add(uncleanLeader)
  }

  onChange(old: PartitionImage | undefined, current: PartitionImage): void {
    // A replica that joins the ISR has all records, flushed if the partition requires it.
    for (const id of current.isr) {
      if (old?.isr.includes(id)) continue
      if (current.isFlushed && !old?.elr.includes(id)) this.dirty.delete(id)
      this.complete.add(id)
    }
    if (current.isFlushed && old?.isFlushed === false)
      for (const id of current.isr) this.dirty.delete(id)
    if (current.isr.length < current.minIsr) return
    for (const id of this.complete) if (!current.isr.includes(id)) this.complete.delete(id)
    if (!current.isFlushed) for (const id of current.isr) this.dirty.add(id)
  }

  onRestart(nodeId: number, shutdownKind: string): void {
    const mayHaveLostData = shutdownKind === 'os-crash' && this.dirty.has(nodeId)
    if (shutdownKind === 'unknown' || mayHaveLostData) this.complete.delete(nodeId)
    this.dirty.delete(nodeId)
  }

  check({ isr, elr }: PartitionImage): void {
    for (const id of [...isr, ...elr]) expect(this.complete.has(id)).toBe(true)
  }
}

/** Checks all invariants after each batch. */
class InvariantChecker {
  readonly #cluster: TestCluster
  readonly #epochs = new EpochChecker()
  readonly #models = new Map<string, ReplicaModel>()
  #before: MetadataImage

  constructor(cluster: TestCluster) {
    this.#cluster = cluster
    this.#before = cloneImage(cluster.image)
  }

  /** Records that a new incarnation has registered. */
  onRestart(nodeId: number, shutdownKind: string): void {
    const isKnown = this.#before.brokers.has(nodeId)
    for (const model of this.#models.values()) {
      model.onRestart(nodeId, isKnown ? shutdownKind : 'unknown')
    }
  }

  check(): void {
    const cluster = this.#cluster
    const before = this.#before
    checkState(cluster.image)
    this.#epochs.check(before, cluster.image)
    checkChanges(before, cluster, this.#models)
    for (const current of partitionsOf(cluster.image)) {
      const model = this.#models.get(nameOf(current)) ?? new ReplicaModel()
      this.#models.set(nameOf(current), model)
      const old = before.topicsById.get(current.topicId)?.partitions[current.partition]
      model.onChange(old, current)
      model.check(current)
    }
    this.#before = cloneImage(cluster.image)
  }
}

it('partition and broker invariants hold for any command sequence', {
  timeout: 30_000,
}, async () => {
  let accepted = 0
  let partialBatches = 0
  await fc.assert(
    fc.property(steps, fc.constantFrom(1, 1, 2, 100), (sequence, changesPerBatch) => {
      const simulation = new Simulation()
      const { cluster } = simulation
      cluster.settings = { ...cluster.settings, changesPerBatch }
      const invariants = new InvariantChecker(cluster)
      cluster.onPartialBatch = () => {
        partialBatches++
        invariants.check()
      }
      for (const step of sequence) {
        const command = simulation.commandOf(step)
        if (command === undefined) continue
        const response = cluster.run(command)
        if (!isError(response)) accepted++
        if (command.type === 'registerBroker' && !isError(response)) {
          invariants.onRestart(command.nodeId, command.directories[0]?.shutdownKind ?? 'unknown')
        }
        invariants.check()
      }
      const restored = emptyImage()
      restoreImage(
        restored,
        decodeMetadataRecords(encodeMetadataRecords(imageRecords(cluster.image))),
      )
      expect(restored).toEqual(cluster.image)
    }),
    { numRuns: 200 },
  )
  expect(accepted).toBeGreaterThan(1_000)
  expect(partialBatches).toBeGreaterThan(5)
})

it('replaying on a clone never affects the original', async () => {
  await fc.assert(
    fc.property(steps, fc.nat(79), (sequence, position) => {
      const simulation = new Simulation()
      const { cluster } = simulation
      let original: MetadataImage | undefined
      let bytes: Buffer | undefined
      for (const [index, step] of sequence.entries()) {
        if (index === position) {
          original = cluster.image
          bytes = encodeMetadataRecords(imageRecords(original))
          cluster.image = cloneImage(original)
          expect(cluster.image).toEqual(original)
        }
        const command = simulation.commandOf(step)
        if (command !== undefined) cluster.run(command)
      }
      if (original === undefined || bytes === undefined) return
      expect(encodeMetadataRecords(imageRecords(original)).equals(bytes)).toBe(true)
      replay(cluster.image, { type: 'cluster', clusterId: 'other' })
      expect(original.clusterId).toBe('c')
    }),
    { numRuns: 100 },
  )
})
