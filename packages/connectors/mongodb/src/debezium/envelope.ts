/** Debezium's events for MongoDB, in which documents are strings of Extended JSON. */
import type { Clock, ConnectRecord } from '@naru/connect-api'
import { type DataSchema, nullData, type Value } from '@naru/data'
import {
  type Bson,
  type BsonField,
  bsonDocument,
  bsonField,
  debeziumLayout,
  isBson,
  stringifyExtendedJson,
} from '@naru/data/internal'
import {
  adjustName,
  changeTopic,
  sourceFields,
  sourceSchema,
  transactionSchema,
} from '@naru/relational'
import type { RawDocument } from '../bson/raw-document.ts'
import { type Namespace, nameOf, namespaceOf } from '../capture/capture.ts'
import type { CollectionTopics } from '../capture/collection-topics.ts'
import { exclusionCheck } from '../capture/pipeline-exclusions.ts'
import type { CdcConfig } from './config.ts'
import type { FieldGuard, Images } from './field-guard.ts'
import { applyRule, applyRuleToChange, type FieldRule, parseFieldRules } from './field-rules.ts'

/** The value of `source.snapshot`. */
export type SnapshotMark = 'true' | 'last' | 'false'

/** Debezium's `op`, by `operationType`. */
export const operations: Readonly<Record<string, string>> = {
  insert: 'c',
  update: 'u',
  replace: 'u',
  delete: 'd',
}

const string = { type: 'string' } as const
const optionalInt64 = { type: 'int64', optional: true } as const
const json = { type: 'string', name: 'io.debezium.data.Json', version: 1, optional: true } as const

function struct(name: string, members: Record<string, DataSchema>) {
  const fields = Object.entries(members).map(([field, schema]) => ({ name: field, schema }))
  return { type: 'struct', name, fields } as const
}

const changeStream = 'io.debezium.connector.mongodb.changestream'
const truncatedArray = struct(`${changeStream}.truncatedarray`, {
  field: string,
  size: { type: 'int32' },
})
const updateDescription = struct(`${changeStream}.updatedescription`, {
  removedFields: { type: 'array', items: string, optional: true },
  updatedFields: json,
  truncatedArrays: { type: 'array', items: { ...truncatedArray, version: 1 }, optional: true },
})

const envelopeFields: Record<string, DataSchema> = {
  before: json,
  after: json,
  updateDescription: { ...updateDescription, version: 1, optional: true },
  source: sourceSchema('mongo', {
    collection: string,
    ord: { type: 'int32' },
    lsid: { type: 'string', optional: true },
    txnNumber: optionalInt64,
    wallTime: optionalInt64,
  }),
  op: { type: 'string', optional: true },
  ts_ms: optionalInt64,
  transaction: transactionSchema,
}

interface CapturedCollection {
  readonly topic: string
  readonly keySchema: DataSchema
  readonly valueSchema: DataSchema
  readonly rules: readonly FieldRule[]
  checkHidden(images: Images): void
}

const maxCachedCollections = 10_000

const toJson = (value: Bson) => stringifyExtendedJson(value, 'legacy', debeziumLayout)

export class Envelopes {
  readonly #config: CdcConfig
  readonly #clock: Clock
  readonly #guard: FieldGuard
  readonly #topics: Pick<CollectionTopics, 'topicOf'>
  readonly #checkPipeline: (event: RawDocument) => void
  readonly #rulesOf: ReturnType<typeof parseFieldRules>
  /** Converters compile a schema once per object. */
  readonly #collections = new Map<string, CapturedCollection>()

  constructor(
    config: CdcConfig,
    clock: Clock,
    guard: FieldGuard,
    topics: Pick<CollectionTopics, 'topicOf'>,
  ) {
    this.#topics = topics
    this.#guard = guard
    this.#checkPipeline = exclusionCheck({
      hint: 'Remove it with field.exclude.list instead, which also applies to updates and copies',
      pipeline: config['cursor.pipeline'],
    })
    this.#config = config
    this.#clock = clock
    this.#rulesOf = parseFieldRules(config['field.exclude.list'], config['field.renames'])
  }

  /** Returns the records of an event, or the reason why it has none. */
  recordsOf(event: RawDocument, snapshot: SnapshotMark): ConnectRecord[] | string {
    const type = event.string('operationType') ?? ''
    const ns = namespaceOf(event)
    const to = type === 'rename' ? namespaceOf(event, 'to') : undefined
    if (ns !== undefined && to !== undefined) this.#guard.checkRename(ns, to)
    if (!Object.hasOwn(operations, type)) return `Debezium has no event for ${type}`
    const op = snapshot === 'false' ? (operations[type] as string) : 'r'
    const id = event.document('documentKey')?.get('_id')
    if (ns === undefined || id === undefined) throw new Error('the event lacks ns or documentKey')
    const { topic, keySchema, valueSchema, rules, checkHidden } = this.#collection(ns)
    const description = event.get('updateDescription')
    const images = {
      before: event.document('fullDocumentBeforeChange')?.decode(),
      after: event.document('fullDocument')?.decode(),
      updatedFields: bsonField(description, 'updatedFields'),
    }
    checkHidden(images)
    this.#checkPipeline(event)
    const textOf = (document: Bson | undefined) =>
      document === undefined
        ? null
        : toJson(rules.reduce<Bson>((result, rule) => applyRule(result, rule), document))
    const after = textOf(images.after)
    if (after === null) requirePlainPaths(description)
    const value = {
      before: textOf(images.before),
      after,
      updateDescription: description === undefined ? null : describeUpdate(description, rules),
      source: this.#source(event, ns, snapshot),
      op,
      ts_ms: this.#nowMs(),
      transaction: null,
    }
    const key = {
      schema: keySchema,
      value: { id: stringifyExtendedJson(id, 'relaxed', debeziumLayout) },
    }
    const record = { topic, key, value: { schema: valueSchema, value } }
    const hasTombstone = op === 'd' && this.#config['tombstones.on.delete']
    return hasTombstone ? [record, { topic, key, value: nullData }] : [record]
  }

  #nowMs(): bigint {
    return BigInt(Math.floor(this.#clock.now()))
  }

  #source(event: RawDocument, { db, coll }: Namespace, snapshot: SnapshotMark): Value {
    const [time, wall, lsid, number] = ['clusterTime', 'wallTime', 'lsid', 'txnNumber'].map(
      (name) => event.get(name),
    )
    const wallTime = isBson('date', wall) ? wall.value : null
    const clusterTime = isBson('timestamp', time) ? time : undefined
    const ms = wallTime ?? (clusterTime ? BigInt(clusterTime.seconds) * 1000n : this.#nowMs())
    return {
      ...sourceFields('mongodb', this.#config, db, ms * 1000n),
      snapshot,
      collection: coll,
      ord: clusterTime?.increment ?? -1,
      lsid: lsid === undefined ? null : toJson(lsid),
      txnNumber: isBson('int64', number) ? number.value : null,
      wallTime,
    }
  }

  #collection(ns: Namespace): CapturedCollection {
    const known = this.#collections.get(nameOf(ns))
    if (known !== undefined) return known
    const topic = changeTopic(this.#config, nameOf(ns))
    const mode = this.#config['schema.name.adjustment.mode']
    const name = topic.replace(/[^.]+/g, (part) => adjustName(part, mode))
    const collection = {
      topic: this.#topics.topicOf(ns),
      keySchema: struct(`${name}.Key`, { id: string }),
      valueSchema: struct(`${name}.Envelope`, envelopeFields),
      rules: this.#rulesOf(ns),
      checkHidden: this.#guard.checkOf(ns),
    }
    if (this.#collections.size >= maxCachedCollections) this.#collections.clear()
    this.#collections.set(nameOf(ns), collection)
    return collection
  }
}

const listIn = (document: Bson, name: string) => [bsonField(document, name) ?? []].flat()

function describeUpdate(description: Bson, rules: readonly FieldRule[]): Value {
  const applyRules = (changes: readonly BsonField[]) =>
    rules.reduce((rest, rule) => rest.flatMap((change) => applyRuleToChange(change, rule)), changes)
  const updated = bsonField(description, 'updatedFields')
  const removed = applyRules(listIn(description, 'removedFields').map((path) => [`${path}`, null]))
  const truncated = applyRules(
    listIn(description, 'truncatedArrays').map((entry) => [
      `${bsonField(entry, 'field')}`,
      bsonField(entry, 'newSize') ?? null,
    ]),
  )
  const sizeOf = (size: Bson) =>
    isBson('int32', size) || isBson('int64', size) ? Number(size.value) : null
  const orNull = (list: Value[]) => (list.length === 0 ? null : list)
  return {
    removedFields: orNull(removed.map(([path]) => path)),
    updatedFields: isBson('document', updated)
      ? stringifyExtendedJson(bsonDocument(applyRules(updated.fields)), 'typed', updateLayout)
      : null,
    truncatedArrays: orNull(truncated.map(([field, size]) => ({ field, size: sizeOf(size) }))),
  }
}

const updateLayout = { ...debeziumLayout, comma: ', ' }

/** Without the document, a consumer would take a name that has a dot for a nested field. */
function requirePlainPaths(description: Bson | undefined): void {
  const paths = bsonField(description, 'disambiguatedPaths')
  const names = isBson('document', paths) ? paths.fields.flatMap(([, parts]) => parts) : []
  if (names.some((name) => typeof name === 'string' && name.includes('.')))
    throw new Error('updateDescription cannot name a field that has a dot; capture full documents')
}
