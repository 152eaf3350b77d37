import { silentLogger } from '@naru/base'
import { ConnectError, type ConnectRecord, type RawConfig, RetriableError } from '@naru/connect-api'
import { SinkDriver, SourceDriver } from '@naru/connect-api/testing'
import { Decimal, nullData, Temporal, type Value, validateValue } from '@naru/data'
import { BSON, MongoClient } from 'mongodb'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { mongoCdcSource } from '../../packages/connectors/mongodb/src/debezium/connector.ts'
import { mongoSink } from '../../packages/connectors/mongodb/src/sink/connector.ts'
import { mongoSource } from '../../packages/connectors/mongodb/src/source/connector.ts'
import { TestPki } from '../support/test-pki.ts'
import { checkSinkContract, checkSourceContract } from './contract.ts'
import { startMongoDb } from './servers/mongodb.ts'

let server: Awaited<ReturnType<typeof startMongoDb>>
let client: MongoClient
const pki = new TestPki()

beforeAll(async () => {
  server = await startMongoDb({
    caFile: pki.caFile,
    keyFile: pki.writeKeystore('server.pem', pki.broker),
  })
  client = new MongoClient(server.uri, { serverSelectionTimeoutMS: 120_000 })
})

afterAll(async () => {
  await client?.close()
  await server?.[Symbol.asyncDispose]()
  pki[Symbol.dispose]()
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

function recordingLogger() {
  const warnings: unknown[] = []
  const warn = (...entry: unknown[]) => void warnings.push(entry)
  return { warnings, logger: { ...silentLogger, warn } }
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

  it('reports the events that it drops or cannot represent, and a name that matches nothing', async () => {
    const { logger, warnings } = recordingLogger()
    const config = sourceConfig('reports', { ...documentsOnly, collection: 'items' })
    await using source = new SourceDriver(mongoSource, config, { tolerance: 'all', logger })
    await source.next()
    expect(warnings).toEqual([['filter-unmatched', { key: 'collection', pattern: 'items' }]])
    await collectionIn('reports').insertMany(documents({ _id: 1, a: { $numberLong: '1' } }))
    await collectionIn('reports').deleteMany()
    await collectionIn('reports').insertMany(documents({ _id: 2 }))
    expect((await source.read(1)).map(parse)).toEqual([{ _id: 2 }])
    expect(source.errors.map(String)).toEqual([expect.stringContaining('fields $numberLong')])
    expect(source.dropped).toMatchObject([{ subject: 'an event of reports.items' }])
  })

  it('authenticates with a client certificate from a key store', async () => {
    const roles = [{ role: 'read', db: 'tls' }]
    await client.db('$external').command({ createUser: 'CN=reader', roles })
    await collectionIn('tls').insertMany(documents({ _id: 1 }))
    const config = sourceConfig('tls', {
      ...copy,
      'connection.uri': `mongodb://${server.address}/?authMechanism=MONGODB-X509&serverSelectionTimeoutMS=60000`,
      'connection.ssl.truststore': pki.caFile,
      'connection.ssl.keystore': pki.writeKeystore('reader.pem', pki.issue('reader')),
    })
    await using source = new SourceDriver(mongoSource, config)
    expect(await source.read(1)).toHaveLength(1)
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

  it('reports that a restored server lacks the last change, but continues after an election', async () => {
    const partition = { ns: 'restored.' }
    await using source = new SourceDriver(mongoSource, sourceConfig('restored'))
    await source.next()
    await collectionIn('restored').insertMany(documents({ _id: 1 }))
    await source.read(1)
    await client.db('admin').command({ replSetStepDown: 1, force: true })
    await collectionIn('restored').insertMany(documents({ _id: 2 }))
    expect((await source.read(1)).map(({ key }) => key.value)).toEqual(['{"_id":2}'])
    await collectionIn('unrelated').insertMany(documents({ _id: 1 }))
    await source.next()
    await source.commit()
    await source.stop()
    await collectionIn('restored').insertMany(documents({ _id: 3 }))
    expect((await source.read(1)).map(({ key }) => key.value)).toEqual(['{"_id":3}'])

    await using replaced = await startMongoDb()
    const config = sourceConfig('restored', { 'connection.uri': replaced.uri })
    await using resumed = new SourceDriver(mongoSource, config)
    resumed.setOffset(partition, source.offset(partition) ?? null)
    await expect(resumed.next()).rejects.toThrow('MongoDB was restored or replaced')
  })

  it('copies the documents that a changed pipeline admits, and only those', async () => {
    await collectionIn('widened').insertMany(documents({ _id: 1 }, { _id: 2 }, { _id: 3 }))
    const below = (id: number) =>
      new SourceDriver(
        mongoSource,
        sourceConfig('widened', {
          ...copy,
          pipeline: `[{"$match": {"fullDocument._id": {"$lt": ${id}}}}]`,
        }),
      )
    const keysOf = async (source: ReturnType<typeof below>, count: number) =>
      (await source.read(count)).map(({ key }) => JSON.parse(key.value as string)._id)
    await using first = below(2)
    expect(await keysOf(first, 1)).toEqual([1])
    await first.next()
    await first.commit()
    await first.stop()
    await using source = below(3)
    for (const partition of [{ ns: 'widened.' }, { pipeline: 'widened.' }])
      source.setOffset(partition, first.offset(partition) ?? null)
    expect(await keysOf(source, 1)).toEqual([2])
    await collectionIn('widened').insertMany(documents({ _id: 0 }))
    expect(await keysOf(source, 1)).toEqual([0])
    await source.commit()
    await source.stop()
    await collectionIn('widened').insertMany(documents({ _id: -1 }))
    expect(await keysOf(source, 1)).toEqual([-1])
  })

  it('does not publish an update of a field that its pipeline removes', async () => {
    const pipeline = '[{"$project": {"fullDocument": {"ssn": 0}}}]'
    const config = sourceConfig('unset', { pipeline })
    await using source = new SourceDriver(mongoSource, config, { tolerance: 'all' })
    await source.next()
    await collectionIn('unset').insertMany(documents({ _id: 1, ssn: 'a' }))
    expect((await source.read(1)).map(parse)).toMatchObject([{ fullDocument: { _id: 1 } }])
    await collectionIn('unset').updateMany({}, { $set: { ssn: 'b' } })
    await expect(source.read(1)).rejects.toThrow('updateDescription.updatedFields.ssn')
  })

  it('fails for wrong credentials, and retries an unreachable server', async () => {
    const failureWith = async (uri: string) => {
      await using source = new SourceDriver(mongoSource, { 'connection.uri': uri })
      return await source.read(1).catch((error) => error)
    }
    const rejected = await failureWith(server.uri.replace(server.password, 'wrong-secret'))
    expect(rejected.constructor).toBe(ConnectError)
    expect(`${rejected.message} ${rejected.hint}`).toMatch(/rejected the credentials.*authSource/)
    expect(rejected.message).not.toContain('wrong-secret')
    const unreachable = `mongodb://127.0.0.1:${await server.reservePort()}/?serverSelectionTimeoutMS=50`
    expect(await failureWith(unreachable)).toBeInstanceOf(RetriableError)
  })
})

describe("MongoDB source with Debezium's events", () => {
  const sourceOf = (database: string, config: RawConfig = {}, options = {}) =>
    new SourceDriver(
      mongoCdcSource,
      {
        'mongodb.connection.string': server.uri,
        'topic.prefix': 'p',
        'collection.include.list': `${database}.items`,
        'cursor.max.await.time.ms': '100',
        ...config,
      },
      options,
    )
  const eventOf = ({ value }: ConnectRecord) => value.value as Record<string, Value> | null
  const one = { _id: 1 as never }

  it('has the keys, envelopes and tombstones of Debezium, with its older keys', async () => {
    const items = collectionIn('envelope')
    await client
      .db('envelope')
      .createCollection('items', { changeStreamPreAndPostImages: { enabled: true } })
    await items.insertMany(documents({ _id: 1, o: { a: 1, secret: 1 }, gone: 1 }, { _id: 's' }))
    await using source = sourceOf('envelope', {
      'mongodb.connection.string': '',
      'mongodb.hosts': `rs/${server.address}`,
      'mongodb.user': 'naru',
      'mongodb.password': server.password,
      'mongodb.name': 'p',
      'capture.mode': 'change_streams_with_pre_image',
      'field.exclude.list': '*.items.o.secret',
      'field.renames': 'envelope.*.o.a:z',
      'max.batch.size': '1',
    })
    const records = await source.read(2)
    await items.updateOne(one, { $set: { 'o.a': 2n, 'o.secret': 5 }, $unset: { gone: 1 } })
    await items.deleteOne(one)
    records.push(...(await source.read(3)))
    validateValue(records[2]!.value.schema!, records[2]!.value.value)
    expect(records.map(({ topic, key }) => [topic, key.value])).toEqual(
      ['1', '"s"', '1', '1', '1'].map((id) => ['p.envelope.items', { id }]),
    )
    const first = '{"_id": 1,"o": {"z": 1},"gone": 1}'
    const updatedFields = '{"o.z": {"$numberLong": "2"}}'
    expect(records.map(eventOf)).toMatchObject([
      { op: 'r', after: first, source: { snapshot: 'true', db: 'envelope', collection: 'items' } },
      { op: 'r', source: { snapshot: 'last' } },
      {
        op: 'u',
        before: first,
        after: null,
        updateDescription: { updatedFields, removedFields: ['gone'] },
      },
      { op: 'd', before: '{"_id": 1,"o": {"z": {"$numberLong": "2"}}}' },
      null,
    ])
  })

  it('is not stopped by other collections, and reports drops and unmatched patterns', async () => {
    const { logger, warnings } = recordingLogger()
    await client.db('other').createCollection('items')
    const config = { 'collection.include.list': 'other.items,other.typo', 'snapshot.mode': 'never' }
    await using source = sourceOf('other', config, { logger })
    await source.next()
    const pattern = 'other.typo'
    expect(warnings).toEqual([['filter-unmatched', { key: 'collection.include.list', pattern }]])
    // The event of this update has the text twice, and so exceeds 16 MiB.
    await collectionIn('other', 'large').insertMany(documents({ _id: 1 }))
    await collectionIn('other', 'large').updateOne(one, { $set: { text: 'x'.repeat(9 << 20) } })
    await collectionIn('other', 'large').drop()
    await collectionIn('other').drop()
    await collectionIn('other').insertMany(documents({ _id: 2 }))
    expect((await source.read(1)).map(eventOf)).toMatchObject([{ op: 'c', after: '{"_id": 2}' }])
    expect(source.dropped).toMatchObject([{ reason: 'Debezium has no event for drop' }])
  })

  it("resumes from Debezium's offset, and copies again when it must", async () => {
    const items = collectionIn('resume')
    await items.insertMany(documents({ _id: 1 }))
    await using stream = items.watch([], { maxAwaitTimeMS: 1 })
    await stream.tryNext()
    const token = Buffer.from(BSON.serialize(stream.resumeToken as object)).toString('base64')
    await items.insertMany(documents({ _id: 2 }))
    await using source = sourceOf('resume', { 'snapshot.mode': 'when_needed' })
    source.setOffset({ server_id: 'p' }, { sec: 1, ord: 1, resume_token: token })
    expect((await source.read(1)).map(eventOf)).toMatchObject([{ op: 'c', after: '{"_id": 2}' }])
    await source.stop()
    await failNext('aggregate', { errorCode: 286 })
    expect((await source.read(2)).map(eventOf)).toMatchObject([{ op: 'r' }, { op: 'r' }])
  })

  it('copies a collection that is added to the filters, and only once', async () => {
    for (const name of ['items', 'later'])
      await collectionIn('added', name).insertMany(documents({ _id: 1 }))
    await using first = sourceOf('added')
    await first.read(1)
    await first.commit()
    await first.stop()
    await using source = sourceOf('added', { 'collection.include.list': 'added\\..*' })
    for (const partition of [{ server_id: 'p' }, { filters: 'p' }])
      source.setOffset(partition, first.offset(partition) ?? null)
    const read = async (count: number) =>
      (await source.read(count)).map((it) => `${eventOf(it)?.['op']} ${it.topic}`)
    await collectionIn('added').insertMany(documents({ _id: 2 }))
    expect(await read(2)).toEqual(['r p.added.later', 'c p.added.items'])
    await source.commit()
    await source.stop()
    await collectionIn('added', 'later').insertMany(documents({ _id: 2 }))
    expect(await read(1)).toEqual(['c p.added.later'])
  })

  it('stops when a collection with an excluded field is renamed, also after a restart', async () => {
    await collectionIn('moved').insertMany(documents({ _id: 1, ssn: 'a' }))
    const config = {
      'collection.include.list': 'moved\\..*',
      'field.exclude.list': 'moved.items.ssn',
    }
    await using source = sourceOf('moved', config, { tolerance: 'all' })
    expect((await source.read(1)).map(eventOf)).toMatchObject([{ after: '{"_id": 1}' }])
    await collectionIn('moved').rename('people')
    await expect(source.read(1)).rejects.toThrow('the field ssn of moved.people visible')
    await using fresh = sourceOf('moved', config)
    await expect(fresh.read(1)).rejects.toThrow('the field ssn of moved.people visible')
  })

  it('has partial updates that the sink applies, and rejects an ambiguous path', async () => {
    const items = collectionIn('partial')
    await items.insertMany(
      documents({ _id: 1, list: Array(30).fill('long enough'), gone: 1, 'a.b': 1 }),
    )
    await using source = sourceOf('partial', { 'capture.mode': 'change_streams' })
    const records = await source.read(1)
    await items.updateOne(one, {
      $set: { 'list.1': 1n, 'o.d': new BSON.Double(2) },
      $unset: { gone: 1 },
    })
    await items.updateOne(one, [{ $set: { list: { $slice: ['$list', 29] } } }])
    await using sink = new SinkDriver(mongoSink, {
      'connection.uri': server.uri,
      database: 'applied',
      collection: 'items',
      'change.data.capture.handler':
        'com.mongodb.kafka.connect.sink.cdc.debezium.mongodb.ChangeStreamHandler',
    })
    await sink.put([...records, ...(await source.read(2))])
    const bytesIn = (database: string) => collectionIn(database).findOne(one, { raw: true })
    expect(await bytesIn('applied')).toEqual(await bytesIn('partial'))
    const setField = { $setField: { field: 'a.b', input: '$$ROOT', value: 2 } }
    await items.updateOne(one, [{ $replaceWith: setField }])
    await expect(source.read(1)).rejects.toThrow('a field that has a dot')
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

  it('rejects the values that it cannot store exactly, and reports skipped tombstones', async () => {
    await using sink = sinkInto(
      'exact',
      { 'writemodel.strategy': 'InsertOneDefaultStrategy' },
      'all',
    )
    const inexact = [
      '{"a": {"$undefined": true}}',
      '{"a": {"$date": 1152921504606846977}}',
      '{"a": {"$timestamp": {"t": 0, "i": 0}}}',
      `{"a": 1.${'1'.repeat(34)}}`,
      '{"a": "\\ud800"}',
      { a: new Temporal.Instant(1n) },
    ]
    const values = [...inexact, null, '{"_id": null}']
    await sink.put(values.map((value) => ({ value: plain(value) })))
    expect(sink.errors).toHaveLength(inexact.length)
    expect(sink.dropped).toHaveLength(1)
    expect(await contents('exact')).toEqual([{ _id: null }])
  })

  it('applies and validates the overrides of a topic', async () => {
    await using sink = sinkInto('override', {
      'topic.override.a.b.collection': 'test',
      'topic.override.a.b.document.id.strategy': 'FullKeyStrategy',
    })
    await sink.put(['a.b', 'c'].map((topic) => ({ topic, key: plain(1), value: plain({ topic }) })))
    expect(await contents('override')).toEqual([{ _id: 1, topic: 'a.b' }])
    expect(await collectionIn('override', 'c').countDocuments()).toBe(1)
    expect(() => sinkInto('x', { 'topic.override.a.typo': '1' })).toThrow('topic.override.a.typo')
    expect(() => sinkInto('x', { 'topic.override.a.delete.on.null.values': 'true' })).toThrow(
      'For a:',
    )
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

describe.concurrent('MongoDB under faults', () => {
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
      server,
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
      server,
    }))
})
