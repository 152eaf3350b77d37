import { setImmediate as nextTurn } from 'node:timers/promises'
import { kafkaErrors } from '@naru/model'
import { expect, it } from 'vitest'
import { brokerError, NaruError } from '../errors.ts'
import { maxCallsInFlight, SharedChannels } from './shared-channels.ts'

const address = { host: 'a', port: 1 }
const timeout = new NaruError('NARU_TIMEOUT', 'The broker did not respond', { outcome: 'unknown' })

class Channel {
  closes = 0
  close(): void {
    this.closes++
  }
}

function setUp() {
  const channels = new SharedChannels<Channel>()
  const opened: Channel[] = []
  let started = 0
  const open = async () => opened[opened.push(new Channel()) - 1] as Channel
  /** Starts a call, which runs until its `end` is called. */
  const start = (target = address) => {
    const { promise, resolve } = Promise.withResolvers<NaruError | undefined>()
    const result = channels.use(target, open, async () => {
      started++
      const error = await promise
      if (error !== undefined) throw error
    })
    return {
      end(error?: NaruError) {
        resolve(error)
        return result
      },
    }
  }
  return {
    channels,
    start,
    started: () => started,
    closes: () => opened.map(({ closes }) => closes),
  }
}

it('shares a channel among the concurrent calls to a broker, and closes it with the last', async () => {
  const { start, closes } = setUp()
  const [first, second, other] = [start(), start(), start({ host: 'b', port: 1 })]
  await first.end()
  expect(closes()).toEqual([0, 0])
  await second.end()
  expect(closes()).toEqual([1, 0])
  await Promise.all([start().end(), other.end()])
  expect(closes()).toEqual([1, 1, 1])
})

it('opens a new channel after a timeout, and leaves the old one to its calls', async () => {
  const { start, closes } = setUp()
  const [failing, running] = [start(), start()]
  await expect(failing.end(timeout)).rejects.toBe(timeout)
  const later = start()
  expect(closes()).toEqual([0, 0])
  await running.end()
  await start().end()
  expect(closes()).toEqual([1, 0])
  await later.end()
  expect(closes()).toEqual([1, 1])
})

it('starts further calls as earlier ones end', async () => {
  const { start, started, closes } = setUp()
  const calls = Array.from({ length: maxCallsInFlight + 2 }, () => start())
  await nextTurn()
  expect(started()).toBe(maxCallsInFlight)
  await calls[0]?.end()
  await nextTurn()
  expect(started()).toBe(maxCallsInFlight + 1)
  await Promise.all(calls.map((call) => call.end()))
  expect(closes()).toEqual([1])
})

it('does not send the waiting calls after a timeout, so that they can fail over', async () => {
  const { start, started } = setUp()
  const [failing] = Array.from({ length: maxCallsInFlight }, () => start())
  const waiting = start().end()
  await nextTurn()
  await Promise.all([
    expect(failing?.end(timeout)).rejects.toBe(timeout),
    expect(waiting).rejects.toMatchObject({ code: 'NARU_UNREACHABLE', outcome: 'not-applied' }),
  ])
  expect(started()).toBe(maxCallsInFlight)
})

it('keeps the channel after an error from the broker', async () => {
  const { start, closes } = setUp()
  const [failing, running] = [start(), start()]
  const error = brokerError(kafkaErrors.UNKNOWN_TOPIC_OR_PARTITION, 'explain orders:9')
  await expect(failing.end(error)).rejects.toBe(error)
  await Promise.all([start().end(), running.end()])
  expect(closes()).toEqual([1])
})

it('tries again after a channel could not be opened', async () => {
  const { channels, start, closes } = setUp()
  const open = () => Promise.reject(new Error('no key'))
  await expect(channels.use(address, open, async () => {})).rejects.toThrow('no key')
  await start().end()
  expect(closes()).toEqual([1])
})
