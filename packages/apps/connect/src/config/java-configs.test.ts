import { defineSink, defineSource, type RawConfig } from '@naru/connect-api'
import { resolveConfig } from '@naru/service-kit'
import { describe, expect, it } from 'vitest'
import { Plugins } from '../plugins/plugins.ts'
import { Planner, type SourcePlan } from './planner.ts'
import { workerKeys } from './worker-keys.ts'

const postgres = 'io.debezium.connector.postgresql.PostgresConnector'
const jdbc = 'io.confluent.connect.jdbc.JdbcSinkConnector'
const key = { type: 'string', default: '', documentation: '' } as const
const connectors = [
  defineSource({
    name: 'Source',
    aliases: [postgres, 'com.example.Unknown'],
    keys: { 'topic.prefix': { ...key, aliases: ['database.server.name'] } },
    async *read() {},
  }),
  defineSink({ name: 'Sink', aliases: [jdbc], keys: {}, start: async () => ({ async put() {} }) }),
].map((connector) => ({ aliases: [], ...connector, package: 'test', load: async () => connector }))
const worker = resolveConfig({ environmentPrefix: 'CONNECT', keys: workerKeys }, [])
const planner = new Planner(new Plugins([{ connectors }]), worker, {})

const source = { name: 'a', 'connector.class': postgres }
const sink = { name: 'a', 'connector.class': jdbc, topics: 't' }
const transform = (type: string, option: string) => ({
  ...source,
  transforms: 't',
  'transforms.t.type': type,
  [`transforms.t.${option}`]: 'x',
})
const unwrap = 'io.debezium.transforms.ExtractNewRecordState'
const unwrapDocument = 'io.debezium.connector.mongodb.transforms.ExtractNewDocumentState'
const avro = {
  ...sink,
  'value.converter': 'io.confluent.connect.avro.AvroConverter',
  'value.converter.schema.registry.url': 'http://registry',
}

describe('a config for a Java class', () => {
  it.each<[RawConfig, string]>([
    [{ ...source, 'task.max': '2' }, 'task.max is ignored; did you mean tasks.max?'],
    [{ ...source, 'topic.creation.enable': 'true' }, 'topic.creation.enable is ignored'],
    [{ ...source, 'errors.deadletterqueue.topic.name': 'd' }, 'is ignored'],
    [{ ...source, 'consumer.override.client.rack': 'r' }, 'is ignored'],
    [{ ...source, 'skip.messages.without.change': 'FALSE' }, 'is ignored'],
    [{ ...source, 'value.converter.schema.registry.url': 'http://r' }, 'is ignored'],
    [{ ...source, 'topic.prefix': 'a', 'database.server.name': 'b' }, 'topic.prefix is set'],
    [{ ...source, 'confluent.topic.replication.factor': '1' }, 'No connector needs a license'],
    [{ ...sink, 'connection.driver_class': 'org.postgresql.Driver' }, 'is ignored'],
    [{ ...sink, 'consumer.override.session.timeout.ms': '1' }, 'is ignored'],
    [{ ...avro, 'value.converter.specific.avro.reader': 'false' }, 'is ignored'],
    [transform(unwrap, 'add.field'), 'did you mean transforms.t.add.fields?'],
    [transform(unwrapDocument, 'operation.header'), 'is ignored'],
  ])('%j is valid, with a warning', async (config, warning) => {
    const { problems, warnings, plan } = await planner.validate(config)
    expect(problems).toEqual([])
    expect(warnings).toMatchObject([{ message: expect.stringContaining(warning) }])
    expect((plan as SourcePlan).topicCreation?.settingsOf).toBeUndefined()
  })

  it.each<RawConfig>([
    { ...source, 'column.mask.with.12.chars': 'public.users.ssn' },
    { ...source, 'skip.messages.without.change': 'true' },
    { ...source, 'producer.override.bootstrap.servers': 'other:9092' },
    { ...sink, 'consumer.override.sasl.jaas.config': 'x' },
    { ...avro, 'value.converter.use.schema.id': '7' },
    transform(unwrap, 'drop.fields.header.name'),
    // The keys that these classes read are not known.
    { ...source, 'connector.class': 'com.example.Unknown', other: 'x' },
    { ...source, 'connector.class': 'Source', other: 'x' },
  ])('%j is rejected', async (config) => {
    const key = Object.keys(config).at(-1)
    const { problems } = await planner.validate(config)
    expect(problems).toEqual([{ key, message: `Unsupported option ${key}` }])
  })

  it("that is missing here points to Kafka's worker", async () => {
    const config = { ...source, 'connector.class': 'io.debezium.connector.db2.Db2Connector' }
    await expect(planner.plan(config)).rejects.toThrow('JAVA-CONNECTORS.md')
  })

  it("with a transform that is missing here points to Kafka's worker", async () => {
    const config = transform('com.example.Anonymize', 'field')
    await expect(planner.plan(config)).rejects.toThrow('JAVA-CONNECTORS.md')
  })
})

describe("Apicurio's converter", () => {
  async function converterOf(version: string, options: RawConfig, urls: string[] = []) {
    const entries = Object.entries({
      'registry.url': `http://registry/apis/registry/${version}`,
      'registry.auto-register': 'true',
      ...options,
    }).map(([name, value]) => [`value.converter.apicurio.${name}`, value])
    const { converters } = await planner.plan({
      ...source,
      'value.converter': 'io.apicurio.registry.utils.converter.AvroConverter',
      ...Object.fromEntries(entries),
    })
    const fetch = async (url: unknown) => {
      urls.push(String(url))
      return Response.json({ id: 7, schema: '"int"' })
    }
    return converters.value.create!({ fetch, anonymousFetch: fetch })
  }
  const payload = { 'registry.headers.enabled': 'false', 'registry.as-confluent': 'true' }

  it.each<[string, RawConfig]>([
    ['v3', {}],
    ['v2', { ...payload, 'registry.use-id': 'contentId' }],
  ])("writes and reads Confluent's format with %s", async (version, options) => {
    const urls: string[] = []
    const converter = await converterOf(version, options, urls)
    const bytes = await converter.serialize('t', { schema: { type: 'int32' }, value: 1 })
    expect(bytes).toEqual(Buffer.of(0, 0, 0, 0, 7, 2))
    expect(urls[0]).toBe('http://registry/apis/ccompat/v7/subjects/t-value/versions')
    expect((await converter.deserialize('t', bytes)).value).toBe(1)
  })

  it.each<[string, RawConfig, string]>([
    ['v2', {}, 'headers.enabled must be false'],
    ['v2', { 'registry.headers.enabled': 'false' }, 'as-confluent must be true'],
    ['v2', payload, 'use-id must be contentId'],
    ['v3', { 'registry.use-id': 'globalId' }, 'use-id must be contentId'],
    ['v3', { 'registry.avro.encoding': 'JSON' }, 'Unsupported option'],
  ])('names the key that makes another format: %s %j', async (version, options, message) => {
    await expect(converterOf(version, options)).rejects.toThrow(message)
  })

  it('reads no ids that may be global ones', async () => {
    const converter = await converterOf('v2', { ...payload, 'use-id': 'contentId' })
    expect(() => converter.deserialize('t', Buffer.alloc(6))).toThrow('use-id=contentId')
  })
})
