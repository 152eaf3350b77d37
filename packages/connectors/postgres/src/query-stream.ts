import { type QueueContext, ReceiveQueue, type TextRow } from '@naru/relational'
import pg from 'pg'

/** A query whose rows are arrays of the server's text. */
export function textQuery(text: string): pg.QueryArrayConfig {
  return { text, rowMode: 'array', types: { getTypeParser: () => (value: string) => value } }
}

/** Yields the rows of a query as text, and pauses the connection while a batch is waiting. */
export function streamRows(
  context: QueueContext,
  client: pg.Client,
  text: string,
): AsyncGenerator<TextRow[], void> {
  const queue = new ReceiveQueue<TextRow>(context, client.connection.stream)
  const query = new pg.Query<(string | null)[]>(textQuery(text))
  query.on('row', (row) =>
    queue.push(
      row,
      row.reduce((sum, value) => sum + (value?.length ?? 0), 0),
    ),
  )
  query.on('end', () => queue.end())
  query.on('error', (error) => queue.reject(error))
  client.query(query)
  return queue.batches()
}
