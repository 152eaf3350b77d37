import { expect, it } from 'vitest'
import { parseIdentityRules, wantedIdentity } from './identity-rules.ts'

const rules = parseIdentityRules('s.hot:default, s.(?:a|b){1,2} : INDEX Key_1,s\\..*:FULL')

it.each([
  ['s.hot', [], { kind: 'DEFAULT' }],
  ['S.AB', [], { kind: 'INDEX', index: 'Key_1' }],
  ['s.other', [], { kind: 'FULL' }],
  ['t.other', [], undefined],
  ['t.part', ['s.hot'], { kind: 'DEFAULT' }],
  ['t.part', ['s.a'], { kind: 'FULL' }],
])('gives %s below %j the identity of the first rule that applies', (name, ancestors, identity) => {
  expect(wantedIdentity(rules, name, ancestors)).toEqual(identity)
})

it.each(['FULL', ':FULL', 't:ALL', 't:INDEX', 't:NOTHING', '(:FULL', 'a:FULL;b:DEFAULT'])(
  'rejects %s',
  (value) => {
    expect(() => parseIdentityRules(value)).toThrow()
  },
)
