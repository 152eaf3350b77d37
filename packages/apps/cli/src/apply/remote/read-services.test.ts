import { expect, it } from 'vitest'
import { referenceTo, Secrets } from '../file/secrets.ts'
import { exposedKeys, redactorOf } from './read-services.ts'

it('hides each entry of a secret that the worker reads as a list', () => {
  const config = { transforms: referenceTo('A') }
  const secrets = new Secrets({ connectors: new Map([['c', { config }]]) }, () => 'x7-1, hunter2')
  expect(redactorOf(config, secrets)('transforms.hunter2.type is required')).toBe(
    'transforms.[hidden].type is required',
  )
})

it('finds the secrets that an export would show', () => {
  const secret = referenceTo('A')
  const config = { salt: secret, pin: secret, url: secret, topics: 'a', 'transforms.a.b': secret }
  const secrets = new Secrets({ connectors: new Map([['c', { config }]]) }, () => 'hunter2')
  const shown = { salt: 'hunter2', pin: '[hidden]', url: 'https://h/hunter2', topics: 'a' }
  const configs = Object.entries(shown).map(([name, value]) => ({
    value: { name, value, errors: [] },
  }))
  expect(exposedKeys(config, secrets, { configs })).toEqual(['salt', 'transforms.a.b'])
})
