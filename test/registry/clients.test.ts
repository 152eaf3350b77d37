// Third-party registry clients against our registry, exchanging records with our serdes.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import {
  type Schema,
  SchemaDeserializer,
  SchemaRegistryClient,
  SchemaSerializer,
  type SerializerOptions,
  schemaIdOf,
  Temporal,
} from '@naru/serdes'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { run } from '../support/run.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { root } from '../support/sources.ts'

/** A separate npm project, because Confluent's client depends on several cloud SDKs. */
const project = join(import.meta.dirname, 'clients')
const load = createRequire(join(project, 'package.json'))
const read = (file: string) => readFileSync(join(project, file), 'utf8')
const resources = new AsyncDisposableStack()
let url: string
let registry: SchemaRegistryClient

const formats = [
  { schemaType: 'AVRO', prefix: 'Avro', extension: 'avsc', name: 'shop.Item' },
  { schemaType: 'JSON', prefix: 'Json', extension: 'json', name: 'item.json' },
  { schemaType: 'PROTOBUF', prefix: 'Protobuf', extension: 'proto', name: 'item.proto' },
] as const
const order = { customer: 'Zoë', items: [{ sku: 'tea', quantity: 2 }], labels: { gift: 'yes' } }

/** The order schema, whose item schema is first registered with `register`. */
async function orderSchema(
  { schemaType, extension, name }: (typeof formats)[number],
  topic: string,
  register: (subject: string, schema: Schema) => Promise<unknown>,
): Promise<Schema> {
  const subject = `${topic}/item`
  await register(subject, { schemaType, schema: read(`item.${extension}`) })
  return {
    schemaType,
    schema: read(`order.${extension}`),
    references: [{ name, subject, version: 1 }],
  }
}

const decode = (data: Buffer) => new SchemaDeserializer(registry).deserialize(data)
const encode = (topic: string, value: unknown, options: SerializerOptions) =>
  new SchemaSerializer(registry, options).serialize(value, { topic, isKey: false })

beforeAll(async () => {
  const flags = ['--no-save', '--ignore-scripts', '--no-audit', '--prefer-offline']
  await run('npm', ['install', '--prefix', project, ...flags], { timeoutMs: 300_000 })
  const cluster = resources.use(await startCluster())
  url = resources.use(await ServiceProcess.start('registry', cluster.bootstrap)).url
  registry = new SchemaRegistryClient({ urls: url })
}, 360_000)
afterAll(() => resources.disposeAsync())

describe('@confluentinc/schemaregistry', () => {
  const library = () => load('@confluentinc/schemaregistry')
  const newClient = () => new (library().SchemaRegistryClient)({ baseURLs: [url] })
  /** Each serde has its own client, so that nothing is served from a shared cache. */
  const serde = (name: string, config = {}) =>
    new (library()[name])(newClient(), library().SerdeType.VALUE, config)

  function protoMessage(name: string, json: object) {
    const { createFileRegistry, fromBinary, fromJson } = load('@bufbuild/protobuf')
    const { FileDescriptorSetSchema } = load('@bufbuild/protobuf/wkt')
    const args = ['build', '--exclude-source-info', '--as-file-descriptor-set', '-o', '-']
    const set = execFileSync(join(root, 'node_modules/.bin/buf'), args, { cwd: project })
    const types = createFileRegistry(fromBinary(FileDescriptorSetSchema, set))
    return { types, message: fromJson(types.getMessage(name), json) }
  }

  function valueFor(schemaType: string) {
    return schemaType === 'PROTOBUF'
      ? protoMessage('shop.Order', order)
      : { message: order, types: undefined }
  }

  it.each(formats)('exchanges $schemaType records with references', async (format) => {
    const topic = `confluent-${format.extension}`
    const client = newClient()
    const schema = await orderSchema(format, topic, (subject, item) =>
      client.register(subject, item),
    )
    const id = await client.register(`${topic}-value`, schema)
    const { message, types } = valueFor(format.schemaType)
    const config = { useLatestVersion: true, validate: true, registry: types }
    const theirs = await serde(`${format.prefix}Serializer`, config).serialize(topic, message)
    expect(await decode(theirs)).toEqual(order)

    const ours = await encode(topic, order, { schema })
    expect(schemaIdOf(ours)).toBe(id)
    expect(ours).toEqual(theirs)
    expect(await serde(`${format.prefix}Deserializer`).deserialize(topic, ours)).toMatchObject(
      order,
    )
  })

  it.each(formats)(
    'auto-registers a derived $schemaType schema',
    async ({ schemaType, prefix }) => {
      const topic = `derived-${prefix}`
      const { message, types } = valueFor(schemaType)
      const serializer = serde(`${prefix}Serializer`, {
        autoRegisterSchemas: true,
        registry: types,
      })
      expect(await decode(await serializer.serialize(topic, message))).toEqual(order)
      const ours = await encode(topic, order, { useLatestVersion: true })
      expect(await serde(`${prefix}Deserializer`).deserialize(topic, ours)).toMatchObject(order)
    },
  )

  it('exchanges a nested Protobuf message with an int64 and a timestamp', async () => {
    const messageName = 'shop.Events.Paid'
    const value = {
      cents: 2n ** 63n - 1n,
      at: Temporal.Instant.from('2025-01-02T03:04:05.000000006Z'),
    }
    const { message, types } = protoMessage(messageName, {
      cents: `${value.cents}`,
      at: `${value.at}`,
    })
    const serializer = serde('ProtobufSerializer', { autoRegisterSchemas: true, registry: types })
    expect(await decode(await serializer.serialize('paid', message))).toEqual(value)
    const ours = await encode('paid', value, { useLatestVersion: true, messageName })
    expect(await serde('ProtobufDeserializer').deserialize('paid', ours)).toEqual(message)
  })

  it('manages subjects', async () => {
    const client = newClient()
    const [int, long] = [{ schema: '"int"' }, { schema: '"long"' }]
    const id = await client.register('counts', int)
    expect(await newClient().getId('counts', int)).toBe(id)
    expect(await client.getAllSubjects()).toContain('counts')
    await client.updateCompatibility('counts', 'FULL')
    await expect(client.register('counts', long)).rejects.toMatchObject({ status: 409 })
    await client.updateCompatibility('counts', 'BACKWARD')
    expect(await client.testSubjectCompatibility('counts', long)).toBe(true)
    await client.register('counts', long)
    expect(await client.getAllVersions('counts')).toEqual([1, 2])
    expect(await client.deleteSubjectVersion('counts', 1)).toBe(1)
    expect(await client.deleteSubject('counts')).toEqual([2])
    await expect(client.getAllVersions('counts')).rejects.toMatchObject({ errorCode: 40401 })
  })
})

describe('@kafkajs/confluent-schema-registry', () => {
  const newClient = () =>
    new (load('@kafkajs/confluent-schema-registry').SchemaRegistry)({ host: url })

  it.each(formats)('exchanges $schemaType records with references', async (format) => {
    const topic = `kafkajs-${format.extension}`
    const register = (subject: string, { schemaType: type, schema, references }: Schema) =>
      newClient().register({ type, schema, references }, { subject, compatibility: 'FULL' })
    const schema = await orderSchema(format, topic, register)
    const { id } = await register(`${topic}-value`, schema)
    expect(await newClient().getLatestSchemaId(`${topic}-value`)).toBe(id)
    expect(await registry.getConfig(`${topic}-value`)).toMatchObject({ compatibility: 'FULL' })
    expect(await decode(await newClient().encode(id, order))).toEqual(order)

    const ours = await encode(topic, order, { schema, autoRegisterSchemas: false })
    expect(await newClient().decode(ours)).toMatchObject(order)
  })
})
