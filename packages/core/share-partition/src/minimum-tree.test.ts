import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { MinimumTree } from './minimum-tree.ts'

it('finds what a search of an array finds', async () => {
  const step = fc.tuple(fc.constantFrom('insert', 'insert', 'delete', 'set'), fc.nat(), fc.nat(20))
  const property = fc.property(fc.array(step, { maxLength: 80, size: 'max' }), (steps) => {
    const tree = new MinimumTree()
    const values: number[] = []
    for (const [kind, position, value] of steps) {
      const index = position % (values.length + (kind === 'insert' ? 1 : 0))
      if (Number.isNaN(index)) continue
      if (kind === 'insert') tree.insert(index)
      if (kind === 'delete') tree.delete(index)
      else tree.set(index, value)
      values.splice(index, kind === 'insert' ? 0 : 1, ...(kind === 'delete' ? [] : [value]))
      const from = value % 7
      const found = values.findIndex((other, at) => at >= from && other <= position % 10)
      expect(tree.firstAtMost(position % 10, from) ?? -1).toBe(found)
      expect(tree.minimum).toBe(Math.min(...values))
    }
  })
  await fc.assert(property)
})
