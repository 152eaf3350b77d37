import { expect, it } from 'vitest'
import { CursorText, parseCursor, selectPartitions } from './topic-cursor.ts'

const topic = { name: 't', topicId: 'id', partitionCount: 100_000 }

it('keeps its text and its updates in step with the positions', () => {
  const partitions = [0, 1, 35, ...Array.from({ length: 200 }, (_, index) => 40 + index), 99_999]
  const positions = partitions.map((partition) => {
    return { topic: 't', partition, offset: 0n, leaderEpoch: -1 }
  })
  const text = new CursorText({ topic, positions })
  const items = String(text).split(',')
  for (const position of positions) {
    for (const change of [{}, { offset: 2n ** 53n + 1n }, { leaderEpoch: position.partition }]) {
      text.move(Object.assign(position, change))
      const updates = text.takeUpdates()
      expect(updates).toHaveLength(Object.keys(change).length)
      for (const { index, item } of updates) items[index] = item
      expect(items.join()).toBe(String(text))
    }
    expect(parseCursor(String(text), topic)).toEqual({ topic, positions })
  }
})

it('fits the largest positions of 512 partitions in an HTTP header', () => {
  const largest = { topic: 't', offset: 2n ** 63n - 1n, leaderEpoch: 2 ** 31 - 1 }
  const positions = Array.from({ length: 512 }, (_, index) => ({
    ...largest,
    partition: 90_000 + 2 * index,
  }))
  const text = String(new CursorText({ topic, positions }))
  expect(text.length).toBeLessThan(14 << 10)
  expect(parseCursor(text, topic).positions).toEqual(positions)
})

it.each([
  ['no header', '7'],
  ['no entries', 'id:2:'],
  ['a partial entry', 'id:2:0.0,1'],
  ['a negative offset', 'id:2:-1.0'],
  ['a repeated partition', 'id:2:0.0,0=5.0'],
  ['an offset beyond 63 bits', `id:2:${(2n ** 63n).toString(36)}.0`],
  ['an epoch beyond 31 bits', 'id:2:0.zzzzzz'],
  ['a million digits', `id:2:${'1'.repeat(1e6)}.0`],
  ['a million entries of a former topic', `former:zzzzzz:${'0.0,'.repeat(1e6)}0.0`],
  ['more entries than partitions', `id:2:${'0.0,'.repeat(1e6)}0.0`],
])('rejects a cursor with %s', (_, text) => {
  expect(() => parseCursor(text, topic)).toThrow('The cursor must be one that a stream has sent')
})

it('orders and bounds a selection', () => {
  expect(selectPartitions(topic, { partitions: [10, 9, 10], maxPartitions: 2 })).toEqual([9, 10])
  expect(() => selectPartitions(topic, { maxPartitions: 2 })).toThrow('at most 2 partitions')
  expect(() => selectPartitions(topic, { partitions: [-1] })).toThrow('no partition -1')
})
