/** The records of the workload. Each has a unique id, so no two histories write the same one. */
import type { StoredRecord } from '@naru/records'
import type { TopicIdPartition } from '../replication/leader-cache.ts'

/** Only this key gets tombstones, so every other one always has a latest value. */
export const deletableKey = 'deletable'

export interface Entry {
  readonly offset: bigint
  readonly key: string
  /** Identifies the record. */
  readonly content: string
}

export interface Write extends Omit<Entry, 'offset'> {
  readonly name: TopicIdPartition
  /** The index of the history to which it was sent. */
  readonly history: number
  /** A backup and compaction drop the records of an aborted transaction. */
  readonly isTransactional: boolean
  /** Monotonic. */
  readonly sentMs: number
}

export type AcknowledgedWrite = Write & Entry

export function entryOf({
  offset,
  key,
  value,
  headers,
}: Pick<StoredRecord, 'offset' | 'key' | 'value' | 'headers'>): Entry {
  const text = (bytes: Buffer | null | undefined) => bytes?.toString('latin1').trimEnd() ?? 'null'
  return { offset, key: text(key), content: `${text(headers[0]?.value)}=${text(value)}` }
}

/** The entries of `expected` that `actual`, which is ascending, lacks or has with other content. */
export function missingEntries<T extends Entry>(
  expected: readonly T[],
  actual: readonly Entry[],
  { isCompacted }: { isCompacted: boolean },
): T[] {
  const byOffset = new Map(actual.map((entry) => [entry.offset, entry]))
  const lastOffsets = new Map(actual.map(({ key, offset }) => [key, offset]))
  return expected.filter(({ offset, key, content }) => {
    const found = byOffset.get(offset)
    if (found !== undefined) return found.content !== content
    const isSuperseded = key === deletableKey || (lastOffsets.get(key) ?? -1n) > offset
    return !(isCompacted && isSuperseded)
  })
}

export function isSamePartition(
  a: Pick<TopicIdPartition, 'topicId' | 'partition'>,
  b: Pick<TopicIdPartition, 'topicId' | 'partition'>,
): boolean {
  return a.topicId === b.topicId && a.partition === b.partition
}
