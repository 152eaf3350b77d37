import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { formatMarkdown } from './report.ts'
import { type Summary, summarize, verdictOf } from './statistics.ts'

const summary = (...samples: number[]) => summarize(samples) as Summary

it('summarizes rounds by their median and range', () => {
  expect(summarize([9, 100, 1, 10, 2])).toMatchObject({ median: 9, min: 1, max: 100 })
  expect(summarize([])).toBeUndefined()
})

it('reports a difference only if every round of one side beats every round of the other', async () => {
  const rounds = fc.array(fc.nat(12), { minLength: 3, maxLength: 5 })
  const beats = (a: number[], b: number[]) => a.every((x) => b.every((y) => x > y))
  await fc.assert(
    fc.property(rounds, rounds, fc.integer({ min: -12, max: 12 }), (baseline, base, shift) => {
      const current = base.map((value) => value + shift)
      const verdicts = (['higher', 'lower'] as const).map((better) =>
        verdictOf(summary(...baseline), summary(...current), better),
      )
      if (beats(current, baseline)) expect(verdicts).toEqual(['better', 'worse'])
      else if (beats(baseline, current)) expect(verdicts).toEqual(['worse', 'better'])
      else expect(verdicts).toEqual(['within spread', 'within spread'])
    }),
  )
})

it('gives no verdict on fewer than three rounds', () => {
  expect(verdictOf(summary(1, 2), summary(100, 200), 'higher')).toBe('too few rounds')
})

it('formats medians, ranges and ratios as Markdown', () => {
  const metric = { row: '16k', name: 'Writes', unit: 'MB/s', better: 'higher' } as const
  const common = { ...metric, pairing: 'defaults', isBaselineUnsynced: false } as const
  const rows = [
    { ...common, baseline: summary(1000, 1200.4, 99.5), current: summary(2500, 3000, 2000) },
    { ...common, baseline: undefined, current: summary(0.5, 1.234, 2) },
  ]
  expect(formatMarkdown(rows, { baseline: 'old', current: 'new' }).split('\n')).toEqual([
    '| Workload | Pairing | old | new | Ratio | Verdict |',
    '| --- | --- | ---: | ---: | ---: | --- |',
    '| Writes (MB/s) | defaults | 1,000 (99.5 to 1,200) | 2,500 (2,000 to 3,000) | 2.50x | better |',
    '| Writes (MB/s) | defaults | not measured | 1.23 (0.500 to 2.00) |  |  |',
    '',
  ])
})
