/**
 * Decides how a sink continues a partition that it has stopped, at a record that it cannot store or
 * at a gap of deleted records. It may skip records only if a reload replaces them. Each record
 * carries its table's version and baseline. A rejected record is *superseded* once the source has
 * replaced its table's rows, its row or one of its columns, whatever the reason for the rejection
 * was. See docs/internals/TABLE-STATES.md.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '@naru/base'
import type { SinkRecord, SourceTableState, TableFailure, TableRevision } from '@naru/connect-api'
import type { DataSchema } from '@naru/data'
import { PartialCopyError } from './sink-gaps.ts'

/**
 * - `resume`: a reload begins at `offset`, and replaces the records before it.
 * - `skip`: a reload is complete, and has had no row for this partition up to `offset`.
 * - `request`: a reload after `version` is likely to succeed.
 * - `await`: such a reload has begun in the source.
 * - `stay`: no reload would help.
 */
export type Recovery =
  | { readonly action: 'resume' | 'skip'; readonly offset: bigint }
  | { readonly action: 'request'; readonly version: number }
  | { readonly action: 'await' | 'stay' }

/**
 * The caller reads ahead of the stop, and passes every record to `observe`. A reload can replace
 * records only if the partition has all of it, which is certain if an older version precedes it.
 * Otherwise retention may have deleted the reload's first rows, and at the reload's end the sink
 * would delete those rows from its table.
 */
export class StoppedPartition {
  /** The first record that the sink lacks, or after a gap, the first that the log still has. */
  readonly offset: bigint
  /** Undefined after a gap. */
  readonly failure: TableFailure | undefined
  /** Where the caller continues to read ahead. */
  position: bigint
  /** The records before this offset were read ahead before retention could delete them. */
  checkedOffset: bigint
  /** Whether the sink has accepted the latest state of the row at fault. */
  isRowCured = false
  #first: TableRevision | undefined
  /** The version that a reload must exceed. */
  #version: number | undefined
  #reloadOffset: bigint | undefined
  #isShared = false
  #comparedVersion: number | undefined
  #hasLostField = false
  #laterRow: SinkRecord | undefined

  constructor(offset: bigint, failure?: TableFailure) {
    this.offset = offset
    this.position = offset
    this.checkedOffset = offset
    this.failure = failure
  }

  /** Whether the records are not all of one table, so that no reload replaces them. */
  get isShared(): boolean {
    return this.#isShared
  }

  /** Returns the latest change of the row at fault, once. */
  takeLaterRow(): SinkRecord | undefined {
    const record = this.#laterRow
    this.#laterRow = undefined
    return record
  }

  /** Accounts for a record that has no table version. */
  observeForeign(): void {
    this.#isShared = true
  }

  observe(record: SinkRecord, revision: TableRevision): void {
    assert(
      record.offset >= this.offset,
      `Reading ahead must start at ${this.offset}, got ${record.offset}`,
    )
    this.#first ??= revision
    this.#isShared ||= !isSameTable(this.#first, revision)
    if (this.#isShared) return
    this.#version ??= revision.version
    if (revision.baseline > this.#version) {
      this.#reloadOffset = record.offset
      this.#version = revision.version
    }
    const failed = this.failure?.record
    if (failed === undefined || record.offset <= failed.offset) return
    const key = record.key.value
    if (key !== null && isDeepStrictEqual(key, failed.key.value)) this.#laterRow = record
    if (record.value.value === null || revision.version === this.#comparedVersion) return
    // A dropped column causes no reload in the source. The version alone is no evidence of that:
    // every reload ends with a new version, so it would cause endless reloads.
    this.#comparedVersion = revision.version
    const fields = new Set(fieldsOf(record.value.schema))
    this.#hasLostField = fieldsOf(failed.value.schema).some((field) => !fields.has(field))
  }

  /** Selects the source's table. After a gap, any table of the topic may have lost records. */
  originAmong<T extends SourceTableState>(tables: readonly T[], topic: string): T | undefined {
    const first = this.#first
    const isObserved = (table: T) => first !== undefined && isSameTable(first, table)
    const mayBeAffected = (table: T) => table.topic === topic && !(this.failure && first)
    const candidates = tables.filter((table) => isObserved(table) || mayBeAffected(table))
    const [origin] = candidates
    return candidates.length === 1 && origin && (!first || isObserved(origin)) ? origin : undefined
  }

  /**
   * Call it when `position` is at the end of the partition.
   * @param origin The table as the source had committed it before that end was read.
   */
  decide(origin: SourceTableState | undefined): Recovery {
    const isGap = this.failure === undefined
    if (isGap && (origin === undefined || this.#isShared)) return { action: 'stay' }
    if (this.#reloadOffset !== undefined) return { action: 'resume', offset: this.#reloadOffset }
    if (origin === undefined || this.#isShared || origin.isDropped) return { action: 'stay' }
    this.#version ??= origin.version
    if (origin.baseline > this.#version) {
      return origin.isLoading ? { action: 'await' } : { action: 'skip', offset: this.position }
    }
    const lacksRecords = isGap || this.failure.error instanceof PartialCopyError
    // A reload that is no baseline lacks the deletes that the sink would skip, so the sink requests
    // one that is. If that fails too, it stops at that very version, and requests no other.
    const isSuperseded = origin.reloaded > this.#version || this.isRowCured || this.#hasLostField
    const isPossible = origin.canReload && origin.version >= this.#version
    return (lacksRecords || isSuperseded) && isPossible
      ? { action: 'request', version: this.#version }
      : { action: 'stay' }
  }
}

function isSameTable(a: TableRevision, b: TableRevision): boolean {
  return a.table === b.table && a.server === b.server
}

/** The paths and types of all fields, without their nullability and defaults. */
function fieldsOf(schema: DataSchema | null, path = ''): string[] {
  if (schema?.type !== 'struct') return schema ? [`${path} ${schema.type} ${schema.name}`] : []
  return schema.fields.flatMap((field) => fieldsOf(field.schema, `${path}.${field.name}`))
}
