import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Assignment, assignTasks } from './assignor.ts'

const tasksOf = (count: number) => Array.from({ length: count }, (_, index) => `t-${index}`)

/** One rebalance of members that run what they were last assigned. */
function rebalance(
  previous: Assignment | undefined,
  ids: readonly string[],
  tasks: readonly string[],
  maxDelayMs = 0,
) {
  const members = ids.map((memberId) => ({ memberId, owned: previous?.members[memberId] ?? [] }))
  return assignTasks({ members, tasks, previous, maxDelayMs })
}

describe('assignor', () => {
  it('revokes tasks in one rebalance, and gives them to a new member in the next', () => {
    const tasks = tasksOf(4)
    const revoking = rebalance(rebalance(undefined, ['a'], tasks), ['a', 'b'], tasks)
    expect(revoking.members).toEqual({ a: ['t-0', 't-1'], b: [] })
    expect(rebalance(revoking, ['a', 'b'], tasks).members).toEqual({
      a: ['t-0', 't-1'],
      b: ['t-2', 't-3'],
    })
  })

  describe('after a member has left', () => {
    const tasks = tasksOf(2)
    const waiting = rebalance(rebalance(undefined, ['a', 'b'], tasks), ['a'], tasks, 1000)

    it('delays its tasks, but not new ones', () => {
      expect(waiting).toEqual({ members: { a: ['t-0'] }, delayed: ['t-1'], delayMs: 1000 })
      expect(rebalance({ ...waiting, delayMs: 400 }, ['a'], tasksOf(3), 1000)).toEqual({
        members: { a: ['t-0', 't-2'] },
        delayed: ['t-1'],
        delayMs: 400,
      })
    })

    it('gives them to a replacement at once', () => {
      expect(rebalance(waiting, ['a', 'c'], tasks, 1000).members).toEqual({
        a: ['t-0'],
        c: ['t-1'],
      })
    })

    it('gives them to the others when the delay has passed', () => {
      expect(rebalance({ ...waiting, delayMs: 0 }, ['a'], tasks, 1000).members).toEqual({
        a: tasks,
      })
    })
  })

  it('leaves a task that two members claim with its last owner', () => {
    const previous = rebalance(undefined, ['a', 'b'], ['t-0'])
    const members = ['b', 'a'].map((memberId) => ({ memberId, owned: ['t-0'] }))
    expect(assignTasks({ members, tasks: ['t-0'], previous, maxDelayMs: 0 }).members).toEqual({
      a: ['t-0'],
      b: [],
    })
  })

  it('never moves a running task directly, and is balanced and stable after two rebalances', async () => {
    const step = fc.tuple(
      fc.shuffledSubarray([...'abcdef'], { minLength: 1 }),
      fc.subarray(tasksOf(20)),
    )
    const check = (steps: [string[], string[]][]) => {
      let previous: Assignment | undefined
      for (const [ids, tasks] of steps) {
        const first = rebalance(previous, ids, tasks)
        for (const id of ids) {
          const ofOthers = ids.flatMap((other) =>
            other === id ? [] : (previous?.members[other] ?? []),
          )
          expect(first.members[id]!.filter((task) => ofOthers.includes(task))).toEqual([])
        }
        previous = rebalance(first, ids, tasks)
        const loads = Object.values(previous.members)
        expect(loads.flat().sort()).toEqual(tasks.toSorted())
        const sizes = loads.map(({ length }) => length)
        expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1)
        const again = rebalance(previous, ids, tasks)
        for (const id of ids)
          expect(new Set(again.members[id])).toEqual(new Set(previous.members[id]))
      }
    }
    await fc.assert(fc.property(fc.array(step, { maxLength: 6 }), check))
  })
})
