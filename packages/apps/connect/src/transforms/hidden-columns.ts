/**
 * Notices that a column which a transformation hides was renamed: the schema of its table loses the
 * column, and gains another. A source stores what it has seen with its offsets, so that neither a
 * restart nor a migration while it is stopped shows the column.
 */
import type { SourceBatch, SourceOffset } from '@naru/connect-api'
import type { DataSchema } from '@naru/data'

type Path = readonly string[]

export class HiddenColumns {
  /** By step, schema and field: the columns beside a hidden one, when its table last had it. */
  readonly #siblings = new Map<string, readonly string[]>()
  readonly #unstored = new Map<string, SourceOffset>()

  /** Call before the first record. */
  restore(offsets: readonly SourceOffset[]): void {
    for (const { partition, offset } of offsets) {
      const { hidden_field: field, schema, step } = partition
      if (typeof field === 'string' && typeof offset?.['columns'] === 'string')
        this.#siblings.set(JSON.stringify([step, schema, field]), JSON.parse(offset['columns']))
    }
  }

  /**
   * Returns the new columns, other than known ones, that may be the hidden one under another name.
   * If there are none, remembers the schema.
   */
  successorsOf(
    step: string,
    schema: DataSchema,
    path: Path,
    isKnown: (column: Path) => boolean,
  ): string[] {
    // Other schemas may be inferred from each record, and so change all the time.
    if (schema.name === undefined || !/\.(Envelope|Value|Key)$/.test(schema.name)) return []
    const partition = { hidden_field: path.join('.'), schema: schema.name, step }
    const key = JSON.stringify([step, schema.name, partition.hidden_field])
    const [before, columns] = [this.#siblings.get(key), siblingsOf(schema, path)]
    if (columns.includes(path.at(-1) as string)) {
      if (before?.join() === columns.join()) return []
      this.#siblings.set(key, columns)
      this.#unstored.set(key, { partition, offset: { columns: JSON.stringify(columns) } })
    } else if (before !== undefined) {
      const added = columns.filter((it) => !before.includes(it) && !isKnown(path.with(-1, it)))
      if (added.length > 0) return added
      this.#siblings.delete(key)
      this.#unstored.set(key, { partition, offset: null })
    }
    return []
  }

  /** Adds what has changed to the offsets of a batch. Any offsets let a transaction end there. */
  storeWith(batch: SourceBatch): SourceBatch {
    if (this.#unstored.size === 0 || !batch.offsets?.length) return batch
    const offsets = [...batch.offsets, ...this.#unstored.values()]
    this.#unstored.clear()
    return { ...batch, offsets }
  }
}

function siblingsOf(schema: DataSchema, path: Path): string[] {
  const fieldsOf = (parent: DataSchema | undefined) =>
    parent?.type === 'struct' ? parent.fields : []
  const parent = path
    .slice(0, -1)
    .reduce<DataSchema | undefined>(
      (outer, step) => fieldsOf(outer).find(({ name }) => name === step)?.schema,
      schema,
    )
  return fieldsOf(parent).map(({ name }) => name)
}
