/** Opens and validates the metadata log storage. */
import type { ReplicaKey } from '@naru/raft'
import { MetadataStoreError } from '../errors.ts'
import { directoryIdOf, nodeOf } from '../quorum/replica-key.ts'
import { LevelRaftStorage } from './level-raft-storage.ts'
import { votersOf } from './raft-storage.ts'

type LevelOptions = Parameters<typeof LevelRaftStorage.open>[0]

/** Throws METADATA_CORRUPT or IDENTITY_MISMATCH if no other voter can repair the storage. */
export async function openMetadataStorage(
  options: LevelOptions & { readonly self: ReplicaKey },
): Promise<LevelRaftStorage> {
  const { self, directory } = options
  const storage = await LevelRaftStorage.open(options)
  const error = validateStorage(storage, self, directory)
  if (error === undefined) return storage
  await storage[Symbol.asyncDispose]()
  throw error
}

/** Whether the log has a voter set, and `self` is not in it. */
export function isObserverLog({ stored }: LevelRaftStorage, self: ReplicaKey): boolean {
  const voters = votersOf(stored)
  return voters.length > 0 && !voters.includes(self)
}

function validateStorage(
  { stored }: LevelRaftStorage,
  self: ReplicaKey,
  directory: string,
): MetadataStoreError | undefined {
  const { entries, snapshot, isRecovering, isRestored } = stored
  const keys = votersOf(stored)
  const [soleVoter] = keys
  // Lost entries can be recovered from other voters.
  if (soleVoter === undefined || keys.length > 1 || nodeOf(soleVoter) !== nodeOf(self))
    return undefined
  if (soleVoter !== self) return directoryMismatchError(soleVoter, self, directory)
  if (!isRecovering || isRestored) return undefined
  const lastValidIndex = entries.at(-1)?.index ?? snapshot?.index ?? 0n
  return new MetadataStoreError('METADATA_CORRUPT', {
    directory,
    message: `Cannot read the metadata in ${directory}: entry ${lastValidIndex + 1n} is corrupt or missing`,
    hint: 'Restore the directory from a backup, or keep the earlier entries with `naru quorum recover`; see docs/guides/RECOVERY.md',
  })
}

/** The sole voter is this node with a different directory ID, so no leader can be elected. */
function directoryMismatchError(
  soleVoter: ReplicaKey,
  self: ReplicaKey,
  directory: string,
): MetadataStoreError {
  return new MetadataStoreError('IDENTITY_MISMATCH', {
    directory,
    message: `The metadata belongs to another log directory (directory.id ${directoryIdOf(soleVoter)}), this one is ${directoryIdOf(self)}`,
    hint: 'Restore the original meta.properties, or start with an empty log.dirs',
  })
}
