/**
 * Measures how long the event loop blocks when a broker with a replica of every partition is fenced
 * and rejoins: decide, encode and replay on the controller; decode and replay on each broker. Then
 * measures a snapshot. Reports CPU milliseconds of the slowest batch (total in parentheses),
 * without JIT warm-up, as in production.
 * Usage: node test/performance/fence.ts [topics] [partitions per topic] [changes per batch]
 */
import {
  type Command,
  cloneImage,
  decide,
  decodeMetadataRecords,
  defaultChangesPerBatch,
  emptyImage,
  encodeMetadataRecords,
  encodingLevel,
  imageRecords,
  type MetadataImage,
  type MetadataRecord,
  replay,
  restoreImage,
  supportedFeatures,
} from '@naru/metadata'
import { isError, topicConfigKey } from '@naru/model'

const topics = Number(process.argv[2] ?? 10_000)
const partitions = Number(process.argv[3] ?? 3)
const brokers = [1, 2, 3]
const settings = {
  nodeId: 1,
  defaults: { partitions, replicationFactor: brokers.length, isReplicationFactorSet: true },
  isDeletionEnabled: true,
  changesPerBatch: Number(process.argv[4] ?? defaultChangesPerBatch),
  configDefault: (name: string) => topicConfigKey(name)?.default ?? '',
}

let index = 0n
/** The controller's uncommitted image, and a broker's committed image. */
const controllerImage = emptyImage()
const brokerImage = emptyImage()

function id(number: number): string {
  const bytes = Buffer.alloc(16)
  bytes.writeUInt32BE(number, 12)
  return bytes.toString('base64url')
}

function key(nodeId: number) {
  return { nodeId, brokerEpoch: controllerImage.brokers.get(nodeId)?.brokerEpoch ?? -1n }
}

function registration(nodeId: number, incarnation: number): Command {
  const { brokerEpoch } = key(nodeId)
  return {
    type: 'registerBroker',
    nodeId,
    incarnationId: id(1_000 * (incarnation + 1) + nodeId),
    metadataDirectory: id(nodeId),
    clusterId: 'measured',
    rack: null,
    endpoints: [{ listener: 'PLAINTEXT', host: 'localhost', port: 9_091 + nodeId }],
    directories: [{ directoryId: id(nodeId), shutdownKind: 'process-crash', brokerEpoch }],
    features: [...supportedFeatures],
    isPreviousUnresponsive: true,
  }
}

function context() {
  return { index: ++index, nowMs: 1_000, settings, features: supportedFeatures }
}

function replayAll(image: MetadataImage, records: readonly MetadataRecord[]): void {
  for (const record of records) replay(image, record)
}

function run(command: Command): void {
  for (;;) {
    const { records, response, isPartial } = decide(controllerImage, command, context())
    if (isError(response)) throw new Error(response.message)
    replayAll(controllerImage, records)
    replayAll(brokerImage, records)
    if (isPartial !== true) return
  }
}

/** Replays records directly, so that the measured command path is not warmed up. */
function createTopics(): void {
  for (let number = 0; number < topics; number++) {
    const topicId = id(1_000_000 + number)
    const records: MetadataRecord[] = [{ type: 'topic', topicId, name: `topic-${number}` }]
    for (let partition = 0; partition < partitions; partition++) {
      const replicas = brokers.map(
        (_, position) => brokers[(number + partition + position) % 3] as number,
      )
      records.push({
        type: 'partition',
        topicId,
        partition,
        replicas,
        directories: replicas.map(id),
        isr: replicas,
        leader: replicas[0] as number,
        leaderEpoch: 0,
        partitionEpoch: 0,
        elr: [],
        lastKnownElr: [],
        minIsr: 2,
        isFlushed: true,
        isRecovering: false,
        addingReplicas: [],
        removingReplicas: [],
        removedReplicas: [],
      })
    }
    replayAll(controllerImage, records)
    replayAll(brokerImage, records)
  }
}

/** Adds the broker back to every ISR, 1,000 partitions per AlterPartition. Not timed. */
function rejoin(nodeId: number): void {
  const all = [...controllerImage.topics.values()].flatMap((topic) => topic.partitions)
  for (const leader of brokers) {
    const leaderPartitions = all.filter(
      (partition) => partition.leader === leader && !partition.isr.includes(nodeId),
    )
    for (let from = 0; from < leaderPartitions.length; from += 1_000) {
      const proposed = leaderPartitions.slice(from, from + 1_000).map((partition) => ({
        ...partition,
        isr: [
          ...partition.isr.map((member) => ({ ...key(member), brokerEpoch: -1n })),
          key(nodeId),
        ],
        hasFlushed: false,
        bump: false,
      }))
      run({ type: 'alterPartition', ...key(leader), partitions: proposed })
    }
  }
}

/** Thread CPU time. On a shared machine, wall time mostly reflects other processes. */
function cpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1_000
}

/** Maximum and total time of each stage over the batches of a command. */
class Stages {
  readonly #ms = new Map<string, number[]>()
  #fromMs = cpuMs()

  begin(): void {
    this.#fromMs = cpuMs()
  }

  end(name: string): number {
    const ms = cpuMs() - this.#fromMs
    this.#ms.set(name, [...(this.#ms.get(name) ?? []), ms])
    this.begin()
    return ms
  }

  get report(): string {
    const parts = [...this.#ms].map(([name, all]) => {
      const sum = all.reduce((total, ms) => total + ms, 0)
      return `${name} ${Math.max(...all).toFixed(1)} (${sum.toFixed(1)})`
    })
    return parts.join(', ')
  }
}

function timed(label: string, command: Command): void {
  const stages = new Stages()
  let bytes = 0
  let batches = 0
  let blockedMs = 0
  for (let isPartial = true; isPartial; batches++) {
    stages.begin()
    const decision = decide(controllerImage, command, context())
    if (isError(decision.response)) throw new Error(decision.response.message)
    isPartial = decision.isPartial ?? false
    let ms = stages.end('decide')
    const { records } = decision
    const payload = encodeMetadataRecords(records, encodingLevel(controllerImage, records))
    ms += stages.end('encode')
    replayAll(controllerImage, records)
    blockedMs = Math.max(blockedMs, ms + stages.end('replay'))
    const decoded = decodeMetadataRecords(payload)
    ms = stages.end('decode')
    replayAll(brokerImage, decoded)
    blockedMs = Math.max(blockedMs, ms + stages.end('broker replay'))
    bytes += payload.length
  }
  console.log(
    `${label}: blocked up to ${blockedMs.toFixed(1)} ms; ${batches} batches, ${bytes} bytes`,
  )
  console.log(`  ${stages.report}`)
}

function snapshot(): void {
  const stages = new Stages()
  const records = imageRecords(brokerImage)
  stages.end('records')
  const state = encodeMetadataRecords(records, encodingLevel(brokerImage, []))
  stages.end('encode')
  const decoded = decodeMetadataRecords(state)
  stages.end('decode')
  restoreImage(emptyImage(), decoded)
  stages.end('restore')
  cloneImage(brokerImage)
  stages.end('clone')
  console.log(`snapshot: ${state.length} bytes\n  ${stages.report}`)
}

for (const nodeId of brokers) run(registration(nodeId, 0))
for (const nodeId of brokers) run({ type: 'unfenceBroker', ...key(nodeId) })
createTopics()
console.log(`${topics} topics of ${partitions} partitions on ${brokers.length} brokers`)
timed('fence', { type: 'fenceBroker', ...key(3), cause: 'connection lost' })
timed('register', registration(3, 1))
timed('unfence', { type: 'unfenceBroker', ...key(3) })
rejoin(3)
timed('register while unfenced', registration(3, 2))
timed('unfence again', { type: 'unfenceBroker', ...key(3) })
rejoin(3)
timed('controlled shutdown', { type: 'controlledShutdown', ...key(3) })
timed('fence the second broker', { type: 'fenceBroker', ...key(2), cause: 'session timeout' })
timed('fence the third broker', { type: 'fenceBroker', ...key(1), cause: 'session timeout' })
timed('unfence the last broker', { type: 'unfenceBroker', ...key(1) })
snapshot()
