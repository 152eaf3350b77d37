import { assert } from '@naru/base'
import { unprocessedOf } from '../processor/repartition-input.ts'
import type { SingleRecord } from '../processor/single-record.ts'
import {
  chooseInheritance,
  type EarlierState,
  firstOffsetsOf,
  retiredTopicsOf,
} from '../runtime/earlier-layout.ts'
import { Rewinds, withRewinds } from '../runtime/rewinds.ts'
import type { TopologyPlan } from '../topology/plan.ts'
import type { SimulatedTopics, StoredRecord } from './simulated-topics.ts'

/** What runtime/migration.ts decides, and the offsets that it leaves. */
export function simulateMigration(
  plan: TopologyPlan,
  state: EarlierState,
  topics: SimulatedTopics,
) {
  const committedAt = (topic: string, partition: number) =>
    state.offsets.find((at) => at.topic === topic && at.partition === partition)
  const isProcessed = (topic: string, { partition, offset }: StoredRecord) =>
    offset < (committedAt(topic, partition)?.offset ?? 0n)
  const sampleOf = (topic: string) => topics.read(topic).filter((it) => isProcessed(topic, it))
  const samples = new Map(plan.inputTopics.map((topic) => [topic, sampleOf(topic)]))
  const inheritance = chooseInheritance(plan, state, samples)
  const rewinds = [...retiredTopicsOf(plan, (it) => state.counts.has(it))].flatMap(
    ([input, topic]) => {
      const found = new Rewinds(input, state.counts.get(topic) as number)
      for (const [partition, records] of Map.groupBy(topics.read(topic), (it) => it.partition))
        for (const record of unprocessedOf(records, committedAt(topic, partition)))
          found.add(partition, record as SingleRecord)
      const offsets = found.offsets(state.offsets)
      assert(offsets !== undefined, `The records of ${topic} must be read from ${input} again`)
      return offsets
    },
  )
  const offsets = withRewinds(state.offsets, rewinds)
  return { inheritance, offsets: [...offsets, ...firstOffsetsOf(plan, inheritance, offsets)] }
}
