import type { ObjectStore } from '@naru/base'
import {
  addSpan,
  prefixOf,
  previewFold,
  type RemotePartition,
  type SharedObject,
  type Span,
  sharedRoot,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import { PartitionObjects } from '../partition-objects.ts'
import { ignoreLoss } from '../status/damage.ts'
import type { Finding } from '../status/verification.ts'
import type { VerificationOptions } from '../status/verify-segment.ts'
import { listSharedObjects, loadRuns, readIndex } from './shared-objects.ts'

/**
 * Checks the shared objects (see shared-uploads.ts). Yields the corrupt ones, and the partitions
 * whose runs have a gap, which reveals a lost object. The loss of a broker's newest object leaves
 * no gap, so only that broker notices it. Rejects with ObjectStoreError.
 */
export async function* verifySharedObjects(
  store: ObjectStore,
  { isDeep, signal }: VerificationOptions,
): AsyncGenerator<Finding> {
  const partitions = new Map<string, { key: RemotePartition; spans: Span[] }>()
  for (const object of await listSharedObjects(store)) {
    if (signal.aborted) return
    try {
      for (const run of await readIntactRuns(store, object, isDeep)) {
        const partition = partitions.get(prefixOf(run)) ?? { key: run, spans: [] }
        addSpan(partition.spans, { ...run, ownerEpoch: object.ownerEpoch })
        partitions.set(prefixOf(run), partition)
      }
    } catch (error) {
      if (!(error instanceof RemoteLogError)) throw error
      yield { kind: 'corrupt', key: object.key, reason: error.message }
    }
  }
  for (const [prefix, { key, spans }] of partitions) {
    if (signal.aborted) return
    const stored = await PartitionObjects.of(store, key).readManifest().catch(ignoreLoss)
    const preview = stored && previewFold({ ...stored.manifest, lostEndOffset: 0n }, spans, 0)
    if (preview === undefined || preview.lostEndOffset === 0n) continue
    const reason = `A shared object is lost: ${prefix} has a gap at offset ${preview.endOffset}, and ends at ${preview.lostEndOffset}. Its leader uploads the records again`
    yield { kind: 'missing', key: sharedRoot, reason }
  }
}

async function readIntactRuns(store: ObjectStore, object: SharedObject, isDeep: boolean) {
  const runs = await readIndex(store, object)
  const loaded = isDeep && runs.length > 0 ? await loadRuns(store, object, runs) : []
  const failure = loaded.find((result) => result instanceof RemoteLogError)
  if (failure !== undefined) throw failure
  return runs
}
