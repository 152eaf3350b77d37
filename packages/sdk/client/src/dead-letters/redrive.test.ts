import { encodeBatch } from '@naru/records'
import { expect, it, vi } from 'vitest'
import { batchApi } from '../batch-api-key.ts'
import type { FetchFrom } from '../consumer/single-fetch.ts'
import type { TopicView } from '../topic-view.ts'
import type { ClientPort } from './client-port.ts'
import { DeadLetterLog } from './dead-letter-log.ts'
import { Redrive } from './redrive.ts'

const context = { group: 'g', topic: 'jobs', partition: '0', offset: '0' }
const headers = Object.entries(context).map(([name, text]) => ({
  key: `__dlq.errors.${name}`,
  value: Buffer.from(text),
}))
const letter = encodeBatch([{ key: null, value: Buffer.from('job'), headers, timestamp: 0n }])
const empty = { batches: Buffer.of(), aborted: [], highWatermark: 2n, currentLeaderEpoch: 0 }

it.each(['dlq.jobs.redriven', 'dlq.jobs', 'jobs'])(
  'a redrive reports a wait for %s, and an interruption ends it without a checkpoint',
  async (stalledTopic) => {
    const interruption = new AbortController()
    const transaction = vi.fn()
    const onWait = vi.fn()
    let emptyFetches = 0
    const fetchBatches = async ({ topic, offset }: FetchFrom) => {
      if (topic === 'dlq.jobs' && offset === 0n)
        return { ...empty, batches: letter, nextOffset: 1n }
      if (topic !== stalledTopic) return { ...empty, nextOffset: 2n }
      if (interruption.signal.aborted) throw new Error('A fetch follows the interruption')
      if (++emptyFetches === 10) interruption.abort()
      return { ...empty, nextOffset: offset }
    }
    const client = {
      admin: { findTopic: async () => ({ partitions: [{}] }) },
      producer: () => ({ initTransactions: async () => {}, transaction, [Symbol.dispose]() {} }),
      offsets: async (_: string, position: string) =>
        new Map([[0, position === 'latest' ? 2n : 0n]]),
      [batchApi]: { logs: { fetchBatches } },
    } as unknown as ClientPort
    const options = { signal: interruption.signal, onWait }
    const log = new DeadLetterLog(client, 'g', { name: 'dlq.jobs' } as TopicView, options)
    const result = await new Redrive(client, log, new Set(['jobs']), options).run()
    expect(result).toMatchObject({ sent: new Map(), isComplete: false })
    expect(onWait.mock.calls).toMatchObject([[{ topic: stalledTopic }]])
    expect(transaction).not.toHaveBeenCalled()
  },
)
