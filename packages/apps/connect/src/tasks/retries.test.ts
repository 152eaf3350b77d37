import { NaruError } from '@naru/client'
import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { Retries } from './retries.ts'

/** Both clocks count from the epoch. */
function setUp() {
  let nowMs = 0
  const retries = new Retries({ now: () => nowMs, monotonic: () => nowMs })
  retries.onRun((text) => text.replaceAll('s3cret', '[hidden]'))
  const at = (seconds: number) => {
    nowMs = seconds * 1000
    return retries
  }
  return { at, rerun: (seconds: number) => at(seconds).onRun(String) }
}

const shown = (reason: string, seconds: number) => ({
  reason,
  since: new Date(seconds * 1000).toISOString(),
})
const down = new Error('down')

describe('an operation', () => {
  const operation = {}

  it('is shown without secrets from its first failure to its end, unless it is a blip', () => {
    const { at } = setUp()
    at(10).report(operation, new Error('s3cret is down'))
    expect(at(11).current).toBeUndefined()
    expect(at(500).current).toEqual(shown('[hidden] is down', 10))
    at(500).report(operation, undefined)
    expect(at(500).current).toBeUndefined()
  })

  it('keeps a changing reason for half a minute', () => {
    const { at } = setUp()
    const reasons = new Set<string | undefined>()
    for (let second = 0; second < 60; second++) {
      at(second).report(operation, new Error(`request ${second}`))
      reasons.add(at(second).current?.reason)
    }
    expect([...reasons]).toEqual([undefined, 'request 0', 'request 30'])
  })

  it('passes its time on to the restart that follows it', () => {
    const { at } = setUp()
    at(10).report(operation, down)
    at(70).report(operation, undefined)
    at(71).onRestart(new Error('gave up'))
    expect(at(71).current).toEqual(shown('gave up', 10))
  })
})

describe('restarts', () => {
  it('are shown from the first failure until there is progress', () => {
    const { at, rerun } = setUp()
    at(10).onRestart(down)
    expect(at(40).current).toEqual(shown('down', 10))
    rerun(40)
    at(41).onRestart(new Error('still down'))
    rerun(42)
    expect(at(43).current).toEqual(shown('still down', 10))
    at(43).onProgress()
    expect(at(43).current).toBeUndefined()
    at(44).onRestart(down)
    expect(at(44).current).toEqual(shown('down', 44))
  })

  it('end for an idle task once it has outlasted its attempts', () => {
    const { at, rerun } = setUp()
    at(9000).onRestart(down)
    rerun(9000)
    expect(at(9006).current).toBeUndefined()
    at(9030).onRestart(down)
    rerun(9030)
    expect(at(9070).current).toEqual(shown('down', 9000))
    expect(at(9100).current).toBeUndefined()
  })
})

describe('requests to the brokers', () => {
  const eventOf = (error: NaruError) => ({ type: 'retry', retries: 1, error }) as const

  it.each([
    ['NARU_UNREACHABLE', 1],
    ['NARU_TIMEOUT', 11],
  ] as const)('are shown while %s recurs', (code, interval) => {
    const { at } = setUp()
    const event = eventOf(new NaruError(code, 'no broker'))
    at(0).onClientEvent(event)
    expect(at(interval).current).toBeUndefined()
    for (const count of [1, 2, 3]) at(count * interval).onClientEvent(event)
    expect(at(4 * interval).current).toEqual(shown('no broker', 0))
    expect(at(4 * interval + 3).current).toBeUndefined()
  })

  it('are not shown for a busy transactional producer', () => {
    const { at } = setUp()
    const kafka = kafkaErrors.CONCURRENT_TRANSACTIONS
    const error = Object.assign(new NaruError('NARU_UNREACHABLE', 'busy'), { kafka })
    for (let second = 0; second < 10; second++) at(second).onClientEvent(eventOf(error))
    expect(at(9).current).toBeUndefined()
  })
})
