import { expect, it } from 'vitest'
import { levelsOf, takeSample } from './levels.ts'

/** The measures that fail to level off, if `descriptors` is given for each of 100 samples. */
function growing(descriptors: (index: number) => number): string[] {
  const constants = { residentMb: 400, diskMb: 900, p50Ms: 10, p99Ms: 50, p50Ratio: 1, p99Ratio: 1 }
  const samples = Array.from({ length: 100 }, (_, index) => ({
    ...constants,
    descriptors: descriptors(index),
  }))
  return levelsOf(samples).flatMap(({ measure, isLevel }) => (isLevel ? [] : measure))
}

it('growth during the warm-up, and brief spikes, are level', () => {
  expect(growing((index) => 10 * Math.min(index, 25))).toEqual([])
  expect(growing((index) => (index % 10 === 9 ? 5000 : 500))).toEqual([])
})

it('a slow leak is not level', () => {
  expect(growing((index) => 500 + index)).toEqual(['descriptors'])
})

it('a run without samples is not level', () => {
  expect(levelsOf([]).filter(({ isLevel }) => isLevel)).toEqual([])
})

it('the latency ratios grow with a slower broker, but not with a slower machine', {
  tags: 'procfs',
}, async () => {
  const ratios = async (measured: number[], control: number[]) => {
    const broker = { pid: process.pid, dataDirectory: import.meta.dirname }
    const { p50Ratio, p99Ratio } = await takeSample(broker, { measured, control })
    return [p50Ratio, p99Ratio]
  }
  expect(await ratios([5, 10, 60], [4, 5, 20])).toEqual([2, 3])
  expect(await ratios([10, 20, 120], [8, 10, 40])).toEqual([2, 3])
  expect(await ratios([10, 20, 120], [4, 5, 20])).toEqual([4, 6])
  // A control that completes no write must not make the broker look fast.
  expect(await ratios([5, 10, 60], [])).toEqual([Infinity, Infinity])
})
