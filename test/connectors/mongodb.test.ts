import { ConnectError, type ConnectRecord, type RawConfig, RetriableError } from '@naru/connect-api'
import { SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { Decimal, nullData, Temporal, type Value, validateValue } from '@naru/data'
import { BSON, MongoClient } from 'mongodb'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { mongoSink } from '../../packages/connectors/mongodb/src/sink/connector.ts'
import { mongoSource } from '../../packages/connectors/mongodb/src/source/connector.ts'
import { checkSinkContract, checkSourceContract } from './contract.ts'
import { startMongoDb } from './servers/mongodb.ts'

let server: Awaited<ReturnType<typeof startMongoDb>>
let client: MongoClient

beforeAll(async () => {
  server = await startMongoDb()
  client = new MongoClient(server.uri, { serverSelectionTimeoutMS: 120_000 })
})

afterAll(async () => {
  await client?.close()
  await server?.[Symbol.asyncDispose]()
})

/** Each test has its own database. */
const collectionIn = (database: string, name = 'items') =>
  client.db(database).collection<{ _id: never } & BSON.Document>(name)
const documents = (...list: object[]) => list as never[]

const sourceConfig = (database: string, config: RawConfig = {}) => ({
  'connection.uri': server.uri,
  'poll.await.time.ms': '100',
  database,
  ...config,
})
const parse = ({ value }: ConnectRecord) => JSON.parse(value.value as string)
const copy = { 'startup.mode': 'copy_existing' }
const documentsOnly = { 'publish.full.document.only': 'true' }

async function failNext(command: string, data: object, times = 1): Promise<void> {
  await client.db('admin').command({
    configureFailPoint: 'failCommand',
    mode: { times },
    data: { failCommands: [command], ...data },
  })
}

describe('MongoDB source', () => {
  it('resumes a copy across id types and collections, and then streams what changed', async () => {
    const ids = [1, 2.5, 'a', { n: 1 }, new BSON.ObjectId('0'.repeat(24))]
    await collectionIn('copy', 'a').insertMany(documents(...ids.map((_id) => ({ _id }))))
    await collectionIn('copy', 'b').insertMany(documents({ _id: 0 }))
    const config = sourceConfig('copy', { ...copy, 'poll.max.batch.size': '1' })
    await using source = new SourceDriver(mongoSource, config)
    const records: ConnectRecord[] = []
    for (let step = 0; step < 8; step++) {
      records.push(...(await source.read(1)))
      if (step === 1) await collectionIn('copy', 'a').deleteOne({ _id: 1 as never })
      if (step === 2) await collectionIn('copy', 'a').insertMany(documents({ _id: 0 }))
      await source.commit()
      await source.stop()
    }
    expect(
      records.map((record) => `${record.topic} ${parse(record).operationType} ${record.key.value}`),
    ).toEqual([
      'copy.a insert {"_id":1}',
      'copy.a insert {"_id":2.5}',
      'copy.a insert {"_id":"a"}',
      'copy.a insert {"_id":{"n":1}}',
      `copy.a insert {"_id":{"$oid":"${'0'.repeat(24)}"}}`,
      'copy.b insert {"_id":0}',
      'copy.a delete {"_id":1}',
      'copy.a insert {"_id":0}',
    ])
  })

  it('misses nothing that is written before its first restart, or after a drop', async () => {
    const items = collectionIn('drop')
    await items.insertOne({ _id: 'old' as never })
    const config = sourceConfig('drop', { collection: 'items', 'topic.prefix': 'p' })
    await using source = new SourceDriver(mongoSource, config)
    await source.next()
    await source.stop()
    await items.insertOne({ _id: 'first' as never })
    await items.drop()
    await items.insertOne({ _id: 'second' as never })
    const records = await source.read(3)
    expect(records.map((record) => parse(record).operationType)).toEqual([
      'insert',
      'drop',
      'insert',
    ])
    expect(records[0]).toMatchObject({ topic: 'p.drop.items', key: { value: '{"_id":"first"}' } })
  })

  it('replicates every BSON type, updates and deletes through the sink', async () => {
    const from = collectionIn('from')
    const all = {
      _id: new BSON.ObjectId(),
      long: BSON.Long.fromString('9007199254740993'),
      double: new BSON.Double(0.5),
      decimal: new BSON.Decimal128('1.10'),
      date: new Date(-1),
      binary: new BSON.Binary(Buffer.from('ab')),
      uuid: new BSON.UUID(),
      regex: new BSON.BSONRegExp('^a', 'i'),
      timestamp: new BSON.Timestamp({ t: 1, i: 2 }),
      nested: [{ min: new BSON.MinKey() }, null, Number.NaN],
    }
    await from.insertMany(documents(all, { _id: 1 }, { _id: 2 }))
    const formats: RawConfig[] = [
      {},
      { 'output.json.formatter': 'ExtendedJson' },
      { 'output.format.key': 'bson', 'output.format.value': 'bson' },
    ]
    const tombstones = {
      ...copy,
      ...documentsOnly,
      'publish.full.document.only.tombstone.on.delete': 'true',
    }
    await using resources = new AsyncDisposableStack()
    const sources = formats.map((format) =>
      resources.use(
        new SourceDriver(mongoSource, sourceConfig('from', { ...tombstones, ...format })),
      ),
    )
    const copied = await Promise.all(sources.map((source) => source.read(3)))
    await from.updateOne({ _id: 1 as never }, { $set: { n: 1 } })
    await from.deleteOne({ _id: 2 as never })
    const dump = async (database: string) => {
      const found = await collectionIn(database)
        .find({}, { promoteValues: false, bsonRegExp: true })
        .sort('_id')
        .toArray()
      return BSON.EJSON.stringify(found, { relaxed: false })
    }
    for (const [index, source] of sources.entries()) {
      await using sink = new SinkDriver(mongoSink, {
        'connection.uri': server.uri,
        database: `to${index}`,
        collection: 'items',
        'document.id.strategy':
          'com.mongodb.kafka.connect.sink.processor.id.strategy.ProvidedInKeyStrategy',
        'delete.on.null.values': 'true',
      })
      await sink.put([...copied[index]!, ...(await source.read(2))])
      expect(await dump(`to${index}`)).toBe(await dump('from'))
    }
  })

  it('filters with a pipeline, and infers schemas', async () => {
    const kept = {
      _id: 1,
      price: new BSON.Decimal128('1.50'),
      weight: new BSON.Double(2),
      tags: ['a'],
    }
    await collectionIn('schema').insertMany(documents({ _id: 0 }, kept))
    const config = sourceConfig('schema', {
      ...copy,
      ...documentsOnly,
      pipeline: '[{"$match": {"fullDocument._id": 1}}]',
      'topic.namespace.map': '{"schema": "shop"}',
      'output.format.value': 'schema',
      'output.schema.infer.value': 'true',
    })
    await using source = new SourceDriver(mongoSource, config)
    const [{ topic, value }] = (await source.read(1)) as [ConnectRecord]
    validateValue(value.schema!, value.value)
    expect(topic).toBe('shop.items')
    const types = ['int32', 'decimal', 'float64', 'array']
    expect(value.schema).toMatchObject({ fields: types.map((type) => ({ schema: { type } })) })
  })

  it('says what to do when the oplog no longer has its position', async () => {
    await using source = new SourceDriver(mongoSource, sourceConfig('history'))
    await source.next()
    await failNext('aggregate', { errorCode: 286 })
    const error = await source.read(1).catch((failure) => failure)
    expect(error).not.toBeInstanceOf(RetriableError)
    expect(error.message).toContain("no longer in MongoDB's oplog")
    expect(error.hint).toContain('reset its offsets')
  })

  it('fails for wrong credentials, and retries an unreachable server', async () => {
    const failureWith = async (uri: string) => {
      await using source = new SourceDriver(mongoSource, { 'connection.uri': uri })
      return await source.read(1).catch((error) => error)
    }
    const rejected = await failureWith(server.uri.replace(server.password, 'wrong-secret'))
    expect(rejected.constructor).toBe(ConnectError)
    expect(`${rejected.message} ${rejected.hint}`).toMatch(
      /rejected the credentials.*connection.uri/,
    )
    expect(rejected.message).not.toContain('wrong-secret')
    const unreachable = `mongodb://127.0.0.1:${await server.reservePort()}/?serverSelectionTimeoutMS=50`
    expect(await failureWith(unreachable)).toBeInstanceOf(RetriableError)
  })
})

describe('MongoDB sink', () => {
  const sinkInto = (database: string, config: RawConfig = {}, tolerance: 'none' | 'all' = 'none') =>
    new SinkDriver(mongoSink, { 'connection.uri': server.uri, database, ...config }, { tolerance })
  const plain = (value: Value) => ({ schema: null, value })
  const contents = (database: string) => collectionIn(database, 'test').find().sort('_id').toArray()

  it('maps Connect types, and overwrites a redelivered record', async () => {
    await using sink = sinkInto('types', { 'document.id.strategy': 'KafkaMetaDataStrategy' })
    const fields = [
      { name: 'price', schema: { type: 'decimal', scale: 2 } },
      { name: 'day', schema: { type: 'date' } },
    ] as const
    const value = { price: new Decimal('1.5'), day: new Temporal.PlainDate(1970, 1, 2) }
    await sink.put([{ value: { schema: { type: 'struct', fields }, value } }])
    await sink.stop()
    await sink.put()
    expect(await contents('types')).toEqual([
      { _id: 'test#0#0', price: new BSON.Decimal128('1.50'), day: new Date(86_400_000) },
    ])
  })

  it('reports each bad record, and writes the others in order', async () => {
    await client.db('bad').createCollection('test', { validator: { n: { $gt: 0 } } })
    const config = { 'document.id.strategy': 'FullKeyStrategy', 'delete.on.null.values': 'true' }
    await using sink = sinkInto('bad', config, 'all')
    await sink.put([
      { key: plain(1), value: plain({ n: 1 }) },
      { key: plain(2), value: plain({ n: -1 }) },
      { key: plain(3), value: plain('not JSON') },
      { key: plain(4), value: plain({ n: 1, text: 'x'.repeat(18 << 20) }) },
      { key: plain(1), value: plain({ n: 2 }) },
      { key: plain({ $ne: null }), value: nullData },
    ])
    expect(await contents('bad')).toEqual([{ _id: 1, n: 2 }])
    expect(sink.errors.map(({ record }) => record.offset).sort()).toEqual([1n, 2n, 3n, 5n])
  })

  it.each([
    { closeConnection: true },
    { errorCode: 10107 },
    { writeConcernError: { code: 64, errmsg: 'waiting for replication timed out' } },
  ])('retries instead of skipping after %j', async (failure) => {
    const uri = `${server.uri}&retryWrites=false`
    await using sink = sinkInto('retry', { 'connection.uri': uri }, 'all')
    await failNext('update', failure)
    await expect(sink.put([{ value: plain({ n: 1 }) }])).rejects.toThrow(RetriableError)
    expect(sink.errors).toEqual([])
  })
})

describe('MongoDB under faults', () => {
  it('source delivers every change exactly once', async () => {
    const { operationTime } = await client.db('admin').command({ ping: 1 })
    await checkSourceContract({
      config: sourceConfig('contract', {
        ...documentsOnly,
        'connector.class': 'com.mongodb.kafka.connect.MongoSourceConnector',
        'startup.mode': 'timestamp',
        'startup.mode.timestamp.start.at.operation.time': `${operationTime.t}`,
      }),
      guarantee: 'exactly-once',
      topic: 'contract.items',
      async write(ids) {
        await collectionIn('contract').insertMany(documents(...ids.map((_id) => ({ _id }))))
      },
      idOf: (json) => JSON.parse(json)._id,
      restartServer: () => server.restart(),
    })
  })

  it('sink writes one document per record', () =>
    checkSinkContract({
      config: {
        'connector.class': 'com.mongodb.kafka.connect.MongoSinkConnector',
        'connection.uri': server.uri,
        database: 'sunk',
        collection: 'items',
        'document.id.strategy': 'KafkaMetaDataStrategy',
      },
      guarantee: 'exactly-once',
      read: async () => (await collectionIn('sunk').find().toArray()).map(({ id }) => id),
      restartServer: () => server.restart(),
    }))
})
