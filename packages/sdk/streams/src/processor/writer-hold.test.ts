import { expect, it } from 'vitest'
import { StreamsBuilder } from '../index.ts'
import { Idleness, type Input } from './input.ts'
import type { TaskOptions } from './ports.ts'
import { ChannelLayout } from './progress.ts'
import { WriterHold } from './writer-hold.ts'
import { WriterInputs } from './writer-inputs.ts'

it('time waits for an input partition of the writer until it stops advancing', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('moved', { isUnordered: true })
    .groupByKey()
    .windowedBy({ type: 'tumbling', sizeMs: 10 })
    .count()
  const [subtopology] = builder.build().plan('reader', { watermarks: true }).subtopologies
  let now = 0
  const clock = { now: () => now, monotonic: () => now }
  const timeouts = { timeoutMs: 1000, liveTimeoutMs: undefined, closesWindows: true }
  const idleness = new Idleness(timeouts, clock)
  const input = { topic: 'moved', time: 900, position: 7n } as Input
  const options = { subtopology, partition: 0, clock } as TaskOptions
  const hold = new WriterHold([input], new ChannelLayout(undefined), idleness, options)
  const writers = [{ applicationId: 'writer', inputTopics: ['in'], streamTopics: ['in'] }]
  const inputs = new WriterInputs()

  /** Ends a round in which the partitions of the writer have reached these times. */
  function releasedAt(...times: number[]) {
    hold.update()
    now += 1000
    const offsets = times.map((time, partition) => ({
      topic: 'in',
      partition,
      metadata: `naru1 ${time}`,
    }))
    const commits = new Map([['writer', offsets]])
    const writerInputs = inputs.update(writers, [commits, commits], now)
    const lookup = { requestedAt: now, wallClockTime: now, writerInputs }
    idleness.ends = { ...lookup, endOf: () => 7n, positionsOf: () => [], lookupsOf: () => [lookup] }
    hold.update()
    return [hold.limit(), hold.positionOf(input)]
  }

  expect(releasedAt(900, 100, -1)).toEqual([100, 0n])
  input.time = 2000
  expect(releasedAt(2000, 500, -1)).toEqual([500, 0n])
  expect(releasedAt(2000, 950, -1)).toEqual([900, 7n])
  expect(releasedAt(2000, 950, -1)).toEqual([2000, 7n])
})
