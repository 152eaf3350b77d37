import { expect, expectTypeOf, it } from 'vitest'
import { type KeyDefinitions, resolveSettings } from './config-resolver.ts'
import type { GroupConfigName } from './group-config.ts'
import type { TopicConfigName } from './topic-config.ts'

const documentation = ''
const keys = {
  host: { type: 'string', aliases: ['hostname'], documentation },
  password: { type: 'password', default: '', documentation },
  mode: { type: 'string', default: 'fast', oneOf: ['fast', 'safe'], documentation },
  'timeout.ms': { type: 'int', default: '1s', min: 1, documentation },
  limit: { type: 'long', default: '', documentation },
  tables: { type: 'list', default: '', documentation },
  enabled: { type: 'boolean', default: 'true', documentation },
} as const satisfies KeyDefinitions

const settingsOf = (...texts: string[]) =>
  texts.map((text, index) => {
    const [name = '', value = ''] = text.split('=')
    return { name, value, where: `line ${index + 1}` }
  })

it('values have exactly the names and types of their keys', () => {
  expectTypeOf(resolveSettings(keys, []).values).toEqualTypeOf<{
    readonly host: string
    readonly password: string
    readonly mode: 'fast' | 'safe'
    readonly 'timeout.ms': number
    readonly limit: number | undefined
    readonly tables: readonly string[]
    readonly enabled: boolean
  }>()
})

it('a misspelled name is not a topic or group config', () => {
  expectTypeOf<'retention.ms'>().toExtend<TopicConfigName>()
  expectTypeOf<'retension.ms'>().not.toExtend<TopicConfigName>()
  expectTypeOf<'consumer.session.timeout.ms'>().toExtend<GroupConfigName>()
  expectTypeOf<'consumer.session.timeout'>().not.toExtend<GroupConfigName>()
})

it('applies defaults, aliases and units, and lets the last setting win', () => {
  const settings = settingsOf('host=a', 'hostname= b ', 'tables=x, y', 'enabled=FALSE')
  const { values, explicit, problems } = resolveSettings(keys, settings)
  expect(problems).toEqual([])
  expect(values).toStrictEqual({
    host: 'b',
    password: '',
    mode: 'fast',
    'timeout.ms': 1000,
    limit: undefined,
    tables: ['x', 'y'],
    enabled: false,
  })
  expect([...explicit.keys()]).toEqual(['host', 'tables', 'enabled'])
  expect(explicit.get('host')).toEqual({ name: 'host', value: 'b', where: 'line 2' })
})

it('reports every problem with its source, and gives an invalid key no value', () => {
  const settings = settingsOf('timeout.ms=0', 'constructor=1', 'limit=')
  const { values, problems } = resolveSettings(keys, settings)
  expect(problems.map(({ key, setting, message }) => [key, setting.where, message])).toEqual([
    ['timeout.ms', 'line 1', 'Invalid value 0 for timeout.ms: it must be at least 1'],
    [undefined, 'line 2', 'Unknown key constructor'],
    ['limit', 'line 3', 'Invalid value  for limit: it must be an integer'],
    ['host', 'default', 'Missing required configuration "host"'],
  ])
  expect(values['timeout.ms']).toBeUndefined()
})

it('omits the empty value from the choices in an error', () => {
  const mode = { ...keys.mode, oneOf: ['', 'fast'] }
  const { problems } = resolveSettings({ mode }, settingsOf('mode=slow'))
  expect(problems[0]?.message).toContain('must be one of fast')
})

it('trims a password unless keepsPasswords is set', () => {
  const settings = settingsOf('password= a ')
  expect(resolveSettings(keys, settings).values.password).toBe('a')
  expect(resolveSettings(keys, settings, { keepsPasswords: true }).values.password).toBe(' a ')
})
