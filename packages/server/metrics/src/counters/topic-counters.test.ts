import { expect, it } from 'vitest'
import { Samples } from '../samples.ts'
import { TopicCounters } from './topic-counters.ts'

const metric = 'kafka_server_brokertopicmetrics_bytesin_total'

function read(counters: TopicCounters, existing: string) {
  const samples = new Samples(3)
  counters.collect(samples, new Set(existing))
  const byName = new Map(samples)
  const dropped = byName.get('naru_metrics_dropped_series')
  return {
    bytes: Object.fromEntries(byName.get(metric)?.map((s) => [s.labels['topic'], s.value]) ?? []),
    dropped: dropped?.find(({ labels }) => labels['metric'] === metric)?.value,
  }
}

it('merges the topics beyond the cap, and reuses the series of deleted topics', () => {
  const counters = new TopicCounters(3)
  for (const topic of 'abcda') counters.onAppend(topic, 10, 1)
  expect(read(counters, 'abcd')).toEqual({ bytes: { a: 20, b: 10, '(other)': 20 }, dropped: 2 })
  counters.onTopicDeleted('a')
  counters.onAppend('c', 5, 1)
  expect(read(counters, 'cd')).toEqual({ bytes: { c: 5, '(other)': 20 }, dropped: 1 })
})
