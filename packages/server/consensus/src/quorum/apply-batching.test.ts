// A replica that replays a long log at startup must keep handling messages from its peers.

import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock } from '@naru/fakes'
import type { Entry } from '@naru/raft'
import { expect, it } from 'vitest'
import { MemoryDisk, MemoryRaftStorage } from '../storage/memory-raft-storage.ts'
import { RaftNode } from './raft-node.ts'

const entryBytes = 1_000
const entries = 500
const maxBytesPerTick = 64 << 10

it('applies a long log completely and in order, in bounded batches per tick', async () => {
  const clock = new SimulatedClock()
  const disk = new MemoryDisk()
  const stored: Entry[] = [{ index: 1n, term: 1n, kind: 'voters', voters: ['1/a'] }]
  for (let index = 2n; stored.length <= entries; index++) {
    stored.push({ index, term: 1n, kind: 'data', payload: Buffer.alloc(entryBytes) })
  }
  disk.state = { ...disk.state, hardState: { term: 1n, vote: undefined }, entries: stored }
  const applied: bigint[] = []
  const node = await RaftNode.start({
    logger: silentLogger,
    self: '1/a',
    storage: new MemoryRaftStorage(disk),
    transport: { send() {} },
    stateMachine: {
      apply: (_, index) => applied.push(index),
      snapshot: async () => Buffer.alloc(0),
      prepareRestore: async () => () => {},
    },
    clock,
    random: new SeededRandom(1),
    contacts: [],
    electionBaseMs: 600,
    heartbeatMs: 150,
    onEvent() {},
    onFatal: (error) => {
      throw error
    },
  })
  let largestBatch = 0
  const done = node.applied(BigInt(entries) + 1n)
  let isDone = false
  void done.then(() => {
    isDone = true
  })
  for (let step = 0; step < 1_000 && !isDone; step++) {
    const before = applied.length
    await clock.step()
    largestBatch = Math.max(largestBatch, applied.length - before)
  }
  expect(applied).toEqual(stored.slice(1).map(({ index }) => index))
  expect(largestBatch).toBeGreaterThan(0)
  expect(largestBatch * entryBytes).toBeLessThanOrEqual(maxBytesPerTick)
  await node[Symbol.asyncDispose]()
})
