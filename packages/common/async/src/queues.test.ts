import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { KeyedQueue } from './keyed-queue.ts'
import { SerialQueue } from './serial-queue.ts'

const endings = fc.constantFrom('resolves', 'resolves', 'rejects', 'throws')
type Ending = 'resolves' | 'rejects' | 'throws'

/** A task that logs its start and its end, between which the scheduler may run anything else. */
function taskOf(scheduler: fc.Scheduler, log: string[], id: number, ending: Ending) {
  return () => {
    log.push(`start ${id}`)
    const end = () => {
      log.push(`end ${id}`)
      if (ending !== 'resolves') throw new Error(`failed ${id}`)
      return `result ${id}`
    }
    return ending === 'throws' ? end() : scheduler.schedule(Promise.resolve()).then(end)
  }
}

const outcomeOf = (result: Promise<unknown>) => result.catch((error: Error) => error.message)
const expectedOutcome = (ending: Ending, id: number) =>
  `${ending === 'resolves' ? 'result' : 'failed'} ${id}`
const inSequence = (ids: readonly number[]) => ids.flatMap((id) => [`start ${id}`, `end ${id}`])

describe('SerialQueue', () => {
  it('runs tasks one at a time, in order, and none after a failure that stops it', async () => {
    await fc.assert(
      fc.property(
        fc.scheduler(),
        fc.array(endings),
        fc.boolean(),
        async (scheduler, tasks, stopsOnFailure) => {
          const queue = new SerialQueue({ stopsOnFailure })
          const log: string[] = []
          const outcomes = tasks.map((ending, id) =>
            outcomeOf(queue.run(taskOf(scheduler, log, id, ending))),
          )
          expect([log, queue.size]).toEqual([[], tasks.length])
          const drained = await scheduler.waitFor(outcomeOf(queue.drain()))

          const failed = stopsOnFailure ? tasks.findIndex((ending) => ending !== 'resolves') : -1
          const runCount = failed < 0 ? tasks.length : failed + 1
          expect([log, queue.size]).toEqual([inSequence([...Array(runCount).keys()]), 0])
          expect(drained).toBe(failed < 0 ? undefined : `failed ${failed}`)
          expect(await Promise.all(outcomes)).toEqual(
            tasks.map((ending, id) => (id < runCount ? expectedOutcome(ending, id) : drained)),
          )
        },
      ),
    )
  })

  it('drains without waiting for later tasks', async () => {
    const queue = new SerialQueue()
    void queue.run(() => {})
    const drained = queue.drain()
    void queue.run(() => new Promise(() => {}))
    await drained
    expect(queue.size).toBe(1)
  })
})

describe('KeyedQueue', () => {
  it('runs the tasks of each key one at a time, in order, whenever they arrive', async () => {
    const submissions = fc.array(fc.record({ key: fc.nat(2), ending: endings }))
    await fc.assert(
      fc.property(fc.scheduler(), submissions, async (scheduler, tasks) => {
        const queue = new KeyedQueue<number>()
        const logs: string[][] = [[], [], []]
        const outcomes: Promise<unknown>[] = []
        for (const [id, { key, ending }] of tasks.entries()) {
          await scheduler.waitFor(scheduler.schedule(Promise.resolve()))
          const task = taskOf(scheduler, logs[key] as string[], id, ending)
          outcomes.push(outcomeOf(queue.run(key, task)))
        }
        for (const [key, log] of logs.entries()) {
          await scheduler.waitFor(queue.drain(key))
          expect(log).toEqual(inSequence(tasks.flatMap((task, id) => (task.key === key ? id : []))))
        }
        expect(await Promise.all(outcomes)).toEqual(
          tasks.map(({ ending }, id) => expectedOutcome(ending, id)),
        )
      }),
    )
  })

  it('does not delay one key for another', async () => {
    const queue = new KeyedQueue<string>()
    void queue.run('stuck', () => new Promise(() => {}))
    expect(await queue.run('other', () => 1)).toBe(1)
  })
})
