/**
 * Reads and rewrites the metadata log of a stopped node, for the recovery of a quorum. The numbered
 * rules are in docs/internals/REPLICATION.md.
 */
import { type FileSystem, max, silentLogger } from '@naru/base'
import {
  decodeMetadataRecords,
  emptyImage,
  encodeMetadataRecords,
  encodingLevel,
  imageRecords,
  type MetadataImage,
  type RecoveryPlan,
  replay,
  restoreImage,
} from '@naru/metadata'
import type { VoterKey } from '@naru/model'
import { restoreSnapshot } from '../quorum/raft-node.ts'
import { replicaKey, voterKeyOf } from '../quorum/replica-key.ts'
import { HardStateFile } from '../storage/hard-state-file.ts'
import { LevelRaftStorage } from '../storage/level-raft-storage.ts'
import { votersOf } from '../storage/raft-storage.ts'

export interface OfflineLog {
  /** Reflects every entry, committed or not. */
  readonly image: MetadataImage
  readonly voters: readonly VoterKey[]
  /** The highest term that the node has seen. */
  readonly term: bigint
  readonly lastTerm: bigint
  readonly lastIndex: bigint
  /** Epoch milliseconds of the last change after the snapshot, if there is one. */
  readonly lastChangeMs: number | undefined
  /** Whether the node is known to have lost entries. */
  readonly isRecovering: boolean
}

const levelFilePattern = /^(CURRENT|LOCK|LOG(\.old)?|MANIFEST-\d+|\d+\.(log|ldb))$/

/** Opening LevelDB modifies its files. To leave a directory untouched, pass a copy of it. */
export async function readOfflineLog(
  fileSystem: FileSystem,
  directory: string,
): Promise<OfflineLog> {
  await using storage = await LevelRaftStorage.open({ fileSystem, directory, logger: silentLogger })
  const { stored } = storage
  const image = emptyImage()
  await restoreSnapshot(storage, {
    prepareRestore: async (state) => () => restoreImage(image, decodeMetadataRecords(state)),
  })
  let lastChangeMs: number | undefined
  for (const entry of stored.entries) {
    for (const record of entry.kind === 'data' ? decodeMetadataRecords(entry.payload) : []) {
      replay(image, record)
      if (record.type === 'change') lastChangeMs = Number(record.timestampMs)
    }
  }
  const { term: lastTerm = 0n, index: lastIndex = 0n } =
    stored.entries.at(-1) ?? stored.snapshot ?? {}
  return {
    image,
    voters: votersOf(stored).map(voterKeyOf),
    term: max(stored.hardState.term, lastTerm),
    lastTerm,
    lastIndex,
    lastChangeMs,
    isRecovering: stored.isRecovering,
  }
}

/**
 * Makes `survivor` the only voter. The snapshot is the commit point: it supersedes all entries
 * (R9), and every other replica must install it before it can append.
 */
export async function installRecovery(
  fileSystem: FileSystem,
  directory: string,
  { survivor, plan }: { readonly survivor: VoterKey; readonly plan: RecoveryPlan },
): Promise<void> {
  await using storage = await LevelRaftStorage.open({ fileSystem, directory, logger: silentLogger })
  const { image, index, term } = plan
  const state = encodeMetadataRecords(imageRecords(image), encodingLevel(image, []))
  await storage.persist({ hardState: { term, vote: undefined }, reset: undefined, entries: [] })
  await storage.saveSnapshot({ index, term, voters: [replicaKey(survivor)] }, state)
  await storage.markRecovered()
}

/** Deletes the entries and snapshots. The replica cannot vote until it has caught up (R12). */
export async function clearOfflineLog(fileSystem: FileSystem, directory: string): Promise<void> {
  await using hardState = await HardStateFile.open(fileSystem, `${directory}/hard-state`)
  await hardState?.write({
    hardState: { term: 0n, vote: undefined },
    flushedIndex: 0n,
    recoveryEpoch: hardState.record.recoveryEpoch + 1,
    isRecovering: true,
  })
  const removeAll = async (path: string, pattern: RegExp) => {
    await fileSystem.makeDirectory(path)
    for (const name of await fileSystem.list(path)) {
      if (pattern.test(name)) await fileSystem.remove(`${path}/${name}`)
    }
    await fileSystem.syncDirectory(path)
  }
  await removeAll(directory, levelFilePattern)
  await removeAll(`${directory}/snapshots`, /^snapshot-\d+-\d+$/)
}
