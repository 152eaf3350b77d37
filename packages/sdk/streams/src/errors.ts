/** The topology or its options are invalid, or do not fit the topics in the cluster. */
export class TopologyError extends Error {
  override readonly name = 'TopologyError'
}

/** Local state is unusable. Always stops the task, because no record is at fault. */
export class StateStoreError extends Error {
  override readonly name = 'StateStoreError'
}

/** A queried store partition is moving, restoring or unreachable. The query may be repeated. */
export class StoreUnavailableError extends Error {
  override readonly name = 'StoreUnavailableError'
}

/** Where an input record is stored. */
export interface RecordPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: bigint
}

/** A topic would not accept a record that a step wrote to it, or to the store that it backs. */
export class RejectedWriteError extends Error {
  override readonly name = 'RejectedWriteError'
}

/**
 * The step at which a record failed. At `write`, a sink, repartition or changelog topic does not
 * accept the result, because of its size, its timestamp or a missing key. At `read`, the record
 * no longer exists.
 */
export type ProcessingStage = 'read' | 'deserialize' | 'process' | 'serialize' | 'write'

/** A record failed. `cause` is what the serde or the operator threw. */
export class ProcessingError extends Error implements RecordPosition {
  override readonly name = 'ProcessingError'
  /** The step that threw. */
  readonly stage: ProcessingStage
  /** The topic of the input record. */
  readonly topic: string
  /** The partition of the input record. */
  readonly partition: number
  /** The offset of the input record. */
  readonly offset: bigint

  constructor(stage: ProcessingStage, position: RecordPosition, cause: unknown) {
    const { topic, partition, offset } = position
    const reason = cause instanceof Error ? cause.message : String(cause)
    const action = stage === 'write' ? 'write the result of' : stage
    super(`Failed to ${action} ${topic}-${partition} at offset ${offset}: ${reason}`, { cause })
    this.stage = stage
    this.topic = topic
    this.partition = partition
    this.offset = offset
  }
}

/** A `ProcessingError` with what SQL needs to continue past it. */
export class StepError extends ProcessingError {
  /** Whether an error policy may continue after the failure. */
  isSkippable = true
  /** Set if a result has failed after the task had finished with the record that caused it. */
  result:
    | { key: Uint8Array | null; value: Uint8Array | null; timestamp: number | bigint }
    | undefined
}

/** Returns `value`, or throws a `TopologyError` unless it is an integer of at least `min`. */
export function checkInteger(name: string, value: number, min: number): number {
  if (Number.isSafeInteger(value) && value >= min) return value
  throw new TopologyError(`${name} must be an integer >= ${min}, got ${value}`)
}

/** Validates the result of a custom partitioner for a topic or store. */
export function checkPartition(subject: string, partition: number, count: number): number {
  if (Number.isInteger(partition) && partition >= 0 && partition < count) return partition
  throw new RangeError(`The partition of ${subject} must be in [0, ${count}), got ${partition}`)
}

/** A sink that is ordered in place would write a partition of another task. Recoverable. */
export class ScatteredOutputError extends Error {
  override readonly name = 'ScatteredOutputError'
  readonly applicationId: string
  readonly sink: string

  constructor(applicationId: string, sink: string, topic: string) {
    super(`Several tasks write each partition of ${topic}, so their output is merged from now on`)
    this.applicationId = applicationId
    this.sink = sink
  }
}
