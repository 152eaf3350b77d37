import { ConnectError, type ConnectRecord, type RawConfig } from '@naru/connect-api'
import { type DataSchema, nullData, type Value, withInferredSchema } from '@naru/data'
import { describe, expect, it } from 'vitest'
import { isInvalidData } from '../plugins/invalid-data.ts'
import { buildTransforms } from './index.ts'

const secret = '078-05-1120'
const v2 = { 'field.syntax.version': 'V2' }
const mask = (fields: string, more = {}) => ({ type: 'MaskField$Value', fields, ...more })
const exclude = (names: string, more = {}) => ({
  type: 'ReplaceField$Value',
  exclude: names,
  ...more,
})
const flatten = (delimiter: string) => ({ type: 'Flatten$Value', delimiter })
const filter = (type: string, condition: string) => ({
  type: 'io.confluent.connect.transforms.Filter$Value',
  'filter.type': type,
  'filter.condition': condition,
})
const event = (after: Value, before: Value = null) => ({
  before,
  after,
  source: { name: 'db' },
  op: 'u',
})

function chainOf(...steps: RawConfig[]) {
  const entries = steps.flatMap((step, index) =>
    Object.entries(step).map(([key, value]) => [`transforms.t${index}.${key}`, value]),
  )
  const transforms = steps.map((_, index) => `t${index}`).join()
  const chain = buildTransforms({ transforms, ...Object.fromEntries(entries) }, 'sink')
  expect(chain.problems).toEqual([])
  return (parts: Partial<ConnectRecord>) =>
    chain.steps.reduce<ConnectRecord | null>((record, step) => record && step.apply(record), {
      topic: 'users',
      key: nullData,
      value: nullData,
      ...parts,
    })
}

/** The task fails whatever `errors.tolerance` is, and no message has the value. */
function expectClosed(run: () => unknown, field: string): void {
  let error: unknown
  try {
    run()
  } catch (caught) {
    error = caught
  }
  expect(error).toBeInstanceOf(ConnectError)
  expect(isInvalidData(error)).toBe(false)
  const { message, hint, cause } = error as ConnectError
  expect(message).toContain(field)
  expect(`${message} ${hint} ${cause}`).not.toContain(secret)
}

describe.each([
  ['with a schema', withInferredSchema],
  ['without a schema', (value: Value) => ({ schema: null, value })],
])('hiding fields %s', (_, typed) => {
  const row = { ssn: secret }
  const text = JSON.stringify(row)

  it.each<[RawConfig[], Value, string]>([
    [[mask('ssn')], event(row), 'after.ssn'],
    [[exclude('ssn')], event(row), 'after.ssn'],
    [[mask('after.ssn')], event(row), 'after.ssn'],
    [[mask('after.ssn', v2)], row, 'field ssn'],
    [[mask('after.ssn', v2)], event(row, row), 'before.ssn'],
    [[mask('before.ssn,after.ssn', v2)], event({ person: row }), 'after.person.ssn'],
    [[exclude('after.ssn', v2)], event(row, row), 'before.ssn'],
    [[exclude('people.ssn', v2)], { people: [row] }, 'people.ssn'],
    [[exclude('after.ssn', v2)], event(text), 'after.ssn'],
    [[mask('ssn')], { SSN: secret }, 'SSN'],
    [[exclude('tax_id')], { taxId: secret }, 'taxId'],
    [[mask('people.ssn', v2)], { people: [row] }, 'people.ssn'],
    [[exclude('ssn')], { people: [{ id: 1 }, row] }, 'people.ssn'],
    [[mask('ssn')], event(text), 'after.ssn'],
    [[mask('after.ssn', v2)], event(text), 'after.ssn'],
    [[exclude('ssn')], text, 'field ssn'],
    [[exclude('ssn')], [row], 'field ssn'],
    [[flatten('.'), mask('ssn')], event(row), 'after.ssn'],
    [[flatten('_'), exclude('tax_id')], event({ tax_id: secret }), 'after_tax_id'],
    [[flatten('_'), mask('after_ssn')], event(row, row), 'before_ssn'],
    [[mask('person.ssn', v2)], { person_ssn: secret }, 'person_ssn'],
    [[mask('person_ssn'), flatten('_')], { person: row }, 'person.ssn'],
    [[exclude('tax', { renames: 'ssn:tax' })], row, 'field ssn'],
    [[exclude('ssn', { include: 'person' })], { person: row }, 'person.ssn'],
    [[mask('ssn,ok', { replacement: 'x' })], { ...row, ok: true }, 'cannot hide ssn'],
    [[filter('exclude', '$[?(@.ssn)]')], event(row), 'after.ssn'],
    [[filter('include', "$[?(@.level != 'top')]")], { Level: 'top', ...row }, 'Level'],
  ])('%j fails for %j', (steps, value, field) => {
    expectClosed(() => chainOf(...steps)({ value: typed(value) }), field)
  })

  it.each<[RawConfig[], Value, Value]>([
    [[mask('ssn')], { id: 'a' }, { id: 'a' }],
    [[mask('name')], { first_name: 'a', surname: 'b' }, { first_name: 'a', surname: 'b' }],
    [[exclude('id')], { _id: 'a', user_id: 'b' }, { _id: 'a', user_id: 'b' }],
    [[exclude('id')], { id: 'a', home: { id: 'b' } }, { home: { id: 'b' } }],
    [[mask('ssn')], { note: '{"ssn" is missing' }, { note: '{"ssn" is missing' }],
    [[mask('ssn')], event({ ssn: null }), event({ ssn: null })],
    [[mask('ssn,SSN')], { SSN: secret }, { SSN: '' }],
    [[mask('before.name,after.name', v2)], event({ id: 'a' }, {}), event({ id: 'a' }, {})],
    [[mask('ssn,before.ssn,after.ssn', v2)], event(row, row), event({ ssn: '' }, { ssn: '' })],
    [
      [exclude('before.ssn,after.ssn,after.home.ssn', { ...v2, renames: 'after:row' })],
      event({ ...row, id: 'a', home: { ...row, id: 'b' } }, { ...row, id: 'c' }),
      { before: { id: 'c' }, row: { id: 'a', home: { id: 'b' } }, source: { name: 'db' }, op: 'u' },
    ],
    [[exclude('before')], { before: row, after: 'a', op: 'u' }, { after: 'a', op: 'u' }],
    [[exclude('ssn', { include: 'id' })], { id: 'a', person: row }, { id: 'a' }],
    [[exclude('name', { renames: 'full:name' })], { name: 'a', full: 'b' }, { name: 'b' }],
    [
      [mask('name', { 'naru.visible.fields': 'shop' })],
      { shop: { name: 'a' } },
      { shop: { name: 'a' } },
    ],
    [[filter('exclude', '$.all[?(@.ssn)]')], { all: [{ id: 'a' }] }, { all: [{ id: 'a' }] }],
  ])('%j passes %j', (steps, value, expected) => {
    expect(chainOf(...steps)({ value: typed(value) })?.value.value).toEqual(expected)
  })

  it('applies to keys', () => {
    const apply = chainOf({ type: 'MaskField$Key', fields: 'ssn' })
    expectClosed(() => apply({ key: typed({ Ssn: secret }) }), 'Ssn')
  })

  it.each([
    [
      { type: 'MaskField$Key', fields: 'ssn' },
      { id: 'a', ssn: '' },
    ],
    [{ type: 'ReplaceField$Key', exclude: 'ssn' }, { id: 'a' }],
  ])('%j applies to the keys in the headers of a key change', (step, expected) => {
    const key = typed({ id: 'a', ssn: secret })
    const headers = ['__debezium.oldkey', '__debezium.newkey'].map((it) => ({ key: it, ...key }))
    const result = chainOf(step)({ key, headers })
    expect(result?.headers?.map(({ value }) => value)).toEqual([expected, expected])
  })
})

it('fails for a header in another case', () => {
  const apply = chainOf({ type: 'DropHeaders', headers: 'authorization' })
  const headers = (key: string) => ({ headers: [{ key, schema: null, value: secret }] })
  expectClosed(() => apply(headers('Authorization')), 'Authorization')
  expect(apply(headers('authorization'))?.headers).toEqual([])
  expect(apply(headers('trace'))?.headers).toHaveLength(1)
})

it('searches each record of a schema whose text or map may have the field', () => {
  const string = { type: 'string' } as const
  const fields = [
    { name: 'text', schema: string },
    {
      name: 'tags',
      schema: { type: 'map', keys: string, values: string, optional: true } as const,
    },
  ]
  const schema: DataSchema = { type: 'struct', fields }
  const apply = chainOf(mask('ssn'))
  const run = (text: string, tags: Value) => apply({ value: { schema, value: { text, tags } } })
  expect(run('plain', null)?.value.value).toEqual({ text: 'plain', tags: null })
  expectClosed(() => run(JSON.stringify({ ssn: secret }), null), 'text.ssn')
  expectClosed(() => run('plain', { ssn: secret }), 'tags.ssn')
})

it('fails if Drop cannot drop', () => {
  const apply = chainOf({ type: 'Drop$Value', 'schema.behavior': 'validate' })
  expectClosed(() => apply({ value: { schema: { type: 'string' }, value: secret } }), 'optional')
})

describe('a masked column that a migration removes', () => {
  const rowOf = (...columns: string[]) => {
    const fields = columns.map((name) => ({ name, schema: { type: 'string' } as const }))
    const schema: DataSchema = { type: 'struct', name: 'db.users.Value', fields }
    return { value: { schema, value: Object.fromEntries(columns.map((name) => [name, secret])) } }
  }

  it('fails the task if it was renamed, but not if it was dropped', () => {
    const apply = chainOf(mask('ssn'))
    apply(rowOf('ssn'))
    const renamed = rowOf('tax_id')
    expectClosed(() => apply(renamed), 'gained tax_id')
    expectClosed(() => apply(renamed), 'gained tax_id')
    expect(apply(rowOf())?.value.value).toEqual({})
    expect(apply(rowOf('note'))?.value.value).toHaveProperty('note')
  })

  it.each([
    [mask('ssn,tax_id'), ''],
    [mask('ssn', { 'naru.visible.fields': 'tax_id' }), secret],
  ])('passes if %j accounts for the new column', (step, expected) => {
    const apply = chainOf(step)
    apply(rowOf('ssn'))
    expect(apply(rowOf('tax_id'))?.value.value).toEqual({ tax_id: expected })
  })
})

it('never shows a lone secret, however it is nested and spelled', () => {
  const wrappers: ((value: Value) => Value)[] = [
    (value) => value,
    (value) => ({ id: 1, person: value }),
    (value) => ({ list: [null, value] }),
    (value) => ({ json: JSON.stringify(value) }),
    (value) => event(value),
    (value) => event(value, value),
  ]
  const values = ['tax_id', 'TAX_ID', 'taxId'].flatMap((name) =>
    wrappers.flatMap((inner) => wrappers.map((outer) => outer(inner({ [name]: secret })))),
  )
  const chains = [[], [flatten('.')], [flatten('_')]].flatMap((first) =>
    [mask('tax_id'), exclude('tax_id')].map((last) => chainOf(...first, last)),
  )
  const outcomes = chains.flatMap((apply) =>
    values.map((value) => {
      try {
        const output = JSON.stringify(apply({ value: { schema: null, value } }))
        return output.includes(secret) ? output : 'hidden'
      } catch (error) {
        return isInvalidData(error) ? String(error) : 'refused'
      }
    }),
  )
  expect(new Set(outcomes)).toEqual(new Set(['hidden', 'refused']))
})
