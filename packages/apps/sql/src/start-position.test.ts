import { expect, it } from 'vitest'
import { semanticsKey } from './semantics.ts'
import { offsetResetKey, startPositionOf } from './start-position.ts'

it.each([
  ['persistent', 'standard', '', 'earliest'],
  ['persistent', 'ksqldb', '', 'latest'],
  ['push', 'standard', '', 'latest'],
  ['persistent', 'standard', 'latest', 'latest'],
  ['push', 'ksqldb', 'earliest', 'earliest'],
] as const)(
  'a %s query with %s semantics and the setting "%s" starts at %s',
  (kind, semantics, setting, start) => {
    expect(startPositionOf(kind, { [semanticsKey]: semantics, [offsetResetKey]: setting })).toBe(
      start,
    )
  },
)
