/** The topics that the MongoDB sources create, on a worker. */
import { MongoClient } from 'mongodb'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { ConnectCluster, type Settings } from './connect-cluster.ts'
import { startMongoDb } from './servers/mongodb.ts'

const resources = new AsyncDisposableStack()
let uri: string
let client: MongoClient
let cluster: ConnectCluster

beforeAll(async () => {
  uri = resources.use(await startMongoDb()).uri
  client = resources.use(new MongoClient(uri))
  cluster = resources.use(await ConnectCluster.start())
})
afterAll(() => resources.disposeAsync())

const until = (check: () => Promise<void>) => vi.waitFor(check, { timeout: 60_000, interval: 250 })
const insert = (db: string, collection: string, _id: number) =>
  client.db(db).collection<{ _id: number }>(collection).insertOne({ _id })

const cdc = (name: string): Settings => ({
  'connector.class': 'MongoCdcSource',
  'mongodb.connection.string': uri,
  'topic.prefix': 'p',
  'database.include.list': name,
})
const plain = (name: string): Settings => ({
  'connector.class': 'MongoSource',
  'connection.uri': uri,
  'topic.prefix': 'p',
  database: name,
  'startup.mode': 'copy_existing',
})

async function whileStopped(name: string, action: () => Promise<unknown>): Promise<void> {
  await cluster.call(`PUT /connectors/${name}/stop`)
  await until(async () => expect(await cluster.tasks(name)).toEqual([]))
  await action()
  await cluster.call(`PUT /connectors/${name}/resume`)
}

/** The ids of the documents in each topic of a database, in the order of the topics' names. */
const expectIds = (db: string, expected: number[][]) =>
  until(async () => {
    const { body } = await cluster.call(`GET /connectors/${db}/topics`)
    const topics: string[] = body[db].topics.sort()
    const ids = await Promise.all(
      topics.map(async (topic) => {
        const keys = (await cluster.records(topic)).map(({ key }) => /70\d/.exec(String(key))?.[0])
        return [...new Set(keys)].map(Number)
      }),
    )
    expect(ids).toEqual(expected)
  })

it.each([
  ['cdc', cdc, '주문', '결제'],
  ['plain', plain, 'a_b', 'a.b'],
])('a %s source gives each collection its own topic', async (db, configOf, first, second) => {
  await insert(db, first, 701)
  await cluster.put(db, configOf(db))
  await expectIds(db, [[701]])
  await whileStopped(db, () => insert(db, second, 702))
  await insert(db, first, 703)
  const order = (a: number[], b: number[]) => (db === 'cdc' ? [a, b] : [b, a])
  await expectIds(db, order([701, 703], [702]))
  await whileStopped(db, () =>
    client
      .db(db)
      .dropCollection(first)
      .then(() => insert(db, second, 704)),
  )
  await until(async () => {
    const { body } = await cluster.call(`GET /connectors/${db}/topics`)
    const hashed = body[db].topics.find((topic: string) => /-[\da-f]{8}$/.test(topic))
    expect((await cluster.records(hashed)).map(({ key }) => String(key)).join()).toContain('704')
  })
})

it('collections keep a topic that they share from before their claims', async () => {
  await insert('old', '주문', 701)
  await cluster.put('old', cdc('old'))
  await expectIds('old', [[701]])
  await whileStopped('old', async () => {
    await insert('old', '결제', 702)
    const offsets = [{ partition: { topics: 'p', collection: 'old.주문' }, offset: null }]
    await cluster.call('PATCH /connectors/old/offsets', { offsets })
  })
  await expectIds('old', [[701, 702]])
  await insert('old', '배송', 703)
  await expectIds('old', [[701, 702], [703]])
})

const router = {
  transforms: 't',
  'transforms.t.type': 'RegexRouter',
  'transforms.t.regex': '(.*)_v2',
  'transforms.t.replacement': '$1',
}
const documents = { 'publish.full.document.only': 'true' }
const tombstones = { ...documents, 'publish.full.document.only.tombstone.on.delete': 'true' }

it.each([
  ['whole', 'compact', cdc, {}],
  ['partial', 'delete', cdc, { 'capture.mode': 'change_streams' }],
  ['routed', 'delete', cdc, router],
  ['events', 'delete', plain, {}],
  ['documents', 'delete', plain, documents],
  ['tombstones', 'compact', plain, tombstones],
])('the topic of the source %s has cleanup.policy=%s', async (db, policy, configOf, own) => {
  await insert(db, 'items', 701)
  await cluster.put(db, { ...configOf(db), ...own })
  const name = `p.${db}.items`
  await cluster.waitForValues(name, 1)
  const { configs } = cluster.client.admin
  const [config] = await configs.describe({ kind: 'topic', name }, ['cleanup.policy'])
  expect(config?.value).toBe(policy)
})
