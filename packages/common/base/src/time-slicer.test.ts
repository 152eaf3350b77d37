import { expect, it } from 'vitest'
import { TimeSlicer } from './time-slicer.ts'

it('runs deferred tasks round-robin, one slice per event-loop tick', () => {
  let nowMs = 0
  const callbacks: (() => void)[] = []
  const slicer = new TimeSlicer({
    monotonic: () => nowMs,
    setImmediate: (callback) => callbacks.push(callback),
  })
  let trace = ''
  const work = (name: string) => {
    trace += name
    nowMs += 15
    slicer.defer(() => work(name))
  }
  for (const name of 'abc') slicer.defer(() => work(name))
  for (let tick = 0; tick < 3; tick++) {
    for (const callback of callbacks.splice(0)) callback()
    trace += '|'
  }
  expect(trace).toBe('a|bc|ab|')
})
