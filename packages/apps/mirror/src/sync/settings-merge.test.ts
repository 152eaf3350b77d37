import { expect, it } from 'vitest'
import { mergeSettings } from './settings-merge.ts'

const settings = (values: Record<string, number>) => new Map(Object.entries(values))

it("follows the source, but keeps the target's own settings", () => {
  const source = settings({ added: 1, changed: 2, overridden: 2, local: 2, same: 1 })
  const target = settings({
    changed: 1,
    overridden: 3,
    local: 3,
    same: 1,
    revoked: 1,
    own: 1,
    kept: 3,
  })
  const copied = settings({ changed: 1, overridden: 1, revoked: 1, kept: 1, gone: 1 })
  const { changes, conflicts } = mergeSettings(source, target, copied)
  expect(Object.fromEntries(changes)).toEqual({ added: 1, changed: 2, revoked: null })
  expect(conflicts).toEqual(['overridden', 'local'])
})
