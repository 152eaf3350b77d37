import type { SourcePosition } from '@naru/connect-api'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { LogCursor } from './log-cursor.ts'

/** Replays the log from `offset` for a number of steps. Its entries are transaction sizes. */
function replay(sizes: readonly number[], offset: SourcePosition, maxSteps: number) {
  const cursor = new LogCursor(offset)
  const delivered: string[] = []
  const steps = sizes.flatMap((size, id) => {
    if (id < Number(offset['next'])) return []
    const changes = Array.from({ length: size }, (_, index) => () => {
      if (cursor.admit()) delivered.push(`${id}.${index}`)
    })
    return [() => cursor.begin(`${id}`), ...changes, () => cursor.advance({ next: id + 1 })]
  })
  for (const step of steps.slice(0, maxSteps)) step()
  return { delivered, offset: cursor.offset }
}

it('delivers each change once, wherever reading is interrupted', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(5)), fc.array(fc.nat(8)), (sizes, interruptions) => {
      let offset: SourcePosition = { next: 0 }
      const delivered = [...interruptions, Infinity].flatMap((steps) => {
        const run = replay(sizes, offset, steps)
        offset = run.offset
        return run.delivered
      })
      expect(delivered).toEqual(replay(sizes, { next: 0 }, Infinity).delivered)
      expect(offset).toEqual({ next: sizes.length })
    }),
  )
})

it('remembers a partial transaction while the position advances before it', () => {
  const cursor = new LogCursor({ next: 0, transaction: 'a', changes: 2 })
  cursor.advance({ next: 1 })
  expect(cursor.offset).toEqual({ next: 1, transaction: 'a', changes: 2 })
})
