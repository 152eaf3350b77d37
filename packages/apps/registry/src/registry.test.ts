import { createServer } from 'node:net'
import { listenOn, systemClock } from '@naru/platform'
import { Sandbox, SandboxUnavailableError } from '@naru/platform/isolation'
import type { StoreRecord } from '@naru/service-kit'
import { describe, expect, it, vi } from 'vitest'
import { RecordCodec } from './core/record-codec.ts'
import { moduleUrl, type Tasks } from './core/schema-tasks.ts'
import { RegistryState } from './core/state.ts'
import { compacted, inProcess, memoryRegistry } from './testing/memory-registry.ts'
import { int, long, record, storedVersion } from './testing/records.ts'

vi.setConfig({ testTimeout: 30_000 })

const guid = expect.stringMatching(/^[\da-f-]{36}$/)
const referring = (name: string, target: string, version = 1) => ({
  ...record(name, { name: 'f', type: target }),
  references: [{ name: target, subject: target, version }],
})

describe('registration', () => {
  it('is idempotent and shares ids across subjects', async () => {
    const { register, call, log } = await memoryRegistry()
    expect(await register('b', int)).toEqual({ subject: 'b', version: 1, id: 1, guid, ...int })
    expect(await register('b', long)).toMatchObject({ version: 2, id: 2 })
    const unused = { id: -1, version: 0, references: null, metadata: { tags: {} } }
    expect(await register('b', { schema: '{"type": "int"}', ...unused })).toMatchObject({
      version: 1,
      id: 1,
    })
    expect(await register('a%2Fb', long)).toMatchObject({ version: 1, id: 2 })
    expect(log).toHaveLength(3)
    expect(await call('GET /schemas/ids/1?fetchMaxId=true')).toEqual({ guid, ...int, maxId: 2 })
    expect(await call('GET /schemas/ids/2/subjects')).toEqual(['a/b', 'b'])
    expect(await call('GET /subjects?subjectPrefix=:*:&offset=1&limit=1')).toEqual(['b'])
    expect(await call('GET /subjects/b/versions/-1/schema')).toBe('long')
    expect(await call('GET /schemas?latestOnly=true')).toMatchObject([{ id: 2 }, { id: 2 }])
    expect(await call('POST /subjects/b', int)).toMatchObject({ version: 1 })
  })

  it.each(['', '?normalize=true'])(
    'finds a schema whose references are inlined%s',
    async (query) => {
      const { register, call } = await memoryRegistry()
      await register('Inner', record('Inner'))
      const { id } = await register('outer', referring('Outer', 'Inner'))
      const inlined = record('Outer', { name: 'f', type: JSON.parse(record('Inner').schema) })
      expect(await call(`POST /subjects/outer${query}`, inlined)).toMatchObject({ id, version: 1 })
      expect(await call(`POST /subjects/outer/versions${query}`, inlined)).toMatchObject({ id })
    },
  )

  it('gives a new version the rules and metadata of its predecessor', async () => {
    const contract = { metadata: { properties: { owner: 'hr' } }, ruleSet: { domainRules: [] } }
    const key = JSON.stringify({ keytype: 'SCHEMA', subject: 'a', version: 1, magic: 1 })
    const value = JSON.stringify({ subject: 'a', version: 1, id: 1, ...int, ...contract })
    const { register, call } = await memoryRegistry([{ key, value }])
    expect(await register('b', long)).toMatchObject({ id: 2 })
    expect(await register('a', long)).toMatchObject({ id: 3, version: 2, ...contract })
    expect(await call('GET /schemas/ids/3')).toEqual({ guid, ...long, ...contract })
  })

  it('checks all live versions at a transitive level, and explains the conflict', async () => {
    const { register, call } = await memoryRegistry()
    const required = record('R', { name: 'n', type: 'int' })
    await register('a', record('R'))
    await register('a', record('R', { name: 'n', type: 'int', default: 0 }))
    const check = (path: string) => call(`POST /compatibility/subjects/${path}`, required)
    expect(await check('a/versions')).toEqual({ is_compatible: true })
    expect(await check('a/versions/1')).toEqual({ is_compatible: false })
    expect(await check('new/versions/latest?verbose=true')).toEqual({
      is_compatible: true,
      messages: [],
    })
    await call('PUT /config', { compatibility: 'backward_transitive' })
    expect(await register('a', required)).toEqual({
      error_code: 409,
      message: expect.stringMatching(/MISSING_DEFAULT_VALUE at \/fields\/0 .*version 1.*Fix: /),
    })
    await call('DELETE /subjects/a/versions/1')
    expect(await register('a', required)).toMatchObject({ version: 3 })
  })

  it('finds an unnormalized version when normalization is on', async () => {
    const { register, call, errorOf } = await memoryRegistry()
    await register('a', { schema: '{"type":"int","y":1,"x":1}' })
    const reordered = { schema: '{"type":"int","x":1,"y":1}' }
    expect(await errorOf('POST /subjects/a', reordered)).toBe(40403)
    expect(await call('POST /subjects/a?normalize=true', reordered)).toMatchObject({ id: 1 })
    await call('PUT /config/a', { normalize: true })
    expect(await register('a', reordered)).toMatchObject({ id: 1 })
  })

  it('rejects invalid requests with their error code, and stores nothing', async () => {
    const { register, errorOf, log } = await memoryRegistry()
    await register('a', int)
    const post = 'POST /subjects/A/versions'
    const cases: [number, string, object?][] = [
      [40401, 'GET /subjects/b/versions/1'],
      [40402, 'GET /subjects/a/versions/2'],
      [40403, 'GET /schemas/ids/2'],
      [40405, 'DELETE /subjects/a?permanent=true'],
      [40407, 'DELETE /subjects/a/versions/1?permanent=true'],
      [40408, 'GET /config/a'],
      [40409, 'GET /mode/a'],
      [404, 'GET /associations/resources/-/orders?resourceType=topic'],
      [413, post, { schema: ' '.repeat(3 << 20) }],
      [42201, post, {}],
      [42201, post, { schema: '['.repeat(100_000) }],
      [42201, post, { ...int, schemaType: 'XML' }],
      [42201, post, { ...int, version: 2 }],
      [42201, post, referring('A', 'A')],
      [42201, post, record('R', { name: 'n', type: 'int', default: 'x' })],
      [42202, 'GET /subjects/a/versions/0'],
      [42203, 'PUT /config', { compatibility: 'SOME' }],
      [42204, 'PUT /mode', { mode: 'FORWARD' }],
      [42205, 'PUT /mode', { mode: 'IMPORT' }],
      [42205, 'PUT /config/a', { aliasForDeks: 'b' }],
      [42205, 'GET /schemas/ids/1?findTags=PII'],
      [42205, post, { ...int, id: 5 }],
      [42208, 'POST /subjects/:.context:/versions', int],
      [42208, 'POST /subjects/:.a::.b:c/versions', int],
      [42208, 'POST /subjects/:*:a/versions', int],
      [42208, 'POST /contexts/.__GLOBAL/subjects/a/versions', int],
      [42208, 'GET /contexts/a:b/subjects'],
      [42208, 'POST /subjects/a%00/versions', int],
      [42209, post, { schema: JSON.stringify({ type: 'int', x: 'x'.repeat(1e6) }) }],
    ]
    for (const [code, line, body] of cases) expect(await errorOf(line, body), line).toBe(code)
    expect(log).toHaveLength(1)
  })

  it("starts the messages of 42202 and 42203 with Confluent's text", async () => {
    const { call } = await memoryRegistry()
    expect((await call('GET /subjects/a/versions/x')).message).toMatch(
      /^The specified version 'x' is not a valid version id/,
    )
    expect((await call('PUT /config', { compatibility: 'x' })).message).toMatch(
      /^Invalid compatibility level. Valid values are none, /,
    )
  })

  it('stops at max.store.bytes until schemas are purged', async () => {
    const { register, call } = await memoryRegistry([], { 'max.store.bytes': 2000 })
    await register('a', int)
    expect(await register('b', int)).toMatchObject({ error_code: 42205 })
    await call('DELETE /subjects/a')
    await call('DELETE /subjects/a?permanent=true')
    expect(await register('b', int)).toMatchObject({ id: 2 })
  })

  it.each([
    ['*/*', 'application/vnd.schemaregistry.v1+json'],
    ['application/vnd.schemaregistry+json; q=0.5, application/json', 'application/json'],
  ])('responds to Accept: %s with %s', async (accept, type) => {
    const { app } = await memoryRegistry()
    for (const url of ['/subjects', '/schemas/ids/1']) {
      expect((await app.inject({ url, headers: { accept } })).headers['content-type']).toBe(type)
    }
  })
})

describe('deletion', () => {
  it('hides a soft-deleted version but keeps its id and number', async () => {
    const { register, call, errorOf } = await memoryRegistry()
    await register('a', int)
    await register('a', long)
    await call('PUT /config/a', { compatibility: 'NONE' })
    expect(await call('DELETE /subjects/a/versions/latest')).toBe(2)
    expect(await errorOf('DELETE /subjects/a/versions/2')).toBe(40406)
    expect(await call('DELETE /subjects/a')).toEqual([1])
    expect(await errorOf('DELETE /subjects/a')).toBe(40404)
    expect(await errorOf('GET /config/a')).toBe(40408)
    expect(await call('GET /subjects')).toEqual([])
    expect(await call('GET /subjects?deletedOnly=true')).toEqual(['a'])
    expect(await call('GET /schemas/ids/1')).toMatchObject(int)
    expect(await register('a', int)).toMatchObject({ id: 1, version: 3 })
  })

  it('keeps the references of every schema that is still served', async () => {
    const { register, call, errorOf } = await memoryRegistry()
    await register('A', record('A'))
    await register('B', referring('B', 'A'))
    expect(await register('C', referring('C', 'B', -1))).toMatchObject({
      references: [{ version: 1 }],
    })
    expect(await call('GET /subjects/B/versions/1/referencedby')).toEqual([3])
    expect(await errorOf('DELETE /subjects/B')).toBe(42206)
    await call('DELETE /subjects/C')
    expect(await call('DELETE /subjects/B')).toEqual([1])
    expect(await errorOf('DELETE /subjects/B?permanent=true')).toBe(42206)
    expect((await call('GET /schemas/ids/3?format=resolved')).schema).toContain(record('A').schema)
  })

  it('never reuses an id after a hard delete and compaction, even for an import', async () => {
    const before = await memoryRegistry()
    await before.register('a', int)
    await before.call('DELETE /subjects/a')
    await before.call('DELETE /subjects/a?permanent=true')
    const { register, call, errorOf } = await memoryRegistry(compacted(before.log))
    expect(await errorOf('GET /schemas/ids/1')).toBe(40403)
    expect(await register('a', long)).toMatchObject({ id: 2, version: 1 })
    await call('PUT /mode/b', { mode: 'IMPORT' })
    expect(await register('b', { ...long, id: 1 })).toMatchObject({ error_code: 42205 })
    expect(await register('b', { ...int, id: 1 })).toMatchObject({ id: 1 })
  })
})

describe('modes', () => {
  it('IMPORT keeps ids and versions and overwrites neither', async () => {
    const { register, call } = await memoryRegistry()
    await call('PUT /mode', { mode: 'IMPORT' })
    await register('a', { ...long, id: 50, version: 7 })
    await register('a', { ...int, id: 20, version: 3 })
    for (const numbers of [{}, { id: 50 }, { id: 60, version: 7 }]) {
      expect(await register('a', { schema: '"null"', ...numbers })).toMatchObject({
        error_code: 42205,
      })
    }
    expect(await call('DELETE /mode')).toEqual({ mode: 'IMPORT' })
    expect(await register('a', { schema: '"double"' })).toMatchObject({ id: 51, version: 8 })
    expect(await call('GET /subjects/a/versions')).toEqual([3, 7, 8])
  })

  it('READONLY yields to the mode of a subject, and READONLY_OVERRIDE does not', async () => {
    const { register, call, errorOf } = await memoryRegistry()
    await call('PUT /mode', { mode: 'READONLY' })
    expect(await register('a', int)).toMatchObject({ error_code: 42205 })
    await call('PUT /mode/a', { mode: 'READWRITE' })
    await register('a', int)
    await call('PUT /mode', { mode: 'READONLY_OVERRIDE' })
    expect(await register('a', int)).toMatchObject({ id: 1 })
    expect(await errorOf('DELETE /subjects/a')).toBe(42205)
    expect(await errorOf('PUT /config/a', { compatibility: 'NONE' })).toBe(42205)
  })

  it('cannot be changed without mode.mutability', async () => {
    const { errorOf } = await memoryRegistry([], { 'mode.mutability': false })
    expect(await errorOf('PUT /mode', { mode: 'READONLY' })).toBe(42205)
  })
})

describe('the topic', () => {
  const key = '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}'
  const value = '{"subject":"a","version":1,"id":1,"schema":"\\"int\\"","deleted":false}'

  it("has Confluent's format", async () => {
    const { register, call, log } = await memoryRegistry()
    await register('a', int)
    await call('PUT /config', { compatibility: 'FULL' })
    await call('PUT /mode/a', { mode: 'READONLY' })
    expect(log).toEqual([
      { key, value },
      {
        key: '{"keytype":"CONFIG","subject":null,"magic":0}',
        value: '{"compatibilityLevel":"FULL"}',
      },
      {
        key: '{"keytype":"MODE","subject":"a","magic":0}',
        value: '{"subject":"a","mode":"READONLY"}',
      },
    ])
  })

  it('does not resurrect a schema that was written under another spelling of its key', async () => {
    const { call, log } = await memoryRegistry([
      { key: '{"subject":"a","version":1,"magic":0,"keytype":"SCHEMA"}', value },
      {
        key: '{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}',
        value: '{"subject":"a","version":1}',
      },
    ])
    expect(await call('DELETE /subjects/a?permanent=true')).toEqual([1])
    expect(await (await memoryRegistry(compacted(log))).call('GET /subjects?deleted=true')).toEqual(
      [],
    )
  })

  const stored = (subject: string, version: number, schema: string) =>
    storedVersion(subject, version, { id: 1, schema })

  it('keeps the first schema of an id that another registry assigned twice', async () => {
    const { call, register } = await memoryRegistry([
      stored('a', 2, int.schema),
      stored('b', 1, long.schema),
    ])
    await call('DELETE /subjects/a')
    expect(await call('GET /schemas/ids/1')).toMatchObject(int)
    expect(await register('c', long)).toMatchObject({ id: 2 })
    expect(await call('POST /subjects/b/versions?normalize=true', long)).toMatchObject({ id: 2 })
  })

  it('names a stored version that is invalid, and lets it be superseded', async () => {
    const { call, register } = await memoryRegistry([stored('a', 1, '{')])
    expect((await register('a', int)).message).toContain('Stored version 1 cannot be compared')
    await call('PUT /config', { compatibility: 'NONE', normalize: true })
    expect(await register('a', int)).toMatchObject({ version: 2 })
  })

  it('skips the ids that a restore may have lost, which can then be imported', async () => {
    const { state, call, register } = await memoryRegistry([stored('a', 1, int.schema)])
    state.observeEpoch(999_999)
    expect(state.nextId(null)).toBe(2)
    for (const leaderEpoch of [2_000_000, 2_000_001]) state.observeEpoch(leaderEpoch)
    expect(await register('b', long)).toMatchObject({ id: 2_000_003 })
    expect(await register('c', int)).toMatchObject({ id: 1 })
    expect(await register(':.lost:b', long)).toMatchObject({ id: 2_000_002 })
    await call('PUT /mode/d', { mode: 'IMPORT' })
    expect(await register('d', { id: 2, schema: '"string"' })).toMatchObject({ id: 2 })
    state.observeEpoch(4_000_000)
    expect(state.nextId(null)).toBe(4_000_004)
  })

  it('skips one more id for each second between two restores from the same backup', async () => {
    const nextIdAt = async (leaderEpoch: number) => {
      const { state } = await memoryRegistry([stored('a', 1, int.schema)])
      state.observeEpoch(leaderEpoch)
      return state.nextId(null)
    }
    expect((await nextIdAt(2_000_600)) - (await nextIdAt(2_000_000))).toBe(600)
  })

  it('skips ids once per restore, whenever an instance learns of it', async () => {
    const restart = async (log: StoreRecord[]) => {
      const registry = await memoryRegistry()
      registry.state.observeEpoch(2_000_000)
      registry.log.push(...compacted(log))
      return registry
    }
    const first = await restart([storedVersion('a', 1, { id: 100_050, ...int })])
    await first.call('DELETE /subjects/a')
    const second = await restart(first.log)
    expect(await second.register('b', long)).toMatchObject({ id: 2_100_051 })
    const third = await restart(second.log)
    expect(await third.register('c', { schema: '"string"' })).toMatchObject({ id: 2_100_052 })
  })

  it('reserves the id of a schema that cannot be read', () => {
    const state = new RegistryState({ defaultLevel: 'NONE', maxBytes: Infinity })
    const unsupported = { key, value: value.replace('{', '{"schemaType":"XML",') }
    expect(() => new RecordCodec().replay(unsupported, state)).toThrow('/schemaType')
    expect(state.idsOf(null).maxId).toBe(1)
  })
})

describe('an expensive schema', { timeout: 120_000 }, () => {
  const config = { 'kafkastore.timeout.ms': 120_000 }
  const json = (schema: object) => ({ schemaType: 'JSON', schema: JSON.stringify(schema) })
  /** Comparing two disjoint unions takes the maximum number of steps. */
  const union = (first: number) =>
    json({ oneOf: Array.from({ length: 2000 }, (_, index) => ({ const: first + index })) })

  it('gets its verdict from the sandbox', async () => {
    using sandbox = new Sandbox<Tasks>({ moduleUrl, clock: systemClock })
    const run = vi.spyOn(sandbox, 'run')
    const { register } = await memoryRegistry([], config, sandbox)
    await register('a', union(0))
    expect(await register('a', union(5000))).toEqual({
      error_code: 42201,
      message: expect.stringContaining('too complex'),
    })
    expect(run.mock.lastCall?.[0]).toBe('check')
    run.mockRejectedValue(new SandboxUnavailableError('busy'))
    expect(await register('a', union(5000))).toMatchObject({ error_code: 429 })
  })

  it('blocks no other write, and is checked again if its subject has changed', async () => {
    const checking = Promise.withResolvers<void>()
    const verdict = Promise.withResolvers<unknown>()
    const sandbox = { ...inProcess }
    const { register, call } = await memoryRegistry([], config, sandbox)
    await register('a', union(0))
    sandbox.run = (name, input) => {
      if (name !== 'check') return inProcess.run(name, input)
      sandbox.run = inProcess.run
      checking.resolve()
      return verdict.promise as Promise<never>
    }
    const slow = register('a', union(5000))
    await checking.promise
    await call('DELETE /subjects/a')
    expect(await register('a', int)).toMatchObject({ version: 2 })
    verdict.resolve([])
    expect(await slow).toMatchObject({ error_code: 409 })
  })
})

describe('a follower', () => {
  const remote = (url: string) => ({ url, isLocal: false, signal: new AbortController().signal })

  it('forwards writes, reads its own, and knows every acknowledged id', async () => {
    const leader = await memoryRegistry()
    await using app = leader.app
    const { register, call, election } = await memoryRegistry(leader.log)
    election.leader = remote(await app.listen({ host: '127.0.0.1', port: 0 }))
    expect(await register('a', long)).toMatchObject({ id: 1 })
    expect(await call('GET /subjects')).toEqual(['a'])
    expect(await register('a', int)).toMatchObject({ error_code: 409 })
    await leader.register('b', int)
    expect(await call('GET /schemas/ids/2')).toMatchObject(int)
  })

  it('needs a leader only for new schemas', async () => {
    const { register, election } = await memoryRegistry([], { 'kafkastore.timeout.ms': 500 })
    await register('a', int)
    election.leader = undefined
    expect(await register('a', int)).toMatchObject({ id: 1 })
    expect(await register('a', long)).toMatchObject({ error_code: 50004 })
  })

  it('repeats a registration whose outcome is unknown, but not a deletion', async () => {
    const { register, errorOf, election } = await memoryRegistry()
    const local = election.leader
    await using crashing = createServer((socket) => {
      election.leader = local
      socket.destroy()
    })
    const { port } = await listenOn(crashing, { host: '127.0.0.1', port: 0 })
    election.leader = remote(`http://127.0.0.1:${port}`)
    expect(await register('a', int)).toMatchObject({ id: 1 })
    election.leader = remote(`http://127.0.0.1:${port}`)
    expect(await errorOf('DELETE /subjects/a/versions/latest')).toBe(50003)
  })
})
