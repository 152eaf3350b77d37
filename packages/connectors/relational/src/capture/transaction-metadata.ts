import type { ConnectRecord, SourcePosition } from '@naru/connect-api'
import type { CaptureConfig } from './capture-config.ts'
import { changeEventOf, tableNameOf, transactionEvent } from './envelope.ts'

interface Transaction {
  readonly id: string
  /** The number of delivered events of each table. */
  readonly counts: Map<string, number>
}

/**
 * Numbers the events of each transaction, and surrounds them with BEGIN and END events. A reader
 * appends to one array of records, and passes it to `end` at a commit and to `flush` before it
 * yields. A transaction without captured changes has no events.
 */
export class TransactionMetadata {
  readonly #config: CaptureConfig
  /** The transaction that the stored offset lies in, until the log reaches it again. */
  #interrupted: Transaction | undefined
  #current: (Transaction & { total: number; readonly timestampMs: number }) | undefined
  /** The index of the first record that has not been numbered. */
  #next = 0
  /** A new object for each transaction, with its time on the server's clock. */
  latest: { readonly timestampMs: number } | undefined

  constructor(config: CaptureConfig, stored: SourcePosition) {
    this.#config = config
    const text = stored['transaction_counts']
    if (typeof text !== 'string' || !config['provide.transaction.metadata']) return
    const [id, counts] = JSON.parse(text)
    this.#interrupted = { id, counts: new Map(counts) }
  }

  /** The state after the last batch, which belongs in the log's offset. */
  get offset(): SourcePosition {
    const transaction = this.#current?.total ? this.#current : this.#interrupted
    if (transaction === undefined) return {}
    return { transaction_counts: JSON.stringify([transaction.id, [...transaction.counts]]) }
  }

  begin(id: string, timestampMs: number): void {
    this.latest = { timestampMs }
    if (!this.#config['provide.transaction.metadata']) return
    const counts = this.#interrupted?.id === id ? this.#interrupted.counts : new Map()
    if (counts.size > 0) this.#interrupted = undefined
    const total = counts.values().reduce((sum, count) => sum + count, 0)
    this.#current = { id, counts, total, timestampMs }
  }

  end(records: ConnectRecord[]): void {
    this.#number(records)
    const transaction = this.#current
    this.#current = undefined
    if (!transaction?.total) return
    this.#next = records.push(transactionEvent(this.#config, 'END', transaction))
  }

  /** Removes and returns the records. */
  flush(records: ConnectRecord[]): ConnectRecord[] {
    this.#number(records)
    this.#next = 0
    return records.splice(0)
  }

  #number(records: ConnectRecord[]): void {
    const transaction = this.#current
    if (transaction === undefined) return
    for (const record of records.splice(this.#next)) {
      const event = changeEventOf(record)
      if (event !== undefined) {
        if (transaction.total === 0)
          records.push(transactionEvent(this.#config, 'BEGIN', transaction))
        const table = tableNameOf(event.source)
        const order = (transaction.counts.get(table) ?? 0) + 1
        transaction.counts.set(table, order)
        event.transaction = {
          id: transaction.id,
          total_order: BigInt(++transaction.total),
          data_collection_order: BigInt(order),
        }
      }
      records.push(record)
    }
    this.#next = records.length
  }
}
