import { expect, it } from 'vitest'
import { referenceTo, Secrets } from '../file/secrets.ts'
import { redactorOf } from './read-services.ts'

it('hides each entry of a secret that the worker reads as a list', () => {
  const config = { transforms: referenceTo('A') }
  const secrets = new Secrets({ connectors: new Map([['c', { config }]]) }, () => 'x7-1, hunter2')
  expect(redactorOf(config, secrets)('transforms.hunter2.type is required')).toBe(
    'transforms.[hidden].type is required',
  )
})
