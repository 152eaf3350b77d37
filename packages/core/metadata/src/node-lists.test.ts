import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { sharedNodes } from './node-lists.ts'

it('returns one list for equal ones, which is unaffected by changes to the argument', () => {
  const nodes = [3, 1]
  const shared = sharedNodes(nodes)
  nodes.pop()
  expect(shared).toEqual([3, 1])
  expect(sharedNodes([3, 1])).toBe(shared)
})

it('preserves the nodes and their order, even if lists collide', async () => {
  const node = fc.constantFrom(-1, 0, 1, 2, 4_096, 4_097, 2 ** 31 - 1)
  await fc.assert(
    fc.property(fc.array(node, { maxLength: 3 }), (nodes) => {
      expect(sharedNodes(nodes)).toEqual(nodes)
    }),
    { numRuns: 1_000 },
  )
})
