// The proxy under `naru dev --with`. The tests share its state and run in order.

import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { get, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { leasePorts } from '@naru/launcher'
import { systemClock } from '@naru/platform'
import { restProxy } from '@naru/rest-proxy'
import { type SchemaReference, SchemaRegistryClient } from '@naru/serdes'
import type { Caller } from '@naru/service-kit'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { recordEncoder } from '../../packages/apps/cli/src/schemas/record-encoder.ts'
import { Schemas } from '../../packages/apps/console/src/records/schemas.ts'
import { eventually } from '../support/eventually.ts'
import { runCurlExamples } from '../support/guide-examples.ts'
import { isInstalled } from '../support/installed.ts'
import { startNaru } from '../support/naru.ts'
import { fuzzOpenApi } from '../support/openapi-fuzz.ts'
import { embedded, RestClient, startProxy } from '../support/rest-client.ts'
import { isExtended, seed } from '../support/run-length.ts'
import { sampleOf } from '../support/schema-samples/index.ts'
import { root } from '../support/sources.ts'

const guide = 'docs/guides/REST-PROXY.md'
const reference = 'docs/reference/services/rest.md'
const directory = mkdtempSync(join(tmpdir(), 'naru-rest-'))
const schemas = {
  avro: '{"type":"record","name":"R","fields":[{"name":"id","type":"long"}]}',
  jsonschema: '{"title":"R","type":"object","properties":{"id":{"type":"integer"}}}',
  protobuf: 'syntax = "proto3"; message R { int64 id = 1; }',
}
let launcher: ReturnType<typeof startNaru>
let bootstrap: string
let registryUrl: string
let proxy: RestClient
let v3: RestClient
let clusterId: string

beforeAll(async () => {
  for (const name of ['registry', 'rest']) {
    const listeners = `listeners=http://127.0.0.1:${(await leasePorts(1)).basePort}`
    writeFileSync(join(directory, `${name}.properties`), listeners)
  }
  const { basePort } = await leasePorts(1)
  launcher = startNaru(
    [
      'dev',
      '--no-console',
      '-n1',
      `--port=${basePort}`,
      `--directory=${directory}`,
      '--with=registry,rest',
    ],
    {
      env: { NARU_GROUP_INITIAL_REBALANCE_DELAY_MS: '0', NARU_OFFSETS_TOPIC_NUM_PARTITIONS: '3' },
      timeoutMs: 600_000,
    },
  )
  await launcher.until('cluster-ready')
  const ready = JSON.parse(launcher.output.stdout.trim().split('\n').at(-1)!)
  bootstrap = ready.bootstrap
  registryUrl = ready.services[0].url
  proxy = new RestClient(ready.services[1].url)
  v3 = await proxy.v3()
  clusterId = v3.url.split('/').at(-1)!
})

afterAll(async () => {
  launcher.child.kill('SIGTERM')
  await launcher.exited
  rmSync(directory, { recursive: true, force: true })
})

it.skipIf(!isInstalled('curl'))("the guide's examples print the documented output", async () => {
  const addresses = { 'localhost:8082': new URL(proxy.url).host, CLUSTER: clusterId }
  await runCurlExamples(guide, addresses)
  await runCurlExamples(reference, addresses)
})

it('the reference lists every config key', () => {
  const text = readFileSync(join(root, reference), 'utf8')
  for (const key of Object.keys(restProxy.keys)) expect(text).toContain(`| \`${key}\` |`)
})

it('rejects a small request that defaults would expand a thousandfold', async () => {
  const fields = [{ name: 'a', type: 'string', default: 'x'.repeat(60_000) }]
  const value_schema = JSON.stringify({ type: 'record', name: 'R', fields })
  const body = { value_schema, records: Array(10_000).fill({ value: {} }) }
  expect(await proxy.errorCode('POST /topics/expanding', body, embedded('avro'))).toBe(413)
})

it.each(Object.entries(schemas))('round-trips an exact int64 in %s', async (format, schema) => {
  const data = '{"id":9223372036854775807}'
  const post = (selector: string, value = data) =>
    proxy.call(
      `POST /topics/${format}`,
      `{${selector},"records":[{"value":${value}}]}`,
      embedded(format),
    )
  const id = (await post(`"value_schema":${JSON.stringify(schema)}`)).body.value_schema_id
  expect((await post(`"value_schema_id":"${id}"`)).status).toBe(200)
  expect((await post(`"value_schema_id":${id}`, '{"id":"x"}')).body.error_code).toBe(42203)
  expect((await post('"value_schema":"{"')).body.error_code).toBe(42205)
  const type = format.toUpperCase()
  const selectors = [
    '',
    '"schema_version":"1",',
    `"schema_id":${id},`,
    `"type":"${type}","subject_name_strategy":"TOPIC_RECORD_NAME","schema":${JSON.stringify(schema)},`,
  ]
  const stream = selectors.map(
    (selector) => `{"key":{"type":"STRING","data":"k"},"value":{${selector}"data":${data}}}`,
  )
  expect((await v3.call(`POST /topics/${format}/records`, stream.join(''))).lines).toMatchObject(
    ['value', 'value', 'value', 'R'].map((suffix) => ({
      value: { type, subject: `${format}-${suffix}`, schema_id: id, schema_version: 1 },
    })),
  )
  const { text } = await proxy.events(format, `format=${format}&from=earliest&limit=6`)
  expect(text.match(/"id":"?9223372036854775807/g)).toHaveLength(6)
})

it('names the schema and the subject in its errors', async () => {
  const post = async (topic: string, selector: object) =>
    (
      await proxy.call(
        `POST /topics/${topic}`,
        { ...selector, records: [{ value: 1 }] },
        embedded('avro'),
      )
    ).body
  const { value_schema_id } = await post('numbers', { value_schema: '"int"' })
  expect(await post('avro', { value_schema_id })).toEqual({
    error_code: 42207,
    message: `Schema ${value_schema_id} is not registered under subject avro-value`,
  })
  expect(await post('avro', { value_schema: '"int"' })).toMatchObject({
    error_code: 42251,
    message: expect.stringContaining('subject avro-value'),
  })
})

it.each([
  { value: { type: 'STRING', data: 'a\ud800' } },
  { value: { type: 'BINARY', data: 'AAAA=' } },
  { headers: [{ name: '\ud800' }] },
  { timestamp: '2026-02-30T00:00:00Z' },
])('rejects %j instead of storing another value', async (record) => {
  expect([400, 422]).toContain(await v3.errorCode('POST /topics/numbers/records', record))
})

it.each([
  ['AVRO', 'avro'],
  ['JSON', 'jsonschema'],
  ['PROTOBUF', 'protobuf'],
] as const)(
  `all input paths accept and store the same %s values (seed ${seed})`,
  async (type, format) => {
    const topic = `paths-${format}`
    const registry = new SchemaRegistryClient({ urls: registryUrl })
    using consoleSchemas = new Schemas(registryUrl, fetch, systemClock)
    await using client = await connect(bootstrap)
    await v3.call('POST /topics', { topic_name: topic, partitions_count: 1 })
    await registry.setConfig({ compatibility: 'NONE' }, `${topic}-value`)
    const written: Buffer[] = []
    for (let index = 0; index < (isExtended ? 300 : 8); index++) {
      const { source, value, json, isValid } = sampleOf[type](`${seed}/${index}`)
      const references: SchemaReference[] = []
      for (const { name, schema } of source.references ?? []) {
        const subject = `${topic}-${index}-${references.length}`
        await registry.register(subject, { schemaType: type, schema, references: [...references] })
        references.push({ name, subject, version: 1 })
      }
      const schema = { schemaType: type, schema: source.schema, references }
      const id = await registry.register(`${topic}-value`, schema)
      await registry.register(`${topic}-${index}`, schema)
      const schemas = { schema: `${id}`, keySchema: undefined, message: undefined }
      const encodeLine = await recordEncoder(topic, schemas, { registry: registryUrl } as never)
      const outcomes = await Promise.allSettled([
        Promise.try(async () => (await registry.codec(id)).encode(value)),
        Promise.try(() => encodeLine({ topic, value: Buffer.from(json) }).value as Buffer),
        consoleSchemas.encode({ headers: {} } as Caller, `${topic}-${index}`, json),
      ])
      const results = outcomes.map((outcome) => outcome.status === 'fulfilled' && outcome.value)
      const [data = false] = results
      const v2Body = `{"value_schema_id":${id},"records":[{"value":${json}}]}`
      const v3Body = `{"value":{"schema_id":${id},"data":${json}}}`
      const codes = [
        await proxy.errorCode(`POST /topics/${topic}`, v2Body, embedded(format)),
        await v3.errorCode(`POST /topics/${topic}/records`, v3Body),
      ]
      expect([data !== false, results, codes], `${source.schema}\n${json}`).toEqual([
        isValid,
        [data, data, data],
        isValid ? [undefined, 200] : [42203, 400],
      ])
      if (data) written.push(data, data)
    }
    const stored = await Array.fromAsync(
      client.consume(topic, { from: 'earliest', untilEnd: true }),
    )
    expect(stored.map(({ value }) => value)).toEqual(written)
  },
)

describe('limits', () => {
  const recordCount = 200
  const record = JSON.stringify({ value: { type: 'STRING', data: 'x'.repeat(100_000) } })
  const scarce = { 'max.in.flight.bytes': 1 << 20 }

  it('bounds consumers and streams, and frees abandoned ones', async () => {
    await using small = await startProxy(bootstrap, {
      'max.consumers': 1,
      'max.streams': 1,
      'consumer.instance.timeout.ms': 2000,
    })
    const creations = await Promise.all([1, 2].map(() => small.errorCode('POST /consumers/g')))
    expect(creations.sort()).toEqual([429, undefined])
    const stream = await fetch(`${small.url}/topics/avro/events`)
    expect(await small.errorCode('GET /topics/avro/events')).toBe(429)
    await stream.body?.cancel()
    await small.untilGauge('streams', 0)
    await small.untilGauge('consumers', 0)
  })

  it('streams more than its memory past an upload that stalls within a record', async () => {
    await using small = await startProxy(bootstrap, scarce)
    const api = await small.v3()
    await api.call('POST /topics', { topic_name: 'large', partitions_count: 1 })
    const stalled = request(`${api.url}/topics/large/records`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
    })
    const evicted = once(stalled, 'error')
    stalled.write(record.slice(0, -1))
    await eventually(
      'the reservation',
      async () => (await small.gauge('buffered_bytes')) || undefined,
    )
    const { lines } = await api.call('POST /topics/large/records', record.repeat(recordCount))
    expect(lines.map(({ offset }) => offset)).toEqual([...Array(recordCount).keys()])
    await evicted
    await small.untilGauge('buffered_bytes', 0)
  })

  it('buffers little for a reader that pauses, and loses nothing', async () => {
    const query = `from=earliest&limit=${recordCount}`
    const { records } = await proxy.events('large', query, '', async () => {
      expect((await proxy.events('large', query)).records).toHaveLength(recordCount)
      expect(await proxy.gauge('streams')).toBe(1)
      expect(await proxy.gauge('buffered_bytes')).toBeLessThan(4 << 20)
    })
    expect(records.map(({ offset }) => offset)).toEqual([...Array(recordCount).keys()])
  })

  it('takes scarce memory from idle consumers and stalled streams', async () => {
    await using small = await startProxy(bootstrap, scarce)
    const idle = await small.consumer('idle', { format: 'string' })
    await idle.call('POST /assignments', { partitions: [{ topic: 'large', partition: 0 }] })
    await idle.read(1, 'max_bytes=1')
    const stalled = [1, 2, 3].map(() =>
      get(`${small.url}/topics/large/events?from=earliest`, () => {}).on('error', () => {}),
    )
    const { records } = await small.events('large', `from=earliest&limit=${recordCount}`)
    expect(records.map(({ offset }) => offset)).toEqual([...Array(recordCount).keys()])
    for (const stream of stalled) stream.destroy()
    await small.untilGauge('buffered_bytes', 0)
    expect(await idle.read(1, 'max_bytes=1')).toMatchObject([{ offset: 1 }])
  })
})

it('responds to fuzzed requests without a 5xx', async () => {
  const member = await proxy.consumer('stable')
  await member.call('POST /subscription', { topics: ['avro'] })
  const consumerId = await eventually(
    'the member',
    async () =>
      (await v3.call('GET /consumer-groups/stable/consumers')).body.data?.[0]?.consumer_id,
  )
  const deleteTopic = 'DELETE /v3/clusters/{cluster_id}/topics/{topic_name}'
  const texts = Object.values(schemas)
  const data = ['YQ==', { id: 1 }, null]
  const { failures, unreached } = await fuzzOpenApi({
    url: proxy.url,
    seed,
    requests: isExtended ? 20_000 : 2000,
    values: {
      cluster_id: [clusterId],
      broker_id: [1],
      topic: ['avro'],
      topic_name: ['avro'],
      partition: [0],
      partition_id: [0],
      group: ['g'],
      instance: ['a', 'b'],
      consumer_group_id: ['stable'],
      consumer_id: [consumerId],
      name: ['compression.type'],
      timeout: [0],
      schema: texts,
      key_schema: [null, null, ...texts],
      value_schema: [null, null, ...texts],
      value: [
        'producer',
        'producer',
        { data: { id: 1 } },
        ...Object.entries(schemas).map(([type, schema]) => ({
          type: type.toUpperCase(),
          schema,
          data: { id: 1 },
        })),
      ],
      records: data.map((value) => [{ value }]),
      data: [...data, [{ name: 'compression.type', value: 'producer' }]],
      'POST /consumers/{group}/instances/{instance}/subscription': [{ topics: ['avro'] }],
      'POST /v3/clusters/{cluster_id}/topics': [
        { topic_name: 'new', validate_only: true, replicas_assignments: { 0: [1] } },
      ],
    },
    // A write to a deleted topic waits seconds for it to appear.
    weight: (operation) => (operation === deleteTopic ? 0 : operation.startsWith('GET') ? 1 : 2),
    async restore() {
      for (const name of ['a', 'b'])
        await proxy.call('POST /consumers/g', { name, 'consumer.request.timeout.ms': 0 })
      await proxy.call('POST /consumers/g/instances/a/assignments', {
        partitions: [{ topic: 'avro', partition: 0 }],
      })
    },
  })
  expect(failures).toEqual([])
  expect(unreached.filter((operation) => !operation.endsWith('/reassignment'))).toEqual([])
  // A fault of a single record does not show in the HTTP status.
  expect(readFileSync(join(directory, 'rest.log'), 'utf8')).not.toMatch(/(record|stream)-failed/)
  expect((await v3.call('DELETE /topics/avro')).status).toBe(204)
})
