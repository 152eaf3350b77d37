import { type RestorableLog, RestorableLogs } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { batchApi } from '../batch-api-key.ts'
import { brokerError } from '../errors.ts'
import { formatPartition } from '../partition-views.ts'
import { serve } from '../testing/served-logs.ts'
import { HistoryChangedError, HistoryGuard } from './history-guard.ts'
import { decodeMarks, encodeMarks, type Mark, marksField, marksIn } from './marks.ts'

const out = { topic: 'out', partition: 0 }
const check = (logs: RestorableLogs, marks: readonly Mark[]) =>
  new HistoryGuard(logs).findMismatch(marks, () => 'transactions')
const markAt = (logs: RestorableLogs, offset: bigint, kind: Mark['kind'] = 'written') =>
  new HistoryGuard(logs).mark([{ ...out, offset }], kind)

/** Two committed transactions, at offsets 0 and 2, and the marks after each. */
async function twoCommits() {
  const logs = new RestorableLogs({ out: 1 })
  const log = logs.log('out')
  const first = await markAt(logs, log.commit(7n))
  return { logs, log, first, second: await markAt(logs, log.commit(7n)) }
}

describe('after a restore', () => {
  it('names the partition and both points if the output was lost, though it has grown again', async () => {
    const { logs, log, second } = await twoCommits()
    logs.restore({ 'out:0': 2 })
    for (let count = 0; count < 3; count++) log.commit(8n)
    expect(await check(logs, second)).toBe(
      'out:0 was written up to offset 3, but restored only up to offset 2',
    )
  })

  it('finds output whose position was lost, unless it may be repeated', async () => {
    const { logs, first } = await twoCommits()
    logs.restore()
    expect(await check(logs, first)).toBe(
      'out:0 was written up to offset 1 according to the positions, but restored with a later commit at offset 2',
    )
    expect(await new HistoryGuard(logs).findMismatch(first)).toBeUndefined()
  })

  it.each(['throttled', 'empty', 'lagging'] as const)(
    'finds output whose position was lost, though every other fetch is %s',
    async (withholding) => {
      const { logs, first } = await twoCommits()
      logs.restore()
      const { client, clock, broker } = serve(logs)
      let fetches = 0
      broker.onFetch = () => (fetches++ % 2 === 1 ? withholding : undefined)
      const mismatch = client[batchApi].historyGuard().findMismatch(first, () => 'transactions')
      expect(await clock.drive(mismatch)).toEqual(expect.stringContaining('commit at offset 2'))
    },
  )

  it('waits for an open transaction, and then goes by its outcome', async () => {
    for (const type of ['commit', 'abort'] as const) {
      const { logs, log, first, second } = await twoCommits()
      logs.restore({ 'out:0': 3 })
      const open = { isRetriable: true, message: expect.stringContaining('naru txn abort') }
      for (const marks of [first, second])
        await expect(check(logs, marks)).rejects.toMatchObject(open)
      log.append({ type, producerId: 7n })
      const [matching, other] = type === 'commit' ? [second, first] : [first, second]
      expect(await check(logs, matching)).toBeUndefined()
      expect(await check(logs, other)).toContain('commit')
    }
  })

  it('lets a transaction store its marks after its last record, in a shared partition', async () => {
    const logs = new RestorableLogs({ out: 1 })
    const end = logs.log('out').append({ type: 'record', producerId: 7n, key: 'own' })
    const marks = await markAt(logs, end)
    logs.log('out').commit(7n, 'marks')
    logs.restore()
    const isOwn = (key: Buffer | null) => String(key) === 'own'
    expect(await new HistoryGuard(logs).findMismatch(marks, () => isOwn)).toBeUndefined()
  })

  it('takes records without a producer id for output, as in the backup of a compacted topic', async () => {
    const logs = new RestorableLogs({ out: 1 })
    const marks = await markAt(logs, logs.log('out').append({ type: 'record' }))
    const later = await markAt(logs, logs.log('out').append({ type: 'gap' }, { type: 'record' }))
    logs.restore()
    expect(await check(logs, marks)).toContain('a later commit at offset 2')
    expect(await check(logs, later)).toBeUndefined()
  })

  it('notices a copy from an earlier history that is long enough', async () => {
    const { logs, log } = await twoCommits()
    const copy = [...log.entries]
    logs.restore({ 'out:0': 0 })
    const marks = await markAt(logs, log.commit(8n))
    log.entries = copy
    logs.restore()
    expect(await check(logs, marks)).toContain('without the commit of offset 0')
  })

  it.each([
    ['retention', (log: RestorableLog) => Object.assign(log, { startOffset: 3n })],
    ['a gap', (log: RestorableLog) => log.entries.fill({ type: 'gap', leaderEpoch: 0 }, 0, 3)],
    ['a gap at the end', (log: RestorableLog) => log.entries.fill({ type: 'gap', leaderEpoch: 0 })],
  ])('continues if %s has taken the marked record', async (_, remove) => {
    const { logs, log, second } = await twoCommits()
    remove(log)
    logs.restore()
    expect(await check(logs, second)).toBeUndefined()
  })

  it('ignores the marks of a topic that was recreated', async () => {
    const { logs, second } = await twoCommits()
    logs.createTopic('out', 1)
    logs.restore()
    expect(await check(logs, second)).toBeUndefined()
    expect(await new HistoryGuard(logs).renew(second, [], 'read_committed')).toEqual([])
  })

  it('stays passed while one task has moved on and another has not, and after the next', async () => {
    const { logs, log, first, second } = await twoCommits()
    logs.restore()
    expect(await check(logs, [...first, ...second])).toBeUndefined()
    const renewed = await new HistoryGuard(logs).renew(second, [], 'read_committed')
    expect(renewed).toMatchObject([{ kind: 'baseline', history: 1, offset: 4n }])
    expect(await check(logs, [...first, ...renewed])).toBeUndefined()
    logs.restore()
    expect(await check(logs, [...first, ...renewed])).toBeUndefined()
    log.commit(8n)
    logs.restore()
    expect(await check(logs, [...first, ...renewed])).toContain('later commit at offset 4')
  })

  it('makes no mark in a run that began before it', async () => {
    const logs = new RestorableLogs({ out: 1 })
    const guard = new HistoryGuard(logs)
    await guard.partitionsOf('out')
    logs.restore()
    await expect(guard.mark([{ ...out, offset: 1n }], 'read')).rejects.toThrow(HistoryChangedError)
    expect(() => guard.requireSameHistory()).toThrow('out:0 went from history 0 to 1')
  })
})

describe('an output that is gone', () => {
  async function withFormerOutput(cause: string) {
    const logs = new RestorableLogs({ out: 1, former: 1 })
    const offsets = ['out', 'former'].map((topic) => {
      return { topic, partition: 0, offset: logs.log(topic).commit(7n) }
    })
    const marks = await new HistoryGuard(logs).mark(offsets, 'written')
    if (cause === 'recreated') logs.createTopic('former', 1)
    logs.findTopic = async (name) => {
      if (name === 'out' || cause === 'recreated') return logs.cachedTopic(name)
      if (cause === 'deleted') return undefined
      throw brokerError(kafkaErrors.TOPIC_AUTHORIZATION_FAILED, 'fetch metadata')
    }
    return { logs, marks }
  }
  const causes = ['deleted', 'recreated', 'unauthorized']
  const renew = (logs: RestorableLogs, marks: Mark[]) =>
    new HistoryGuard(logs).renew(marks, [], 'read_committed')

  it.each(causes)('loses its marks if it is %s within a history', async (cause) => {
    const { logs, marks } = await withFormerOutput(cause)
    expect(await check(logs, marks)).toBeUndefined()
    expect(await new HistoryGuard(logs).isOutdated(marks[1] as Mark)).toBe(false)
    const renewed = await renew(logs, marks)
    expect(renewed).toMatchObject([out])
    logs.restore()
    expect(await check(logs, renewed)).toBeUndefined()
  })

  it.each(causes)('is a mismatch if it is %s after a restore', async (cause) => {
    const { logs, marks } = await withFormerOutput(cause)
    logs.restore()
    expect(await check(logs, marks)).toContain('former:0 was written, but is missing')
  })

  it('is no mismatch once a task has passed the check of a later history', async () => {
    const { logs, marks } = await withFormerOutput('deleted')
    logs.restore()
    const all = [...marks, ...(await renew(logs, marks))]
    expect(await check(logs, all)).toBeUndefined()
    logs.restore()
    expect(await check(logs, all)).toBeUndefined()
  })
})

it('reads no log while the history is the same, whatever the leader epoch', async () => {
  const { logs, log, first } = await twoCommits()
  log.leaderEpoch = 999_999
  expect(await check(logs, first)).toBeUndefined()
  expect(logs.reads).toBe(0)
})

it('decodes the marks that it has encoded, and nothing from other text', async () => {
  const { logs, first } = await twoCommits()
  const marks = [...first, ...(await markAt(logs, 2n ** 59n, 'read'))]
  expect(marksIn({ metadata: `naru1 5${marksField(marks)} held=3` })).toEqual(marks)
  expect(decodeMarks(encodeMarks([]))).toEqual([])
  expect(decodeMarks('a:b:c:0>1;a:b:0:0>x,-1>2,0?3')).toEqual([])
})

/** Writers whose transactions interleave in two partitions. Each stores its marks as it commits. */
class Service {
  readonly logs = new RestorableLogs({ out: 2 })
  /** The log of the positions. */
  readonly commits: { writer: number; marks: Mark[]; records: string[] }[] = []
  readonly #open = new Map<number, { ends: Map<number, bigint>; records: string[] }>()

  write(writer: number, partition: number): void {
    const transaction = this.#open.get(writer) ?? { ends: new Map(), records: [] as string[] }
    const end = this.logs
      .log('out', partition)
      .append({ type: 'record', producerId: BigInt(writer) })
    transaction.ends.set(partition, end)
    transaction.records.push(`${partition}@${end - 1n}`)
    this.#open.set(writer, transaction)
  }

  async end(writer: number, type: 'commit' | 'abort'): Promise<void> {
    const { ends = new Map<number, bigint>(), records = [] } = this.#open.get(writer) ?? {}
    this.#open.delete(writer)
    for (const partition of ends.keys())
      this.logs.log('out', partition).append({ type, producerId: BigInt(writer) })
    if (type === 'abort') return
    const offsets = [...ends].map(([partition, offset]) => ({ ...out, partition, offset }))
    const marks = await new HistoryGuard(this.logs).mark(offsets, 'written')
    this.commits.push({ writer, marks, records })
  }

  /** What a consumer with `read_committed` receives. */
  get visible(): string[] {
    return [0, 1].flatMap((partition) =>
      this.logs.log('out', partition).entries.flatMap(({ type, producerId }, offset, entries) => {
        const isMarker = (next: (typeof entries)[number]) =>
          next.producerId === producerId && next.type !== 'record'
        const isCommitted =
          type === 'record' && entries.slice(offset).find(isMarker)?.type === 'commit'
        return isCommitted ? [`${partition}@${offset}`] : []
      }),
    )
  }
}

it('reports a mismatch exactly if the output has more or less than the positions cover', async () => {
  const actions = [0, 1, 0, 1, 'commit', 'commit', 'abort'] as const
  const step = fc.tuple(fc.nat(2), fc.constantFrom(...actions))
  const loss = fc.oneof(fc.constant(0), fc.nat(4))
  const losses = fc.tuple(loss, loss, loss)
  const property = fc.property(fc.array(step, { size: 'medium' }), losses, async (steps, lost) => {
    const service = new Service()
    const { logs, commits } = service
    const guard = new HistoryGuard(logs)
    const baselines = await guard.renew([], await guard.partitionsOf('out'), 'read_committed')
    for (const [writer, action] of steps) {
      if (typeof action === 'number') service.write(writer, action)
      else await service.end(writer, action)
    }
    const endOf = (at: 0 | 1) => Math.max(0, logs.log('out', at).entries.length - lost[at])
    logs.restore({ 'out:0': endOf(0), 'out:1': endOf(1) })
    commits.length = Math.max(0, commits.length - lost[2])
    for (const partition of [0, 1])
      for (const producerId of [0n, 1n, 2n])
        logs.log('out', partition).append({ type: 'abort', producerId })

    const stored = commits.flatMap(({ writer, marks }) =>
      marks.map((mark) => [`${writer} ${formatPartition(mark)}`, mark] as const),
    )
    const mismatch = await check(logs, [...baselines, ...new Map(stored).values()])
    const covered = commits.flatMap(({ records }) => records)
    const isConsistent = covered.sort().join() === service.visible.sort().join()
    expect(mismatch === undefined, mismatch).toBe(isConsistent)
  })
  await fc.assert(property, { numRuns: 500 })
})
