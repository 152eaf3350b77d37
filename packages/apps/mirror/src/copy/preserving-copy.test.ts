import { batchApi } from '@naru/client/internal'
import { RestorableLogs } from '@naru/fakes'
import { expect, it } from 'vitest'
import type { WorkerContext } from '../mirror.ts'
import type { Link } from '../store.ts'
import { PreservingCopy } from './preserving-copy.ts'

/** A letter is the key of a record, in an open transaction if it is a capital. A dash is a gap. */
function clientOf(text: string) {
  const logs = new RestorableLogs({ t: 1 })
  for (const letter of text) {
    const key = letter.toLowerCase()
    const producerId = key === letter ? undefined : 7n
    logs.log('t').append(letter === '-' ? { type: 'gap' } : { type: 'record', key, producerId })
  }
  const first = text.search(/[A-Z]/)
  const producers = first < 0 ? [] : [{ producerId: 7n, transactionStartOffset: BigInt(first) }]
  return {
    offsets: (topic: string, position: 'earliest' | 'latest', partitions: number[]) =>
      logs.offsets({ topic, partitions }, position),
    admin: { transactions: { describeProducers: async () => producers } },
    [batchApi]: { fetchBatches: logs.fetch.bind(logs) },
  } as unknown as WorkerContext['target']
}

function resume(source: string, copy: string) {
  const strategy = new PreservingCopy({ target: clientOf(copy) } as WorkerContext)
  return strategy.resume({ link: { topic: 't' } as Link, partition: 0 }, clientOf(source), 0n)
}

const gap = '-'.repeat(40)

it.each([
  ['abcd', 'abc'],
  [`ab${gap}c`, `ab${gap}`],
  [`a${gap}c`, `ab${gap.slice(1)}`],
  ['a--d', 'aB'],
])('resumes if the source %s continues the copy %s', async (source, copy) => {
  expect(await resume(source, copy)).toMatchObject({ offset: BigInt(copy.length) })
})

it('stops at a source that was rewritten before a gap at the end of the copy', async () => {
  await expect(resume(`ax${gap}c`, `ab${gap}`)).rejects.toThrow('batch at offset 1 differs')
})

it('stops at a source that has the records of an open transaction without their producer', async () => {
  await expect(resume('ab-d', 'aB')).rejects.toThrow('is open in the copy at offset 1')
})
