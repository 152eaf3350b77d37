import { execFileSync } from 'node:child_process'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { TransientSet } from './transient-set.ts'

it('behaves like Set', async () => {
  const step = fc.record({
    operation: fc.constantFrom('add', 'delete', 'clear'),
    member: fc.nat(3),
  })
  await fc.assert(
    fc.property(fc.array(step), (steps) => {
      const [set, plain] = [new TransientSet<number>(), new Set<number>()]
      for (const { operation, member } of steps) {
        set[operation as 'add'](member)
        plain[operation as 'add'](member)
        expect([...set]).toEqual([...plain])
        expect([set.size, set.has(member)]).toEqual([plain.size, plain.has(member)])
      }
    }),
  )
})

it('allows deletion during iteration', () => {
  const set = new TransientSet<number>()
  for (const member of [1, 2, 3]) set.add(member)
  const read: number[] = []
  for (const member of set) {
    set.delete(member)
    read.push(member)
  }
  expect([read, set.size]).toEqual([[1, 2, 3], 0])
})

/** Ages the set into the old generation, churns its members, and prints the megabytes promoted. */
const program = `
  import { getHeapSpaceStatistics } from 'node:v8'
  import { TransientSet } from '${new URL('transient-set.ts', import.meta.url).href}'
  const set = process.argv[1] === 'plain' ? new Set() : new TransientSet()
  const old = () => getHeapSpaceStatistics().find((space) => space.space_name === 'old_space').space_used_size
  let young
  for (let i = 0; i < 3e5; i++) young = new Array(100).fill(i)
  const before = old()
  for (let i = 0; i < 1e5; i++) {
    const member = new Array(50).fill(i)
    set.add(member)
    set.delete(member)
  }
  console.log((old() - before) / 1e6)
`

/** A full collection would hide what was promoted, and V8 times those by the machine's speed. */
const flags = [
  '--min-semi-space-size=4',
  '--max-semi-space-size=4',
  '--initial-old-space-size=512',
  '--no-incremental-marking',
  '--input-type=module',
]

function promotedMb(kind: string): number {
  const output = execFileSync(process.execPath, [...flags, '-e', program, kind])
  return Number(output.toString())
}

it('does not promote deleted members to the old generation', () => {
  expect(promotedMb('plain')).toBeGreaterThan(5)
  expect(promotedMb('transient')).toBeLessThan(1)
})
