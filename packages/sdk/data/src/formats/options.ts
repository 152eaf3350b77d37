/** The options of Confluent's converters that change how schemas are mapped. */
export interface MappingOptions {
  /** Avro: whether to write the `connect.*` annotations. Defaults to true. */
  readonly connectMetaData?: boolean | undefined
  /** Avro: writes enums as enums, and names union members in full. Protobuf: full struct names. */
  readonly enhancedSchemaSupport?: boolean | undefined
  /**
   * Protobuf: how to write an optional scalar. With `zero`, the default, a null is read back as
   * zero; `optional` uses the keyword, and `wrapper` the well-known wrapper messages.
   */
  readonly nullables?: 'zero' | 'optional' | 'wrapper' | undefined
  /**
   * Protobuf: whether each optional array gets a field `__NAME_is_null`, without which a null is
   * read back as an empty array. Defaults to false. Such fields are always read.
   */
  readonly nullArrays?: boolean | undefined
  /**
   * Protobuf: whether a field is optional only if a null is read back as null. Arrays and maps then
   * get the field of `nullArrays`, numbered by their position from 20,001 on, so that appending a
   * field changes no number. Defaults to false.
   */
  readonly exactNulls?: boolean | undefined
  /** Protobuf: whether a wrapper message is a scalar rather than a struct. Defaults to true. */
  readonly unwrapPrimitives?: boolean | undefined
  /**
   * Protobuf: keeps what Confluent's converter drops. Times are read with all their digits, and
   * fields are written with their units, semantic types and defaults as options. Defaults to false.
   */
  readonly exactTypes?: boolean | undefined
  /**
   * Reads what Connect's types would lose. Any `uint64` is a bigint, and a JSON number that
   * a double would round is a bigint or a `Decimal`. Avro aliases and other logical types are in
   * the parameters `naru.aliases` and `naru.logicalType`. Defaults to false.
   */
  readonly lossless?: boolean | undefined
  /**
   * Protobuf: whether a `uint64` or `fixed64` is a decimal. By default it is an `int64`, and a
   * value of 2^63 or more fails.
   */
  readonly uint64AsDecimal?: boolean | undefined
  /**
   * JSON Schema: whether reading fails at a value of a property that its object does not declare.
   * By default, as in Confluent's converter, it is not read.
   */
  readonly rejectUndeclared?: boolean | undefined
  /** JSON Schema: whether objects allow undeclared properties. Defaults to true. */
  readonly additionalProperties?: boolean | undefined
}
