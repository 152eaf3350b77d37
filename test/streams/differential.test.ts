// Runs the same topologies and input on both TopologyTestDrivers, and compares the output bytes.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { serdes } from '@naru/client'
import { SeededRandom } from '@naru/fakes'
import { TopologyTestDriver } from '@naru/streams'
import { beforeAll, describe, expect, it } from 'vitest'
import { hasJavaTools, javaOptions } from '../support/java-tools.ts'
import { run } from '../support/run.ts'
import { isExtended, seed } from '../support/run-length.ts'
import { topologyNamed } from './topologies.ts'

/** An inner join of a stream has few results, so it always gets the longer input. */
const recordCountOf = (name: string) => (isExtended || /^stream-\w+ inner/.test(name) ? 150 : 75)

/** Every combination of one alternative per part. */
function combine(...parts: string[]): string[] {
  return parts.reduce(
    (names, part) =>
      names.flatMap((name) => part.split('|').map((word) => `${name} ${word}`.trim())),
    [''],
  )
}

const names = [
  'stateless',
  'processor',
  ...combine('aggregation', 'count|reduce|aggregate|cogroup', '|rekeyed cached'),
  'window unlimited count',
  ...combine(
    'window',
    'tumbling|hopping|sliding|session',
    'count|reduce grace rekeyed|aggregate grace|aggregate long-grace|aggregate grace suppressed',
  ),
  // With a long retention, because Java's cache serves expired sessions and its stores do not.
  ...combine(
    'window',
    'tumbling|hopping|sliding|session',
    'count cached|aggregate on-close',
    'grace retained',
  ),
  ...combine('table', '|stored', 'filter|filter-not|map|transform'),
  ...combine('table', 'stored cached|from-stream rekeyed|time-limit|time-limit bounded'),
  ...combine('table regrouped', 'count|reduce|aggregate derived'),
  ...combine('stream-stream inner', '|grace|grace asymmetric rekeyed|self'),
  ...combine('stream-stream', 'left|outer', '|grace|grace asymmetric|grace rekeyed|self', 'bursts'),
  ...combine('stream-stream', 'left|outer', 'long-grace', '|asymmetric', 'earlier'),
  // Without the optimization that causes Java's delay, the output is identical on any input.
  ...combine('stream-stream', 'left|outer', '|grace|long-grace', '|asymmetric', 'corrected'),
  ...combine('stream-table', 'inner|left', '|rekeyed derived'),
  ...combine('stream-global', 'inner|left'),
  ...combine('table-table', 'inner|left|outer', '|derived|regrouped'),
  ...combine('foreign-key', 'inner|left', '|derived|regrouped'),
]

/** Few keys, null keys, tombstones, and timestamps that repeat, jump and go back up to 25 ms. */
function generate(name: string, random: SeededRandom) {
  const below = (limit: number) => random.uint32() % limit
  const { inputTopics, globalStores } = topologyNamed(name).plan('test')
  const topics = [...inputTopics, ...globalStores.map(({ topic }) => topic)]
  let time = 0
  const records = Array.from({ length: recordCountOf(name) }, (_, index) => {
    // Java delays unmatched join records (see `earlier`), except when all close at once.
    if (name.includes('bursts') && index % 15 === 0) {
      time += 100
      return { topic: 'a', key: 'k0', value: '0', timestamp: time }
    }
    if (!name.includes('bursts')) time += below(25) === 0 ? 30 : below(4)
    return {
      topic: topics[below(topics.length)]!,
      key: below(12) === 0 ? null : `k${below(4)}`,
      value: below(8) === 0 ? null : `${index}.${below(10)}`,
      timestamp: Math.max(0, time - (below(3) === 0 ? below(26) : 0)),
    }
  })
  // Closes all windows.
  return [...records, { topic: 'a', key: 'k0', value: '0', timestamp: time + 1000 }]
}

/** With caching, Java also logs each key once per commit. */
const changelogsOf = (name: string) =>
  name.includes('cached') && !name.startsWith('table') ? ['test-store-changelog'] : []

const random = new SeededRandom(seed)
const cases = names.map((name, index) => ({
  name,
  index,
  input: generate(name, random),
  topics: name === 'stateless' ? ['out', 'other'] : ['out', ...changelogsOf(name)],
}))

/** The window of the second record closes at 9, but Java emits it only with the last record. */
const delayedJoin = {
  name: 'stream-stream left',
  index: cases.length,
  input: [0, 3, 5, 6, 9, 10, 11].map((timestamp) => ({
    topic: 'a',
    key: 'k',
    value: 'v',
    timestamp,
  })),
  topics: ['out'],
}

async function runNaru({ name, input, topics }: (typeof cases)[number]): Promise<string[]> {
  using driver = new TopologyTestDriver(topologyNamed(name), { caching: name.includes('cached') })
  const hex = (data: Buffer | null) => data?.toString('hex') ?? 'null'
  const output: string[] = []
  for (const [index, record] of input.entries()) {
    await driver.input(record.topic, { valueSerde: serdes.string }).pipe(record)
    for (const topic of topics) {
      const reader = driver.output(topic, { keySerde: serdes.bytes, valueSerde: serdes.bytes })
      for (const { key, value, timestamp } of await reader.read()) {
        output.push([index, topic, hex(key), hex(value), timestamp].join())
      }
    }
  }
  return output
}

/** A session's time is in its key. Java logs it with the input's timestamp, Naru with its end. */
const withoutChangelogTime = (line: string) => line.replace(/(-changelog,.*),\d+$/, '$1')

/**
 * Java checks for closed join windows by the last unmatched record it scanned, not the oldest, and
 * so emits some of them several input records late. Naru emits the same records, and none later.
 */
function expectSameOrEarlier(actual: string[], expected: string[]): void {
  const recordOf = (line: string) => line.slice(line.indexOf(','))
  const indexOf = (line: string) => Number.parseInt(line, 10)
  expect(actual.map(recordOf).sort()).toEqual(expected.map(recordOf).sort())
  const deadlines = new Map(expected.map((line) => [recordOf(line), indexOf(line)]))
  expect(actual.filter((line) => indexOf(line) > deadlines.get(recordOf(line))!)).toEqual([])
}

describe.skipIf(!hasJavaTools())(`Streams matches Kafka Streams (NARU_SEED=${seed})`, () => {
  let reference: string[]

  beforeAll(async () => {
    const lines = [...cases, delayedJoin].map(({ name, topics, input }) => {
      const records = input.map(
        ({ topic, key, value, timestamp }) => `${topic},${key},${value},${timestamp}`,
      )
      return `${[name, topics, ...records].join(';')}\n`
    })
    const directory = mkdtempSync(join(tmpdir(), 'naru-streams-'))
    const program = join(import.meta.dirname, 'StreamsReference.java')
    try {
      const options = { input: lines.join(''), timeoutMs: 280_000 }
      reference = (await run('java', [...javaOptions(), program, directory], options)).split('\n')
    } finally {
      rmSync(directory, { recursive: true })
    }
  }, 300_000)

  it('emits an unmatched record when its window closes, whereas Java delays it', async () => {
    const emissionTime = (output: string[]) =>
      delayedJoin.input[Number.parseInt(output[1]!, 10)]!.timestamp
    expect(emissionTime(await runNaru(delayedJoin))).toBe(9)
    expect(emissionTime(reference[delayedJoin.index]!.split(';'))).toBe(11)
  })

  it.each(cases)('$name', async (testCase) => {
    const expected = reference[testCase.index]!.split(';')
    expect(expected.length).toBeGreaterThan(5)
    const actual = await runNaru(testCase)
    if (testCase.name.includes('earlier')) expectSameOrEarlier(actual, expected)
    else if (!testCase.name.includes('session')) expect(actual).toEqual(expected)
    else expect(actual.map(withoutChangelogTime)).toEqual(expected.map(withoutChangelogTime))
  })
})
