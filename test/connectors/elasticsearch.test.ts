import { once } from 'node:events'
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import type { RawConfig } from '@naru/connect-api'
import { type DriverOptions, SinkDriver, type SinkInput } from '@naru/connect-api/testing'
import { connectors } from '@naru/connector-elasticsearch'
import { type DataSchema, Decimal, Temporal, type Value } from '@naru/data'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { checkSinkContract } from './contract.ts'
import { startElasticsearch } from './servers/elasticsearch.ts'
import { startOpenSearch } from './servers/opensearch.ts'

const maxHits = 1_000_000

const record = (topic: string, key: Value, value: Value): SinkInput => ({
  topic,
  key: { schema: null, value: key },
  value: { schema: null, value },
})

describe.each([
  [
    'Elasticsearch',
    startElasticsearch,
    'io.confluent.connect.elasticsearch.ElasticsearchSinkConnector',
  ],
  ['OpenSearch', startOpenSearch, 'io.aiven.kafka.connect.opensearch.OpensearchSinkConnector'],
])('%s', (_, start, javaClass) => {
  let server: Awaited<ReturnType<typeof start>>

  beforeAll(async () => {
    server = await start()
  })

  afterAll(() => server?.[Symbol.asyncDispose]())

  const sinkOf = (config: RawConfig = {}, options: DriverOptions = {}) =>
    new SinkDriver(connectors[0], { 'connection.url': server.url, ...config }, options)

  async function request(method: string, path: string, body?: object) {
    const headers = { 'content-type': 'application/json' }
    const init = { method, headers, body: body === undefined ? null : JSON.stringify(body) }
    const response = await fetch(`${server.url}/${path}`, init)
    const text = await response.text()
    if (!response.ok) throw new Error(`${method} ${path}: ${text}`)
    return JSON.parse(text)
  }

  async function documents(index: string): Promise<Record<string, { id: number }>> {
    await request('POST', `${index}/_refresh`)
    await request('PUT', `${index}/_settings`, { max_result_window: maxHits })
    const { hits } = await request('GET', `${index}/_search?size=${maxHits}`)
    const entries = hits.hits.map((hit: { _id: string; _source: object }) => [hit._id, hit._source])
    return Object.fromEntries(entries)
  }

  it('indexes and deletes by key, and ignores the stale writes of a zombie', async () => {
    const config = { 'behavior.on.null.values': 'DELETE', 'connection.compression': 'true' }
    const early = [record('Users', 'a', { n: 1 }), record('Users', 7n, { n: 1 })]
    await using sink = sinkOf(config)
    await using zombie = sinkOf(config)
    await sink.put([record('Users', 'none', null)])
    await sink.put([...early, record('Users', 'a', { n: 2 }), record('Users', 7n, null)])
    await zombie.put([record('Users', 'none', null), ...early])
    expect(await documents('users')).toEqual({ a: { n: 2 } })
  })

  it('stops when a topic has grown, also in a later task, unless offsets are no versions', async () => {
    await request('PUT', 'grown', { mappings: { _meta: { owner: 'search' } } })
    await using sink = sinkOf()
    await sink.put([1, 2].map((n) => record('grown', 'a', { n })))
    const moved = { ...record('grown', 'a', { n: 3 }), partition: 1 }
    await expect(sink.put([moved])).rejects.toThrow(/1 partitions, but .* 2 partitions/)
    await using successor = sinkOf()
    await expect(successor.put([moved])).rejects.toThrow('2 partitions')
    await using upserting = sinkOf({ 'write.method': 'upsert' })
    await upserting.put([moved])
    expect(await documents('grown')).toEqual({ a: { n: 3 } })
    expect((await request('GET', 'grown/_mapping')).grown.mappings._meta.owner).toBe('search')
  })

  it('merges upserts in order, and sends lingering records before a commit', async () => {
    await using sink = sinkOf({ 'write.method': 'upsert', 'linger.ms': '3600000' })
    await sink.put([{ x: 1, y: 1 }, { y: 2 }].map((value) => record('merged', 'a', value)))
    await expect(documents('merged')).rejects.toThrow('index_not_found_exception')
    await sink.commit()
    expect(await documents('merged')).toEqual({ a: { x: 1, y: 2 } })
  })

  it('versions documents by a header', async () => {
    await using sink = sinkOf({ 'external.version.header': 'v' })
    const versioned = (v: number) => ({
      ...record('versions', 'a', { v }),
      headers: [{ key: 'v', schema: null, value: v }],
    })
    await sink.put([5, 9, 7].map(versioned))
    expect(await documents('versions')).toEqual({ a: { v: 9 } })
    expect(sink.dropped).toMatchObject([{ record: { offset: 2n } }])
  })

  it('maps a new index by the schema', async () => {
    const schema: DataSchema = {
      type: 'struct',
      fields: [
        { name: 'small', schema: { type: 'int16' } },
        { name: 'price', schema: { type: 'decimal', scale: 2 } },
        { name: 'day', schema: { type: 'date' } },
        { name: 'blobs', schema: { type: 'array', items: { type: 'bytes' } } },
      ],
    }
    const day = Temporal.PlainDate.from('2026-01-02')
    const value = { small: 1, price: new Decimal(3), day, blobs: [Buffer.of(1)] }
    await using sink = sinkOf({ 'key.ignore': 'true' })
    await sink.put([{ topic: 'typed', value: { schema, value } }])
    expect((await request('GET', 'typed/_mapping')).typed.mappings.properties).toEqual({
      small: { type: 'short' },
      price: { type: 'double' },
      day: { type: 'date' },
      blobs: { type: 'binary' },
    })
    expect(await documents('typed')).toEqual({
      'typed+0+0': { small: 1, price: 3, day: '2026-01-02', blobs: ['AQ=='] },
    })
  })

  it('fails on a poison record, or reports only that record', async () => {
    const records = [
      record('poison', 'a', { n: 1 }),
      record('poison', 'b', { n: 'text' }),
      record('poison', 'c', { n: 3 }),
    ]
    await using strict = sinkOf()
    await expect(strict.put(records)).rejects.toMatchObject({
      message: expect.stringMatching(/index poison rejected the document: .*field \[n\]/),
      hint: expect.stringContaining('errors.tolerance=all'),
    })
    await using lingering = sinkOf({ 'linger.ms': '3600000' })
    await lingering.put(records)
    for (const _ of [1, 2])
      await expect(lingering.commit()).rejects.toThrow('rejected the document')

    await using tolerant = sinkOf({}, { tolerance: 'all' })
    await tolerant.put([
      ...records,
      record('poison', 'k'.repeat(513), {}),
      record('poison', 'd', 1),
    ])
    expect(tolerant.errors.map(({ record }) => record.offset).sort()).toEqual([1n, 3n, 4n])
    expect(Object.keys(await documents('poison'))).toEqual(['a', 'c'])
  })

  it('does not discard records while the index is blocked', async () => {
    await using sink = sinkOf({ 'behavior.on.malformed.documents': 'ignore' }, { tolerance: 'all' })
    await sink.put([record('blocked', 'a', {})])
    await request('PUT', 'blocked/_block/write')
    await expect(sink.put([record('blocked', 'b', {})])).rejects.toMatchObject({
      message: expect.stringContaining('cluster_block_exception'),
      hint: expect.stringContaining('remove its blocks'),
    })
  })

  it.each([
    ['an alias has no write index', 'no write index'],
    ['its mapping is full', 'Limit of total fields'],
  ])('does not discard records while %s', async (_, reason) => {
    const isAlias = reason === 'no write index'
    const name = isAlias ? 'moving' : 'full'
    const settings = { 'mapping.total_fields.limit': isAlias ? 1000 : 1 }
    for (const index of isAlias ? ['moving-1', 'moving-2'] : ['full-1'])
      await request('PUT', index, { settings, aliases: { [name]: {} } })
    const config = { 'schema.ignore': 'true', 'write.method': 'upsert', 'max.retries': '0' }
    await using sink = sinkOf(config, { tolerance: 'all' })
    await expect(sink.put([record(name, 'a', { x: 1, y: 2 })])).rejects.toMatchObject({
      name: 'RetriableError',
      message: expect.stringContaining(reason),
    })
    expect(sink.errors).toEqual([])
  })

  // These distributions have no security plugin, so a proxy authenticates.
  it('sends credentials, and explains their rejection', async () => {
    await using proxy = http.createServer((incoming, outgoing) => {
      const { method, headers, url } = incoming
      if (headers.authorization !== `Basic ${btoa('naru:secret')}`) outgoing.writeHead(401).end()
      else {
        const forwarded = http.request(`${server.url}${url}`, { method, headers }, (response) =>
          response.pipe(outgoing.writeHead(response.statusCode!, response.headers)),
        )
        incoming.pipe(forwarded)
      }
    })
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`
    const config = { 'connection.url': url, 'connection.username': 'naru' }
    await using wrong = sinkOf({ ...config, 'connection.password': 'wrong' })
    await expect(wrong.put()).rejects.toMatchObject({
      name: 'ConnectError',
      hint: expect.stringContaining('Check connection.username and connection.password'),
    })
    await using right = sinkOf({ ...config, 'connection.password': 'secret' })
    await right.put([record('users', 'b', { n: 1 })])
    expect(await documents('users')).toHaveProperty('b')
  })

  it('accepts the class name of the Java connector', () => {
    expect(connectors[0].aliases).toContain(javaClass)
  })

  it('has one document for each record under faults', async () => {
    await checkSinkContract({
      config: { 'connector.class': javaClass, 'connection.url': server.url, 'key.ignore': 'true' },
      guarantee: 'exactly-once',
      read: async () => Object.values(await documents('contract')).map(({ id }) => id),
      server,
    })
  })
})
