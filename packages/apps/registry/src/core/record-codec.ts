/** The JSON records of `_schemas`, as Confluent Schema Registry writes them. */
import { compileParser, type StoreRecord, Type } from '@naru/service-kit'
import { contextOf, joinSubject, splitSubject } from './contexts.ts'
import { type Change, type ConfluentOnlyChange, contentFields, type Scope } from './model.ts'
import { configShape, int32, modeShape, subjectVersionShape, versionShape } from './shapes.ts'
import type { RegistryState } from './state.ts'

/** Other registries ignore NOOP records, which makes them a safe place for Naru's own state. */
const retiredIdPrefix = '__naru_retired_id_'
/** The record of a `HISTORY` change (model.ts), which the stored format calls a generation. */
const historyName = '__naru_generation'
const leaderPrefix = '__naru_leader_'
const tenant = 'default'

const parseKey = compileParser(
  Type.Object({ keytype: Type.String(), subject: Type.Optional(Type.String()) }),
)
const parseSubjectVersion = compileParser(subjectVersionShape)
const parseId = compileParser(Type.Object({ id: int32 }))
const parseVersion = compileParser(
  Type.Object({ ...versionShape.properties, md5: Type.Optional(Type.String()) }),
)
const parseContext = compileParser(Type.Object({ context: Type.String() }))
const parseHistory = compileParser(Type.Object({ generation: int32 }))
const parseConfig = compileParser(configShape)
const parseMode = compileParser(modeShape)
const parseRetiredId = compileParser(
  Type.Object({
    id: int32,
    fingerprint: Type.String(),
    coversContract: Type.Optional(Type.Boolean()),
  }),
)

export const noopRecord: StoreRecord = { key: scopedKey('NOOP', null), value: null }

/** Proves that the instance at `url` may write the topic, so followers may send it credentials. */
export function leaderRecord(url: string): StoreRecord {
  return { key: scopedKey('NOOP', leaderPrefix + url), value: '{}' }
}

export class RecordCodec {
  /** The URLs of all replayed leader records. */
  readonly leaderUrls = new Set<string>()
  /**
   * For each key, the equivalent JSON texts that other registries have written. Compaction compares
   * bytes, so each needs its own tombstone, or its value would return once our tombstone expires.
   */
  readonly #spellings = new Map<string, Set<string>>()

  /** Applies a record to the state. Throws if it is malformed or unsupported. */
  replay(record: StoreRecord, state: RegistryState): void {
    const key = parseJson(record.key)
    const value = record.value === null ? null : parseJson(record.value)
    const { keytype, subject } = parseKey(key)
    if (keytype === 'NOOP' && value !== null && subject?.startsWith(leaderPrefix))
      this.leaderUrls.add(subject.slice(leaderPrefix.length))
    // Reserves the id before decoding, so that it is not reused even if the record is unreadable.
    if (keytype === 'SCHEMA' && value !== null) state.reserveId(subject ?? null, parseId(value).id)
    const change = decodeChange(key, value)
    if (change === undefined) return
    if ('value' in change && record.key !== keyOf(change)) {
      const spellings = this.#spellings.get(keyOf(change)) ?? new Set()
      this.#spellings.set(keyOf(change), spellings.add(record.key))
    }
    state.apply(change)
  }

  encode(change: Change): StoreRecord[] {
    const key = keyOf(change)
    const value = payloadOf(change)
    if (value !== null) return [{ key, value: JSON.stringify(value) }]
    return [...(this.#spellings.get(key) ?? []), key].map((key) => ({ key, value }))
  }
}

function parseJson(text: string): unknown {
  return JSON.parse(text, (_, value) => value ?? undefined)
}

function decodeChange(key: unknown, value: unknown): Change | ConfluentOnlyChange | undefined {
  const { keytype: type, subject = null } = parseKey(key)
  switch (type) {
    case 'SCHEMA': {
      const { subject, version } = parseSubjectVersion(key)
      const defaults = { schemaType: 'AVRO', references: [], deleted: false } as const
      const entry =
        value === null ? null : { ...defaults, ...parseVersion(value), subject, version }
      return { type, subject, version, value: entry }
    }
    case 'CONFIG': {
      if (value === null) return { type, subject, value }
      const fields = Object.entries(parseConfig(value)).filter(([name]) =>
        Object.hasOwn(configShape.properties, name),
      )
      return { type, subject, value: Object.fromEntries(fields) }
    }
    case 'MODE':
      return { type, subject, value: value === null ? null : parseMode(value).mode }
    case 'CONTEXT':
      return { type, context: parseContext(key).context, value: value === null ? null : true }
    case 'DELETE_SUBJECT':
      return value === null ? undefined : { ...parseSubjectVersion(value), type }
    case 'CLEAR_SUBJECT':
      return value === null ? undefined : { type, subject }
    case 'NOOP':
      return value === null ? undefined : decodeNoop(subject, value)
    default:
      throw new Error(`Key type ${type} is not supported`)
  }
}

function decodeNoop(subject: Scope, value: unknown): Change | undefined {
  const { name } = splitSubject(subject ?? '')
  const context = contextOf(subject)
  if (name === historyName)
    return { type: 'HISTORY', context, value: parseHistory(value).generation }
  if (!name.startsWith(retiredIdPrefix)) return undefined
  return { ...parseRetiredId(value), type: 'RETIRED_ID', context }
}

function keyOf(change: Change): string {
  if (change.type === 'HISTORY') return scopedKey('NOOP', joinSubject(change.context, historyName))
  if (change.type === 'RETIRED_ID') {
    return scopedKey('NOOP', joinSubject(change.context, retiredIdPrefix + change.id))
  }
  if (change.type === 'CONTEXT') {
    return JSON.stringify({ keytype: 'CONTEXT', tenant, context: change.context, magic: 0 })
  }
  if (change.type !== 'SCHEMA') return scopedKey(change.type, change.subject)
  const { subject, version } = change
  return JSON.stringify({ keytype: 'SCHEMA', subject, version, magic: 1 })
}

function scopedKey(keytype: string, subject: Scope): string {
  return JSON.stringify({ keytype, subject, magic: 0 })
}

function payloadOf(change: Change): object | null {
  if (change.type === 'RETIRED_ID') {
    const { id, fingerprint, coversContract } = change
    return { id, fingerprint, coversContract }
  }
  if (change.type === 'HISTORY') return { generation: change.value }
  if (change.value === null) return null
  if (change.type === 'CONTEXT') return { tenant, context: change.context }
  const subject = change.subject ?? undefined
  if (change.type === 'CONFIG') return { subject, ...change.value }
  if (change.type === 'MODE') return { subject, mode: change.value }
  const { version, id, md5, deleted } = change.value
  return { subject, version, id, md5, ...contentFields(change.value), deleted }
}
