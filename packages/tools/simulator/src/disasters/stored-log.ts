/** Reads remote logs and backups straight from the objects of the store. */
import type { SimulatedObjectStore } from '@naru/fakes'
import { batchesOf, isControl, readBatchHeader, recordsOf } from '@naru/records'
import { type Extent, isPage, manifestCodec, pageCodec } from '@naru/remote-log'
import { runsAfter } from '../tiering/stored-runs.ts'
import { type Entry, entryOf } from './writes.ts'

const topicIdLength = 22
const keyPattern = /^((logs|backups\/topics)\/([^/]+)\/(\d+)\/)(.+)$/
const decodedSegments = new WeakMap<Buffer, readonly Entry[]>()

export interface LogLocation {
  readonly prefix: string
  /** The id of the remote log, or of the topic for a backup. */
  readonly logId: string
  readonly topicId: string
  readonly partition: number
  readonly isBackup: boolean
}

export interface Listing {
  readonly startOffset: bigint
  readonly endOffset: bigint
  /** Ascending. Omits the records of objects that are missing. */
  readonly entries: readonly Entry[]
}

/** The id of a remote log begins with that of its topic. */
export function topicIdOf(logId: string): string {
  return logId.slice(0, topicIdLength)
}

/** Undefined unless the object belongs to a partition. */
export function locate(key: string): (LogLocation & { readonly name: string }) | undefined {
  const [, prefix, root, logId = '', partition, name = ''] = keyPattern.exec(key) ?? []
  if (prefix === undefined) return undefined
  const topicId = topicIdOf(logId)
  return { prefix, logId, topicId, partition: Number(partition), isBackup: root !== 'logs', name }
}

/** Includes the records in shared objects. A log without a manifest is empty. */
export function listLog(store: SimulatedObjectStore, prefix: string): Listing {
  const bytes = store.read(`${prefix}manifest`)
  const manifest = bytes && manifestCodec.decode(bytes)
  if (manifest === undefined || manifest.isDeleted)
    return { startOffset: 0n, endOffset: 0n, entries: [] }
  const entriesOf = (extent: Extent): readonly Entry[] => {
    const object = store.read(prefix + extent.name)
    if (object === undefined) return []
    const entries = isPage(extent)
      ? pageCodec.decode(object).extents.flatMap(entriesOf)
      : decodeOnce(object, extent.indexBytes)
    return entries.filter(({ offset }) => offset >= extent.baseOffset && offset < extent.endOffset)
  }
  const { startOffset, endOffset, extents } = manifest
  const entries = extents
    .flatMap(entriesOf)
    .filter(({ offset }) => offset >= startOffset && offset < endOffset)
  let reached = endOffset
  for (const run of runsAfter(store, prefix, manifest)) {
    entries.push(...decodeOnce(run.batches, 0).filter(({ offset }) => offset >= reached))
    reached = run.endOffset
  }
  return { startOffset, endOffset: reached, entries }
}

/** The records of `bytes`, without transaction markers. */
export function entriesIn(bytes: Buffer): Entry[] {
  return [...batchesOf(bytes)].flatMap((batch) => {
    const header = readBatchHeader(batch)
    return isControl(header.attributes) ? [] : [...recordsOf(batch, header)].map(entryOf)
  })
}

function decodeOnce(object: Buffer, indexBytes: number): readonly Entry[] {
  const entries =
    decodedSegments.get(object) ?? entriesIn(object.subarray(0, object.length - indexBytes))
  decodedSegments.set(object, entries)
  return entries
}
