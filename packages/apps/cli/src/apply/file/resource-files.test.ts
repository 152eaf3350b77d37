import { readFileSync } from 'node:fs'
import { Ajv } from 'ajv'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { fileSchema } from './file-schema.ts'
import { ResourceFiles } from './resource-files.ts'
import { Secrets } from './secrets.ts'

const header = 'apiVersion: naru/v1\n'
const load = (...texts: string[]) =>
  new ResourceFiles(texts.map((text, index) => ({ name: `f${index}`, text, read: () => '"int"' })))
const problemsOf = (...texts: string[]) =>
  load(...texts)
    .problems.sort((a, b) => a.line - b.line)
    .map(({ file, line, column, message }) => `${file}:${line}:${column}: ${message}`)

it('reports every problem with its line and column', () => {
  const text = `${header}topics:
  orders:
    partitions: 0
    configs:
      retention.m: 1
      cleanup.policy: shred
      naru.mirror.state: none
  a/b: {}
  empty:
acls:
  - principal: alice
    operations: [READ]
  - principal: User:bob
    operations: [REED]
quotas:
  - user: bob
    producer_byte_rate: fast
schemas:
  s:
    versions: [{ type: AVRO }, { schema: a, references: [{ name: b }] }]
connectors:
  c: { config: { topics: [a] } }
  d: { state: running }
`
  expect(problemsOf(text)).toEqual([
    'f0:4:5: partitions must be an integer from 1 to 2147483647, got 0',
    'f0:6:7: Unknown key retention.m; did you mean retention.ms?',
    'f0:7:7: Invalid value shred for cleanup.policy: it must be one of delete, compact',
    'f0:8:7: naru.mirror.state is managed by the cluster',
    expect.stringMatching(/^f0:9:3: Topic name must contain only/),
    'f0:10:3: empty must be a map, got nothing; write {} for an empty one',
    'f0:12:5: principal must be a principal such as User:alice, got "alice"',
    expect.stringMatching(/^f0:15:18: An entry of operations must be one of ALL, .*got "REED"$/),
    'f0:18:5: producer_byte_rate must be a positive number, got fast',
    'f0:21:58: subject is required',
    'f0:21:16: A version must have either file or schema',
    'f0:23:18: topics must be a string, a number or a boolean, got a list',
    'f0:24:3: config is required',
  ])
})

it('merges files, and rejects a resource that two of them declare', () => {
  const topics = (names: string) => `${header}topics: { ${names} }`
  expect([...load(topics('a: {}'), topics('b: {}')).declaration.topics!.keys()]).toEqual(['a', 'b'])
  expect(problemsOf(topics('a: {}, b.c: {}'), topics('a: {}, b_c: {}'))).toEqual([
    'f1:2:11: a is already declared at f0:2',
    'f1:2:18: Topic b_c collides with b.c',
  ])
  expect(problemsOf(topics('a: {}, a: {}'))).toEqual(['f0:2:18: The key is repeated'])
})

it('expands anchors, and keeps the spelling of numbers', () => {
  const { declaration, problems } = load(`${header}
templates:
  base: &base { partitions: 2, configs: { flush.ms: 9223372036854775807 } }
topics:
  a: { <<: *base, partitions: 3 }
connectors:
  c: { config: { connector.class: X, version: 1.10, pin: 007 } }`)
  expect(problems).toEqual([])
  const configs = { 'flush.ms': '9223372036854775807' }
  expect(declaration.topics?.get('a')).toEqual({ partitions: 3, configs })
  expect(declaration.connectors?.get('c')?.config).toMatchObject({ version: '1.10', pin: '007' })
})

it.each([
  'password: hunter2',
  'password: "hunter2',
  'password: "hunter2\\q"',
  'password: *hunter2',
  'password: !hunter2',
  'password: @hunter2',
  'password: |hunter2',
  'password: [hunter2]',
  'password: a: hunter2',
  'password:hunter2',
  '{ password:hunter2 }',
  'password: "a" hunter2',
])('never quotes a password: %s', (line) => {
  const problems = problemsOf(`${header}users:\n  alice:\n    ${line}\n`)
  expect(problems).not.toEqual([])
  expect(problems.join()).not.toContain('hunter2')
})

it.each([
  ['secrets:A', 1],
  ['SECRET:A', 1],
  [' secret:A ', 1],
  ['secrets:kafka/db:password', 0],
])('finds in the placeholder "%s" %i misspelled references', (text, count) => {
  const connectors = new Map([['c', { config: { token: `\${${text}}` } }]])
  expect(new Secrets({ connectors }, () => 'x').problems).toHaveLength(count)
})

it('locates missing, empty and misspelled secrets', () => {
  const files = load(`${header}users:
  a:
    password: \${secret:MISSING}
connectors:
  c:
    config:
      connector.class: \${secret:EMPTY}
      url: x://u:\${secret:a/b}@host`)
  const { problems } = new Secrets(files.declaration, (name) => ({ EMPTY: '' })[name])
  expect(problems.map((problem) => files.locate(problem))).toMatchObject([
    { line: 4, message: expect.stringContaining('Secret MISSING is missing') },
    { line: 8, message: 'Secret EMPTY is empty' },
    { line: 9, message: expect.stringContaining('A reference must have the form') },
  ])
})

it.each([
  [
    'an alias bomb',
    Array.from({ length: 30 }, (_, n) => `\n  - &a${n + 1} [${`*a${n},`.repeat(9)}]`).join(''),
    'too large',
  ],
  ['deep nesting', `\n  - ${'['.repeat(100)}${']'.repeat(100)}`, 'at most 32 deep'],
  ['nesting beyond the stack', `\n  - ${'['.repeat(20_000)}${']'.repeat(20_000)}`, 'too deeply'],
  ['too many values', `\n  - [${'0,'.repeat(400_000)}]`, 'tokens'],
  ['a cycle', '\n  - &self [*self]', 'has no anchor'],
])('rejects %s', (_, items, message) => {
  expect(problemsOf(`${header}templates:\n  - &a0 x${items}`)[0]).toContain(message)
})

it('treats the names of Object.prototype like other names', () => {
  const { declaration } = load(`${header}topics: { __proto__: {}, constructor: {} }`)
  expect([...declaration.topics!.keys()]).toEqual(['__proto__', 'constructor'])
})

const isValid = new Ajv().compile(JSON.parse(JSON.stringify(fileSchema)))

it.each(['guides/APPLY.md', 'reference/RESOURCE-FILES.md'])(
  'accepts the examples of %s, as the published schema does',
  (page) => {
    const text = readFileSync(new URL(`../../../../../../docs/${page}`, import.meta.url), 'utf8')
    const examples = text.match(/(?<=```yaml\n)apiVersion[^`]*/g) ?? []
    expect(examples).not.toEqual([])
    for (const example of examples) {
      expect(problemsOf(example)).toEqual([])
      expect(isValid(parse(example))).toBe(true)
      expect(isValid({ ...parse(example), topic: {} })).toBe(false)
    }
  },
)
