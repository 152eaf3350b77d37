import { crc32 } from 'node:zlib'
import { RetriableError, type RetryContext, retryInTask, type TaskContext } from '@naru/connect-api'
import { isDocumentAtFault } from './blame.ts'
import { type ItemResult, itemFailureOf, type ServerError } from './cluster.ts'
import type { keys } from './keys.ts'
import type { Operation } from './operations.ts'

export interface RejectedDocument {
  readonly operation: Operation
  readonly error: ServerError
}

type Context = Pick<TaskContext<typeof keys>, 'config'> & RetryContext

/** The error of a versioned write that the index has ignored. */
export const versionConflict = 'version_conflict_engine_exception'

const maxBackoffMs = 10_000

/** Sends operations concurrently, in order for each document. */
export class BulkWriter {
  readonly #send: (text: string) => Promise<ItemResult[]>
  readonly #context: Context

  constructor(send: (text: string) => Promise<ItemResult[]>, context: Context) {
    this.#send = send
    this.#context = context
  }

  /** Resolves with the operations that the index has rejected or ignored, once all others apply. */
  async write(operations: readonly Operation[]): Promise<RejectedDocument[]> {
    const { config } = this.#context
    const queueCount = Math.min(
      config['max.in.flight.requests'],
      this.#batchesOf(operations).length,
    )
    const queues = Map.groupBy(operations, ({ id }) => crc32(id) % queueCount)
    const rejected = new Map<Operation, ServerError>()
    const results = await Promise.allSettled(
      queues.values().map(async (queue) => {
        for (const batch of this.#batchesOf(queue)) await this.#writeBatch(batch, rejected)
      }),
    )
    for (const result of results) if (result.status === 'rejected') throw result.reason
    return operations.flatMap((operation) => {
      const error = rejected.get(operation)
      return error === undefined ? [] : { operation, error }
    })
  }

  /** Repeats `attempt` with exponential backoff while it throws `RetriableError`. */
  retrying(attempt: () => Promise<void>): Promise<void> {
    const { config } = this.#context
    return retryInTask(this.#context, attempt, {
      backoff: { initialMs: config['retry.backoff.ms'], maxMs: maxBackoffMs },
      maxRetries: config['max.retries'],
    })
  }

  #writeBatch(batch: readonly Operation[], rejected: Map<Operation, ServerError>): Promise<void> {
    let pending = batch
    const applied = new Set<Operation>()
    return this.retrying(async () => {
      const results = await this.#send(pending.map(({ text }) => text).join(''))
      if (results.length !== pending.length)
        throw new RetriableError(`Expected ${pending.length} bulk results, got ${results.length}`)
      const failures = new Map<string, Error>()
      for (const [position, { status, error }] of results.entries()) {
        const operation = pending[position] as Operation
        rejected.delete(operation)
        if (error === undefined) {
          applied.add(operation)
          continue
        }
        if (status === 409 && operation.isVersioned) {
          if (!applied.has(operation)) rejected.set(operation, { ...error, type: versionConflict })
          continue
        }
        if (status === 404 && operation.record.value.value === null) continue
        if (isDocumentAtFault({ status, error })) rejected.set(operation, error)
        else {
          const failure = itemFailureOf(operation.index, { status, error })
          if (!(failure instanceof RetriableError)) throw failure
          failures.set(operation.id, failure)
        }
      }
      // A later write to the same document may have succeeded, so all of its writes are repeated.
      pending = pending.filter(({ id }) => failures.has(id))
      for (const failure of failures.values()) throw failure
    })
  }

  #batchesOf(operations: readonly Operation[]): Operation[][] {
    const { config } = this.#context
    const batches: Operation[][] = []
    let batch: Operation[] = []
    let size = Infinity
    for (const operation of operations) {
      size += operation.text.length
      if (size > config['bulk.size.bytes'] || batch.length === config['batch.size']) {
        batch = []
        batches.push(batch)
        size = operation.text.length
      }
      batch.push(operation)
    }
    return batches
  }
}
