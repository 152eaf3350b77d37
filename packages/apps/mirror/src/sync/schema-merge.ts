/** Merges the records of one schema registry's topic into another's, keeping the schema ids. */
import type { StoreRecord } from '@naru/service-kit'

/** Other NOOP records concern only the instances of one registry. */
const retiredIdPrefix = '__naru_retired_id_'
const supportedTypes = [
  'SCHEMA',
  'CONFIG',
  'MODE',
  'CONTEXT',
  'DELETE_SUBJECT',
  'CLEAR_SUBJECT',
  'NOOP',
]

interface Entry {
  readonly record: StoreRecord
  readonly offset: bigint
  readonly isSupported: boolean
  /** Undefined unless the key is that of a schema. */
  readonly name: string | undefined
  /** Undefined unless the value is a schema. The id includes its context, as in `:.prod:7`. */
  readonly schema: { readonly id: string; readonly content: string } | undefined
}

/** The contents of a topic in Confluent's format. */
export class SchemaLog {
  /** The latest record of each key, in offset order. Keys are normalized. */
  readonly entries = new Map<string, Entry>()
  /** `KEY/ID` for every id that a subject version has had. */
  readonly everRegistered = new Set<string>()

  /** Ignores malformed records, as a registry does. */
  apply(record: StoreRecord, offset: bigint): void {
    const { keytype, subject = null, version, magic: _, ...rest } = parseObject(record.key)
    if (typeof keytype !== 'string') return
    const context = /^:\.[^:]+:/.exec(String(subject))?.[0] ?? ''
    if (keytype === 'NOOP' && !String(subject).startsWith(context + retiredIdPrefix)) return
    const isSupported = supportedTypes.includes(keytype)
    const isSchema = isSupported && keytype === 'SCHEMA'
    const name = isSchema ? `version ${version} of subject ${subject}` : undefined
    const schema = isSchema ? parseSchema(record.value, context) : undefined
    const key = JSON.stringify([keytype, subject, version, rest])
    this.entries.delete(key)
    this.entries.set(key, { record, offset, isSupported, name, schema })
    if (schema !== undefined) this.everRegistered.add(`${key}/${schema.id}`)
  }

  get hasUnsupportedRecords(): boolean {
    return this.entries.values().some(({ isSupported, record }) => !isSupported && record.value)
  }
}

/**
 * The records that apply the source's changes from offset `from` on to the target. Throws if an id
 * or a subject version would then stand for another schema than it does now.
 */
export function mergeSchemas(source: SchemaLog, target: SchemaLog, from: bigint): StoreRecord[] {
  const schemas = target.entries.values().flatMap(({ schema }) => (schema ? [schema] : []))
  const byId = Map.groupBy(schemas, ({ id }) => id)
  return [...source.entries].flatMap(([key, { record, offset, name, schema }]) => {
    const current = target.entries.get(key)
    if (offset < from || record.value === (current?.record.value ?? null)) return []
    const isLocal = current?.schema && !source.everRegistered.has(`${key}/${current.schema.id}`)
    if (schema === undefined) return isLocal && from === 0n ? [] : record
    if (byId.get(schema.id)?.every(({ content }) => content !== schema.content))
      throw new Error(`Schema id ${schema.id} stands for another schema on the target`)
    if (isLocal)
      throw new Error(`The target has id ${current.schema?.id} for ${name}, expected ${schema.id}`)
    return record
  })
}

function parseSchema(value: string | null, context: string): Entry['schema'] {
  const { id, schema, schemaType, references, metadata, ruleSet } = parseObject(value)
  if (typeof id !== 'number') return undefined
  const targets = (Array.isArray(references) ? references : []).map((reference) => {
    const { name, subject, version } = reference ?? {}
    return [name, subject, version]
  })
  const content = JSON.stringify([schemaType ?? 'AVRO', targets, schema, metadata, ruleSet])
  return { id: `${context}${id}`, content }
}

function parseObject(text: string | null): Record<string, unknown> {
  try {
    return Object(JSON.parse(text ?? '{}'))
  } catch {
    return {}
  }
}
