// Tests snapshots that are written while the log advances.

import type { Raft } from '@naru/raft'
import { beforeEach, expect, it } from 'vitest'
import { MemoryDisk, MemoryRaftStorage } from '../storage/memory-raft-storage.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'

/** The subset of the Raft core that snapshot transfer uses. */
class FakeRaft {
  commitIndex = 9n
  readonly installed: bigint[] = []
  readonly log = {
    termAt: () => 1n,
    baseIndex: 0n,
    get commitIndex() {
      return core.commitIndex
    },
  }

  votersAt(): string[] {
    return ['1/a']
  }

  snapshotTaken(): void {}
  chunkStored(): void {}
  chunkUnavailable(): void {}

  snapshotInstalled({ index }: { index: bigint }): void {
    this.installed.push(index)
  }
}

let core: FakeRaft
let disk: MemoryDisk
let state: string
let restored: string[]
let whileDecoding: () => void
let storage: MemoryRaftStorage
let exchange: SnapshotExchange

beforeEach(() => {
  core = new FakeRaft()
  disk = new MemoryDisk()
  state = 'nine'
  restored = []
  whileDecoding = () => {}
  storage = new MemoryRaftStorage(disk)
  exchange = new SnapshotExchange({
    raft: core as unknown as Raft,
    storage,
    stateMachine: {
      apply() {},
      snapshot: async () => Buffer.from(state),
      async prepareRestore(bytes) {
        whileDecoding()
        return () => restored.push(bytes.toString())
      },
    },
    chunkBytes: 100,
    stateBytes: 0,
    onRestored() {},
    onProgress() {},
    onError(error) {
      throw error
    },
  })
})

it('a snapshot captures the state at its index despite later applies', async () => {
  // Queue another operation ahead of the snapshot.
  exchange.send({ to: '2/b', snapshot: { index: 3n, term: 1n, voters: [] }, offset: 0 })
  exchange.take(9n)
  state = 'ten'
  await flushMicrotasks()
  expect(String(disk.snapshots.get(9n)?.data)).toBe('nine')
})

it('a received snapshot replaces older state', async () => {
  receive(20n)
  await flushMicrotasks()
  expect(restored).toEqual(['twenty'])
  expect(core.installed).toEqual([20n])
})

it('a received snapshot below the commit index does not roll back the state', async () => {
  whileDecoding = () => {
    core.commitIndex = 25n
  }
  receive(20n)
  await flushMicrotasks()
  expect(restored).toEqual([])
  expect(core.installed).toEqual([20n])
})

function receive(index: bigint): void {
  const snapshot = { index, term: 1n, voters: ['1/a'] }
  exchange.store({ snapshot, offset: 0, data: Buffer.from('twenty'), isLast: true })
}

async function flushMicrotasks(): Promise<void> {
  for (let tick = 0; tick < 50; tick++) await Promise.resolve()
}
