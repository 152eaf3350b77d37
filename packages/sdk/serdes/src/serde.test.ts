import { systemClock } from '@naru/platform'
import { describe, expect, it, vi } from 'vitest'
import './avro/avro-codec.ts'
import {
  type RuleSet,
  SchemaDeserializer,
  SchemaRegistryClient,
  type SchemaRegistryOptions,
  SchemaSerializer,
  type SerializerOptions,
  schemaIdOf,
  schemaSerde,
} from './index.ts'
import { framed } from './testing/codecs.ts'

const schema = { schema: '{"type":"enum","name":"shop.Color","symbols":["RED"]}' }
const context = { topic: 'paint', isKey: false }

/** A client of a registry that serves `routes`, and 404 for other requests. */
function setup(routes: Record<string, object> = {}, options: Partial<SchemaRegistryOptions> = {}) {
  const requests: string[] = []
  const time = { nowMs: 0 }
  routes['GET /schemas/ids/1'] ??= schema
  const registry = new SchemaRegistryClient({
    urls: 'http://a',
    retryBackoffMs: 0,
    clock: { ...systemClock, monotonic: () => time.nowMs },
    async fetch(url, { method }) {
      const request = `${method} ${url.replace('http://a', '')}`
      requests.push(request)
      if (url.startsWith('http://down')) throw new Error('connection reset')
      if (url.startsWith('http://proxy')) return new Response('<html>', { status: 502 })
      if (url.startsWith('http://ingress')) return new Response('Not found', { status: 404 })
      if (request in routes) return Response.json(routes[request])
      return Response.json({ error_code: 40403, message: 'Not found' }, { status: 404 })
    },
    ...options,
  })
  return { registry, requests, routes, time }
}

it('takes the 404 page of a proxy for an outage, and not for a missing schema', async () => {
  const { registry } = setup({}, { urls: 'http://ingress', retries: 0 })
  await expect(registry.getSchema(1)).rejects.toMatchObject({ status: undefined, retriable: true })
  const failover = setup({}, { urls: 'http://ingress,http://a' })
  expect(await failover.registry.getSchema(1)).toMatchObject(schema)
})

describe('serializer', () => {
  it('rejects a record whose header would override the prefix', () => {
    const serializer = new SchemaSerializer(setup().registry, { useSchemaId: 1 })
    const headers = [{ key: '__value_schema_id', value: Buffer.alloc(17, 1) }]
    expect(() => serializer.serialize('RED', { ...context, headers })).toThrow('would override')
  })

  it.each<[SerializerOptions, string]>([
    [{ schema }, 'POST /subjects/paint-value/versions'],
    [{ schema, normalize: true }, 'POST /subjects/paint-value/versions?normalize=true'],
    [{ schema, autoRegisterSchemas: false }, 'POST /subjects/paint-value'],
    [{ schema, subjectNameStrategy: 'record' }, 'POST /subjects/shop.Color/versions'],
    [{ schema, subjectNameStrategy: 'topicRecord' }, 'POST /subjects/paint-shop.Color/versions'],
    [{ schema, subjectNameStrategy: () => 'a/b' }, 'POST /subjects/a%2Fb/versions'],
    [{ useLatestVersion: true }, 'GET /subjects/paint-value/versions/latest'],
    [{ useSchemaId: 1 }, 'GET /schemas/ids/1'],
  ])('resolves its schema once and is then synchronous: %j', async (options, request) => {
    const { registry, requests } = setup({ [request]: { ...schema, id: 1 } })
    const serde = schemaSerde(registry, options)
    await Promise.all([serde.serialize('RED', context), serde.serialize('RED', context)])
    expect(serde.serialize('RED', context)).toEqual(framed('00'))
    expect(requests).toEqual([...new Set([request, 'GET /schemas/ids/1'])])
  })

  it('keeps using the latest version until a refresh succeeds', async () => {
    const latest = 'GET /subjects/paint-key/versions/latest'
    const { registry, routes, requests, time } = setup({ [latest]: { ...schema, id: 1 } })
    const serializer = new SchemaSerializer(registry, { useLatestVersion: true })
    const key = { ...context, isKey: true }
    await serializer.codec(key)
    const nextId = () => {
      time.nowMs += 60_000
      return schemaIdOf(serializer.serialize('RED', key) as Buffer)
    }
    routes[latest] = { ...schema, id: 2 }
    expect(nextId()).toBe(1)
    await vi.waitUntil(() => requests.includes('GET /schemas/ids/2'), 4000)
    expect(nextId()).toBe(1)
    routes['GET /schemas/ids/2'] = schema
    await vi.waitUntil(() => nextId() === 2, 4000)
  })

  const mask = { name: 'mask', type: 'CEL_FIELD' }

  it.each<[RuleSet, boolean]>([
    [{ domainRules: [mask] }, true],
    [{ encodingRules: [{ ...mask, mode: 'WRITE' }], enableAt: 'CLIENT' }, true],
    [{ domainRules: [{ ...mask, disabled: true }] }, false],
    [{ domainRules: [{ ...mask, mode: 'READ' }] }, false],
    [{ domainRules: [mask], enableAt: 'GATEWAY' }, false],
    [{ migrationRules: [{ ...mask, mode: 'UPGRADE' }] }, false],
  ])('skips a write rule only if asked to: %j', async (ruleSet, isRejected) => {
    const write = (skipRules: boolean) => {
      const { registry } = setup({ 'GET /schemas/ids/1': { ...schema, ruleSet } }, { skipRules })
      return new SchemaSerializer(registry, { useSchemaId: 1 }).serialize('RED', context)
    }
    expect(await write(true)).toEqual(framed('00'))
    if (isRejected) await expect(write(false)).rejects.toThrow('cannot run: mask (CEL_FIELD)')
    else expect(await write(false)).toEqual(framed('00'))
  })

  it.each<[RuleSet, boolean]>([
    [{ domainRules: [mask] }, true],
    [{ encodingRules: [{ ...mask, mode: 'READ' }] }, true],
    [{ domainRules: [{ ...mask, mode: 'WRITE' }] }, false],
    [{ domainRules: [{ ...mask, disabled: true }] }, false],
    [{ domainRules: [mask], enableAt: 'GATEWAY' }, false],
  ])('skips a read rule only if asked to: %j', async (ruleSet, isRejected) => {
    const read = async (skipRules: boolean) => {
      const { registry } = setup({ 'GET /schemas/ids/1': { ...schema, ruleSet } }, { skipRules })
      return new SchemaDeserializer(registry).deserialize(framed('00'))
    }
    expect(await read(true)).toBe('RED')
    if (isRejected) await expect(read(false)).rejects.toThrow('read rules that this deserializer')
    else expect(await read(false)).toBe('RED')
  })

  it('stops writing when the latest version gains a write rule', async () => {
    const latest = 'GET /subjects/paint-value/versions/latest'
    const { registry, routes, time } = setup({ [latest]: { ...schema, id: 1 } })
    const serializer = new SchemaSerializer(registry, { useLatestVersion: true })
    await serializer.codec(context)
    routes[latest] = { ...schema, id: 2 }
    routes['GET /schemas/ids/2'] = {
      ...schema,
      ruleSet: { domainRules: [{ ...mask, mode: 'WRITE' }] },
    }
    time.nowMs += 60_000
    const write = async () => serializer.serialize('RED', context)
    await vi.waitFor(() => expect(write()).rejects.toThrow('Schema 2 has write rules'), 4000)
    const codec = await registry.codec(2)
    expect(() => codec.encode('RED')).toThrow('Schema 2 has write rules')
    expect(codec.decode(Buffer.from('000000000200', 'hex'))).toBe('RED')
  })

  it('takes an id from the context of its subject, and from no other', async () => {
    const entry = { schema: '"string"', id: 1, subject: ':.prod:paint-value' }
    const { registry } = setup({
      'GET /subjects/paint-value/versions/latest': entry,
      'GET /subjects/%3A.prod%3Apaint-value/versions/latest': entry,
      'GET /schemas/ids/1?subject=%3A.prod%3Apaint-value': entry,
    })
    const write = (subject: string) =>
      schemaSerde(registry, {
        useLatestVersion: true,
        subjectNameStrategy: () => subject,
      }).serialize('a', context)
    expect(await write(entry.subject)).toEqual(framed('0261'))
    await expect(write('paint-value')).rejects.toMatchObject({ errorCode: 40401 })
  })

  it('rejects contradictory options', () => {
    const { registry } = setup()
    expect(() => schemaSerde(registry, {})).toThrow('is required')
    expect(() => schemaSerde(registry, { useLatestVersion: true, useSchemaId: 0 })).toThrow(
      'exclusive',
    )
  })
})

describe('deserializer', () => {
  it("looks an id up with the topic's subject once, and is then synchronous", async () => {
    const route = 'GET /schemas/ids/1?subject=paint-value'
    const { registry, requests } = setup({ [route]: schema })
    const deserializer = new SchemaDeserializer(registry)
    await deserializer.deserialize(framed('00'), context)
    for (const _ of [1, 2]) expect(deserializer.deserialize(framed('00'), context)).toBe('RED')
    expect(requests).toEqual([route])
  })

  it('reads the GUID or id in a header', async () => {
    const guid = '00112233-4455-6677-8899-aabbccddeeff'
    const { registry } = setup({
      [`GET /schemas/guids/${guid}/ids`]: [{ context: '.prod', id: 1 }],
      'GET /schemas/ids/1?subject=%3A.prod%3A': { schema: '"int"' },
      'GET /schemas/ids/1?subject=paint-value': schema,
    })
    const read = (hex: string) =>
      new SchemaDeserializer(registry).deserialize(Buffer.of(0), {
        ...context,
        headers: [{ key: '__value_schema_id', value: Buffer.from(hex, 'hex') }],
      })
    expect(await read(`01${guid.replaceAll('-', '')}`)).toBe(0)
    expect(await read('0000000001')).toBe('RED')
    await expect(read(`01${'00'.repeat(16)}`)).rejects.toMatchObject({ errorCode: 40403 })
    expect(() => read('0100')).toThrow('in the header __value_schema_id')
  })

  it('rejects data without a header, or in a different format than the reader schema', async () => {
    const readerSchema = { schemaType: 'JSON', schema: '{}' } as const
    const deserializer = new SchemaDeserializer(setup().registry, { readerSchema })
    expect(() => deserializer.deserialize(Buffer.from('hello'))).toThrow('expected magic byte 0')
    await expect(deserializer.deserialize(framed('00'))).rejects.toThrow('JSON data, got AVRO')
  })
})

describe('registry client', () => {
  it('fails over and stays with the working instance', async () => {
    const { registry, requests } = setup({}, { urls: 'http://down, http://proxy, http://a/' })
    await registry.getSchema(1)
    await registry.getSchema(1)
    expect(requests).toHaveLength(4)
  })

  it('times out, retries, and keeps credentials out of errors', async () => {
    const sent: unknown[] = []
    const fetch = (_: string, { signal, headers }: RequestInit) => {
      sent.push(new Headers(headers).get('authorization'))
      return new Promise<Response>((_, reject) =>
        signal?.addEventListener('abort', () => reject(signal.reason)),
      )
    }
    const { registry } = setup(
      {},
      { urls: 'http://u:p%40@a', fetch, requestTimeoutMs: 1, retries: 1 },
    )
    await expect(registry.listSubjects()).rejects.toThrow('registry http://a is unavailable')
    expect(sent).toEqual(Array(2).fill(`Basic ${btoa('u:p@')}`))
  })

  it('caches a failure briefly', async () => {
    const { registry, requests, routes, time } = setup()
    await expect(registry.codec(2)).rejects.toMatchObject({ errorCode: 40403, retriable: false })
    await expect(registry.codec(2)).rejects.toThrow('Not found')
    expect(requests).toHaveLength(1)
    routes['GET /schemas/ids/2'] = schema
    time.nowMs += 1000
    expect((await registry.codec(2)).id).toBe(2)
  })

  it('evicts the least recently used schema', async () => {
    const { registry, requests } = setup({ 'GET /schemas/ids/2': schema }, { cacheCapacity: 1 })
    for (const id of [1, 2, 2, 1]) await registry.codec(id)
    expect(requests).toHaveLength(3)
  })

  it('resolves references and rejects cycles', async () => {
    const route = 'GET /subjects/color/versions/1?deleted=true'
    const references = [{ name: 'shop.Color', subject: 'color', version: 1 }]
    const optional = { schema: '["null","shop.Color"]', references }
    const { registry, routes } = setup({ [route]: schema, 'GET /schemas/ids/1': optional })
    expect((await registry.codec(1)).decode(framed('0200'))).toBe('RED')
    routes[route] = { ...schema, references }
    await expect(registry.compile(optional)).rejects.toThrow('references itself')
  })

  it('rejects a subject that would address the global config', async () => {
    await expect(setup().registry.setConfig({}, '.')).rejects.toThrow('A subject must not be')
  })
})
