import { Client, Cluster, resolveOptions } from '@naru/client/internal'
import {
  LogBroker,
  RestorableLogs,
  SeededRandom,
  SimulatedClock,
  type Withholding,
} from '@naru/fakes'
import { describe, expect, it, vi } from 'vitest'
import { batchesIn, committedIn } from '../logs.ts'
import type { WorkerContext } from '../mirror.ts'
import type { Link } from '../store.ts'
import { PreservingCopy } from './preserving-copy.ts'

const clock = new SimulatedClock()

/** A letter is the key of a record, in an open transaction if it is a capital. A dash is a gap. */
function clientOf(text: string, ...withholdings: Withholding[]) {
  const logs = new RestorableLogs({ t: 1 })
  for (const letter of text) {
    const key = letter.toLowerCase()
    const producerId = key === letter ? undefined : 7n
    logs.log('t').append(letter === '-' ? { type: 'gap' } : { type: 'record', key, producerId })
  }
  const first = text.search(/[A-Z]/)
  const producers = first < 0 ? [] : [{ producerId: 7n, transactionStartOffset: BigInt(first) }]
  const broker = new LogBroker(logs)
  broker.onFetch = () => withholdings.shift()
  const options = resolveOptions([], { clock, random: new SeededRandom(1) })
  const client = new Client(broker.attach(new Cluster(options)))
  vi.spyOn(client, 'admin', 'get').mockReturnValue({
    transactions: { describeProducers: async () => producers },
  } as never)
  return client
}

function resume(source: string, copy: string, ...withholdings: Withholding[]) {
  const strategy = new PreservingCopy({ target: clientOf(copy) } as WorkerContext)
  const at = { link: { topic: 't' } as Link, partition: 0 }
  return clock.drive(strategy.resume(at, clientOf(source, ...withholdings), 0n))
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

describe.each(['throttled', 'empty', 'lagging'] as const)('after a fetch that is %s', (cause) => {
  it('stops at a source whose last copied batch was replaced', async () => {
    await expect(resume('abxd', 'abc', cause)).rejects.toThrow('batch at offset 2 differs')
  })

  it('reads all batches and records of a range', async () => {
    const at = { topic: 't', partition: 0 }
    const batches = batchesIn(clientOf('abcd', cause), at, { from: 0n, to: 3n })
    expect(await clock.drive(Array.fromAsync(batches))).toHaveLength(3)
    const records = committedIn(clientOf('abcd', cause), at, [0, 3])
    expect(await clock.drive(Array.fromAsync(records))).toHaveLength(3)
  })
})
