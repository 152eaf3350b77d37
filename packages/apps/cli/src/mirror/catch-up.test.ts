import type { MirrorStatus } from '@naru/mirror'
import { expect, it } from 'vitest'
import { CatchUp } from './catch-up.ts'

function status(position: number, sourceEnd: number | null): MirrorStatus[] {
  const lag = sourceEnd === null ? null : sourceEnd - position
  const partitions = [{ partition: 0, position, sourceEnd, lag }]
  return [{ id: '1', lag, topics: [{ topic: 'orders', state: 'mirroring', partitions }] }] as never
}

it('waits for the first known end of the source, although the lag never reaches 0', () => {
  const catchUp = new CatchUp()
  const polls = [status(0, null), status(10, 100), status(90, 150), status(140, 200)]
  expect(polls.map((poll) => catchUp.remaining(poll))).toEqual([null, 90, 10, 0])
})

it('does not wait for offsets that the source no longer has', () => {
  const catchUp = new CatchUp()
  expect([status(0, 100), status(5, 5)].map((poll) => catchUp.remaining(poll))).toEqual([100, 0])
})
