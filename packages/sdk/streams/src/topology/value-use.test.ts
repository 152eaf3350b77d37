import { type Serde, serdes } from '@naru/client'
import { expect, it, vi } from 'vitest'
import type { KStream } from '../dsl/fluent.ts'
import { StreamsBuilder } from '../dsl/streams-builder.ts'
import { blockOf, rowsOf } from '../processor/row-block.ts'
import { TopologyTestDriver } from '../test-driver.ts'
import { TaskHarness } from '../testing/task-harness.ts'

const json = serdes.json<{ n: number }>()

/** The values that the first task of a topology writes to its repartition topic. */
async function shuffled(builder: StreamsBuilder, value: string) {
  const harness = new TaskHarness(builder.build())
  harness.add('in', ['k', value])
  await harness.commit()
  const blocks = harness.sent.flatMap((record) => blockOf({ ...record, offset: 0n }) ?? [])
  return blocks.flatMap((block) => [...rowsOf(block)]).map((row) => row.value?.toString())
}

function summing(valueSerde: Serde<{ n: number }>, before?: (stream: Input) => Input) {
  const builder = new StreamsBuilder()
  const stream = builder.stream('in', { keySerde: serdes.string, valueSerde })
  ;(before?.(stream) ?? stream).groupByKey().reduce((a, b) => ({ n: a.n + b.n }))
  return builder
}

type Input = KStream<string, { n: number }>

const increment = (stream: Input) => stream.peek((_, value) => void value.n++)

it.each([
  ['keeps its bytes if no callback gets it', summing(json), '{ "n": 1 }'],
  ['is encoded again after a callback', summing(json, increment), '{"n":2}'],
  [
    'is encoded again after a callback in another branch',
    summing(json, (stream) => increment(stream) && stream),
    '{"n":2}',
  ],
  [
    'is encoded again by a serde that may depend on the topic',
    summing({ ...json, deserialize: (data) => json.deserialize(data) }),
    '{"n":1}',
  ],
])('a JSON value that is repartitioned %s', async (_, builder, expected) => {
  expect(await shuffled(builder, '{ "n": 1 }')).toEqual([expected])
})

it('a malformed value fails in the task that reads the input, even if it is only passed on', () =>
  expect(shuffled(summing(json), '{')).rejects.toMatchObject({ stage: 'deserialize' }))

it.each([
  ['a count', false, 1],
  ['a count beside a reduction', true, 2],
])('%s decodes a value only in the tasks that need it', async (_, reduces, times) => {
  const deserialize = vi.fn(json.deserialize)
  const builder = new StreamsBuilder()
  const valueSerde = { ...json, deserialize }
  const grouped = builder.stream('in', { keySerde: serdes.string, valueSerde }).groupByKey()
  grouped.count().toStream().to('out', { valueSerde: serdes.json() })
  if (reduces) grouped.reduce((_, last) => last, { valueSerde: json })
  using driver = new TopologyTestDriver(builder.build())
  await driver
    .input('in', { keySerde: serdes.string, valueSerde })
    .pipe({ key: 'k', value: { n: 5 } })
  const output = driver.output('out', { valueSerde: serdes.json() })
  expect(await output.read()).toMatchObject([{ value: 1 }])
  expect(deserialize).toHaveBeenCalledTimes(times)
})
