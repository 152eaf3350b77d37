import { mkdirSync, mkdtempDisposableSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { testPlanner } from '../testing/planner.ts'
import { confine } from './allowed-paths.ts'
import { redactConfig, redactingLogger, redactUrls, restoreSecrets } from './secrets.ts'

const directory = mkdtempDisposableSync(join(realpathSync(tmpdir()), 'naru-secrets-'))
afterAll(() => directory.remove())
const [allowed, sibling] = [join(directory.path, 'in'), join(directory.path, 'inside-not')]
for (const path of [allowed, sibling]) {
  mkdirSync(path)
  writeFileSync(join(path, 'db.properties'), 'pin=from-file\n')
  writeFileSync(join(path, 'pin'), 'from-dir')
}
symlinkSync(sibling, join(allowed, 'link'))
symlinkSync(join(sibling, 'absent'), join(allowed, 'dangling'))

const source = { name: 'a', 'connector.class': 'TestSource' }
const placeholder = (text: string) => `\${${text}}`
const planner = testPlanner(
  {
    'config.providers.file.param.allowed.paths': allowed,
    'config.providers.dir.param.allowed.paths': allowed,
    'config.providers.env.param.allowlist.pattern': 'DB_.*',
  },
  { DB_PIN: 'from-env', MY_DB_PIN: 'other' },
)

describe('path confinement', () => {
  it('allows paths inside the directories, even missing ones', async () => {
    const path = join(allowed, 'new/file')
    expect(await confine(path, [allowed], 'key')).toBe(path)
  })

  it.each(['../inside-not/pin', 'link/pin', 'link/new', 'dangling', 'dangling/new', 'pin\0'])(
    'rejects %j',
    async (path) => {
      await expect(confine(`${allowed}/${path}`, [allowed], 'key')).rejects.toThrow('is not inside')
    },
  )

  it('allows nothing by default', async () => {
    await expect(confine(allowed, [], 'key')).rejects.toThrow('is not inside')
  })
})

describe('config providers', () => {
  it.each([
    [`file:${allowed}/db.properties:pin`, 'from-file'],
    [`dir:${allowed}:pin`, 'from-dir'],
    ['env:DB_PIN', 'from-env'],
  ])('resolve a placeholder %#', async (text, value) => {
    const { config, redact } = await planner.plan({ ...source, url: `x/${placeholder(text)}` })
    expect(config['url']).toBe(`x/${value}`)
    expect(redact(`Cannot open x/${value}`)).toBe('Cannot open x/[hidden]')
  })

  it.each([
    [`file:${sibling}/db.properties:pin`, 'config.providers.file.param.allowed.paths'],
    [`file:${allowed}/db.properties:absent`, 'has no property absent'],
    [`dir:${allowed}:../inside-not/pin`, 'config.providers.dir.param.allowed.paths'],
    [`dir:${allowed}/link:pin`, 'config.providers.dir.param.allowed.paths'],
    ['env:MY_DB_PIN', 'config.providers.env.param.allowlist.pattern'],
    ['env:DB_ABSENT', 'has no environment variable DB_ABSENT'],
  ])('reject a placeholder %#', async (text, problem) => {
    const { problems } = await planner.validate({ ...source, port: placeholder(text) })
    expect(problems).toEqual([{ key: 'port', message: expect.stringContaining(problem) }])
  })

  it.each(['port', 'connector.class', 'value.converter', 'transforms', 'errors.tolerance'])(
    'do not leak through the validation of %s',
    async (key) => {
      const { problems } = await planner.validate({ ...source, [key]: placeholder('env:DB_PIN') })
      expect(problems).not.toEqual([])
      expect(JSON.stringify(problems)).not.toContain('from-env')
    },
  )
})

describe('redaction', () => {
  const stored = {
    ...source,
    code: '1234',
    url: 'postgres://user:p%40ss@db/app?ssl=true&password=other',
    'unknown.api.key': 'key',
    'db.password': placeholder('env:DB_PIN'),
  }

  it('hides literal secrets, and shows placeholders', async () => {
    expect((await planner.describe(stored)).config).toEqual({
      ...stored,
      code: '[hidden]',
      url: 'postgres://user:[hidden]@db/app?ssl=true&password=[hidden]',
      'unknown.api.key': '[hidden]',
    })
  })

  it.each([
    ['plain text, a@b', 'plain text, a@b'],
    ['http://a:9200,http://b:9200/', 'http://a:9200,http://b:9200/'],
    ['https://hooks.example/T1/s3cret', 'https://hooks.example/[hidden]'],
    ['https://s3cret@git.example', 'https://[hidden]@git.example'],
    ['https://api.example?auth=s3cret', 'https://api.example?[hidden]'],
    ['https://api.example?user=a@s3cret', 'https://[hidden]'],
    ['mongodb://app:s3/c@ret@a,b/shop?w=1', 'mongodb://[hidden]@a,b/shop?[hidden]'],
    ['jdbc:mysql://app:s3 c?ret@db/shop', 'jdbc:mysql://[hidden]'],
    ['jdbc:sqlserver://db;pass=s3cret', 'jdbc:sqlserver://db;[hidden]'],
  ])('shows a reader %s as %s', (url, shown) => {
    expect(redactUrls({ url })).toEqual({ url: shown })
  })

  it('hides the secrets of a query that has a key of its own', () => {
    const query = (text: string) => ({ 'http.request.parameters': text })
    expect(redactConfig(query('api_key=s3cret&n=1'), {})).toEqual(query('api_key=[hidden]&n=1'))
    expect(redactUrls(query('appid=s3cret'))).toEqual(query('[hidden]'))
  })

  it.each(['azure.storage.account.connectionstring', 'header.Authorization', 'header.X-Api-Key'])(
    'hides %s, which no connector defines',
    (name) => expect(redactConfig({ [name]: 's3cret' }, {})).toEqual({ [name]: '[hidden]' }),
  )

  it('hides the values under a secret prefix', () => {
    const keys = { 'header.*': { type: 'password', default: '', documentation: '' } } as const
    const shown = redactConfig({ 'header.Authorization': 'Basic x', headers: 'a' }, keys)
    expect(shown).toEqual({ 'header.Authorization': '[hidden]', headers: 'a' })
  })

  it('hides all values of a connector that is not installed, whose keys are unknown', async () => {
    const { config } = await planner.describe({ ...stored, 'connector.class': 'Removed' })
    expect(config).toMatchObject({ name: 'a', 'connector.class': 'Removed', code: '[hidden]' })
  })

  it.each([
    'connection.pass',
    'iceberg.hadoop.fs.azure.account.key.shop',
    'confluent.topic.login',
    'transforms.sign.pinn',
    'value.converter.login',
    '#pin',
  ])('hides the unknown key %s, and keeps its value through an edit', async (name) => {
    const raw = {
      ...source,
      'tasks.max': '1',
      transforms: 'sign',
      'transforms.sign.type': 'com.example.Sign',
      'transforms.sign.port': '1',
      'value.converter.schemas.enable': 'false',
      'topic.creation.default.partitions': '3',
      [name]: 's3cret',
    }
    const { config, keys } = await planner.describe(raw)
    expect(config).toEqual({ ...raw, [name]: '[hidden]' })
    expect(restoreSecrets({ ...config, port: '2' }, raw, keys)).toEqual({ ...raw, port: '2' })
    const copy = await planner.validate(config)
    expect(copy.problems).toContainEqual({
      key: name,
      message: expect.stringContaining('redacted'),
    })
  })

  it('hides a password in messages although an unknown key repeats it', async () => {
    const { redact } = await planner.plan({ ...source, pin: 's3cret', '#pin': 's3cret' })
    expect(redact('s3cret is wrong')).toBe('[hidden] is wrong')
  })

  it('restores the secrets of a config that was read and sent back', async () => {
    const { config, keys } = await planner.describe(stored)
    expect(restoreSecrets({ ...config, port: '2' }, stored, keys)).toEqual({ ...stored, port: '2' })
  })

  it('hides a secret of any size', async () => {
    const code = 'a b'.repeat(20_000)
    const { redact } = await planner.plan({ ...source, code })
    expect(redact(`${code} is wrong`)).toBe('[hidden] is wrong')
  })

  it.each([
    ['postgres', 'jdbc:postgresql://HOST is required'],
    ['admin', 'Access denied for user admin'],
    ['port', 'Invalid value for port'],
    ['543', 'Cannot connect to db:5432'],
  ])('leaves no gap in a known text that would reveal the password %s', async (code, text) => {
    const { redact } = await planner.plan({ ...source, code, port: '2', url: 'db://admin@db' })
    expect(redact(text)).toBe(text)
  })

  it('hides a weak password as a word, and a strong one anywhere', async () => {
    const weak = await planner.plan({ ...source, code: 'tiger' })
    expect(weak.redact('a_tiger, pin%3Dtiger')).toBe('a_[hidden], pin%3D[hidden]')
    const strong = await planner.plan({ ...source, code: 't1ger' })
    expect(strong.redact('at1gers')).toBe('a[hidden]s')
  })

  it('hides the password of a URL that is itself a secret', async () => {
    const { redact } = await planner.plan({ ...source, code: stored.url })
    expect(redact('p@ss is wrong')).toBe('[hidden] is wrong')
  })

  it('does not backtrack through the placeholders of a URL', async () => {
    const url = `http://host:${placeholder('env:A').repeat(100)}`
    expect((await planner.describe({ ...source, url })).config['url']).toBe(url)
  })

  it('covers errors and nested fields in logs, and the decoded password of a URL', async () => {
    const { redact } = await planner.plan({ ...source, code: stored.code, url: stored.url })
    const warn = vi.fn()
    redactingLogger({ ...silentLogger, warn }, redact, { task: 0 }).warn('failed', {
      err: new Error('p@ss is wrong'),
      options: { pin: '1234' },
    })
    expect(warn).toHaveBeenCalledWith('failed', {
      task: 0,
      err: 'Error: [hidden] is wrong',
      options: "{ pin: '[hidden]' }",
    })
  })
})
