import { setImmediate } from 'node:timers/promises'
import type { Producer, ProducerRecord } from '@naru/client'
import { brokerError } from '@naru/client/internal'
import { RetriableError } from '@naru/connect-api'
import { nullData } from '@naru/data'
import { kafkaErrors } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { SourceWriter } from './source-writer.ts'

function setUp(exactlyOnce: boolean) {
  const events: string[] = []
  const clock = { nowMs: 0, monotonic: () => clock.nowMs }
  const acknowledgement = Promise.withResolvers<void>()
  const sendAll = async ([record]: readonly ProducerRecord[]) => {
    if (record?.topic === 'data') await acknowledgement.promise
    if (record !== undefined) events.push(`${record.topic} ${record.value}`)
    return record ? [{ topic: record.topic, partition: 0, offset: BigInt(events.length) }] : []
  }
  const resolved = async () => {}
  const transaction = { sendAll, commit: resolved }
  const producer = {
    sendAll,
    ready: resolved,
    flush: resolved,
    beginTransaction: async () => transaction,
  }
  const writer = new SourceWriter(
    producer as unknown as Producer,
    {
      records: (offsets) =>
        offsets.map(({ offset }) => ({ topic: 'offsets', value: String(offset?.['n']) })),
      copy: resolved,
      marks: async (written) => {
        const ends = Array.from(written, ({ topic, offset }) => `${topic}<${offset}`)
        return [{ topic: 'marks', value: ends.join(' ') }]
      },
    },
    exactlyOnce ? { clock, timeoutMs: 1000 } : undefined,
  )
  const write = (n: number, { hasOffset = true } = {}) =>
    writer.write([{ topic: 'data', value: String(n) }], {
      records: [{ topic: 'data', key: nullData, value: nullData }],
      offsets: hasOffset ? [{ partition: {}, offset: { n } }] : [],
      onCommit: () => void events.push(`onCommit ${n}`),
    })
  return { events, clock, acknowledgement, writer, write }
}

describe('source writer', () => {
  it('stores offsets after the records are acknowledged, and then notifies the source', async () => {
    const { events, acknowledgement, writer, write } = setUp(false)
    await write(1)
    await write(2)
    await write(3, { hasOffset: false })
    const committed = writer.commit()
    await setImmediate()
    expect(events).toEqual([])
    acknowledgement.resolve()
    await committed
    expect(events.join()).toBe(
      'data 1,data 2,data 3,offsets 2,marks data<4 offsets<5,onCommit 1,onCommit 2,onCommit 3',
    )
  })

  it.each([true, false])('commits marks alone only before a write %#', async (exactlyOnce) => {
    const { events, writer, write } = setUp(exactlyOnce)
    await writer.commitMarks()
    expect([events, writer.canCommit]).toEqual([['marks '], false])
    await write(1)
    await writer.commitMarks()
    expect(events).toEqual(['marks '])
  })

  it('names the remedy for a record that is too large', async () => {
    const { acknowledgement, writer, write } = setUp(false)
    await write(1)
    acknowledgement.reject(brokerError(kafkaErrors.MESSAGE_TOO_LARGE, 'write'))
    await expect(writer.commit()).rejects.toMatchObject({
      hint: expect.stringContaining('max.message.bytes'),
    })
  })

  it('commits nothing after a failed send', async () => {
    const { events, acknowledgement, writer, write } = setUp(false)
    await write(1)
    const committed = writer.commit()
    acknowledgement.reject(new Error('too large'))
    await expect(committed).rejects.toThrow('too large')
    await expect(writer.commit()).rejects.toThrow('too large')
    expect(events).toEqual([])
  })

  it.each([
    [1000, false, 'The transaction timed out after 1000 ms'],
    [999, false, 'fenced'],
    [1000, true, 'fenced'],
  ])('blames the timeout only if no offset came in time %#', async (ageMs, hasOffset, message) => {
    const { clock, acknowledgement, write } = setUp(true)
    await write(1, { hasOffset })
    clock.nowMs = ageMs
    acknowledgement.reject(new RetriableError('fenced'))
    await setImmediate()
    await expect(write(2)).rejects.toThrow(message)
  })

  it('commits nothing once a write has overlapped a commit', async () => {
    const { events, acknowledgement, writer, write } = setUp(false)
    await write(1)
    const committed = writer.commit()
    await expect(write(2)).rejects.toThrow('must be idle before writing, got committing')
    acknowledgement.resolve()
    await expect(committed).rejects.toMatchObject({ name: 'AssertionError' })
    expect(events).toEqual(['data 1'])
  })

  it('ends a transaction only at an offset', async () => {
    const { writer, write } = setUp(true)
    await write(1)
    expect(writer.canCommit).toBe(true)
    await write(2, { hasOffset: false })
    await writer.write([], { records: [] })
    expect(writer.canCommit).toBe(false)
    await write(3)
    expect(writer.canCommit).toBe(true)
  })
})
