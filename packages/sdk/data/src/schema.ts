import type { Value } from '@naru/serdes'

/**
 * A type of Kafka Connect's type system. Values are the `Value`s of `@naru/serdes`:
 *
 * | Type | Value |
 * | --- | --- |
 * | `int8`, `int16`, `int32`, `float32`, `float64` | `number` |
 * | `int64` | `bigint` |
 * | `boolean`, `string`, `bytes` | `boolean`, `string`, `Buffer` |
 * | `decimal` | `Decimal` |
 * | `date`, `time`, `timestamp` | `Temporal.PlainDate`, `PlainTime`, `Instant`, in milliseconds |
 * | `array` | array |
 * | `map` | object if the key is a `string`, otherwise an array of `{ key, value }` |
 * | `struct` | object with every field; an absent optional field is `null` |
 *
 * Schemas are immutable. Reuse them: whatever is derived from a schema is cached by its identity.
 */
export type DataSchema = PrimitiveSchema | DecimalSchema | ArraySchema | MapSchema | StructSchema

/** The attributes that a schema of any type may have. */
export interface SchemaAttributes {
  /** Whether the value may be null. */
  readonly optional?: boolean | undefined
  readonly default?: Value | undefined
  /** A record name, or a semantic type such as `io.debezium.time.MicroTimestamp`. */
  readonly name?: string | undefined
  readonly version?: number | undefined
  readonly doc?: string | undefined
  readonly parameters?: Readonly<Record<string, string>> | undefined
}

/** The types that have no parameters. */
export type PrimitiveType =
  | 'boolean'
  | 'int8'
  | 'int16'
  | 'int32'
  | 'int64'
  | 'float32'
  | 'float64'
  | 'string'
  | 'bytes'
  | 'date'
  | 'time'
  | 'timestamp'

/** The schema of a boolean, number, string, byte array, date or time. */
export interface PrimitiveSchema extends SchemaAttributes {
  readonly type: PrimitiveType
  /**
   * Whether a `time` or `timestamp` can be finer than Connect's milliseconds. Avro then has
   * microseconds and Protobuf nanoseconds; JSON has milliseconds with a fraction.
   */
  readonly subMillis?: boolean | undefined
}

/** The schema of a `Decimal` with `scale` fraction digits. */
export interface DecimalSchema extends SchemaAttributes {
  readonly type: 'decimal'
  readonly scale: number
  readonly precision?: number | undefined
}

/** The schema of an array whose items have one schema. */
export interface ArraySchema extends SchemaAttributes {
  readonly type: 'array'
  readonly items: DataSchema
}

/**
 * The schema of a map: an object if its keys are strings, otherwise an array of `{ key, value }`.
 */
export interface MapSchema extends SchemaAttributes {
  readonly type: 'map'
  readonly keys: DataSchema
  readonly values: DataSchema
}

/** The schema of an object with named fields, whose order matters. */
export interface StructSchema extends SchemaAttributes {
  readonly type: 'struct'
  readonly fields: readonly Field[]
}

/** A field of a struct. */
export interface Field {
  readonly name: string
  readonly schema: DataSchema
}

/** A value with its schema. The schema is null for schemaless data, such as plain JSON. */
export interface SchemaAndValue {
  readonly schema: DataSchema | null
  readonly value: Value
}
