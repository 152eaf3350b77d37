import type { RawConfig } from '@naru/connect-api'
import { parseConfig } from '@naru/connect-api/internal'
import { parseExtendedJson } from '@naru/data/internal'
import { expect, it } from 'vitest'
import { type CdcConfig, keys, validate } from './config.ts'
import { FieldGuard } from './field-guard.ts'

const users = { db: 'shop', coll: 'users' }
const base = { 'topic.prefix': 'p', 'mongodb.hosts': 'db:27017' }
const configOf = (config: RawConfig) =>
  parseConfig(keys, { ...base, ...config }).config as CdcConfig

interface Event {
  readonly after?: object
  readonly updatedFields?: object
}

function check(excluded: string, event: Event, config: RawConfig = {}): void {
  const guard = new FieldGuard(configOf({ 'field.exclude.list': excluded, ...config }))
  const bson = (document?: object) => document && parseExtendedJson(JSON.stringify(document))
  guard.start([users])
  guard.checkOf(users)({
    before: undefined,
    after: bson(event.after),
    updatedFields: bson(event.updatedFields),
  })
}

it.each<[string, Event, string]>([
  ['shop.users.ssn', { after: { SSN: 1 } }, 'SSN'],
  ['shop.users.ssn', { after: { person: { ssn: 1 } } }, 'person.ssn'],
  ['shop.users.person.ssn', { after: { ssn: 1 } }, 'ssn'],
  ['shop.users.person.ssn', { after: { 'person.ssn': 1 } }, 'person.ssn'],
  ['shop.users.person.ssn', { after: { person: [{ ssn: 1 }, { Ssn: 1 }] } }, 'person.Ssn'],
  ['shop.users.ssn', { updatedFields: { 'people.3.ssn': 1 } }, 'people.ssn'],
  ['shop.user.ssn', { after: { ssn: 1 } }, 'ssn'],
  ['users.person.ssn', { after: { person: { ssn: 1 } } }, 'person.ssn'],
  ['shop.users._id', { after: { _id: 1 } }, '_id'],
])('%s fails for %j', (excluded, event, field) => {
  expect(() => check(excluded, event)).toThrow(`the field ${field} of shop.users visible`)
})

it.each<[string, Event, RawConfig?]>([
  ['shop.users.ssn', { after: { _id: 1 } }],
  ['*.*.people.ssn', { after: { people: [{ ssn: 1 }, {}] }, updatedFields: { 'people.0.ssn': 1 } }],
  ['shop.users.name', { after: { name: 1, pet: { name: 2 } }, updatedFields: { 'pet.name': 2 } }],
  ['shop.later.ssn', { after: { _id: 1 } }],
  ['shop.users.name', { after: { pet: { name: 2 } } }, { 'naru.visible.fields': 'shop.users.pet' }],
])('%s passes %j', (excluded, event, config) => {
  expect(() => check(excluded, event, config)).not.toThrow()
})

it('refuses an exclusion that can match nothing', () => {
  const config = { 'collection.include.list': 'shop.users' }
  expect(() => check('users.person.ssn', {}, config)).toThrow('whose collection is not captured')
  expect(validate(configOf({ 'cursor.pipeline': '[{"$unset": "ssn"}]' }))).toMatchObject([
    { message: expect.stringContaining('write fullDocument.ssn') },
  ])
})
