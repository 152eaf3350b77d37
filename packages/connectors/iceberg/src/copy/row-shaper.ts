/**
 * Converts change events to rows of an Iceberg table's current schema. Partitions are read at
 * different speeds, so an event can have an older version of its source table than the Iceberg
 * table has (state.ts). Such a late event loses the columns that were dropped since, and gets the
 * initial values of those that were added. An event is *obsolete*, and ignored, if a later
 * truncation or reload has replaced it.
 */
import { ConnectError, DataError } from '@naru/connect-api'
import { Decimal, type SchemaAndValue, type Value } from '@naru/data'
import { type Meter, type RowConverter, rowConverter } from '../records/rows.ts'
import type { Row } from '../spec/partitioning.ts'
import { type Field, fileNamesOf, parsePrimitive, type Schema } from '../spec/schema.ts'
import type { Layout } from '../task/layout.ts'
import { type Change, keyText } from './changes.ts'
import type { Backfill } from './columns.ts'
import { fieldsOf, type RowEvent, type Struct } from './events.ts'
import {
  type CopyState,
  decodeInitial,
  isOvertaken,
  type SourceState,
  sourceOf,
  survives,
  unknownInitial,
  versionOf,
} from './state.ts'
import { columnFinder } from './transition.ts'

/** A column, and the name of its property in a row object. */
export interface Member {
  readonly field: Field
  readonly name: string
}

/** How the rows of a file become those of the current schema. */
export interface RowMigration {
  /** The schema to read the file with. */
  readonly schema: Schema
  readonly apply: (row: Row) => Row
}

export class RowShaper {
  readonly layout: Layout
  /** The key columns, or none if the table lacks one of them, and so has no rows. */
  readonly key: readonly Member[]
  readonly #state: CopyState
  readonly #memberOf: (name: string) => Member | undefined
  readonly #required: readonly Member[]
  readonly #keyNames: readonly string[]
  /** These accept a null in any column, since the existing row may supply it. */
  readonly #convert: RowConverter
  readonly #convertKey: RowConverter
  readonly #initials = new Map<string, string>()
  readonly #initialCells = new Map<string, Row>()

  constructor(layout: Layout, state: CopyState) {
    const { schema } = layout.definition
    const names = fileNamesOf(schema.fields)
    const members = new Map<Field | undefined, Member>(
      schema.fields.map((field, index) => [field, { field, name: names[index] as string }]),
    )
    const columnOf = columnFinder(schema, layout.rowOptions)
    this.layout = layout
    this.#state = state
    this.#memberOf = (name) => members.get(columnOf(name))
    this.#required = [...members.values()].filter(({ field }) => field.required)
    const key = state.key.flatMap((name) => this.#memberOf(name) ?? [])
    this.key = key.length === state.key.length ? key : []
    this.#keyNames = this.key.map(({ name }) => name)
    const fields = schema.fields.map((field) => ({ ...field, required: false }))
    this.#convert = rowConverter({ ...schema, fields }, layout.rowOptions)
    const keySchema = { ...schema, fields: this.key.map(({ field }) => field) }
    const convertKey = rowConverter(keySchema, { ...layout.rowOptions, ignoresUnknownFields: true })
    const ownNames = fileNamesOf(keySchema.fields)
    this.#convertKey = (data, meter) => {
      const row = convertKey(data, meter)
      return Object.fromEntries(this.#keyNames.map((name, at) => [name, row[ownNames[at] ?? '']]))
    }
    for (const { name, initial } of state.sources.flatMap(({ columns }) => columns))
      if (initial !== undefined && initial !== unknownInitial) this.#initials.set(name, initial)
  }

  /** @throws DataError if the table cannot store the event exactly. */
  shape(event: RowEvent, meter: Meter): Change {
    const source = sourceOf(this.#state, event)
    const { op, version } = event
    if (op === 'none' || isOvertaken(event, source)) return { op: 'none' }
    // A truncation with a version was already applied when the table reached that version.
    if (op === 'truncate') return { op: version === undefined ? op : 'none' }
    if (this.key.length === 0) {
      if (op === 'delete') return { op: 'none' }
      throw new DataError(`The table lacks a column of the key (${event.keyNames})`)
    }
    const keyRow = this.#convertKey(event.key, meter)
    const key = keyText(keyRow, this.#keyNames)
    if (op === 'delete') return { op, key, row: keyRow, missing: [] }
    const isKept = keptFields(event, source)
    const row = Object.assign(this.#rowOf(event, isKept, meter), keyRow)
    const missing = event.unavailable.filter(isKept).flatMap((it) => this.#memberOf(it)?.name ?? [])
    for (const { name, field } of this.#required)
      if (row[name] === null && !missing.includes(name))
        throw new DataError(`The required column ${field.name} has no value`)
    this.layout.partitionOf(row)
    return { op, key, row, missing }
  }

  /** The ids of the columns that are these members of a row. */
  idsOf(members: ReadonlySet<string>): number[] {
    const { fields } = this.layout.definition.schema
    const names = fileNamesOf(fields)
    return fields.flatMap(({ id }, index) => (members.has(names[index] as string) ? id : []))
  }

  /** How an event relates to the version of the table. */
  ageOf(event: RowEvent): 'obsolete' | 'late' | 'current' {
    const source = sourceOf(this.#state, event)
    if (isOvertaken(event, source)) return 'obsolete'
    return keptFields(event, source) === always ? 'current' : 'late'
  }

  /** The result throws a `ConnectError` for a value that its new column cannot hold. */
  migration(backfills: readonly Backfill[]): RowMigration {
    const { schema } = this.layout.definition
    const fields = [...schema.fields]
    const steps = backfills.map((backfill): ((row: Row) => Row) => {
      const { name } = backfill
      if ('initial' in backfill) return () => this.#initialCell(name, backfill.initial)
      const member = this.#memberOf(name) as Member
      fields[schema.fields.indexOf(member.field)] = backfill.from
      const type = parsePrimitive(backfill.from.type as string)
      const exponent = type.kind === 'decimal' ? -type.scale : 0
      return ({ [member.name]: old }) => {
        const value = old === null ? null : new Decimal(`${old}e${exponent}`)
        return this.#cell(name, { schema: null, value })
      }
    })
    return {
      schema: { ...schema, fields },
      apply: (row) => steps.reduce((result, step) => Object.assign(result, step(row)), { ...row }),
    }
  }

  #rowOf({ row: data, unavailable }: RowEvent, isKept: (name: string) => boolean, meter: Meter) {
    const given = data.value as Struct
    const isWhole = unavailable.length === 0 && isKept === always
    const isUsed = ([name]: [string, Value]) => isKept(name) && !unavailable.includes(name)
    const value = isWhole ? given : Object.fromEntries(Object.entries(given).filter(isUsed))
    const row = this.#convert({ schema: data.schema, value }, meter)
    for (const [name, initial] of this.#initials) {
      const has = Object.hasOwn(given, name) || fieldsOf(data)?.some((it) => it.name === name)
      if (!has || !isKept(name)) Object.assign(row, this.#initialCell(name, initial))
    }
    return row
  }

  #initialCell(name: string, initial: string): Row {
    const cell = this.#initialCells.get(name) ?? this.#cell(name, decodeInitial(initial))
    this.#initialCells.set(name, cell)
    return cell
  }

  /** A row with one member, or none if the field has no column. */
  #cell(name: string, { schema, value }: SchemaAndValue): Row {
    const member = this.#memberOf(name)
    if (member === undefined) return {}
    const struct = schema && ({ type: 'struct', fields: [{ name, schema }] } as const)
    try {
      const row = this.#convert({ schema: struct, value: { [name]: value } }, { bytes: 0 })
      return { [member.name]: row[member.name] }
    } catch (cause) {
      if (!(cause instanceof DataError)) throw cause
      throw new ConnectError(`Cannot give the existing rows their values: ${cause.message}`, {
        cause,
        hint: 'Give the table a column of a type that holds them, such as string.',
      })
    }
  }
}

const always = () => true

/** An event of an earlier version loses the fields that have been dropped since. */
function keptFields(event: RowEvent, source: SourceState | undefined): (name: string) => boolean {
  if (source === undefined) return always
  const version = versionOf(event, source)
  return version < source.described ? (name) => survives(name, version, source) : always
}
