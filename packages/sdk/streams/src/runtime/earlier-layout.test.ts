import { describe, expect, it } from 'vitest'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import { partitioners, withInheritance } from '../topology/inherited-placement.ts'
import { chooseInheritance, firstOffsetsOf, retiredTopicsOf } from './earlier-layout.ts'

const topic = 'app-rows-repartition'

function planOf(isJoined = false) {
  const builder = new StreamsBuilder()
  const table = builder.table('in', { name: 'rows', store: 'rows' })
  if (isJoined) builder.stream('other').join(table, (value) => value, { name: 'lookup' })
  return builder.build().plan('app')
}

const stateOf = (fields: readonly string[], counts: Record<string, number> = {}, offset = 9n) => ({
  counts: new Map(Object.entries({ in: 3, 'app-rows-changelog': 3, ...counts })),
  offsets: fields.map((field, partition) => ({
    topic: 'in',
    partition,
    offset,
    metadata: `naru1 ${partition + 100}${field}`,
  })),
})

const keysBy = (partitionOf: (key: Buffer, count: number) => number) =>
  Array.from({ length: 30 }, (_, index) => Buffer.from(`${index}`)).map((key) => ({
    key,
    partition: partitionOf(key, 3),
  }))

describe('the inherited partitioner', () => {
  it.each([
    ['fits the keys of every task', [' partitioners=3', ' partitioners=6', ''], [], 'crc32'],
    ['is murmur2 if several fit', [' partitioners=5'], [], 'murmur2'],
    ['is unknown if the tasks disagree', [' partitioners=1', ' partitioners=2'], [], 'unknown'],
    ['fits the sample of unchecked keys', [''], keysBy(partitioners.fnv1a), 'fnv1a'],
    ['is unknown if it was a custom one', [''], keysBy((key) => key.length), 'unknown'],
    ['is unknown if unchecked keys have expired', [''], [], 'unknown'],
  ])('%s', (_, fields, sample, partitioner) => {
    const inheritance = chooseInheritance(planOf(), stateOf(fields), new Map([['in', sample]]))
    expect(inheritance).toEqual({
      [topic]: { partitioner, inputPartitions: 3, partitions: 3, hashesInput: true },
    })
  })

  it('is murmur2 if no record has been processed', () => {
    const inheritance = chooseInheritance(planOf(), stateOf([''], {}, 0n), new Map())
    expect(inheritance[topic]?.partitioner).toBe('murmur2')
  })

  it('keeps the partition count of the state, after the input has grown', () => {
    const regrouped = 'app-in-regrouped-repartition'
    const state = stateOf([''], { in: 5, [regrouped]: 3 })
    expect(chooseInheritance(planOf(), state, new Map())).toMatchObject({
      [topic]: { partitioner: 'murmur2', inputPartitions: 3, partitions: 3 },
    })
    expect(retiredTopicsOf(planOf(), (name) => state.counts.has(name))).toEqual(
      new Map([['in', regrouped]]),
    )
  })
})

describe('an application stops', () => {
  const placement = { inputPartitions: 3, partitions: 3, hashesInput: true }

  it('if the input of an unknown partitioner grows', () => {
    const inherit = (partitioner: 'unknown' | 'crc32') => () =>
      withInheritance(planOf(), { [topic]: { ...placement, partitioner } }, new Map([['in', 4]]))
    expect(inherit('unknown')).toThrow('in has 4 partitions, but an earlier release has built')
    expect(inherit('crc32')).not.toThrow()
  })

  it('if a new join would place the same keys elsewhere', () => {
    const inherit = (partitioner: 'murmur2' | 'crc32') => () =>
      withInheritance(planOf(true), { [topic]: { ...placement, partitioner } }, new Map())
    expect(inherit('crc32')).toThrow(`app-lookup-repartition cannot be joined with ${topic}`)
    expect(inherit('murmur2')).not.toThrow()
  })
})

it('an inherited topic starts with the times of its input, once', () => {
  const state = stateOf([' Xb3k_9aQ=60 partitioners=1 since=7 sorting=50 unmarked=2', ' since=8'])
  const inheritance = chooseInheritance(planOf(), state, new Map())
  const first = firstOffsetsOf(planOf(), inheritance, state.offsets)
  expect(first).toEqual(
    ['naru1 100 Xb3k_9aQ=60 since=7 sorting=50', 'naru1 101 since=8', 'naru1 -1 since=-1'].map(
      (metadata, partition) => ({ topic, partition, offset: 0n, metadata }),
    ),
  )
  expect(firstOffsetsOf(planOf(), inheritance, [...state.offsets, ...first])).toEqual([])
})
