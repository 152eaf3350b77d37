import { expect, it } from 'vitest'
import type { Notice } from '../query-report.ts'
import { NoticeFeed } from './notice-feed.ts'

/** The seconds of a query's first minute at which its client gets a notice. */
function secondsOf(noticeAt: (second: number) => Notice, rowsAt: (second: number) => number) {
  const feed = new NoticeFeed(0)
  return Array.from({ length: 60 }, (_, index) => index + 1).filter(
    (second) => feed.due([noticeAt(second)], rowsAt(second), 1000 * second).length > 0,
  )
}

const warning = (value: number) => ({ subject: 'skipped', message: `${value}` })
const hint = (value: number) => ({ subject: 'wait', message: `${value}`, isHint: true })

it('a notice is sent once, or ever more rarely if it keeps changing', () => {
  expect(secondsOf(() => warning(1), Number)).toEqual([1])
  expect(secondsOf(warning, Number)).toEqual([1, 6, 16, 36])
})

it('a hint is sent while a query has no rows yet, or has stopped advancing', () => {
  expect(secondsOf(hint, () => 0)).toEqual([3, 8, 18, 38])
  expect(secondsOf(() => hint(1), Number)).toEqual([])
  const advancesUntil20 = (second: number) => hint(Math.min(second, 20))
  expect(secondsOf(advancesUntil20, () => 1)).toEqual([23])
})

it('a query ends with its latest counts, and without rows also with its hints', () => {
  const feed = new NoticeFeed(0)
  feed.due([warning(1)], 0, 1000)
  expect(feed.last([warning(1), hint(1)], true)).toEqual([])
  expect(feed.last([warning(2), hint(1)], false)).toEqual([warning(2), hint(1)])
})
