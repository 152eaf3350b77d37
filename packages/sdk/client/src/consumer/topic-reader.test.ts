import { expect, it, onTestFinished, vi } from 'vitest'
import { FakeBrokers } from '../testing/fake-brokers.ts'
import { Assignment } from './assignment.ts'
import { TopicReader } from './topic-reader.ts'

it('does not list all partitions for each one that has records', async () => {
  const count = 500
  const brokers = new FakeBrokers(undefined, count)
  for (const partition of brokers.partitions) partition.append('a')
  const cursorAt = (item: string) => `id:${count.toString(36)}:${Array(count).fill(item)}`
  const { signal } = new AbortController()
  const options = { topic: 't', cursor: cursorAt('0.5'), from: 'earliest', signal } as const
  // Not disposed of: the fake ignores signals, and its clock stops with the test.
  const reader = await brokers.time.drive(TopicReader.open(brokers, options))
  expect(reader.takeCursorUpdates()).toBeUndefined()
  const listing = vi.spyOn(Assignment.prototype, 'cursors', 'get')
  onTestFinished(() => listing.mockRestore())
  for (let read = 0; read < count; read++) {
    const pending = (await brokers.time.drive(reader.peek()))!
    if (read === 0) listing.mockClear()
    reader.advance(pending, pending.records)
    expect(reader.takeCursorUpdates()).toMatchObject([{ index: pending.cursor.partition }])
    expect(reader.cursor.split('1.5')).toHaveLength(read + 2)
  }
  expect(reader.cursor).toBe(cursorAt('1.5'))
  expect(listing.mock.calls.length).toBeLessThan(5)
})
