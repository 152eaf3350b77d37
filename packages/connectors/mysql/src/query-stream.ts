import { type QueueContext, ReceiveQueue } from '@naru/relational'
import type { QueryOptions } from 'mysql2'
import type { Session } from './connection.ts'

/** Yields the rows of a query as arrays, and pauses the connection while a batch is waiting. */
export function streamRows<Value>(
  context: QueueContext,
  { connection }: Session,
  options: QueryOptions,
): AsyncGenerator<Value[][], void> {
  const queue = new ReceiveQueue<Value[]>(context, connection)
  const sizeOf = (value: unknown) => (value as { length?: number } | null)?.length ?? 8
  const fail = (error: Error) => queue.reject(error)
  // A lost connection is not reported to a query without a callback.
  connection.on('error', fail)
  connection
    .query({ ...options, rowsAsArray: true })
    .on('result', (row: Value[]) =>
      queue.push(
        row,
        row.reduce((sum: number, value) => sum + sizeOf(value), 0),
      ),
    )
    .on('error', fail)
    .on('end', () => {
      connection.off('error', fail)
      queue.end()
    })
  return queue.batches()
}
