import type { Producer, ProducerRecord } from '@naru/client'
import { brokerError, HistoryGuard } from '@naru/client/internal'
import { RestorableLogs } from '@naru/fakes'
import { kafkaErrors } from '@naru/model'
import { describe, expect, it, vi } from 'vitest'
import { applyOffset, ConnectorOffsets } from '../storage/offset-store.ts'
import { checkPositions, checkStoredOffset, commitMarked, withMarks } from './sink-marks.ts'
import { SourceMarks } from './source-marks.ts'

describe('a source', () => {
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
    async function start(taskId = 0, { taskCount = 2, exactlyOnce = true } = {}) {
      const store = open()
      const task = { taskId, taskCount, exactlyOnce }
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

  it('looks up no end of its output if it delivers at least once, but notices a loss', async () => {
    const { logs, open, start } = source()
    logs.createTopic('rows', 2)
    const restart = () => start(0, { exactlyOnce: false })
    const offsets = vi.spyOn(logs, 'offsets')
    for (let run = 0; run < 2; run++) await (await restart())()
    expect(offsets.mock.calls.map(([{ topic }]) => topic)).toEqual(['offsets'])
    expect(
      open()
        .marks()
        .get(0)
        ?.filter(({ topic }) => topic === 'rows'),
    ).toHaveLength(1)
    logs.restore({ 'rows:0': 2 })
    await expect(restart()).rejects.toThrow('rows:0 was written up to offset 3')
  })

  it.each([0, 1])('drops the marks of a forbidden topic that task %i has written', async (id) => {
    const { logs, start } = source()
    await (await start(id))('former')
    logs.findTopic = async (name) => {
      if (name !== 'former') return logs.cachedTopic(name)
      throw brokerError(kafkaErrors.TOPIC_AUTHORIZATION_FAILED, 'fetch metadata')
    }
    const commit = await start(0, { taskCount: 1 })
    await commit()
    await expect(commit('former')).rejects.toThrow('fetch metadata')
    logs.restore()
    await start(0, { taskCount: 1 })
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
      assigned: [{ ...at, offset }],
      supplied: [],
      committed,
    })
  }

  it('continues at a position that was restored, and records the new history', async () => {
    expect(await startAt(3n)).toMatchObject([{ offset: 3n, history: 1 }])
  })

  it('records a position without a committed offset only if it has supplied it', async () => {
    const guard = new HistoryGuard(new RestorableLogs({ orders: 2 }))
    const assigned = [0, 1].map((partition) => ({ topic: 'orders', partition, offset: 0n }))
    const supplied = [{ topic: 'orders', partition: 1, offset: 5n }]
    const positions = { assigned, supplied, committed: [] }
    expect(await checkPositions(guard, 'lake', positions)).toMatchObject(supplied)
  })

  it('fails instead of committing without marks if the brokers reject their size', async () => {
    const error = brokerError(kafkaErrors.OFFSET_METADATA_TOO_LARGE, 'commit offsets')
    const commit = vi.fn(async () => {}).mockRejectedValueOnce(error)
    const offset = { topic: 'orders', partition: 0, offset: 1n, metadata: ' marks=' }
    await expect(commitMarked({ commit }, [offset])).rejects.toThrow(
      'offset.metadata.max.bytes on the brokers must be >= 7',
    )
    expect(commit).toHaveBeenCalledOnce()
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
