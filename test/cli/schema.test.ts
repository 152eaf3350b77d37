import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@naru/client'
import { defaultBootstrap } from '@naru/model'
import { SchemaRegistryClient } from '@naru/serdes'
import { startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { useCommandHost } from '../support/command-host/index.ts'
import { runConsoleExamples } from '../support/guide-examples.ts'
import { run } from '../support/run.ts'
import { ServiceProcess } from '../support/service-process.ts'
import { root } from '../support/sources.ts'

const hostedNaru = useCommandHost()

const resources = new AsyncDisposableStack()
const env = { NARU_BOOTSTRAP: '', SCHEMA_REGISTRY_URL: '', INIT_CWD: '' }
let registry: SchemaRegistryClient

const cli = (line: string, input = '') => hostedNaru(line.split(' '), { env, input })
const save = (file: string, text: string) => writeFileSync(join(env.INIT_CWD, file), text)

async function stdoutOf(line: string, input?: string): Promise<string> {
  const { code, stdout, stderr } = await cli(line, input)
  expect(code, stderr).toBe(0)
  return stdout
}

const failure = (code: number, text: string) => ({ code, stderr: expect.stringContaining(text) })

beforeAll(async () => {
  const { bootstrap, directory } = resources.use(await startCluster())
  const { url } = resources.use(await ServiceProcess.start('registry', bootstrap))
  Object.assign(env, { NARU_BOOTSTRAP: bootstrap, SCHEMA_REGISTRY_URL: url, INIT_CWD: directory })
  registry = new SchemaRegistryClient({ urls: url })
})
afterAll(() => resources.disposeAsync())

// Runs first, because the guide starts with an empty registry.
describe('the serdes guide', () => {
  const guide = readFileSync(join(root, 'docs/reference/SERDES.md'), 'utf8')
  const blocks = (language: string) =>
    guide
      .split(`\`\`\`${language}\n`)
      .slice(1)
      .map((rest) => rest.slice(0, rest.indexOf('```')))

  it('has commands that print what it shows', async () => {
    save('ticket.avsc', blocks('json')[0]!)
    await runConsoleExamples('docs/reference/SERDES.md', env)
  })

  it.each(blocks('ts'))('has a program %# that prints what its comments show', async (source) => {
    const input = source
      .replace('http://localhost:8081', env.SCHEMA_REGISTRY_URL)
      .replace(defaultBootstrap, env.NARU_BOOTSTRAP)
    const stdout = await run(process.execPath, ['--input-type=module-typescript'], { input })
    expect(stdout.trimEnd().split('\n')).toEqual(source.match(/(?<= \/\/ ).*/g))
  })
})

describe('naru produce and consume', () => {
  it('encode and decode keys and values, and stop at an invalid line', async () => {
    save('key.json', '{"type":"integer"}')
    save('value.proto', 'syntax = "proto3"; message A {} message B { int64 count = 1; }')
    const flags = '--key-schema key.json --schema value.proto --message B --key-separator ='
    const result = await cli(
      `produce counts -p 0 ${flags}`,
      '1={"count":2}\n2={"count":"x"}\n3={}\n',
    )
    expect(result).toMatchObject(failure(1, 'count: expected an int64'))
    expect(await stdoutOf('consume counts -e -f %k=%v')).toBe('1={"count":"2"}')
    expect(await stdoutOf('consume counts -e --raw -f %k')).toMatch(/^\0{4}.1$/s)
  })

  it('decode a record whose schema is named by a header, and omit that header', async () => {
    await registry.register('tags-value', { schema: '{"type":"fixed","name":"Tag","size":5}' })
    const { guid } = await registry.getVersion('tags-value')
    const value = Buffer.from(`01${guid?.replaceAll('-', '')}`, 'hex')
    const headers = [{ key: '__value_schema_id', value }]
    await using client = await connect(env.NARU_BOOTSTRAP)
    await using producer = client.producer()
    // The second value looks like a prefix.
    for (const tag of ['plain', '\0\0\0\0\x01']) {
      await producer.send({ topic: 'tags', partition: 0, value: tag, headers })
    }
    const lines = (await stdoutOf('consume tags -e --format ndjson')).trim().split('\n')
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { value: '"plain"', headers: [] },
      { value: JSON.stringify('\0\0\0\0\x01'), headers: [] },
    ])
  })

  it('print data with an unknown schema id raw, but fail without the registry', async () => {
    await stdoutOf('produce binary -p 0', '\0abcde\n\0abcdf\n')
    const { stdout, stderr } = await cli('consume binary -e -f %v')
    expect(stdout).toBe('\0abcde\0abcdf')
    expect(stderr.match(/cannot decode/g)).toHaveLength(1)
    expect(await cli('consume binary -e --registry http://127.0.0.1:2')).toMatchObject(
      failure(3, 'NARU-SCH-001'),
    )
  })
})

describe('naru schema', () => {
  it('explains invalid and incompatible schemas', async () => {
    await registry.register('sizes', { schema: '"long"' })
    expect(await cli('schema check sizes - --type avro', '"int"')).toMatchObject(
      failure(1, 'long cannot be read as int'),
    )
    expect(await cli('schema register sizes - --type avro', '{')).toMatchObject(
      failure(1, 'NARU-SCH-003'),
    )
    expect(await stdoutOf('schema get sizes 1')).toBe('"long"\n')
  })

  it('deletes only after confirmation, and soft-deletes by default', async () => {
    const id = await registry.register('flags', { schema: '"boolean"' })
    expect((await cli('schema delete flags')).code).toBe(5)
    await stdoutOf('schema delete flags 1 --yes')
    expect(await stdoutOf(`schema get --id ${id}`)).toBe('"boolean"\n')
    await registry.register('flags', { schema: '"float"' })
    await stdoutOf('schema delete flags --permanent --yes')
    expect(await registry.listSubjects({ deleted: true })).not.toContain('flags')
  })

  it('registers rules in a context, shows them, and writes only if they are skipped', async () => {
    const rule = { name: 'short', kind: 'CONDITION', type: 'CEL', expr: 'size(message) < 9' }
    save('rules.json', JSON.stringify({ domainRules: [rule] }))
    const subject = ':.staging:notes-value'
    const register = `schema register ${subject} - --type avro --rule-set rules.json`
    expect(await stdoutOf(register, '"string"')).toContain('version 1 · id 1')
    expect(await stdoutOf('schema get --id 1 --context .staging')).toBe('"string"\n')
    expect(await stdoutOf(`schema rules ${subject}`)).toMatch(/short.*CONDITION.*size\(message\)/)
    const produce = `produce notes --schema ${subject}`
    expect(await cli(produce, '"a"\n')).toMatchObject(failure(1, 'cannot run: short (CEL)'))
    await stdoutOf(`${produce} --skip-rules`, '"a"\n')
    expect(await stdoutOf('consume notes -e -f %v')).toBe('"a"')
  })

  it('restores an export with its ids, references, deletes, configs and modes', async () => {
    await registry.register('z/hash', { schema: '{"type":"fixed","name":"Hash","size":4}' })
    await stdoutOf('schema register a - --type avro --reference Hash=z/hash:1', '["null","Hash"]')
    await registry.setConfig({ compatibility: 'NONE' }, 'a')
    await registry.register('a', { schema: '"double"' })
    await registry.deleteVersion('a', 1)
    await registry.register('gone', { schema: '"double"' })
    await registry.deleteSubject('gone')
    await registry.setMode('READONLY', 'z/hash')
    await registry.setConfig({ compatibility: 'FULL' }, ':.staging:')
    await registry.register(':.staging:z', { schema: '{"type":"fixed","name":"Z","size":1}' })
    await stdoutOf('schema register :.staging:a - --type avro --reference Z=z:1', '["null","Z"]')
    const archive = await stdoutOf('schema export')

    const settings = ['kafkastore.topic=_standby', 'schema.registry.group.id=standby']
    await using standby = await ServiceProcess.start('registry', env.NARU_BOOTSTRAP, settings)
    await stdoutOf(`schema import --registry ${standby.url}`, archive)
    expect(await stdoutOf(`schema export --registry ${standby.url}`)).toBe(archive)
    expect(await cli('schema import', archive.replace('double', 'bytes'))).toMatchObject(
      failure(1, 'conflicts with a:2'),
    )
  })
})
