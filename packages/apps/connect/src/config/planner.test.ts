import { ConnectError } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { describe, expect, it, vi } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { buildTransforms } from '../transforms/index.ts'
import type { SourcePlan } from './planner.ts'

const source = { name: 'a', 'connector.class': 'TestSource' }
const sink = { name: 'a', 'connector.class': 'TestSink', topics: 't' }

async function problemsOf(config: Record<string, string>, worker = {}): Promise<string[]> {
  return (await testPlanner(worker).validate(config)).problems.map(({ message }) => message)
}

describe('planner', () => {
  it.each(['TestSource', 'com.example.JavaSourceConnector', 'JavaSourceConnector', 'JavaSource'])(
    'finds a connector as %s',
    async (name) => {
      expect(await problemsOf({ ...source, 'connector.class': name })).toEqual([])
    },
  )

  it('limits the tasks to what the connector supports', async () => {
    expect(await testPlanner().plan({ ...source, 'tasks.max': '5' })).toMatchObject({
      taskCount: 2,
    })
  })

  it.each([
    [{ name: 'a' }, 'Missing required configuration "connector.class"'],
    [{ ...source, 'connector.class': 'TestSourc' }, 'Did you mean TestSource?'],
    [{ ...source, 'topics.regex': 't' }, 'Unsupported option topics.regex'],
    [{ ...source, 'producer.override.bootstrap.servers': 'x' }, 'Unsupported option producer.'],
    [
      { ...source, 'value.converter.schema.enable': 'false' },
      'did you mean value.converter.schemas',
    ],
    [{ ...source, 'value.converter': 'Xml' }, 'must be one of Cipher, JsonConverter'],
    [{ ...source, 'key.converter': 'AvroConverter' }, '"key.converter.schema.registry.url"'],
    [{ ...source, transforms: 'x' }, 'transforms.x.type is required'],
    [{ ...source, 'exactly.once.support': 'required' }, 'exactly.once.source.support=enabled'],
    [{ ...source, 'topic.creation.big.partitions': '1' }, 'Unsupported option topic.creation.big.'],
    [{ ...source, 'topic.creation.default.partitions': '0' }, 'it must be positive'],
    [{ ...source, pin: '[hidden]' }, 'pin is redacted'],
    [{ ...sink, 'topics.regex': 't.*' }, 'Exactly one of topics and topics.regex'],
    [{ ...sink, topics: '', 'topics.regex': '(' }, 'a regular expression'],
    [{ ...sink, 'errors.deadletterqueue.topic.name': 't' }, 'must not consume its dead-letter'],
  ])('rejects %j', async (config, problem) => {
    expect(await problemsOf(config)).toEqual([expect.stringContaining(problem)])
  })

  it('uses transactions only for a source that supports them', async () => {
    const worker = { 'exactly.once.source.support': 'enabled' }
    expect(await testPlanner(worker).plan(source)).toMatchObject({ exactlyOnce: true })
    expect(await testPlanner(worker).plan({ ...source, port: '2' })).toMatchObject({
      exactlyOnce: false,
    })
    expect(
      await problemsOf({ ...source, port: '2', 'exactly.once.support': 'required' }, worker),
    ).toEqual(['TestSource does not support exactly-once delivery with this config'])
  })

  it('applies the override policy', async () => {
    const worker = { 'connector.client.config.override.policy': 'None' }
    expect(
      await problemsOf({ ...source, 'producer.override.linger.ms': '5' }, worker),
    ).toHaveLength(1)
  })

  it("inherits the worker's converter options unless the connector names a converter", async () => {
    const planner = testPlanner({ 'value.converter.schemas.enable': 'false' })
    const encode = async (config: Record<string, string>) => {
      const { converters } = await planner.plan(config)
      return String(converters.value.create?.().serialize('t', { schema: null, value: 1 }))
    }
    expect(await encode(source)).toBe('1')
    expect(await encode({ ...source, 'value.converter': 'JsonConverter' })).toContain('"payload":1')
  })

  it.each([
    ['http://127.0.0.1:2', 1],
    ['http://127.0.0.1:3', 0],
  ])("calls the registry %s with the worker's credentials %i times", async (url, calls) => {
    const { converters } = await testPlanner({ 'schema.registry.url': 'http://127.0.0.1:2' }).plan({
      ...source,
      'value.converter': 'AvroConverter',
      'value.converter.schema.registry.url': url,
    })
    const anonymousFetch = async () => Response.json({ error_code: 40403 }, { status: 404 })
    const asWorker = vi.fn(anonymousFetch)
    const converter = converters.value.create?.({ fetch: asWorker, anonymousFetch })
    await expect(converter?.deserialize('t', Buffer.of(0, 0, 0, 0, 1))).rejects.toThrow()
    expect(asWorker).toHaveBeenCalledTimes(calls)
  })

  it('creates a topic with the settings of its first matching group, over the defaults', async () => {
    const { topicCreation } = (await testPlanner().plan({
      ...source,
      'topic.creation.groups': 'state',
      'topic.creation.default.partitions': '4',
      'topic.creation.state.include': 'db\\..*',
      'topic.creation.state.exclude': 'db\\.log',
      'topic.creation.state.cleanup.policy': 'compact',
    })) as SourcePlan
    const defaults = { partitions: 4, replicas: -1, configs: {} }
    expect(
      ['db.users', 'db.log', 'xdb.users'].map((topic) => topicCreation.settingsOf?.(topic)),
    ).toEqual([{ ...defaults, configs: { 'cleanup.policy': 'compact' } }, defaults, defaults])
  })
})

describe('plugins of other packages', () => {
  const config = {
    ...source,
    transforms: 's',
    'transforms.s.type': 'Sign',
    'key.converter': 'Cipher',
  }

  it.each([
    ['transforms.s.port', '2', 'transforms.s.port must be odd'],
    ['transforms.s.port', '3', 'transforms.s.type cannot be created: a bug'],
    ['transforms.s.other', '1', 'Unsupported option transforms.s.other'],
    ['key.converter.port', '2', 'key.converter.port must be odd'],
  ])('reject %s=%s', async (key, value, message) => {
    expect(await problemsOf({ ...config, [key]: value })).toEqual([message])
  })

  it('have their passwords redacted', async () => {
    const raw = { ...config, 'transforms.s.pin': 'first', 'key.converter.code': 'second' }
    expect(JSON.stringify((await testPlanner().describe(raw)).config)).not.toMatch(/first|second/)
    expect((await testPlanner().plan(raw)).redact('first second')).toBe('[hidden] [hidden]')
  })

  it('fail the task, and not the record, if a transform returns a promise', () => {
    const classes = testPlanner().plugins
    const { steps } = buildTransforms({ ...config, 'transforms.s.port': '5' }, 'sink', { classes })
    expect(() => steps[0]!.apply({ topic: 't', key: nullData, value: nullData })).toThrow(
      new ConnectError('Transformation s must return a record or null, got a promise'),
    )
  })

  it('cannot return data that a converter would omit', () => {
    const { steps } = buildTransforms(config, 'sink', { classes: testPlanner().plugins })
    const items = { type: 'struct', fields: [] } as const
    const value = { schema: { type: 'array', items } as const, value: [{ added: 1 }] }
    expect(() => steps[0]!.apply({ topic: 't', key: nullData, value })).toThrow(
      'Field added is not in the schema',
    )
    const key = { schema: null, value: { tags: new Set('a') as never } }
    expect(() => steps[0]!.apply({ topic: 't', key, value: nullData })).toThrow('got a Set')
  })

  it('fail the task if a converter returns a bare value', async () => {
    const plan = await testPlanner().plan({ ...config, 'key.converter.port': '5' })
    expect(() => plan.converters.key.create?.().deserialize('t', Buffer.from('a'))).toThrow(
      new ConnectError('deserialize of Cipher must return { schema, value }'),
    )
  })
})

it('accepts comments and licenses', async () => {
  const ignored = { _comment: `Use \${env:PIN}`, 'confluent.topic.bootstrap.servers': 'a:9092' }
  expect(await problemsOf({ ...source, ...ignored })).toEqual([])
})
