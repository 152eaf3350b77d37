/**
 * Keeps the schema of a table's record keys stable. The serialized key includes its schema or the
 * schema's id, and its hash selects the partition. DDL can change a key column's *traits*
 * (nullability, default and parameters) without causing a reload, so keys keep the traits that the
 * column first had. Otherwise the events of one row would be in two partitions, and a sink could
 * apply them in the wrong order.
 */
import type { DataSchema, Field, Value } from '@naru/data'
import { formatInitialValue, parseInitialValue } from './initial-value.ts'

/** Returns what a key field's schema has besides its type, as JSON. */
export function formatKeyTraits(schema: DataSchema): string {
  const { optional, parameters, default: value } = schema
  const text = value === undefined ? undefined : formatInitialValue(schema, value)
  return JSON.stringify({ optional, parameters, default: text })
}

export function keepsNull(schema: DataSchema): boolean {
  return schema.optional === true && (schema.default ?? null) === null
}

export class KeySchema {
  readonly #name: string
  readonly #fields: readonly Field[]
  readonly #usual: DataSchema
  /** By the fields that had to become nullable. */
  readonly #variants = new Map<string, DataSchema>()

  /** `traits` is the result of `formatKeyTraits` when the field joined the key. */
  constructor(name: string, fields: readonly (Field & { readonly traits: string | undefined })[]) {
    this.#name = name
    this.#fields = fields.map(({ name, schema, traits }) => ({
      name,
      schema: traits === undefined ? schema : withTraits(schema, traits),
    }))
    this.#usual = { type: 'struct', name, fields: this.#fields }
  }

  /**
   * Returns the schema for one key. If the key has a null that the usual schema would reject or
   * replace by a default, it gets a nullable variant. All other keys keep their partitions.
   */
  of(key: Readonly<Record<string, Value>>): DataSchema {
    const isUnfit = ({ name, schema }: Field) => key[name] === null && !keepsNull(schema)
    if (!this.#fields.some(isUnfit)) return this.#usual
    const id = this.#fields.map(isUnfit).join()
    let variant = this.#variants.get(id)
    if (variant === undefined) {
      const fields = this.#fields.map((field) =>
        isUnfit(field)
          ? { ...field, schema: { ...field.schema, optional: true, default: undefined } }
          : field,
      )
      variant = { type: 'struct', name: this.#name, fields }
      this.#variants.set(id, variant)
    }
    return variant
  }
}

function withTraits(schema: DataSchema, traits: string): DataSchema {
  if (traits === formatKeyTraits(schema)) return schema
  const { optional, parameters, default: text } = JSON.parse(traits)
  const value = text === undefined ? undefined : (parseInitialValue(schema, text) as Value)
  return { ...schema, optional, parameters, default: value }
}
