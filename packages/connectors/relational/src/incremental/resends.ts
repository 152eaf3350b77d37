/**
 * Sends rows again that `naru connect verify --repair` has found to differ in a sink's table. The
 * worker passes the request to the task, which queues it as an incremental snapshot of some keys or
 * of the whole table. A requested key that has no row is sent as a delete.
 */
import { DataError, type RowKey, type SourcePosition } from '@naru/connect-api'
import type { CaptureContext } from '../capture/capture-config.ts'
import { KeyLookup, keysPerQuery, selectRows, slices } from '../verify/key-lookup.ts'
import type { ChunkSession, ChunkTable } from './chunk-session.ts'
import type { Chunk } from './read-chunk.ts'
import type { Signal } from './signals.ts'
import type { KeySelection, QueuedTable, Step } from './snapshot-queue.ts'

/**
 * Starts the id of a queued request for specific keys. The queue is stored in the source offset,
 * which has no room for the keys, so they are read from the worker's request when needed.
 */
const keyedPrefix = 'resend-keys '

export class Resends {
  readonly #context: CaptureContext
  #acceptedId: string | undefined

  constructor(context: CaptureContext, stored: SourcePosition) {
    this.#context = context
    this.#acceptedId = stored['resent']?.toString()
  }

  /** The verification waits for an offset that has the request's id and no queued snapshot. */
  get offset(): SourcePosition {
    return this.#acceptedId === undefined ? {} : { resent: this.#acceptedId }
  }

  /** Queues the worker's request, if that is new. */
  poll(enqueue: (id: string, signal: Signal) => void): void {
    const request = this.#context.resendRequest?.()
    if (request !== undefined && request.id !== this.#acceptedId) {
      const pattern = [...request.table].map((it) => `\\x{${it.codePointAt(0)?.toString(16)}}`)
      const signal = {
        type: 'execute-snapshot',
        tables: [pattern.join('')],
        conditions: [],
      } as const
      enqueue(`${request.keys === undefined ? 'resend ' : keyedPrefix}${request.id}`, signal)
    }
    this.#acceptedId = request?.id
  }

  /** Undefined unless the queued request is one for keys. A restart repeats all of its steps. */
  stepsOf(id: string, tables: readonly QueuedTable[]): Step[] | undefined {
    if (!id.startsWith(keyedPrefix)) return undefined
    const request = this.#context.resendRequest?.()
    if (request?.keys === undefined || keyedPrefix + request.id !== id) return []
    const parts = tables.flatMap((it) => (it.capturedAs === request.table ? it.name : []))
    return slices(request.keys, keysPerQuery).map((keys) => ({
      table: request.table,
      filters: [],
      range: undefined,
      selection: { parts, keys },
    }))
  }
}

/**
 * Reads the requested keys from all partitions of a table, because a key is absent only if none has
 * it. Returns undefined if rows are locked.
 */
export async function readSelection<Raw>(
  session: ChunkSession<Raw>,
  { parts, keys }: KeySelection,
): Promise<Chunk<Raw> | undefined> {
  const chunks: (Chunk<Raw> & { lookup: KeyLookup<Raw> })[] = []
  for (const part of parts) {
    const chunk = await session
      .begin(part)
      .then((from) => from && readPart(session, from, keys))
      .finally(() => session.rollback())
    if (chunk === undefined) return undefined
    chunks.push(chunk)
  }
  const [first, ...siblings] = chunks
  if (first === undefined) throw new DataError('The table is not captured')
  const found = new Set(
    chunks.flatMap(({ lookup, rows }) => rows.map((row) => JSON.stringify(lookup.keyOf(row)))),
  )
  const missing = keys.filter((key) => !found.has(JSON.stringify(key)))
  const absent = missing.flatMap((key) => first.lookup.parse(key) ?? []).map(({ row }) => row)
  return { ...first, absent, siblings }
}

async function readPart<Raw>(
  session: ChunkSession<Raw>,
  from: ChunkTable<Raw>,
  keys: readonly RowKey[],
) {
  const lookup = KeyLookup.of(from)
  const parsed = keys.flatMap((key) => lookup?.parse(key) ?? [])
  if (lookup === undefined || parsed.length === 0) {
    throw new DataError("The requested keys are not values of the table's primary key")
  }
  const sql = selectRows(from, lookup.conditionOf(parsed, session.quote))
  const result = session.queryChunk
    ? await session.queryChunk(sql, parsed.length + 1)
    : { rows: await session.query(sql), limit: Infinity }
  // `queryChunk` may lower the limit. A row that it has cut off would be sent as a delete.
  if (result === undefined || result.rows.length >= result.limit) return undefined
  const keyFields = from.table.keyFields.map(({ name }) => name)
  return { from, keyFields, rows: result.rows, rest: undefined, lookup }
}
