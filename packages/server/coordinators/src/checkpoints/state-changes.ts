/**
 * Applies new records of a coordinator's log to its checkpoint (`checkpoint.ts`). The checkpoint
 * stores one *state* for each id: the latest record of each of its keys, which is what log
 * compaction would leave.
 */
import type { TimeSlicer } from '@naru/base'
import { readBatchHeader, recordsOf } from '@naru/records'
import type { RecordCodec } from '../runtime/coordinator-core.ts'
import { inUse, neverExpires, type StoredRecord, type StoredState } from './checkpoint-format.ts'

interface Change {
  readonly key: Buffer
  readonly value: Buffer | null
  readonly timestampMs: number
}

/** By the bytes of the key as Latin-1, in the order of the last writes. */
export type Changes = Map<string, Change>

export interface MergedState extends StoredState {
  readonly summary: unknown
}

export interface MergeContext<R, S> {
  readonly codec: RecordCodec<R, S>
  readonly slicer: TimeSlicer
}

/** Groups the last record of each key by id. Omits records of unknown types. */
export async function changesById<R, S>(
  batches: readonly Buffer[],
  { codec, slicer }: MergeContext<R, S>,
): Promise<Map<string, Changes>> {
  const latest: Changes = new Map()
  for (const batch of batches) {
    if (slicer.shouldYield()) await slicer.yield()
    const header = readBatchHeader(batch)
    const timestampMs = Number(header.maxTimestamp)
    for (const { key, value } of recordsOf(batch, header)) {
      if (key === null) continue
      const name = key.toString('latin1')
      latest.delete(name)
      latest.set(name, { key, value, timestampMs })
    }
  }
  const byId = new Map<string, Changes>()
  for (const [name, change] of latest) {
    if (slicer.shouldYield()) await slicer.yield()
    const record = codec.decode(change.key, null)
    if (record === undefined) continue
    const id = codec.idOf(record)
    byId.set(id, (byId.get(id) ?? new Map()).set(name, change))
  }
  return byId
}

/**
 * Applies changes to the state of an id, as compaction would. `merged` is undefined if no record
 * remains. `retainedBytes` is the size of the unchanged records, which are written again.
 */
export async function mergeState<R, S>(
  stored: StoredState | undefined,
  changes: Changes,
  context: MergeContext<R, S>,
): Promise<{ merged: MergedState | undefined; retainedBytes: number }> {
  const { codec } = context
  const records = stored?.records.filter(({ key }) => !changes.has(key.toString('latin1'))) ?? []
  const retainedBytes = records.reduce((sum, { key, value }) => sum + key.length + value.length, 0)
  let lastWriteMs = stored?.lastWriteMs ?? 0
  for (const { key, value, timestampMs } of changes.values()) {
    if (value !== null) records.push({ key, value })
    lastWriteMs = Math.max(lastWriteMs, timestampMs)
  }
  const decoded = await decodeRecords(records, context, codec.showsUse)
  if (decoded.length === 0) return { merged: undefined, retainedBytes }
  const { summary, ...described } = codec.summarize(decoded, lastWriteMs)
  const idleSinceMs =
    described.idleSinceMs === undefined
      ? inUse
      : Math.min(neverExpires, Math.max(inUse + 1, Math.floor(described.idleSinceMs)))
  return { merged: { idleSinceMs, lastWriteMs, records, summary }, retainedBytes }
}

/** Omits records of unknown versions, and those after the first that `isLast` accepts. */
export async function decodeRecords<R, S>(
  records: readonly StoredRecord[],
  { codec, slicer }: MergeContext<R, S>,
  isLast?: (record: R) => boolean,
): Promise<R[]> {
  const decoded: R[] = []
  for (const { key, value } of records) {
    if (slicer.shouldYield()) await slicer.yield()
    const record = codec.decode(key, value)
    if (record === undefined) continue
    decoded.push(record)
    if (isLast?.(record)) break
  }
  return decoded
}
