import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Consumed, StreamsBuilder, TopologyTestDriver } from '../index.ts'
import { SingleTaskBuilder, TaskHarness } from '../testing/task-harness.ts'
import type { OutputRecord, ProposedRecord } from './ports.ts'

const skipping = { onError: () => 'continue' as const }

function rejectThirteen(value: number): number {
  if (value === 13) throw new Error('unlucky')
  return value
}

it('a record that an operator drops is reported with its position', async () => {
  const builder = new StreamsBuilder()
  builder.stream('in').groupByKey().count()
  const dropped: unknown[] = []
  using driver = new TopologyTestDriver(builder.build(), {
    onDroppedRecord: (record) => dropped.push(record),
  })
  const records = [
    { key: 'a', value: 1 },
    { key: null, value: 1 },
    { key: 'a', value: null },
  ]
  await driver.input('in').pipe(...records)
  expect(dropped).toMatchObject([
    { topic: 'in', partition: 0, offset: 1n, reason: 'nullKey' },
    { topic: 'in', partition: 0, offset: 2n, reason: 'nullValue' },
  ])
  expect(driver.metrics.droppedRecords).toBe(2)
})

describe('a skipped update of a table', () => {
  const update = fc.record({
    key: fc.constantFrom('a', 'b', 'c'),
    value: fc.constantFrom(null, 1, 2, 13),
  })

  it('is never retracted from an aggregate', async () => {
    const property = fc.property(fc.array(update), async (updates) => {
      const builder = new SingleTaskBuilder()
      builder
        .table<string, number>('in')
        .mapValues(rejectThirteen)
        .groupBy((_, value) => ['all', value])
        .reduce(
          (a, b) => a + b,
          (a, b) => a - b,
          { store: 'sum' },
        )
      using driver = new TopologyTestDriver(builder.build(), skipping)
      await driver.input('in').pipe(...updates)
      const accepted = updates.filter(({ value }) => value !== 13)
      const rows = new Map(accepted.map(({ key, value }) => [key, value ?? 0]))
      expect((await driver.store('sum').get('all')) ?? 0).toBe(
        rows.values().reduce((a, b) => a + b, 0),
      )
      expect(driver.metrics.failedRecords).toBe(updates.length - accepted.length)
    })
    await fc.assert(property, { numRuns: 50 })
  })

  it('does not fail the next update of its row', async () => {
    const builder = new SingleTaskBuilder()
    builder
      .table<string, number>('in', { store: 'rows' })
      .filter((_, value) => rejectThirteen(value) > 0)
      .toStream()
      .to('out')
    using driver = new TopologyTestDriver(builder.build(), skipping)
    await driver.input('in').pipe(...[1, 13, 0].map((value) => ({ key: 'a', value })))
    expect((await driver.output('out').read()).map(({ value }) => value)).toEqual([1, null])
  })

  it('stops the task if the table has already stored it', async () => {
    const builder = new SingleTaskBuilder()
    builder
      .table<string, number>('in')
      .groupBy((_, value) => ['all', value])
      .aggregate(
        () => 0,
        (_, value, sum) => sum + rejectThirteen(value),
        (_, value, sum) => sum - value,
      )
    using driver = new TopologyTestDriver(builder.build(), skipping)
    await expect(driver.input('in').pipe({ key: 'a', value: 13 })).rejects.toThrow(
      'unlucky. Skipping it would corrupt',
    )
  })
})

describe('a write that its topic rejects', () => {
  it.each(['out', 'app-texts-changelog'])('to %s rolls back its input', async (limited) => {
    const builder = new SingleTaskBuilder()
    builder
      .stream<string, string>('in')
      .groupByKey()
      .reduce((a, b) => a + b, { store: 'texts', caching: false })
      .toStream()
      .to('out')
    const sent: OutputRecord[] = []
    const rejectionOf = ({ topic, value }: ProposedRecord) =>
      [limited, 'dead'].includes(topic) && (value?.length ?? 0) > 8 ? 'too large' : undefined
    const collector = { send: (record: OutputRecord) => sent.push(record), rejectionOf }
    const harness = new TaskHarness(builder.build(), { collector, deadLetterTopic: 'dead' })
    harness.add('in', ['k', '"a"'], ['k', '"very long text"'], ['k', '"b"'])
    await harness.commit()
    expect(sent.findLast(({ topic }) => topic === 'out')?.value?.toString()).toBe('"ab"')
    const letter = sent.find(({ topic }) => topic === 'dead')!
    expect(letter.value).toBeNull()
    expect(letter.headers.at(-1)).toEqual({
      key: '__streams.errors.offset',
      value: Buffer.from('1'),
    })
  })
})

describe('event time', () => {
  function counting(consumed: Consumed<string, number>, options = {}) {
    const builder = new SingleTaskBuilder()
    builder
      .stream<string, number>('in', consumed)
      .mapValues(rejectThirteen)
      .groupByKey()
      .windowedBy({ type: 'tumbling', sizeMs: 10, graceMs: 0 })
      .count()
    const topology = builder.build()
    const [subtopology] = topology.plan('app', { watermarks: true }).subtopologies
    return new TaskHarness(topology, { ...options, subtopology: subtopology! })
  }

  it('advances with a record that an operator skips', async () => {
    const harness = counting({}, skipping)
    harness.add('in', ['a', '1', 1], ['a', '13', 5000], ['a', '2', 2])
    const [offset] = await harness.commit()
    expect(harness.task.metrics).toMatchObject({ failedRecords: 1, lateRecords: 1 })
    expect(offset?.metadata).toMatch(/^naru1 5000 \S+=5000$/)
  })

  it('advances with a record that stops the task, which commits those before', async () => {
    const harness = counting({})
    harness.add('in', ['a', '1', 1], ['a', '13', 5000], ['a', '2', 2])
    expect(() => harness.task.process()).toThrow('in-3 at offset 1')
    expect(harness.task.hasStoppedAtRecord).toBe(true)
    expect(await harness.task.flush()).toMatchObject([
      { offset: 1n, metadata: expect.stringMatching(/^naru1 5000 \S+=5000$/) },
    ])
  })

  it.each([
    ['the timestamp of its record', (_: string, timestamp: number) => timestamp, 0],
    ['its key', (key: string) => +key, 1],
  ])(
    'advances with a tombstone only by a time of its own, given %s',
    async (_, timeOf, lateRecords) => {
      const harness = counting({
        timestampExtractor: ({ key, value, timestamp }) => value ?? timeOf(key, timestamp),
      })
      harness.add('in', ['a', '1', 5000], ['5000', null, 5000], ['a', '2', 5000])
      await harness.commit()
      expect(harness.task.metrics.lateRecords).toBe(lateRecords)
    },
  )
})
