import { expect, it } from 'vitest'
import { Scheduler } from './scheduler.ts'
import { TimeSlicer } from './time-slicer.ts'

/** An event loop on which time passes only when a task advances it. */
class FakeLoop {
  nowMs = 0
  readonly #callbacks: (() => void)[] = []

  monotonic(): number {
    return this.nowMs
  }

  setImmediate(callback: () => void): void {
    this.#callbacks.push(callback)
  }

  tick(): void {
    for (const callback of this.#callbacks.splice(0)) callback()
  }

  runFor(durationMs: number): void {
    for (const endMs = this.nowMs + durationMs; this.nowMs < endMs;) this.tick()
  }

  /** Keeps a new slicer busy with tasks that run steps of `stepMs` until they must yield. */
  saturate({ tasks = 1, stepMs = 1 } = {}): { usedMs: number } {
    const slicer = new TimeSlicer(this)
    const usage = { usedMs: 0 }
    const work = () => {
      while (!slicer.shouldYield()) {
        this.nowMs += stepMs
        usage.usedMs += stepMs
      }
      slicer.defer(work)
    }
    for (let i = 0; i < tasks; i++) slicer.defer(work)
    return usage
  }

  /** How long a task of `slicer` waits for its turn. */
  waitOf(slicer: TimeSlicer): number {
    const startMs = this.nowMs
    let waitMs: number | undefined
    slicer.defer(() => {
      waitMs = this.nowMs - startMs
    })
    while (waitMs === undefined) this.tick()
    return waitMs
  }
}

it('runs the tasks of a slicer in FIFO order, one slice per event-loop tick', () => {
  const loop = new FakeLoop()
  const slicer = new TimeSlicer(loop)
  let trace = ''
  const work = (name: string) => {
    trace += name
    loop.nowMs += 7
    slicer.defer(() => work(name))
  }
  for (const name of 'abc') slicer.defer(() => work(name))
  for (let tick = 0; tick < 3; tick++) {
    loop.tick()
    trace += '|'
  }
  expect(trace).toBe('a|bc|ab|')
})

it('lets work run without a turn until the slice is used up or a task waits', () => {
  const loop = new FakeLoop()
  const slicer = new TimeSlicer(loop)
  expect(slicer.shouldYield()).toBe(false)
  loop.nowMs += 10
  expect(slicer.shouldYield()).toBe(true)
  loop.tick()
  expect(slicer.shouldYield()).toBe(false)
  new TimeSlicer(loop).defer(() => {})
  expect(slicer.shouldYield()).toBe(true)
})

it.each([1, 20])('keeps a tick to one slice with %i busy slicers', (count) => {
  const loop = new FakeLoop()
  for (let i = 0; i < count; i++) loop.saturate({ tasks: 10 })
  for (let tick = 0; tick < 50; tick++) {
    const startMs = loop.nowMs
    loop.tick()
    expect(loop.nowMs - startMs).toBeLessThanOrEqual(10)
  }
})

it('gives busy slicers equal time, whatever the number and length of their tasks', () => {
  const loop = new FakeLoop()
  const usages = [loop.saturate(), loop.saturate({ tasks: 1_000 }), loop.saturate({ stepMs: 15 })]
  loop.runFor(3_000)
  for (const { usedMs } of usages) expect(Math.abs(usedMs - 1_000)).toBeLessThanOrEqual(15)
})

it('gives a slicer no credit for the time that it was idle', () => {
  const loop = new FakeLoop()
  const early = loop.saturate()
  loop.runFor(1_000)
  loop.saturate()
  loop.runFor(100)
  expect(early.usedMs).toBeGreaterThanOrEqual(1_045)
})

it.each([10, 10_000])('serves an idle slicer ahead of a backlog of %i tasks', (tasks) => {
  const loop = new FakeLoop()
  const slicer = new TimeSlicer(loop)
  loop.saturate({ tasks })
  for (let round = 0; round < 10; round++) {
    expect(loop.waitOf(slicer)).toBeLessThanOrEqual(5)
    loop.runFor(20)
  }
})

it('does not make a slicer pay for a pause of the process', () => {
  const loop = new FakeLoop()
  const slicer = new TimeSlicer(loop)
  loop.saturate()
  slicer.defer(() => {
    loop.nowMs += 1_000
  })
  loop.runFor(1_000)
  expect(loop.waitOf(slicer)).toBeLessThanOrEqual(25)
})

it('leaves up to half of the time to I/O that asks for every tick', () => {
  const loop = new FakeLoop()
  const usage = loop.saturate({ tasks: 100 })
  while (loop.nowMs < 1_000) {
    loop.nowMs += 0.125
    Scheduler.of(loop).skipTick()
    loop.tick()
  }
  expect(usage.usedMs).toBeGreaterThan(450)
  expect(usage.usedMs).toBeLessThanOrEqual(600)
})
