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
import { installProject } from '../support/npm-project.ts'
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
  await installProject(project)
  const cluster = resources.use(await startCluster())
  url = resources.use(await ServiceProcess.start('registry', cluster.bootstrap)).url
  registry = new SchemaRegistryClient({ urls: url })
})
afterAll(() => resources.disposeAsync())

describe('@confluentinc/schemaregistry', () => {
  const library = () => load('@confluentinc/schemaregistry')
  const newClient = () => new (library().SchemaRegistryClient)({ baseURLs: [url] })
  /** Each serde has its own client, so that nothing is served from a shared cache. */
  const serde = (name: string, config = {}) =>
    new (library()[name])(newClient(), library().SerdeType.VALUE, config)

  let descriptorSet: Buffer | undefined

  function protoMessage(name: string, json: object) {
    const { createFileRegistry, fromBinary, fromJson } = load('@bufbuild/protobuf')
    const { FileDescriptorSetSchema } = load('@bufbuild/protobuf/wkt')
    const args = ['build', '--exclude-source-info', '--as-file-descriptor-set', '-o', '-']
    descriptorSet ??= execFileSync(join(root, 'node_modules/.bin/buf'), args, { cwd: project })
    const types = createFileRegistry(fromBinary(FileDescriptorSetSchema, descriptorSet))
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

  describe('with a data contract', () => {
    const user = (...fields: string[]) =>
      JSON.stringify({
        type: 'record',
        name: 'User',
        fields: fields.map((name) => ({ name, type: 'string' })),
      })

    beforeAll(() => {
      for (const name of ['CelExecutor', 'CelFieldExecutor', 'JsonataExecutor'])
        library()[name].register()
    })

    it('runs the condition and the field rule that a version has inherited', async () => {
      const mask = {
        name: 'mask',
        kind: 'TRANSFORM',
        mode: 'WRITE',
        type: 'CEL_FIELD',
        tags: ['PII'],
        expr: "'***'",
      }
      const check = {
        name: 'named',
        kind: 'CONDITION',
        mode: 'WRITE',
        type: 'CEL',
        expr: "message.name != ''",
      }
      const client = newClient()
      await client.updateConfig('users-value', { overrideRuleSet: { domainRules: [mask] } })
      const schema = JSON.parse(user('name', 'ssn'))
      schema.fields[1]['confluent:tags'] = ['PII']
      await client.register('users-value', {
        schema: JSON.stringify(schema),
        ruleSet: { domainRules: [check] },
      })
      await client.register('users-value', { schema: JSON.stringify({ ...schema, doc: 'Second' }) })

      const serializer = serde('AvroSerializer', { useLatestVersion: true })
      const ada = { name: 'Ada', ssn: '123' }
      expect(await decode(await serializer.serialize('users', { ...ada }))).toEqual({
        ...ada,
        ssn: '***',
      })
      await expect(serializer.serialize('users', { ...ada, name: '' })).rejects.toThrow('named')
      await expect(encode('users', ada, { useLatestVersion: true })).rejects.toThrow(
        'named (CEL), mask (CEL_FIELD)',
      )
    })

    it('migrates records between compatibility groups', async () => {
      const client = newClient()
      const major = (value: string) => ({ properties: { major: value } })
      const rename = {
        name: 'rename',
        kind: 'TRANSFORM',
        mode: 'UPGRADE',
        type: 'JSONATA',
        expr: "{'fullName': name}",
      }
      await client.updateConfig('people-value', { compatibilityGroup: 'major' })
      await client.register('people-value', { schema: user('name'), metadata: major('1') })
      await client.register('people-value', {
        schema: user('fullName'),
        metadata: major('2'),
        ruleSet: { migrationRules: [rename] },
      })
      const writer = serde('AvroSerializer', { useLatestWithMetadata: { major: '1' } })
      const reader = serde('AvroDeserializer', { useLatestWithMetadata: { major: '2' } })
      const data = await writer.serialize('people', { name: 'Ada' })
      expect(await reader.deserialize('people', data)).toEqual({ fullName: 'Ada' })
    })
  })

  it.each(formats)('writes $schemaType in a context, with the GUID in a header', async (format) => {
    const topic = `guid-${format.extension}`
    const client = new (library().SchemaRegistryClient)({ baseURLs: [`${url}/contexts/.staging`] })
    const schema = await orderSchema(format, topic, (subject, item) =>
      client.register(subject, item),
    )
    await client.register(`${topic}-value`, schema)
    const { message, types } = valueFor(format.schemaType)
    const config = { useLatestVersion: true, registry: types }
    const serializer = (options: object) =>
      new (library()[`${format.prefix}Serializer`])(client, library().SerdeType.VALUE, {
        ...config,
        ...options,
      })
    const deserializer = new SchemaDeserializer(registry)

    // The id has another meaning in the default context, to which both readers are bound.
    const prefixed = await serializer({}).serialize(topic, message)
    expect(await deserializer.deserialize(prefixed, { topic, isKey: false })).toEqual(order)
    expect(await serde(`${format.prefix}Deserializer`).deserialize(topic, prefixed)).toMatchObject(
      order,
    )

    const written: Record<string, Buffer> = {}
    const schemaIdSerializer = library().HeaderSchemaIdSerializer
    const bare = await serializer({ schemaIdSerializer }).serialize(topic, message, written)
    const headers = Object.entries(written).map(([key, value]) => ({ key, value }))
    expect(headers).toMatchObject([{ key: '__value_schema_id' }])
    expect(await deserializer.deserialize(bare, { topic, isKey: false, headers })).toEqual(order)
    expect(
      await serde(`${format.prefix}Deserializer`).deserialize(topic, bare, written),
    ).toMatchObject(order)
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
