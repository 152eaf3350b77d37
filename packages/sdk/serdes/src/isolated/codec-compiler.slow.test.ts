import { systemClock } from '@naru/platform'
import { Sandbox } from '@naru/platform/isolation'
import { afterAll, expect, it, vi } from 'vitest'
import { CodecCompiler } from './codec-compiler.ts'

vi.setConfig({ testTimeout: 120_000 })

const compiler = new CodecCompiler(systemClock)
afterAll(() => compiler[Symbol.dispose]())

it.each([
  ['a large schema', 1, { type: 'long', x: 'x'.repeat(70_000) }, '9223372036854775807'],
  ['a record with many values', 2, { type: 'array', items: 'int' }, `[${Array(100_001).fill(1)}]`],
])('converts %s in the sandbox', async (_, id, schema, text) => {
  const codec = await compiler.codec({ id, source: { schema: JSON.stringify(schema) } })
  using run = vi.spyOn(Sandbox.prototype, 'run')
  expect(await codec.toJson(await codec.fromJson(text))).toBe(text)
  expect(run.mock.calls.map(([name]) => name)).toEqual(['fromJson', 'toJson'])
})

it('reports invalid schemas and slow validations from the sandbox by their class', async () => {
  await expect(compiler.nameOf({ schema: '['.repeat(70_000) })).rejects.toMatchObject({
    name: 'SchemaError',
  })
  const source = { schemaType: 'JSON', schema: '{"pattern":"^(?=a)(a+)+$"}' } as const
  const codec = await compiler.codec({ id: 3, source })
  await expect(codec.fromJson(`"${'a'.repeat(50)}!"`)).rejects.toMatchObject({
    name: 'SerializationError',
    message: '$: validation took more than 1000 ms',
  })
})

it('keeps schemas with one id apart in the sandbox', { timeout: 30_000 }, async () => {
  using compiler = new CodecCompiler(systemClock)
  const doc = 'x'.repeat(70_000)
  for (const name of ['first', 'second']) {
    const schema = JSON.stringify({ type: 'enum', name: 'E', doc, symbols: [name] })
    const codec = await compiler.codec({ id: 1, source: { schema } })
    expect(await codec.toJson(await codec.fromJson(`"${name}"`))).toBe(`"${name}"`)
  }
})
