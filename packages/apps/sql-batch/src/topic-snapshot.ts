import { type Client, formatPartition } from '@naru/client'
import { BatchError } from './errors.ts'
import type { RecordDecoder } from './record-decoder.ts'
import type { StagingFiles } from './staging-files.ts'

const isolationLevel = 'read_committed'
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
  return { topic, endOffsets: await client.offsets(topic, 'latest', undefined, isolationLevel) }
}

/** Copies the committed records of a snapshot to `files`. */
export async function stageSnapshot(
  { topic, endOffsets }: TopicSnapshot,
  files: StagingFiles,
  deps: LoadListener & { client: Client; decoder: RecordDecoder; signal: AbortSignal },
): Promise<void> {
  const { client, decoder, signal } = deps
  const partitions = [...endOffsets.keys()]
  const positions = new Map(await client.offsets(topic, 'earliest', partitions))
  const total = distance(positions, endOffsets)
  const options = { partitions, isolationLevel, fetchMaxBytes, signal, untilEnd: true } as const
  const undecodable = { count: 0, first: '' }
  let records = 0
  for await (const batch of client.consumeBatches(topic, { ...options, from: 'earliest' })) {
    const { partition } = batch
    const endOffset = endOffsets.get(partition) as bigint
    for (const { offset, timestamp, key, value } of batch.records) {
      if (offset >= endOffset) break
      try {
        const decodedKey = decoder.key(key)
        const keyJson = decodedKey instanceof Promise ? await decodedKey : decodedKey
        const decoded = decoder.value(value)
        const { shape, json } = decoded instanceof Promise ? await decoded : decoded
        files.add(shape, { partition, offset, timestamp, keyJson, valueJson: json })
        if (shape === 'undecodable' && undecodable.count++ === 0)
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
  if (undecodable.count === 0) return
  deps.onWarning?.(
    `${undecodable.count} of the ${records} values in ${topic} are not JSON and match no schema, ` +
      `first at ${undecodable.first}; their text is in column ROWVAL`,
  )
}

function distance(from: ReadonlyMap<number, bigint>, to: ReadonlyMap<number, bigint>): number {
  let offsets = 0
  for (const [partition, end] of to)
    offsets += Math.max(0, Number(end - (from.get(partition) ?? end)))
  return offsets
}
