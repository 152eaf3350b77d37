/** The object that holds the backup of the metadata. */
import { DecodeError, type ObjectStore } from '@naru/base'
import { type MetadataBackup, metadataBackup } from '@naru/metadata'
import { int32, int64, struct, tagged } from '@naru/protocol'
import { type SealedCodec, sealedCodec } from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'

export const metadataKey = 'backups/metadata'

export interface StoredMetadata {
  readonly ownerEpoch: number
  /** The owner epoch of the cluster that `backup` describes. A takeover does not change it. */
  readonly authorEpoch: number
  /** The last entry of the writer's metadata log. Orders the writes of one cluster. */
  readonly index: bigint
  /** What the writer announced in the metadata log before the write, or -1 if it could not. */
  readonly generation: bigint
  readonly timestampMs: bigint
  readonly backup: MetadataBackup
}

export const storedMetadataCodec = sealedCodec<StoredMetadata>(
  struct({
    ownerEpoch: int32,
    index: int64,
    timestampMs: int64,
    backup: metadataBackup,
    authorEpoch: tagged(0, 0, int32, 0),
    generation: tagged(1, 0, int64, -1n),
  }),
)

/** Encodes a backup in order to compare it. */
export const contentCodec = sealedCodec(metadataBackup)

/** Resolves with undefined if there is no such object. */
export async function readSealed<T>(
  store: ObjectStore,
  key: string,
  codec: SealedCodec<T>,
): Promise<(T & { readonly version: string }) | undefined> {
  const stored = await store.get(key)
  try {
    return stored && { ...codec.decode(stored.bytes), version: stored.version }
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error
    const message = `Object ${store.location}/${key} is corrupt. ${error.message}`
    throw new RemoteLogError('CORRUPT', message)
  }
}
