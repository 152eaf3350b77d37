/**
 * What an Iceberg table has applied of each database table that it copies: its columns and its
 * version (docs/internals/TABLE-VERSIONS.md). The state is a table property that is committed
 * together with the rows. Unlike a snapshot's summary, a property survives the expiry of snapshots.
 */
import { ConnectError, DataError } from '@naru/connect-api'
import { type DataSchema, parseJson, type SchemaAndValue } from '@naru/data'
import { fromEnvelopeSchema, toEnvelopeSchema } from '@naru/data/internal'
import {
  type CopyVersions,
  initialValueOf,
  isObsolete,
  sourceNameOf,
  unknownValue,
  withLoadVersions,
} from '@naru/relational'
import type { Properties } from '../spec/metadata.ts'
import type { RowEvent } from './events.ts'

export interface SourceColumn {
  readonly name: string
  /** The type that the source's schema implies, whatever type the column has. */
  readonly type?: string | undefined
  /** The value of older rows: a result of `encodeInitial`. */
  readonly initial?: string | undefined
}

export interface SourceState extends CopyVersions {
  /** A result of `sourceNameOf`. The topic identifies a source without table versions. */
  readonly table: string
  readonly topic: string
  /** The version that `columns` has, or -1. A tombstone raises the version, but has no columns. */
  readonly described: number
  readonly columns: readonly SourceColumn[]
  /** The version at which each name was dropped, which a later column may have again. */
  readonly dropped: readonly (readonly [string, number])[]
}

/** See `draft.ts`. */
export interface Draft {
  /** The table's last sequence number when the draft was opened. */
  readonly baseSequence: number
  /** Set once the draft has other columns than the table, which then had the schema `baseId`. */
  readonly schema?: { readonly id: number; readonly baseId: number }
}

export interface CopyState {
  /** The branch of an unfinished reload. While it exists, `key` and `sources` describe it. */
  readonly draft?: Draft | undefined
  /** The key columns, sorted. Empty until the first record with a key, also after a clear. */
  readonly key: readonly string[]
  readonly sources: readonly SourceState[]
}

export const copyPolicy = { keepsCopies: true, truncates: true }

export const unknownInitial = 'unknown'

export function stateProperty(branch: string): string {
  return `naru.mirror.${branch}`
}

export function readState(properties: Properties, branch: string): CopyState {
  const name = stateProperty(branch)
  try {
    const { key, sources, draft } = JSON.parse(properties[name] ?? '{"key":[],"sources":[]}')
    return { key: [...key], sources: sources.map(withLoadVersions), ...(draft && { draft }) }
  } catch (cause) {
    throw new ConnectError(`The table property ${name} is malformed`, { cause })
  }
}

/**
 * Finds the state of an event's source table. When a topic's records begin to have versions, the
 * first such table takes over the state of the earlier records.
 */
export function sourceOf({ sources }: CopyState, event: RowEvent): SourceState | undefined {
  const { topic, version } = event
  if (version === undefined) return sources.find((source) => source.topic === topic)
  const name = sourceNameOf(version)
  return (
    sources.find(({ table }) => table === name) ??
    sources.find((source) => source.table === '' && source.topic === topic)
  )
}

/**
 * A record without a version uses its timestamp, which works because versions are derived from the
 * clock. A record from before the source had versions then counts as old, and one whose header a
 * transform has removed counts as current.
 */
export function versionOf(event: RowEvent, source: SourceState): number {
  return event.version?.version ?? Math.min(event.timestamp ?? Infinity, source.version)
}

/** Whether a field of an earlier version has not been dropped since. */
export function survives(name: string, version: number, source: SourceState): boolean {
  return (
    source.columns.some((column) => column.name === name) &&
    !source.dropped.some(([each, at]) => each === name && version < at)
  )
}

/** Whether a later truncation or reload, seen in another partition, makes the event obsolete. */
export function isOvertaken(event: RowEvent, source: SourceState | undefined): boolean {
  if (source === undefined) return false
  const op = event.op === 'write' ? 'write' : 'delete'
  return isObsolete(source, versionOf(event, source), op, copyPolicy)
}

/**
 * Encodes the value that ADD COLUMN gave the existing rows, as the default of a schema in JSON.
 * Returns undefined if that value is null.
 */
export function encodeInitial(name: string, schema: DataSchema | null): string | undefined {
  if (schema === null) return unknownInitial
  try {
    const value = initialValueOf(schema)
    if (value === unknownValue) return unknownInitial
    if (value === null) return undefined
    return JSON.stringify(toEnvelopeSchema({ ...schema, optional: true, default: value }, {}))
  } catch (cause) {
    throw new DataError(`Cannot convert the default of field ${name}`, { cause })
  }
}

export function decodeInitial(text: string): SchemaAndValue {
  const schema = fromEnvelopeSchema(parseJson(text))
  return { schema, value: schema.default ?? null }
}
