/**
 * Metadata log records, each with a type and version, in the protocol's flexible encoding. The
 * `naru.version` level selects the versions to write, so that older brokers can read them.
 *
 * For the phases of a restore, see `../restore/cluster-restore.ts`, and for remote logs, see
 * docs/internals/TIERED-STORAGE.md.
 */
import { assert, ByteReader, ByteWriter, DecodeError } from '@naru/base'
import { electionCauses, zeroTopicId } from '@naru/model'
import {
  array,
  boolean,
  type Codec,
  float64,
  int8,
  int16,
  int32,
  int64,
  nullableArray,
  nullableString,
  since,
  string,
  struct,
  type Type,
  tagged,
  uuid,
  type ValueOf,
} from '@naru/protocol'
import { scramCredential } from '../access/scram-credentials.ts'
import { enumeration } from '../enumeration.ts'
import type { ReadonlyDeep } from '../readonly-deep.ts'
import { baselineLevel, firstReleaseLevel, latestLevel } from '../settings/feature-levels.ts'
import { acl, quotaEntity } from './access-codecs.ts'
import { demotion } from './demotion-codec.ts'
import { compactPartition, partitionStates } from './partition-codecs.ts'
import { deletedRemoteLog } from './remote-log-codecs.ts'

/** Why a cluster has started a new history. */
export const historyCause = enumeration([
  'quorum-recovery',
  'restored-disks',
  'restored-from-store',
  'store-ahead',
])
/** What prevails where the store is ahead of the disks. `none` until an operator has chosen. */
export const restoreChoice = enumeration(['store', 'disks', 'none'])

/**
 * Until the wall-clock time `untilMs`, the topic keeps its records for at least `retentionMs`. That
 * is a total, not an extension, so lowering `retention.ms` does not delete held records.
 */
export const retentionLease = struct({ topicId: uuid, retentionMs: int64, untilMs: int64 })

const schemas = {
  cluster: struct({ clusterId: string }),
  /** A registration. The broker is fenced until a `brokerState` record. */
  broker: struct({
    nodeId: int32,
    brokerEpoch: int64,
    incarnationId: uuid,
    rack: nullableString,
    endpoints: array(struct({ listener: string, host: string, port: int32 })),
    directories: array(uuid),
    /** Id of the directory that the process has locked. */
    metadataDirectory: since(1, uuid, zeroTopicId),
    /** The supported levels of each feature. */
    features: since(1, array(struct({ name: string, min: int16, max: int16 })), []),
    /** Null if the broker is a host of its own. */
    hostId: since(2, nullableString, null),
    shardId: since(2, int32, 0),
  }),
  topic: struct({ topicId: uuid, name: string }),
  partition: compactPartition(2, {
    topicId: uuid,
    partition: int32,
    replicas: array(int32),
    /** Parallel to `replicas`: the log directory that holds each. */
    directories: array(uuid),
    isr: array(int32),
    leader: int32,
    leaderEpoch: int32,
    partitionEpoch: int32,
    elr: since(1, array(int32), []),
    lastKnownElr: since(1, array(int32), []),
    /** Before version 1 a cluster had one broker. */
    minIsr: since(1, int32, 1),
    isFlushed: since(1, boolean, true),
    isRecovering: since(1, boolean, false),
    electionCause: since(2, enumeration(electionCauses), 'unknown'),
    addingReplicas: since(1, array(int32), []),
    removingReplicas: since(1, array(int32), []),
    removedReplicas: since(1, array(int32), []),
  }),
  removeTopic: struct({
    topicId: uuid,
    /** Brokers that must confirm the deletion. Null means every broker with a replica. */
    pendingBrokers: since(1, nullableArray(int32), null),
  }),
  config: struct({
    resourceType: int16,
    resourceName: string,
    name: string,
    /** Null deletes the key. */
    value: nullableString,
  }),
  producerIds: struct({ nextProducerId: int64 }),
  feature: struct({ name: string, level: int16 }),
  brokerState: struct({
    nodeId: int32,
    brokerEpoch: int64,
    isFenced: boolean,
    isShuttingDown: boolean,
    /** Log directories that failed since the registration. */
    offlineDirectories: array(uuid),
  }),
  unregisterBroker: struct({ nodeId: int32, brokerEpoch: int64 }),
  /** Precedes the record of its partition: acknowledged data may be lost. */
  uncleanElection: struct({
    topicId: uuid,
    partition: int32,
    leader: int32,
    leaderEpoch: int32,
    /** Whether an operator requested it, which is all that older versions record. */
    isManual: boolean,
    electionCause: tagged(0, 0, enumeration(electionCauses), 'unknown'),
  }),
  deletionConfirmed: struct({
    topicId: uuid,
    /** A partition reassigned away from the broker, or -1 for an entire deleted topic. */
    partition: int32,
    nodeId: int32,
  }),
  /** The first record of a batch: time and cause of the decision. */
  change: struct({ timestampMs: int64, cause: string }),
  partitionStates,
  /** The first record of a new controller. */
  quorumLeader: struct({ nodeId: int32, leaderEpoch: int32 }),
  acl: struct({ acl }),
  removeAcl: struct({ acl }),
  /** Replaces all quotas of the entity. */
  clientQuota: struct({
    entity: quotaEntity,
    values: array(struct({ key: string, value: float64 })),
  }),
  scramCredential,
  removeScramCredential: struct({ name: string, mechanism: int8 }),
  /** Whether the node is owed the vote of a lost directory. */
  pendingVoter: struct({ nodeId: int32, directoryId: uuid, isPending: boolean }),
  /** The quorum was rebuilt from one survivor. Occurs only in snapshots. */
  quorumRecovery: struct({
    /** Identifies the recovery, and exceeds that of every earlier one known to the survivor. */
    timestampMs: int64,
    survivorId: int32,
    /** Lower log indexes, and therefore lower broker epochs, predate the recovery. */
    index: int64,
    /** Lower producer ids predate the recovery. */
    firstProducerId: int64,
  }),
  /** Replaces all storage stamps of the broker. */
  storageStamps: struct({
    nodeId: int32,
    stamps: array(struct({ storageId: string, stamp: int64 })),
  }),
  /** The registration of a dedicated controller, with the address of its internal listener. */
  controller: struct({
    nodeId: int32,
    metadataDirectory: uuid,
    host: string,
    port: int32,
    features: array(struct({ name: string, min: int16, max: int16 })),
  }),
  unregisterController: struct({ nodeId: int32 }),
  /** Replaces all static configs that the broker has reported. */
  staticConfigs: struct({ nodeId: int32, configs: array(struct({ name: string, value: string })) }),
  /** The topic is tiered from now on. The record is repeated to add to `manifests`. */
  remoteLog: struct({
    remoteLogId: string,
    topicId: uuid,
    /** Partitions whose first manifest has been written. */
    manifests: tagged(0, 0, array(int32), []),
  }),
  /** Makes a remote log a tombstone, or replaces that. `removeTopic` implies this record. */
  removeRemoteLog: deletedRemoteLog,
  remoteLogDeletionConfirmed: struct({ remoteLogId: string }),
  remoteStore: struct({ storeId: string, backupStamp: tagged(0, 0, int64, -1n) }),
  clusterRestore: struct({
    /**
     * In order: `comparing` the disks with the bucket, `fencing` its previous owner, `creating`
     * topics, `loading` their records, `complete`.
     */
    phase: enumeration(['creating', 'loading', 'complete', 'comparing', 'fencing']),
    /** The owner epoch under which this cluster has the bucket. While comparing, its last one. */
    ownerEpoch: int32,
    /** The first leader epoch of every restored partition. */
    leaderEpoch: int32,
    choice: tagged(0, 0, restoreChoice, 'store'),
  }),
  /** Topics that the cluster before a restore has deleted. Their backups may remain. */
  deletedTopicIds: struct({ topicIds: array(uuid) }),
  /** Replaces all demotions of the broker. */
  demotions: struct({ nodeId: int32, demotions: array(demotion) }),
  /** The cluster has gone back in time, and continues in a new history. */
  history: struct({
    /** The start of the history, in epoch milliseconds. */
    id: int64,
    /** The history that it branches from, or 0 for the first one. */
    parentId: int64,
    cause: historyCause,
    /** Every leader epoch of an earlier history is lower. */
    firstLeaderEpoch: int32,
    /** So is every producer id. */
    firstProducerId: int64,
  }),
  /** The log start offset of a tiered partition, while its manifest lacks it. 0 removes it. */
  remoteStartOffset: struct({
    remoteLogId: string,
    partition: int32,
    startOffset: int64,
    /** The epoch of the leader that has deleted the records. */
    leaderEpoch: int32,
  }),
  retentionLease,
  /** The recent additions of partitions to a topic, oldest first. Replaces the previous list. */
  topicExpansions: struct({
    topicId: uuid,
    expansions: array(struct({ formerCount: int32, timestampMs: int64 })),
  }),
}

type Schemas = typeof schemas
type RecordType = keyof Schemas
/** The index is the type id on disk: never reorder. */
const types = Object.keys(schemas) as RecordType[]

/**
 * Marks a version that is decoded, but written at no level. An upgrade rewrites neither the log nor
 * the snapshots, so those of a cluster that began below the baseline may still hold the version.
 */
const decodeOnly = Number.POSITIVE_INFINITY

/** The minimum `naru.version` level for each version of each record type. */
const levels: { readonly [T in RecordType]: readonly number[] } = {
  cluster: [baselineLevel],
  broker: [decodeOnly, decodeOnly, baselineLevel],
  topic: [baselineLevel],
  partition: [decodeOnly, decodeOnly, baselineLevel],
  removeTopic: [decodeOnly, baselineLevel],
  config: [baselineLevel],
  producerIds: [baselineLevel],
  feature: [baselineLevel],
  brokerState: [baselineLevel],
  unregisterBroker: [baselineLevel],
  uncleanElection: [baselineLevel],
  deletionConfirmed: [baselineLevel],
  change: [baselineLevel],
  partitionStates: [baselineLevel],
  quorumLeader: [baselineLevel],
  acl: [baselineLevel],
  removeAcl: [baselineLevel],
  clientQuota: [baselineLevel],
  scramCredential: [baselineLevel],
  removeScramCredential: [baselineLevel],
  pendingVoter: [baselineLevel],
  quorumRecovery: [baselineLevel],
  storageStamps: [baselineLevel],
  controller: [baselineLevel],
  unregisterController: [baselineLevel],
  staticConfigs: [baselineLevel],
  remoteLog: [baselineLevel],
  removeRemoteLog: [baselineLevel],
  remoteLogDeletionConfirmed: [baselineLevel],
  remoteStore: [baselineLevel],
  clusterRestore: [baselineLevel],
  deletedTopicIds: [baselineLevel],
  demotions: [baselineLevel],
  history: [baselineLevel],
  remoteStartOffset: [baselineLevel],
  retentionLease: [baselineLevel],
  topicExpansions: [firstReleaseLevel],
}

export type MetadataRecord = {
  [T in RecordType]: { readonly type: T } & ReadonlyDeep<ValueOf<Schemas[T]>>
}[RecordType]

export type RecordOf<T extends RecordType> = Extract<MetadataRecord, { type: T }>

/** The codecs by record type and version. */
const codecs = types.map((type) =>
  levels[type].map((_, version) => resolve(schemas[type] as Type<unknown>, version)),
)

function resolve(type: Type<unknown>, version: number): Codec<object> {
  const codec = type.resolve({ version, isFlexible: true })
  if ('absent' in codec)
    throw new TypeError(`Metadata record schema must be present in version ${version}`)
  return codec as Codec<object>
}

interface RecordEncoding {
  readonly index: number
  readonly version: number
  readonly codec: Codec<object>
}

/** Encodes records incrementally at a `naru.version` level, which must support them. */
export class MetadataRecordsWriter {
  readonly #writer = new ByteWriter(256)
  readonly #level: number
  readonly #encodings = new Map<RecordType, RecordEncoding>()
  #count = 0

  constructor(level = latestLevel) {
    this.#level = level
  }

  get count(): number {
    return this.#count
  }

  add(record: MetadataRecord): void {
    const { type } = record
    const encoding = this.#encodings.get(type) ?? encodingAt(type, this.#level)
    this.#encodings.set(type, encoding)
    this.#writer.unsignedVarint(encoding.index)
    this.#writer.unsignedVarint(encoding.version)
    encoding.codec.write(this.#writer, record)
    this.#count++
  }

  finish(): Buffer {
    const header = new ByteWriter(8)
    header.unsignedVarint(this.#count)
    return Buffer.concat([header.finish(), ...this.#writer.finishChunks()])
  }
}

export function encodeMetadataRecords(records: readonly MetadataRecord[], level?: number): Buffer {
  const writer = new MetadataRecordsWriter(level)
  for (const record of records) writer.add(record)
  return writer.finish()
}

function encodingAt(type: RecordType, level: number): RecordEncoding {
  const index = types.indexOf(type)
  const version = levels[type].findLastIndex((from) => from <= level)
  assert(version >= 0, `naru.version ${level} has no record ${type}`)
  return { index, version, codec: codecs[index]?.[version] as Codec<object> }
}

/** The log has a record of a `naru.version` level that this build does not support. */
export class NewerMetadataError extends DecodeError {
  constructor(record: string, version: number) {
    super(
      `The metadata was written by a newer version of Naru: this one cannot read version ${version} of record ${record}`,
    )
  }
}

/** Throws DecodeError if the bytes are corrupt or have a newer version. */
export function decodeMetadataRecords(bytes: Buffer): MetadataRecord[] {
  return [...readMetadataRecords(bytes)]
}

/** {@link decodeMetadataRecords}, one record at a time. */
export function* readMetadataRecords(bytes: Buffer): Generator<MetadataRecord> {
  const reader = new ByteReader(bytes)
  const count = reader.unsignedVarint()
  for (let i = 0; i < count; i++) {
    const index = reader.unsignedVarint()
    const version = reader.unsignedVarint()
    const type = types[index]
    const codec = codecs[index]?.[version]
    if (type === undefined || codec === undefined) {
      throw new NewerMetadataError(type ?? `type ${index}`, version)
    }
    // Mutates the decoded object: a copy would account for a third of the decoding time.
    yield Object.assign(codec.read(reader), { type }) as MetadataRecord
  }
  if (reader.remaining > 0)
    throw new DecodeError(`Metadata batch has ${reader.remaining} trailing bytes`)
}
