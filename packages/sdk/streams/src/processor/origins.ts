/**
 * A row of a repartition topic has the position of the input record that caused it, so that
 * failures and late records can name one that the user knows.
 */
import { crc32 } from 'node:zlib'
import type { RecordPosition } from '../errors.ts'
import type { Row } from './row-block.ts'

/** Identifies the input topics by a hash. Unlike an index, that survives a change of topology. */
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

  /** The `originTopic` of a position, which is -1 unless that is in an input topic. */
  idOf(position: RecordPosition | undefined): number {
    return (position && this.#ids.get(position.topic)) ?? -1
  }

  /** Undefined for a row of a punctuator or of a former input topic. */
  positionOf({ originTopic, originPartition, originOffset }: Row): RecordPosition | undefined {
    const topic = this.#topics.get(originTopic)
    if (topic === undefined || !Number.isSafeInteger(originOffset)) return undefined
    return { topic, partition: originPartition, offset: BigInt(originOffset) }
  }
}
