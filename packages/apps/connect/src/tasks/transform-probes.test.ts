import type { RawConfig } from '@naru/connect-api'
import { expect, it } from 'vitest'
import { buildTransforms } from '../transforms/index.ts'
import { routedTopic, visibilityTest } from './transform-probes.ts'

const v2 = { 'field.syntax.version': 'V2' }
const unwrap = (more = {}) => ({ type: 'ExtractNewRecordState', ...more })
const mask = (fields: string, more = {}) => ({ type: 'MaskField$Value', fields, ...more })
const replace = (options: RawConfig) => ({ type: 'ReplaceField$Value', ...options })
const route = { type: 'RegexRouter', regex: 'db\\.(.*)', replacement: '$1' }
const predicates = {
  predicates: 'users,tagged',
  'predicates.users.type': 'TopicNameMatches',
  'predicates.users.pattern': 'users',
  'predicates.tagged.type': 'HasHeaderKey',
  'predicates.tagged.name': 'tag',
}

function chainOf(steps: readonly RawConfig[]) {
  const entries = steps.flatMap((step, index) =>
    Object.entries(step).map(([key, value]) => [`transforms.t${index}.${key}`, value]),
  )
  const transforms = steps.map((_, index) => `t${index}`).join()
  const config = { transforms, ...predicates, ...Object.fromEntries(entries) }
  const chain = buildTransforms(config, 'source')
  expect(chain.problems).toEqual([])
  return chain.steps
}

const testOf = (steps: readonly RawConfig[]) => visibilityTest(chainOf(steps))

it('tells the name of a topic after the transforms', () => {
  const steps = chainOf([unwrap(), route])
  expect(['db.users', 'other'].map((it) => routedTopic(steps, it))).toEqual(['users', 'other'])
})

it.each<[RawConfig[]]>([
  [[mask('before.ssn,after.ssn', v2)]],
  [[unwrap({ 'add.fields': 'op,table' }), mask('ssn')]],
  [[unwrap(), replace({ exclude: 'ssn' })]],
  [
    [
      unwrap(),
      replace({ type: 'io.confluent.connect.transforms.ReplaceField$Value', exclude: 'ssn' }),
    ],
  ],
  [[{ type: 'Flatten$Value', delimiter: '_' }, mask('before_ssn,after_ssn')]],
  [[replace({ exclude: 'before' }), mask('after.ssn', v2)]],
  [[unwrap(), replace({ renames: 'ssn:tax' }), mask('tax')]],
  [[unwrap(), { type: 'Cast$Value', spec: 'ssn:int64' }, mask('ssn')]],
  [[unwrap(), { type: 'ValueToKey', fields: 'id' }, mask('ssn')]],
  [[unwrap(), route, mask('ssn', { predicate: 'users' })]],
  [[unwrap(), mask('ssn', { predicate: 'tagged' })]],
  [[unwrap({ 'route.by.field': 'kind' }), mask('ssn', { predicate: 'users' })]],
])('%j hides only ssn', (steps) => {
  const test = testOf(steps)
  const results = ['ssn', 'SSN', 'note'].map((field) => test?.('db.users', field))
  expect(results).toEqual(['hidden', undefined, undefined])
})

it('hides nothing in a topic that a predicate exempts', () => {
  const test = testOf([unwrap(), route, mask('ssn', { predicate: 'users' })])
  expect(test?.('db.orders', 'ssn')).toBeUndefined()
})

it.each<[RawConfig[]]>([
  [[unwrap(), replace({ include: 'id,note' })]],
  [[unwrap(), mask('ssn', { 'naru.visible.fields': 'note' })]],
  [[mask('before.ssn,after.ssn', { ...v2, 'naru.visible.fields': 'before.note,after.note' })]],
])('%j approves of note', (steps) => {
  const test = testOf(steps)
  expect(['ssn', 'note'].map((field) => test?.('db.users', field))).toEqual(['hidden', 'approved'])
})

it('is undefined without a step that hides', () => {
  expect(testOf([unwrap(), route])).toBeUndefined()
})
