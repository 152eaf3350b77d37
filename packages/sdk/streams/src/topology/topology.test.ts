import { serdes } from '@naru/client'
import { expect, it } from 'vitest'
import { StreamsBuilder } from '../index.ts'
import { SingleTaskBuilder } from '../testing/task-harness.ts'
import { resolvePartitions } from './plan.ts'

function layoutOf(builder: StreamsBuilder, counts: Record<string, number>) {
  const { internalTopics } = resolvePartitions(
    builder.build().plan('app'),
    new Map(Object.entries(counts)),
  )
  return Object.fromEntries(internalTopics.map(({ name, partitions }) => [name, partitions]))
}

it.each([0, 2])('names internal topics independently of %i stateless operators', (filters) => {
  const builder = new StreamsBuilder()
  let stream = builder.stream('a')
  for (let index = 0; index < filters; index++) stream = stream.filter(() => true)
  stream.groupBy(String).count()
  expect(layoutOf(builder, { a: 4 })).toEqual({
    'app-count-1-repartition': 4,
    'app-count-1-changelog': 4,
  })
})

it('reports missing inputs', () => {
  const builder = new StreamsBuilder()
  builder.stream('a').join(builder.table('b'), String)
  expect(() => layoutOf(builder, { a: 4 })).toThrow('Missing input topics: b')
})

it('requires equal partition counts of the inputs that the Processor API declares so', () => {
  const builder = new StreamsBuilder()
  const text = { keySerde: serdes.string, valueSerde: serdes.string }
  for (const name of 'ab') builder.build().addSource(name, { topics: [name], ...text })
  builder.build().copartition(['a', 'b'])
  expect(() => layoutOf(builder, { a: 4, b: 2 })).toThrow('a has 4, b has 2')
})

it('sizes repartition topics like the largest input that they are joined with', () => {
  const builder = new StreamsBuilder()
  const right = builder.table('b', { name: 'b' })
  builder.stream('c').selectKey(String).join(right, String, { name: 'lookup' })
  builder.stream('d').join(builder.table('e', { name: 'e' }), String, { name: 'other' })
  const layout = Object.entries(layoutOf(builder, { b: 2, c: 9, d: 1, e: 3 }))
  expect(Object.fromEntries(layout.filter(([name]) => name.endsWith('-repartition')))).toEqual({
    'app-b-repartition': 9,
    'app-lookup-repartition': 9,
    'app-e-repartition': 3,
    'app-other-repartition': 3,
  })
})

it('rejects a join of a custom partitioner with the default one', () => {
  const builder = new StreamsBuilder()
  builder
    .stream('a')
    .repartition({ partitioner: () => 0 })
    .join(builder.table('b'), String)
  expect(() => layoutOf(builder, { a: 2, b: 2 })).toThrow('Joined topics must have one partitioner')
})

it("requires a processor to be repartitioned before it uses a table's store", () => {
  const layout = (isMoved: boolean) => {
    const builder = new StreamsBuilder()
    builder.table('b', { store: 'rows' })
    const input = isMoved ? builder.stream('a').repartition({ name: 'a' }) : builder.stream('a')
    input.processValues(() => ({ process() {} }), { stores: ['rows'] })
    return layoutOf(builder, { a: 2, b: 3 })
  }
  expect(() => layout(false)).toThrow('Call repartition() before that processor')
  expect(layout(true)).toMatchObject({ 'app-a-repartition': 3, 'app-rows-changelog': 3 })
})

it('rejects invalid topologies', () => {
  const grouped = new StreamsBuilder().stream('a').groupByKey()
  const table = grouped.count({ store: 's' })
  expect(() => grouped.count({ name: 'other', store: 's' })).toThrow('already has a store named s')
  expect(() => grouped.count({ store: '../s' })).toThrow("got '../s'")
  expect(() => table.suppress({ until: 'windowCloses' })).toThrow('is not windowed')
  expect(() => grouped.windowedBy({ type: 'tumbling', sizeMs: 0 }).count()).toThrow(
    'sizeMs must be an integer >= 1, got 0',
  )
  expect(() => grouped.windowedBy({ type: 'session', gapMs: 1 }).aggregate(String, String)).toThrow(
    'requires a merger',
  )
})

it('describes itself as text and as Mermaid', () => {
  const builder = new SingleTaskBuilder()
  builder.stream('a').groupByKey().count().toStream().to('out')
  builder.globalTable('g')
  expect(builder.build().describe()).toMatchInlineSnapshot(`
    "Topologies:
      Sub-topology: 0
        Source: source-1 (topics: [a])
          --> count-1
        Processor: count-1 (stores: [count-1])
          --> to-stream-1
          <-- source-1
        Processor: to-stream-1 (stores: [])
          --> sink-1
          <-- count-1
        Sink: sink-1 (topic: out)
          <-- to-stream-1
      Global store: g-global-1 (topic: g)"
  `)
  expect(builder.build().describe('mermaid')).toMatchInlineSnapshot(`
    "flowchart TD
      subgraph s0 ["Sub-topology 0"]
      n0("source-1")
      n1("count-1")
      n2("to-stream-1")
      n3("sink-1")
      end
      n4[/"a"/]
      n4 --> n0
      n0 --> n1
      n5[("count-1")]
      n1 -.- n5
      n1 --> n2
      n2 --> n3
      n6[/"out"/]
      n3 --> n6
      n7[/"g"/]
      n8[("g-global-1")]
      n7 --> n8"
  `)
})
