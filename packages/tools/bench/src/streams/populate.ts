import { crc32 } from 'node:zlib'
import type { Client } from '@naru/client'

export interface InputShape {
  readonly records: number
  /** The number of distinct keys. */
  readonly keys: number
  /** The bytes of a value. */
  readonly size: number
  /** Default: `java`. */
  readonly partitioner?: string
}

const recordsPerSend = 5000
/** A prime, so that its multiples visit every key once per cycle, out of order. */
const keyStride = 7_368_787

/** Writes one record per millisecond of event time. */
export async function populate(
  client: Client,
  topic: string,
  { records, keys, size, partitioner }: InputShape,
  startMs: number,
  signal: AbortSignal,
): Promise<void> {
  await using producer = client.producer({
    partitioner: ({ keyBytes, partitionCount }) =>
      partitioner === 'librdkafka' ? crc32(keyBytes as Buffer) % partitionCount : undefined,
  })
  const randomText = () =>
    Buffer.from(crypto.getRandomValues(new Uint8Array(size))).toString('base64')
  const values = Array.from({ length: 1000 }, (_, index) =>
    Buffer.from(`${index % 2}${randomText()}`.slice(0, size)),
  )
  const recordAt = (index: number) => ({
    topic,
    key: `key-${(index * keyStride) % keys}`,
    value: values[index % values.length] as Buffer,
    timestamp: BigInt(startMs + index),
  })
  for (let sent = 0; sent < records; sent += recordsPerSend) {
    signal.throwIfAborted()
    const length = Math.min(recordsPerSend, records - sent)
    await producer.sendAll(Array.from({ length }, (_, index) => recordAt(sent + index)))
  }
}
