import { serdes } from '@naru/client'
import { expect, it } from 'vitest'
import { type KTable, StreamsBuilder, type Topology } from '../index.ts'
import { TaskSimulator } from '../testing/task-simulator.ts'

type Table = KTable<string, string>
type Update = [topic: string, key: string, value: string | null, timestamp: number]

const builderOf = () => new StreamsBuilder({ defaultValueSerde: serdes.string })
const concat = (left: string, right: string | null) => `${left}${right}`

function joinedWith(tableOf: (builder: StreamsBuilder) => Table): Topology {
  const builder = builderOf()
  builder
    .stream<string, string>('events')
    .leftJoin(tableOf(builder), (time, row) => `${time}:${row}`)
    .to('out')
  return builder.build()
}

/** Processes each load of updates, and then looks up the key `k` at `times`. */
async function lookUp(topologies: Topology[], loads: Update[][], times: number[]) {
  using simulator = new TaskSimulator(topologies, {
    seed: 1,
    partitions: 2,
    lateRecordTopic: 'late',
  })
  for (const load of [...loads, times.map((time): Update => ['events', 'k', `${time}`, time])]) {
    simulator.produce(
      load.map(([topic, key, value, timestamp]) => ({
        topic,
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
        timestamp,
      })),
    )
    await simulator.run()
  }
  const late = simulator.records('late').map(({ headers }) => {
    const detail = (name: string) => headers.find(({ key }) => key === `__streams.late.${name}`)
    return `${detail('reason')?.value} ${detail('timestamp')?.value}`
  })
  return [...simulator.records('out').map(({ value }) => `${value}`), ...late.sort()]
}

const oneByOne = (...updates: Update[]) => updates.map((update) => [update])
const sidesOf = (builder: StreamsBuilder) =>
  ['a', 'b'].map((topic) => builder.table<string, string>(topic)) as [Table, Table]

it('a stored join of tables has no version that lacks a row', async () => {
  const topology = joinedWith((builder) => {
    const [a, b] = sidesOf(builder)
    return a.join(b, concat, { store: 'joined' })
  })
  const updates = oneByOne(['a', 'k', 'x', 5], ['a', 'k', 'y', 10], ['b', 'k', '1', 8])
  expect(await lookUp([topology], updates, [7, 9, 11])).toEqual([
    '7:null',
    '11:y1',
    'versionUnknown 9',
  ])
})

const byForeignKey = () =>
  joinedWith((builder) => {
    const [a, b] = sidesOf(builder)
    return a.join(b, concat, { foreignKey: (row) => row })
  })

it.each<[string, Update[][], string[]]>([
  [
    'is exact for updates in order',
    oneByOne(['b', 'x', '1', 1], ['a', 'k', 'x', 5], ['b', 'x', '2', 10]),
    ['9:x1', '11:x2'],
  ],
  [
    'has no version before a right row that overtook the left one',
    oneByOne(['b', 'x', '1', 1], ['b', 'x', '2', 10], ['a', 'k', 'x', 5]),
    ['11:x2', 'versionUnknown 9'],
  ],
  [
    'has no version before a deletion that overtook the left row',
    oneByOne(['b', 'x', '1', 1], ['b', 'x', null, 10], ['a', 'k', 'x', 5]),
    ['11:null', 'versionUnknown 9'],
  ],
  [
    'reports a right row that its subscriber has left',
    oneByOne(['a', 'k', 'x', 5], ['a', 'k', 'y', 10], ['b', 'x', '1', 8]),
    ['9:null', '11:null', 'versionSkipped 8'],
  ],
  [
    'reports a left row that has changed before its response',
    [
      [['b', 'x', '1', 1]],
      [
        ['a', 'k', 'x', 5],
        ['a', 'k', 'y', 10],
      ],
    ],
    ['9:null', '11:null', 'versionSkipped 5'],
  ],
])('a foreign-key join %s', async (_, loads, expected) => {
  expect(await lookUp([byForeignKey()], loads, [9, 11])).toEqual(expected)
})

it('an aggregate of a table reports a row that is out of order, but not a snapshot', async () => {
  const topology = joinedWith((builder) =>
    sidesOf(builder)[0]
      .groupBy((_, group) => [group, ''])
      .count()
      .mapValues(String),
  )
  const snapshot = oneByOne(['a', 'p', 'k', 5], ['a', 'q', 'k', 2])
  expect(await lookUp([topology], snapshot, [9])).toEqual(['9:2'])
  const moves = oneByOne(['a', 'p', null, 10], ['a', 'p', 'other', 8])
  expect(await lookUp([topology], [...snapshot, ...moves], [11])).toEqual([
    '11:1',
    'versionSkipped 8',
  ])
})

it('the filtered aggregate of another application has exact versions, or none', async () => {
  const writer = builderOf()
  writer
    .stream<string, string>('a')
    .groupByKey()
    .reduce(concat)
    .filter((_, text) => text.length > 1)
    .toStream()
    .to('texts', { ordering: 'inPlace', emitsVersions: true })
  const reader = joinedWith((builder) => builder.table('texts', { isComputed: true }))
  const updates = oneByOne(['a', 'k', 'x', 10], ['a', 'k', 'y', 8])
  expect(await lookUp([writer.build(), reader], updates, [9, 11])).toEqual([
    '11:xy',
    'versionUnknown 9',
  ])
})
