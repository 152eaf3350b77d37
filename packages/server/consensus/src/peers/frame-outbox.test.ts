import type { Message } from '@naru/raft'
import { expect, it } from 'vitest'
import { FrameOutbox } from './frame-outbox.ts'

const raft: Message = { type: 'observe', from: '1/a', to: '2/a', term: 1n }
const limits = { items: 2, bytes: 1_000 }

it('drops Raft messages beyond the limits', () => {
  const outbox = new FrameOutbox(limits)
  for (let i = 0; i < 5; i++) outbox.add({ raft: [raft] })
  expect(outbox.take()?.raft).toEqual([raft, raft])
  expect(outbox.take()).toBeUndefined()
})

it('never drops calls or results, even when full', () => {
  const outbox = new FrameOutbox(limits)
  const call = { id: 1, operation: 'submit', payload: Buffer.alloc(2_000) }
  const result = { id: 2, index: 3n, payload: Buffer.alloc(0) }
  for (let i = 0; i < 4; i++) outbox.add({ raft: [raft, raft], calls: [call], results: [result] })
  const frame = outbox.take()
  expect(frame?.calls).toHaveLength(4)
  expect(frame?.results).toHaveLength(4)
  expect(frame?.raft).toEqual([])
})

it('keeps only the latest state and one address per node', () => {
  const outbox = new FrameOutbox(limits)
  const address = (port: number) => ({ nodeId: 3, host: 'h', port })
  outbox.add({ isShuttingDown: false, addresses: [address(1)] })
  outbox.add({ isShuttingDown: true, addresses: [address(2)] })
  expect(outbox.take()).toMatchObject({ isShuttingDown: true, addresses: [address(2)] })
})

it('splits a backlog of calls and results into bounded frames, in order', () => {
  const outbox = new FrameOutbox(limits)
  const payload = Buffer.alloc(600)
  for (const id of [1, 2, 3]) {
    outbox.add({
      calls: [{ id, operation: 'submit', payload }],
      results: [{ id, index: 0n, payload }],
    })
  }
  for (const items of [[{ id: 1 }, { id: 2 }], [{ id: 3 }]]) {
    expect(outbox.take(1_000)).toMatchObject({ calls: items, results: items })
  }
  expect(outbox.bytes).toBe(0)
  expect(outbox.take()).toBeUndefined()
})
