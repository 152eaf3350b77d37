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
  /** Protobuf: whether a wrapper message is a scalar rather than a struct. Defaults to true. */
  readonly unwrapPrimitives?: boolean | undefined
  /** JSON Schema: whether objects allow undeclared properties. Defaults to true. */
  readonly additionalProperties?: boolean | undefined
}
