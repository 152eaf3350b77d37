import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type AssignableTask, assignTasks, type Candidate } from './assignor.ts'

const coldLag = 1000

/** A group whose members catch up on their tasks between rounds, and keep stale state. */
class Group {
  members: Candidate[] = []
  readonly tasks: AssignableTask[]
  readonly #standbyReplicas: number

  constructor(shapes: readonly (readonly [number, boolean])[], standbyReplicas: number) {
    this.#standbyReplicas = standbyReplicas
    this.tasks = shapes.flatMap(([length, hasChangelog], subtopologyId) =>
      Array.from({ length }, (_, at) => ({
        id: `${subtopologyId}_${at}`,
        subtopologyId,
        hasChangelog,
      })),
    )
  }

  join(): void {
    const lags = Object.fromEntries(
      this.tasks.map((task) => [task.id, task.hasChangelog ? coldLag : 0]),
    )
    this.members.push({ active: [], standby: [], warmup: [], lags })
  }

  owners(): number[] {
    return this.tasks.map(({ id }) => this.members.findIndex(({ active }) => active.includes(id)))
  }

  rebalance(): void {
    const { tasks, members: before } = this
    const options = { standbyReplicas: this.#standbyReplicas, acceptableRecoveryLag: 10 }
    this.members = assignTasks(tasks, before, options).map((assignment, index) => {
      const held = Object.values(assignment).flat()
      const { lags } = before[index]!
      expect(new Set(held).size, 'one role per task').toBe(held.length)
      const isOwnedElsewhere = (id: string) =>
        before.some(({ active }, at) => at !== index && active.includes(id))
      expect(assignment.active.filter(isOwnedElsewhere)).toEqual([])
      const isWarmerElsewhere = (id: string) =>
        lags[id]! > 10 && before.some((other) => other.lags[id]! < lags[id]!)
      expect(assignment.active.filter(isWarmerElsewhere)).toEqual([])
      const lagOf = ({ id, hasChangelog }: AssignableTask) =>
        held.includes(id) || !hasChangelog ? 0 : Math.min(coldLag, lags[id]! + 6)
      return {
        ...assignment,
        lags: Object.fromEntries(tasks.map((task) => [task.id, lagOf(task)])),
      }
    })
    const active = this.members.flatMap((member) => member.active)
    expect(new Set(active).size, 'one owner per task').toBe(active.length)
  }

  settle(): void {
    for (let round = 0; round < 8; round++) {
      this.rebalance()
      if (this.members.every(({ warmup }) => warmup.length === 0)) return
    }
    throw new Error('The assignment did not converge')
  }
}

const shapes = fc.array(fc.tuple(fc.integer({ min: 1, max: 8 }), fc.boolean()), {
  minLength: 1,
  maxLength: 4,
})

describe('assignTasks', () => {
  it('converges to a complete, balanced and stable assignment under churn', async () => {
    const events = fc.array(
      fc.tuple(fc.constantFrom('join', 'join', 'leave', 'rebalance'), fc.nat()),
      { size: 'medium', maxLength: 20 },
    )
    const property = fc.property(shapes, fc.nat(2), events, (shape, standbys, churn) => {
      const group = new Group(shape, standbys)
      group.join()
      for (const [event, index] of churn) {
        const { members } = group
        if (event === 'join') group.join()
        else if (event === 'leave' && members.length > 1) members.splice(index % members.length, 1)
        else group.rebalance()
      }
      group.settle()
      const owners = group.owners()
      const counts = group.members.map(({ active }) => active.length)
      expect(owners).not.toContain(-1)
      expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
      for (const { id, hasChangelog } of group.tasks) {
        const copies = group.members.filter(({ standby }) => standby.includes(id))
        expect(copies.length).toBe(hasChangelog ? Math.min(standbys, counts.length - 1) : 0)
      }
      group.rebalance()
      expect(group.owners()).toEqual(owners)
    })
    await fc.assert(property)
  })

  it('moves only the share of a new member', async () => {
    const property = fc.property(
      shapes,
      fc.nat(2),
      fc.integer({ min: 1, max: 5 }),
      (shape, standbys, size) => {
        const group = new Group(shape, standbys)
        for (let count = 0; count < size; count++) group.join()
        group.settle()
        const before = group.owners()
        group.join()
        group.settle()
        const destinations = group.owners().filter((owner, index) => owner !== before[index])
        expect(destinations).toEqual(Array(Math.floor(before.length / (size + 1))).fill(size))
      },
    )
    await fc.assert(property)
  })

  it('spreads each sub-topology', () => {
    const group = new Group(
      [
        [2, true],
        [2, false],
      ],
      0,
    )
    for (let count = 0; count < 2; count++) {
      group.join()
      group.settle()
    }
    expect(group.owners()).toEqual([1, 0, 1, 0])
  })
})
