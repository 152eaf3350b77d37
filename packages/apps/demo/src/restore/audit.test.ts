import { expect, it } from 'vitest'
import { auditRestore, type Contents } from './audit.ts'

const expected = {
  records: [['a', 'b', 'c']],
  schema: '"int"',
  positions: [3],
  uploadedCount: 2,
  reportedEnds: [2],
}
const restored = { records: [['a', 'b']], schema: '"int"', positions: [2] }

it('accepts the uploaded prefix, with the group at its end', () => {
  expect(auditRestore(expected, restored)).toEqual([])
})

it.each<[Partial<Contents>, string]>([
  [{ records: [['a']] }, 'has 1 of 2 uploaded records'],
  [{ records: [['a', 'c']] }, 'wrong record at offset 1'],
  [{ records: [[undefined, 'b']] }, 'wrong record at offset 0'],
  [{ records: [['a', 'b', 'c']] }, 'but 2 was reported'],
  [{ positions: [3] }, 'has the group at 3, expected 2'],
  [{ positions: [] }, 'has the group at undefined'],
  [{ schema: undefined }, 'the schema is undefined'],
])('rejects %o', (change, problem) => {
  expect(auditRestore(expected, { ...restored, ...change }).join()).toContain(problem)
})
