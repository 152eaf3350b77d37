import fc from 'fast-check'
import { expect, it } from 'vitest'
import { LatencyHistogram } from './latency-histogram.ts'

it('overestimates quantiles by at most 1% and reports the exact maximum', () => {
  const latencies = fc.array(fc.integer({ min: 0, max: 2 ** 31 - 1 }), { minLength: 1 })
  const fractions = fc.constantFrom(0.01, 0.5, 0.9, 0.99, 0.999, 1)
  fc.assert(
    fc.property(latencies, fractions, (samples, fraction) => {
      const histogram = new LatencyHistogram()
      for (const us of samples) histogram.record(us)
      const exact = samples.toSorted((a, b) => a - b)[
        Math.ceil(fraction * samples.length) - 1
      ] as number
      expect(histogram.quantile(fraction)).toBeGreaterThanOrEqual(exact)
      expect(histogram.quantile(fraction)).toBeLessThanOrEqual(exact * 1.01)
      expect(histogram.max).toBe(Math.max(...samples))
    }),
  )
})

it('clamps out-of-range values and resets on clear()', () => {
  const histogram = new LatencyHistogram()
  histogram.record(-3)
  expect(histogram.quantile(0.5)).toBe(0)
  histogram.record(1e12)
  expect(histogram.quantile(1)).toBe(2 ** 31 - 1)
  histogram.clear()
  expect([histogram.count, histogram.max, histogram.quantile(0.99)]).toEqual([0, 0, 0])
})
