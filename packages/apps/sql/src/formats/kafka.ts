/** The bytes of Kafka's own serializers. */
import { decodeUtf8, encodeUtf8 } from '@naru/base'
import type { Serde } from '@naru/client'
import { EvaluationError } from '../errors.ts'
import type { SqlType } from '../types/sql-type.ts'
import type { SqlValue } from '../types/value.ts'

function fixed<T>(
  size: number,
  write: (data: Buffer, value: T) => void,
  read: (data: Buffer) => T,
): Serde<T> {
  return {
    serialize(value) {
      const data = Buffer.allocUnsafe(size)
      write(data, value)
      return data
    },
    deserialize(data) {
      if (data.length === size) return read(data)
      throw new EvaluationError(`Expected a number of ${size} bytes, got ${data.length}`)
    },
  }
}

const serdes: Readonly<Record<string, Serde<unknown>>> = {
  INTEGER: fixed<number>(
    4,
    (data, value) => data.writeInt32BE(value),
    (data) => data.readInt32BE(),
  ),
  BIGINT: fixed<bigint>(
    8,
    (data, value) => data.writeBigInt64BE(value),
    (data) => data.readBigInt64BE(),
  ),
  DOUBLE: fixed<number>(
    8,
    (data, value) => data.writeDoubleBE(value),
    (data) => data.readDoubleBE(),
  ),
  STRING: { serialize: encodeUtf8, deserialize: decodeUtf8 },
  BYTES: { serialize: (value: Buffer) => value, deserialize: (data) => data },
}

export function kafkaSerde({ kind }: SqlType): Serde<SqlValue> {
  const { serialize, deserialize } = serdes[kind] as Serde<SqlValue>
  return {
    serialize(value, context) {
      if (value !== null) return serialize(value, context)
      throw new EvaluationError(
        'The format KAFKA cannot tell NULL from a tombstone. Use COALESCE or another format. To insert a tombstone, omit the value column.',
      )
    },
    deserialize,
  }
}

/**
 * Kafka's serializers write NULL as a missing key, which the compacted topic of a table rejects.
 * NULL therefore gets bytes that no value has: none for a number, and invalid UTF-8 for a string.
 */
export function kafkaKeySerde(type: SqlType): Serde<SqlValue> {
  const serde = kafkaSerde(type)
  if (type.kind === 'BYTES') return serde
  const nullKey = type.kind === 'STRING' ? Buffer.of(0xff) : Buffer.alloc(0)
  return {
    serialize: (value, context) => (value === null ? nullKey : serde.serialize(value, context)),
    deserialize: (data, context) =>
      data.length === nullKey.length && data[0] === nullKey[0]
        ? null
        : serde.deserialize(data, context),
  }
}
