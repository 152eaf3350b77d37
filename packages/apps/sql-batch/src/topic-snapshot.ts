import { type BatchRecord, type Client, formatPartition, type OpenTransaction } from '@naru/client'
import { BatchError } from './errors.ts'
import type { Decoded, RecordDecoder } from './record-decoder.ts'
import type { StagingFiles } from './staging-files.ts'

const fetchMaxBytes = 4 << 20

/** The last stable offset of each partition of a topic. */
export interface TopicSnapshot {
  readonly topic: string
  readonly endOffsets: ReadonlyMap<number, bigint>
}

export interface LoadProgress {
  readonly topic: string
  readonly records: number
  /** The share of the snapshot's offsets that was read, from 0 to 1. */
  readonly fraction: number
}

export interface LoadListener {
  onProgress?(progress: LoadProgress): void
  onWarning?(message: string): void
}

export async function takeSnapshot(client: Client, topic: string): Promise<TopicSnapshot> {
  return { topic, endOffsets: await client.offsets(topic, 'latest', undefined, 'read_committed') }
}

/** Turns the records of one topic into the rows of a table. */
export interface RecordStager {
  /** Adds the record to the staging files. Returns false if its format is not the expected one. */
  stage(partition: number, record: BatchRecord): boolean | Promise<boolean>
  /** Describes the records for which `stage` returned false. */
  warning(count: number, total: number, first: string): string
  /** A query for the table's rows, once all are staged. */
  query(): string
}

/** Stages every record, with the columns that its content has. */
export function topicStager(
  topic: string,
  decoder: RecordDecoder,
  files: StagingFiles,
): RecordStager {
  return {
    stage(partition, record) {
      const { offset, timestamp } = record
      const add = (keyJson: string, { shape, json: valueJson }: Decoded) => {
        files.add(shape, { partition, offset, timestamp, keyJson, valueJson })
        return shape !== 'undecodable'
      }
      const addWith = (keyJson: string) => {
        const decoded = decoder.value(topic, record)
        if (decoded instanceof Promise) return decoded.then((each) => add(keyJson, each))
        return add(keyJson, decoded)
      }
      const keyJson = decoder.key(topic, record)
      return keyJson instanceof Promise ? keyJson.then(addWith) : addWith(keyJson)
    },
    warning: (count, total, first) =>
      `${count} of the ${total} values in ${topic} are not JSON and match no schema, ` +
      `first at ${first}; their text is in column ROWVAL`,
    query: () => files.query,
  }
}

/** Copies the committed records of a snapshot to `files`. */
export async function stageSnapshot(
  { topic, endOffsets }: TopicSnapshot,
  files: StagingFiles,
  deps: LoadListener & { client: Client; stager: RecordStager; signal: AbortSignal },
): Promise<void> {
  const { client, stager, signal } = deps
  const partitions = [...endOffsets.keys()]
  const positions = new Map(await client.offsets(topic, 'earliest', partitions))
  const total = distance(positions, endOffsets)
  const onOpenTransaction = (open: OpenTransaction) =>
    deps.onWarning?.(
      `An open transaction hides the records of ${formatPartition(open)} from offset ${open.lastStableOffset} on`,
    )
  const options = { partitions, onOpenTransaction, fetchMaxBytes, signal, untilEnd: true } as const
  const undecodable = { count: 0, first: '' }
  let records = 0
  for await (const batch of client.consumeBatches(topic, { ...options, from: 'earliest' })) {
    const { partition } = batch
    const endOffset = endOffsets.get(partition) as bigint
    for (const record of batch.records) {
      const { offset } = record
      if (offset >= endOffset) break
      try {
        const staged = stager.stage(partition, record)
        if (!(staged instanceof Promise ? await staged : staged) && undecodable.count++ === 0)
          undecodable.first = `${formatPartition(batch)}@${offset}`
        records++
      } catch (cause) {
        const subject = `${formatPartition(batch)}@${offset}`
        throw new BatchError(`Cannot decode ${subject}: ${(cause as Error).message}`, { cause })
      }
    }
    positions.set(partition, batch.nextOffset)
    if (!files.isFull) continue
    await files.flush()
    deps.onProgress?.({ topic, records, fraction: 1 - distance(positions, endOffsets) / total })
  }
  signal.throwIfAborted()
  await files.flush()
  deps.onProgress?.({ topic, records, fraction: 1 })
  const { count, first } = undecodable
  if (count > 0) deps.onWarning?.(stager.warning(count, records, first))
}

function distance(from: ReadonlyMap<number, bigint>, to: ReadonlyMap<number, bigint>): number {
  let offsets = 0
  for (const [partition, end] of to)
    offsets += Math.max(0, Number(end - (from.get(partition) ?? end)))
  return offsets
}
