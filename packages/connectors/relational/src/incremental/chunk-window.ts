import type { ConnectRecord } from '@naru/connect-api'
import { type DataSchema, schemasEqual, stringifyJson, type Value } from '@naru/data'
import { type ChangeEvent, changeEventOf } from '../capture/envelope.ts'
import { unavailableFields } from '../capture/unavailable.ts'

type Struct = Record<string, Value>

/**
 * Holds the read events of a chunk while the log catches up with it (DBLog, arXiv:2010.12597).
 * A change in that window supersedes the row, which may be older or newer than the change.
 */
export class ChunkWindow {
  readonly #keyFields: readonly string[]
  readonly #topic: string | undefined
  /** By primary key. Keys can collide if their conversion drops digits. */
  readonly #reads: Map<string, ConnectRecord[]>
  #isValid = true

  /** The key or the value of each record must have the `keyFields`. */
  constructor(keyFields: readonly string[], reads: readonly ConnectRecord[]) {
    this.#keyFields = keyFields
    this.#topic = reads[0]?.topic
    this.#reads = Map.groupBy(reads, (read) => this.#idOf(read, changeEventOf(read)?.after ?? null))
  }

  /** The rows to emit when the window has closed, or undefined if they must be read again. */
  get records(): ConnectRecord[] | undefined {
    return this.#isValid ? [...this.#reads.values()].flat() : undefined
  }

  observe(record: ConnectRecord): void {
    const event = record.topic === this.#topic ? changeEventOf(record) : undefined
    if (event === undefined) return
    if (event.op === 't') {
      this.#reads.clear()
      return
    }
    const id = this.#idOf(record, event.after ?? event.before)
    const oldId = event.before === null ? id : this.#idOf(record, event.before)
    if (oldId !== id) this.#reads.delete(oldId)
    const [read] = this.#reads.get(id) ?? []
    if (read === undefined) return
    const unknown = event.after === null ? [] : unavailableFields(record.headers).map(String)
    if (unknown.length === 0 || eventOf(read).after === null) this.#reads.delete(id)
    else this.#reads.set(id, [this.#merge(read, record, unknown)])
  }

  /** A change that omits unchanged values cannot replace the row: only the chunk has them. */
  #merge(read: ConnectRecord, change: ConnectRecord, unknown: readonly string[]): ConnectRecord {
    const typeOf = ({ value }: ConnectRecord, name: string) => {
      const schema = fieldSchema(fieldSchema(value.schema, 'after'), name)
      return schema && { ...schema, optional: true, default: undefined, parameters: undefined }
    }
    for (const name of unknown) {
      const [old, current] = [typeOf(read, name), typeOf(change, name)]
      if (old === null || current === null || !schemasEqual(old, current)) this.#isValid = false
    }
    const kept = unknown.map((name) => [name, eventOf(read).after?.[name] ?? null])
    const after = { ...eventOf(change).after, ...Object.fromEntries(kept) }
    const value = { schema: change.value.schema, value: { ...(read.value.value as Struct), after } }
    return { topic: read.topic, key: change.key, value, headers: read.headers }
  }

  #idOf(record: ConnectRecord, row: Struct | null): string {
    const key = (record.key.value ?? {}) as Struct
    return stringifyJson(this.#keyFields.map((field) => key[field] ?? row?.[field] ?? null))
  }
}

const eventOf = (record: ConnectRecord) => changeEventOf(record) as ChangeEvent

function fieldSchema(schema: DataSchema | null, name: string): DataSchema | null {
  if (schema?.type !== 'struct') return null
  return schema.fields.find((field) => field.name === name)?.schema ?? null
}
