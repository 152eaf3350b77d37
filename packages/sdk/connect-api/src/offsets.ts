/**
 * A source partition, such as `{ filename }`, or an offset in it, such as `{ position }`. It is
 * stored as JSON, so an integer is read back as a `number` if it is safe, and else as a `bigint`.
 */
export type SourcePosition = Readonly<Record<string, string | number | bigint | boolean | null>>

/** The position of a source in one of its source partitions. */
export interface SourceOffset {
  readonly partition: SourcePosition
  /** Null deletes the stored offset. */
  readonly offset: SourcePosition | null
}
