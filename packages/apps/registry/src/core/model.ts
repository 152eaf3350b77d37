/** The data that the registry stores. */
import { hash } from 'node:crypto'
import type { CompatibilityLevel, CompatibilityPolicy, SchemaType } from '@naru/schemas'
import { type Contract, type ContractConfig, contractKey } from './contract.ts'

export const maxInt32 = 2 ** 31 - 1

export const modes = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT'] as const
export type Mode = (typeof modes)[number]

/** A subject, a context in the form `:.context:`, or null for the default context. */
export type Scope = string | null

export interface Config extends ContractConfig {
  readonly compatibilityLevel?: CompatibilityLevel
  readonly compatibilityPolicy?: CompatibilityPolicy
  readonly normalize?: boolean
  /** A metadata property. Only versions with the same value of it are compared. */
  readonly compatibilityGroup?: string
  readonly validateFields?: boolean
  readonly validateNewSchemas?: boolean
  /** The subject that this one stands for. Not inherited. */
  readonly alias?: string
}

export interface SubjectVersion {
  readonly subject: string
  readonly version: number
}

/** The subject is relative to the context of the referring schema. */
export interface Reference extends SubjectVersion {
  readonly name: string
}

/** What an id stands for. */
export interface SchemaContent extends Contract {
  readonly schemaType: SchemaType
  readonly references: readonly Reference[]
  readonly schema: string
}

export interface SchemaVersion extends SubjectVersion, SchemaContent {
  readonly id: number
  /** Soft-deleted: hidden from its subject, but still available by id. */
  readonly deleted: boolean
  /** The base64 GUID, which Confluent stores if it has encrypted the sensitive properties. */
  readonly md5?: string | undefined
}

/** What remains of a permanently deleted schema, so that its id is never given to another. */
export interface RetiredId {
  readonly id: number
  readonly fingerprint: string
  /** Absent from older records, whose fingerprint may omit the metadata and rules. */
  readonly coversContract?: boolean | undefined
}

/** One record of the topic. A null value is a tombstone. */
export type Change =
  | ({ readonly type: 'SCHEMA'; readonly value: SchemaVersion | null } & SubjectVersion)
  | { readonly type: 'CONFIG'; readonly subject: Scope; readonly value: Config | null }
  | { readonly type: 'MODE'; readonly subject: Scope; readonly value: Mode | null }
  | { readonly type: 'CONTEXT'; readonly context: string; readonly value: true | null }
  | ({ readonly type: 'RETIRED_ID'; readonly context: string } & RetiredId)
  /** Lets a context detect that the cluster has been restored. See `RegistryState.nextId`. */
  | { readonly type: 'HISTORY'; readonly context: string; readonly value: number }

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

/** A hash of the content. `RetiredId` stores it, so it must not change for existing content. */
export function fingerprintOf(content: SchemaContent): string {
  const { schemaType, references, schema, metadata, ruleSet } = content
  const contract = metadata || ruleSet ? [contractKey(content)] : []
  const targets = references.map(({ name, subject, version }) => [name, subject, version])
  return hash('sha256', JSON.stringify([schemaType, targets, schema, ...contract]), 'base64')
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
    ...(metadata && { metadata }),
    ...(ruleSet && { ruleSet }),
    schema,
  }
}
