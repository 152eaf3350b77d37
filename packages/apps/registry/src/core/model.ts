import { hash } from 'node:crypto'
import type { CompatibilityLevel, CompatibilityPolicy, SchemaType } from '@naru/schemas'

export const maxInt32 = 2 ** 31 - 1

export const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof modes)[number]

/** A subject, or null for the whole registry. */
export type Scope = string | null

export interface Config {
  readonly compatibilityLevel?: CompatibilityLevel
  readonly compatibilityPolicy?: CompatibilityPolicy
  readonly normalize?: boolean
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
}

export interface Reference extends SubjectVersion {
  readonly name: string
}

/** What an id stands for. */
export interface SchemaContent {
  readonly schemaType: SchemaType
  readonly references: readonly Reference[]
  readonly schema: string
}

export interface SchemaVersion extends SubjectVersion, SchemaContent {
  readonly id: number
  /** Soft-deleted: hidden from its subject, but still available by id. */
  readonly deleted: boolean
  /** Only in records from other registries. Preserved, but not interpreted. */
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

/** One record of the topic. A null value is a tombstone. */
export type Change =
  | ({ readonly type: 'SCHEMA'; readonly value: SchemaVersion | null } & SubjectVersion)
  | { readonly type: 'CONFIG'; readonly subject: Scope; readonly value: Config | null }
  | { readonly type: 'MODE'; readonly subject: Scope; readonly value: Mode | null }
  | { readonly type: 'RETIRED_ID'; readonly id: number; readonly fingerprint: string }

/**
 * Record types that Naru reads but never writes, because their effect depends on records that
 * compaction may remove.
 */
export type ConfluentOnlyChange =
  | ({ readonly type: 'DELETE_SUBJECT' } & SubjectVersion)
  | { readonly type: 'CLEAR_SUBJECT'; readonly subject: Scope }

/** The outcome of a command. `result` holds once the changes are committed. */
export interface Decision<T> {
  readonly changes: readonly Change[]
  readonly result: T
}

export function fingerprintOf({ schemaType, references, schema }: SchemaContent): string {
  const targets = references.map(({ name, subject, version }) => [name, subject, version])
  return hash('sha256', JSON.stringify([schemaType, targets, schema]), 'base64')
}

export function versionKey({ subject, version }: SubjectVersion): string {
  return `${version}:${subject}`
}

/** The fields of a schema in responses and records, which omit Avro and empty references. */
export function contentFields({
  schemaType,
  references,
  schema,
  metadata,
  ruleSet,
}: SchemaVersion) {
  return {
    ...(schemaType !== 'AVRO' && { schemaType }),
    ...(references.length > 0 && { references: [...references] }),
    metadata,
    ruleSet,
    schema,
  }
}
