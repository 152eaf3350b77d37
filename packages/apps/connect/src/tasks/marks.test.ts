import type { Producer, ProducerRecord } from '@naru/client'
import { HistoryGuard } from '@naru/client/internal'
import { RestorableLogs } from '@naru/fakes'
import { describe, expect, it } from 'vitest'
import { applyOffset, ConnectorOffsets } from '../storage/offset-store.ts'
import { checkPositions, checkStoredOffset, withMarks } from './sink-marks.ts'
import { SourceMarks } from './source-marks.ts'

describe('an exactly-once source', () => {
  /** A source with its marks in `stored`, and its offsets in partition 1 of the topic `offsets`. */
  function source() {
    const logs = new RestorableLogs({ offsets: 2, rows: 1 })
    const stored: ProducerRecord[] = []
    function open() {
      const topic = { topic: { name: 'offsets' }, offsets: new Map() }
      for (const { key, value } of stored)
        applyOffset(topic.offsets, { key: key as string, value: value as string | null })
      const producer = { sendAll: async (records: ProducerRecord[]) => stored.push(...records) }
      return new ConnectorOffsets('db', [topic as never], producer as unknown as Producer)
    }
    async function start(taskId = 0) {
      const store = open()
      const task = { taskId, exactlyOnce: true }
      const marks = await SourceMarks.open(new HistoryGuard(logs), store, task)
      return async function commit(topic = 'rows', partition = 0) {
        await marks.addTopic(topic)
        if (logs.cachedTopic(topic) === undefined) logs.createTopic(topic, 2)
        const [{ key } = {}] = store.records([{ partition: { taskId }, offset: { n: 1 } }])
        const producerId = BigInt(taskId)
        const written = [
          { topic, partition, offset: logs.log(topic, partition).commit(producerId) },
          {
            topic: 'offsets',
            partition: 1,
            offset: logs.log('offsets', 1).commit(producerId, String(key)),
          },
        ]
        stored.push(...(await marks.records(written)))
      }
    }
    return { logs, stored, open, start }
  }

  it('continues after a restore that has lost nothing, beside other tasks and connectors', async () => {
    const { logs, open, start } = source()
    for (const taskId of [0, 1]) await (await start(taskId))()
    logs.log('offsets', 1).commit(9n, '["db2",{}]')
    logs.restore()
    for (const taskId of [1, 0]) await (await start(taskId))()
    expect(open().list()).toEqual([])
  })

  it.each(['rows:0', 'offsets:1'])(
    'stops if %s has lost a commit, until its offsets are altered',
    async (name) => {
      const { logs, open, start } = source()
      const commit = await start()
      await commit()
      await commit()
      logs.restore({ [name]: 2 })
      await expect(start(1)).rejects.toMatchObject({
        message: `Connector db cannot continue after the restore of the cluster: ${name} was written up to offset 3, but restored only up to offset 2`,
        hint: expect.stringContaining('PATCH /connectors/db/offsets'),
      })
      await open().write([])
      await start()
    },
  )

  it.each([
    ['rows:0', 'offsets:1'],
    ['offsets:1', 'rows:0'],
  ])('stops if its marks and %s have lost a commit that %s has', async (behind, ahead) => {
    const { logs, stored, start } = source()
    const commit = await start()
    await commit()
    const { length } = stored
    await commit()
    stored.length = length
    logs.restore({ [behind]: 2 })
    await expect(start()).rejects.toThrow(`${ahead} was written up to offset 1 according to`)
  })

  it('covers every partition of a topic that its first record has created', async () => {
    const { logs, start } = source()
    await (await start())('new', 0)
    logs.log('new', 1).commit(0n)
    logs.restore()
    await expect(start()).rejects.toThrow('new:1 was written up to offset 0')
  })
})

describe('a sink', () => {
  /** The group has committed offset 2 of 4, and the input is restored up to offset 3. */
  async function startAt(offset: bigint, { hasMarks = true } = {}) {
    const logs = new RestorableLogs({ orders: 1 })
    const grow = () => logs.log('orders').append(...Array(4).fill({ type: 'record' }))
    const at = { topic: 'orders', partition: 0 }
    grow()
    const marked = await withMarks(new HistoryGuard(logs), [{ ...at, offset: 2n }])
    const committed = marked.map((it) => ({
      ...it,
      leaderEpoch: -1,
      ...(!hasMarks && { metadata: '' }),
    }))
    logs.restore({ 'orders:0': 3 })
    grow()
    return checkPositions(new HistoryGuard(logs), 'lake', {
      positions: [{ ...at, offset }],
      committed,
    })
  }

  it('continues at a position that was restored, and records the new history', async () => {
    expect(await startAt(3n)).toMatchObject([{ offset: 3n, history: 1 }])
  })

  it('stops at a position that would skip new records', async () => {
    await expect(startAt(4n)).rejects.toThrow(
      'orders:0 was read up to offset 4, but restored only up to offset 3',
    )
  })

  it('checks an offset in its target system by the history that is stored with it', async () => {
    const logs = new RestorableLogs({ orders: 1 })
    logs.restore()
    const stored = {
      topic: 'orders',
      partition: 0,
      offset: logs.log('orders').append({ type: 'record' }),
    }
    const check = (history?: number) =>
      checkStoredOffset(new HistoryGuard(logs), 'lake', { ...stored, history })
    await expect(check(0)).rejects.toThrow('orders:0 was read up to offset 1, but restored only')
    expect([await check(1), await check()]).toEqual([1, 1])
  })

  it('takes the offset of an operator or of an earlier version as it is', async () => {
    expect(await startAt(4n, { hasMarks: false })).toMatchObject([{ offset: 4n, history: 1 }])
  })
})
