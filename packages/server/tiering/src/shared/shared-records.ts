/** What a takeover makes of the records that are only in shared objects. */
import {
  addSpan,
  type Manifest,
  markUnreached,
  prefixOf,
  previewFold,
  type Span,
} from '@naru/remote-log'
import { PartitionObjects } from '../partition-objects.ts'
import type { RestorePorts } from '../ports.ts'
import { foldSharedObjects, readIndexes } from './fold.ts'
import { listSharedObjects } from './shared-objects.ts'

export interface SharedRecords {
  /** The highest leader epoch of a run that no manifest has received. */
  readonly leaderEpoch: number
  /** Amends a manifest that was read later. Throws CORRUPT if a run that it needs is. */
  complete(partition: PartitionObjects, manifest: Manifest): Manifest
}

/** For a survey: reads the indexes only, and writes nothing. */
export async function previewSharedRecords(ports: RestorePorts): Promise<SharedRecords> {
  const { store, clock } = ports
  const spans = new Map<string, Span[]>()
  let leaderEpoch = 0
  for await (const { object, runs } of readIndexes(store, await listSharedObjects(store), ports)) {
    for (const run of runs) {
      const known = spans.get(prefixOf(run)) ?? []
      addSpan(known, { ...run, ownerEpoch: object.ownerEpoch })
      spans.set(prefixOf(run), known)
      leaderEpoch = Math.max(leaderEpoch, run.leaderEpoch)
    }
  }
  return {
    leaderEpoch,
    complete: (partition, manifest) =>
      previewFold(manifest, spans.get(partition.keyOf('')) ?? [], clock.now()),
  }
}

/** Rule S3: the new owner epoch voids all runs, so the manifests must receive them first. */
export async function foldSharedRecords(ports: RestorePorts): Promise<SharedRecords> {
  const { store } = ports
  const remainders = await foldSharedObjects(ports, {
    source: store,
    targetOf: (partition) => PartitionObjects.of(store, partition),
  })
  return {
    leaderEpoch: 0,
    complete(partition, manifest) {
      const { failure, spans = [] } = remainders.get(partition.keyOf('')) ?? {}
      if (failure?.code === 'CORRUPT') throw failure
      return markUnreached(manifest, spans)
    },
  }
}
