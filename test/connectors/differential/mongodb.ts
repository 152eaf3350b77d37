/** Generates collections of documents with every BSON type, and compares the server's bytes. */
import { inspect } from 'node:util'
import type { SourceConnector } from '@naru/connect-api'
import { connectors } from '@naru/connector-mongodb'
import { BSON, type Db, type Document, MongoClient } from 'mongodb'
import type { Settings } from '../connect-cluster.ts'
import type { startMongoDb } from '../servers/mongodb.ts'
import { anyDocument, idKinds, unwritableValues } from './bson-values.ts'
import { difference } from './difference.ts'
import {
  type Case,
  type Choices,
  markerTable,
  phaseCount,
  routeById,
  type Subject,
} from './subject.ts'

interface Pipeline {
  readonly source: string
  config(uri: string, database: string): Settings
  readonly sink: Settings
}

const convertWith = (converter: string) => ({
  'key.converter': converter,
  'value.converter': converter,
})

function documentsAs(converter: string, format: Settings): Pipeline {
  return {
    source: 'MongoSource',
    config: (uri, database) => ({
      ...convertWith(converter),
      ...format,
      'connection.uri': uri,
      database,
      'startup.mode': 'copy_existing',
      pipeline: '[{"$match": {"ns.coll": {"$ne": "noise"}}}]',
      'publish.full.document.only': 'true',
      'publish.full.document.only.tombstone.on.delete': 'true',
    }),
    sink: {
      ...convertWith(converter),
      'document.id.strategy': 'ProvidedInKeyStrategy',
      'delete.on.null.values': 'true',
    },
  }
}

const envelopes: Pipeline = {
  source: 'MongoCdcSource',
  config: (uri, database) => ({
    'mongodb.connection.string': uri,
    'collection.include.list': `${database}\\.(case.*|${markerTable})`,
  }),
  sink: {
    'change.data.capture.handler':
      'com.mongodb.kafka.connect.sink.cdc.debezium.mongodb.ChangeStreamHandler',
  },
}

/** Each pipeline reads a database of its own. */
const pipelines: Readonly<Record<string, Pipeline>> = {
  bson: documentsAs('ByteArrayConverter', {
    'output.format.key': 'bson',
    'output.format.value': 'bson',
  }),
  extended: documentsAs('StringConverter', { 'output.json.formatter': 'ExtendedJson' }),
  legacy: documentsAs('StringConverter', {}),
  debezium: envelopes,
}

/** The sources cannot omit a collection, so a rejected record must not stop them. */
const tolerant = { 'errors.tolerance': 'all' }

let rounds = 0

export async function mongodbSubject({
  uri,
}: Awaited<ReturnType<typeof startMongoDb>>): Promise<Subject> {
  const client = await MongoClient.connect(uri, { writeConcern: { w: 1 } })
  const round = ++rounds
  const entries = Object.entries(pipelines).map(([name, pipeline]) => ({
    name,
    pipeline,
    database: client.db(`${name}${round}`),
  }))
  const copy = client.db(`copy${round}`)
  let markers = 0
  return {
    name: 'mongodb',
    sources: entries.map(({ pipeline, database: { databaseName } }) => ({
      connector: connectors.find(({ name }) => name === pipeline.source) as SourceConnector,
      config: () => ({
        ...tolerant,
        ...pipeline.config(uri, databaseName),
        'topic.prefix': 'mongodb',
      }),
      markerTopic: `mongodb.${databaseName}.${markerTable}`,
    })),
    sinks: entries.map(({ name, pipeline, database }) => ({
      name,
      target: 'mongodb',
      config: () => ({
        ...tolerant,
        ...pipeline.sink,
        ...routeById,
        'connector.class': 'MongoSink',
        'connection.uri': uri,
        database: copy.databaseName,
        'topics.regex': `mongodb\\.${database.databaseName}\\.case.*`,
      }),
    })),
    generate(choices) {
      const databases = Object.fromEntries(entries.map(({ name, database }) => [name, database]))
      return collectionCase(choices, client, choices.oneOf(databases), copy)
    },
    async mark() {
      const marker: Document = { _id: ++markers }
      for (const { database } of entries) await database.collection(markerTable).insertOne(marker)
    },
    rowOf({ key, value: { schema, value } }) {
      const document = schema?.type === 'struct' ? (value as { after: unknown }).after : value
      return document === null ? undefined : [key.value, document]
    },
    [Symbol.asyncDispose]: () => client.close(),
  }
}

/** Commands, which may form a transaction. */
interface Step {
  readonly commands: readonly Document[]
  readonly end?: 'commitTransaction' | 'abortTransaction'
}

function collectionCase(choices: Choices, client: MongoClient, source: Db, copy: Db): Case {
  // Only Debezium's topics replace the characters that Kafka forbids.
  const suffixes = choices.features.has('debezium') ? ['.a', ' b', '-é'] : ['.a', '-B']
  const suffix = choices.uses('odd collection name', 0.2) ? choices.pick(suffixes) : ''
  const name = choices.id + suffix
  const scenario = new Scenario(choices, name)
  const phases = Array.from({ length: phaseCount }, () =>
    choices.times(1, 2, () => scenario.step()),
  )
  phases[0]?.unshift({ commands: [{ create: name }] })
  const run = async ({ commands, end }: Step) => {
    await using session = client.startSession()
    if (end !== undefined) session.startTransaction()
    for (const command of commands) {
      const { writeErrors } = await source.command(command, { session })
      if (writeErrors) throw new Error(`Seed ${choices.seed}: ${JSON.stringify(writeErrors)}`)
    }
    if (end !== undefined) await session[end]()
  }
  const read = async (database: Db, collection: string) => {
    const documents = await database.collection(collection).find({}, { raw: true }).toArray()
    return documents.map((bytes) => Buffer.from(bytes as never).toString('hex'))
  }
  return {
    id: choices.id,
    seed: choices.seed,
    features: choices.features,
    predictedRejection: scenario.predictedRejection,
    script: phases
      .flat()
      .map((step) => inspect(step, { depth: null, breakLength: Infinity, compact: true }))
      .join('\n'),
    sinks: Object.keys(pipelines).filter((pipeline) => choices.features.has(pipeline)),
    phases: phases.map((steps) => steps.map((step) => () => run(step))),
    countRows: () => source.collection(name).countDocuments(),
    compare: async () =>
      difference(['table', await read(source, name)], ['copy', await read(copy, choices.id)]),
    async rewrite() {
      // `$out` and `$merge` pass the server's own bytes, which a driver could not write.
      const saved = { db: 'saved', coll: 'documents' }
      const into = { db: source.databaseName, coll: name }
      await client.db(saved.db).collection(saved.coll).deleteMany()
      const merge = (target: object) => [{ $merge: { into: target, whenMatched: 'fail' } }]
      const options = { bypassDocumentValidation: true }
      await source.collection(name).aggregate(merge(saved), options).toArray()
      await source.collection(name).deleteMany()
      await client.db(saved.db).collection(saved.coll).aggregate(merge(into), options).toArray()
    },
  }
}

class Scenario {
  predictedRejection: string | undefined
  readonly #choices: Choices
  readonly #name: string
  readonly #ids: readonly ((index: number) => unknown)[]
  #count = 0

  constructor(choices: Choices, name: string) {
    this.#choices = choices
    this.#name = name
    this.#ids = choices.times(1, 3, () => choices.oneOf(idKinds))
  }

  step(): Step {
    const choices = this.#choices
    if (choices.uses('noise', 0.05)) {
      const insert = { insert: 'noise', documents: [anyDocument(choices, new BSON.MinKey())] }
      return { commands: [insert, { drop: 'noise' }] }
    }
    if (choices.uses('index', 0.03)) {
      return { commands: [{ createIndexes: this.#name, indexes: [{ key: { n: 1 }, name: 'n' }] }] }
    }
    const commands = choices.times(1, 4, () => this.#write())
    if (choices.chance(0.6)) return { commands }
    return {
      commands,
      end: choices.uses('rollback', 0.3) ? 'abortTransaction' : 'commitTransaction',
    }
  }

  #id(index: number): unknown {
    return this.#ids[index % this.#ids.length]?.(index)
  }

  #write(): Document {
    const choices = this.#choices
    if (this.#count === 0 || choices.chance(0.4)) {
      const documents = choices.times(1, 3, () => anyDocument(choices, this.#id(this.#count++)))
      return { insert: this.#name, documents }
    }
    const id = this.#id(choices.below(this.#count))
    const q = { _id: id }
    const update = (u: unknown, upsert = false) => ({
      update: this.#name,
      updates: [{ q, u, upsert }],
    })
    if (choices.uses('delete', 0.2)) return { delete: this.#name, deletes: [{ q, limit: 1 }] }
    if (choices.uses('replace', 0.3)) return update(anyDocument(choices, id), true)
    // The server cannot run a pipeline on a document with duplicate names.
    if (!choices.features.has('duplicate names') && choices.uses('unwritable values', 0.02)) {
      this.predictedRejection = 'a value that the driver cannot write'
      return update([{ $set: { special: choices.oneOf(unwritableValues) } }])
    }
    if (choices.uses('unset', 0.2)) return update({ $unset: { nested: 1 } })
    const field = choices.pick(['nested.a', 'nested.7', 'top'])
    return update({ $set: { [field]: anyDocument(choices) }, $inc: { n: 1 } })
  }
}
