import { expect, it } from 'vitest'
import { TimeSlicer } from './time-slicer.ts'

it('runs deferred tasks round-robin, one slice per turn', () => {
  let nowMs = 0
  const callbacks: (() => void)[] = []
  const slicer = new TimeSlicer({
    monotonic: () => nowMs,
    afterTurn: (each) => callbacks.push(each),
  })
  let trace = ''
  const work = (name: string) => {
    trace += name
    nowMs += 15
    slicer.defer(() => work(name))
  }
  for (const name of 'abc') slicer.defer(() => work(name))
  for (let turn = 0; turn < 3; turn++) {
    for (const callback of callbacks.splice(0)) callback()
    trace += '|'
  }
  expect(trace).toBe('a|bc|ab|')
})
