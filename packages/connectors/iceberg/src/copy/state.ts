/**
 * What a copied table knows about its sources (TABLE-VERSIONS.md). Like the offsets, it is a
 * table property that changes only together with the branch, and so survives the expiry of
 * snapshots.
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
  /** If there is one, the other members describe it. */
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

/** The first version of a source continues the topic's records without versions. */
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
 * A version is at least the time of its change. A record without one is thus either from before the
 * source had versions, or from after a transform began to remove them.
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

/** Whether a change in another partition has overtaken the event. */
export function isOvertaken(event: RowEvent, source: SourceState | undefined): boolean {
  if (source === undefined) return false
  const op = event.op === 'write' ? 'write' : 'delete'
  return isObsolete(source, versionOf(event, source), op, copyPolicy)
}

/** Returns undefined for null. Otherwise the value is the default of a schema in JSON. */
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
