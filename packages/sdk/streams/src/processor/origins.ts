/**
 * A record of a repartition topic has a header with the position of the input record that caused
 * it, so that failures and late records can name one that the user knows.
 */
import { crc32 } from 'node:zlib'
import type { RecordHeader } from '@naru/records'
import type { RecordPosition } from '../errors.ts'

const headerKey = 'naru.src'
/** The value is the CRC-32 of the topic's name, the partition, and the offset as a double. */
const layout = { partition: 4, offset: 8, size: 16 }
const noHeaders = Object.freeze([])

const isOrigin = ({ key }: RecordHeader) => key === headerKey

export function withoutOrigin(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  const at = headers.findLastIndex(isOrigin)
  if (at < 0) return headers
  return headers.length === 1 ? noHeaders : headers.toSpliced(at, 1)
}

/** Encodes positions in the input topics. Unlike an index, a hash survives a change of topology. */
export class Origins {
  readonly #ids = new Map<string, number>()
  readonly #topics = new Map<number, string>()

  constructor(inputTopics: readonly string[]) {
    for (const [id, [topic, ...colliding]] of Map.groupBy(inputTopics, (name) => crc32(name))) {
      if (topic === undefined || colliding.length > 0) continue
      this.#ids.set(topic, id)
      this.#topics.set(id, topic)
    }
  }

  /** Undefined unless the position is in an input topic. */
  headerOf(position: RecordPosition | undefined): RecordHeader | undefined {
    const id = position && this.#ids.get(position.topic)
    if (position === undefined || id === undefined) return undefined
    const value = Buffer.allocUnsafe(layout.size)
    value.writeUInt32BE(id)
    value.writeUInt32BE(position.partition, layout.partition)
    value.writeDoubleBE(Number(position.offset), layout.offset)
    return { key: headerKey, value }
  }

  /** Undefined for a record of a punctuator or of a former input topic. */
  read(headers: readonly RecordHeader[]): RecordPosition | undefined {
    const value = headers.findLast(isOrigin)?.value
    if (value?.length !== layout.size) return undefined
    const topic = this.#topics.get(value.readUInt32BE(0))
    const offset = value.readDoubleBE(layout.offset)
    if (topic === undefined || !Number.isSafeInteger(offset)) return undefined
    return { topic, partition: value.readUInt32BE(layout.partition), offset: BigInt(offset) }
  }
}
