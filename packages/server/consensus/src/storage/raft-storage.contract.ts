/** Contract tests for every `RaftStorage` implementation. */
import type { Entry, Persist } from '@naru/raft'
import { expect, it } from 'vitest'
import type { RaftStorage } from './raft-storage.ts'

function entry(index: number, term: number, text = `e${index}`): Entry {
  return { index: BigInt(index), term: BigInt(term), kind: 'data', payload: Buffer.from(text) }
}

export function entries(from: number, to: number, term: number): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, offset) => entry(from + offset, term))
}

export function write(change: Partial<Persist>): Persist {
  return { hardState: undefined, reset: undefined, entries: [], ...change }
}

/** `reopen` simulates a process restart on the same disk. */
export function raftStorageContract(
  open: () => Promise<{ storage: RaftStorage; reopen: () => Promise<RaftStorage> }>,
): void {
  it('starts empty', async () => {
    const { storage } = await open()
    const { hardState, snapshot, entries: storedEntries, isRecovering } = storage.stored
    expect(hardState).toEqual({ term: 0n, vote: undefined })
    expect({ snapshot, storedEntries, isRecovering }).toEqual({
      snapshot: undefined,
      storedEntries: [],
      isRecovering: false,
    })
    await storage[Symbol.asyncDispose]()
  })

  it('persists term, vote and entries of every kind', async () => {
    const { storage, reopen } = await open()
    const log: Entry[] = [
      { index: 1n, term: 1n, kind: 'voters', voters: ['1/a', '2/b'] },
      { index: 2n, term: 1n, kind: 'noop' },
      entry(3, 2),
      { index: 4n, term: 2n, kind: 'data', payload: Buffer.alloc(0) },
    ]
    await storage.persist(write({ hardState: { term: 2n, vote: '2/b' }, entries: log }))
    const reopened = await reopen()
    expect(reopened.stored.hardState).toEqual({ term: 2n, vote: '2/b' })
    expect(reopened.stored.entries).toEqual(log)
    await reopened[Symbol.asyncDispose]()
  })

  it('overwrites the log suffix from the first entry of a write', async () => {
    const { storage, reopen } = await open()
    await storage.persist(
      write({ hardState: { term: 1n, vote: undefined }, entries: entries(1, 9, 1) }),
    )
    await storage.persist(
      write({ hardState: { term: 2n, vote: undefined }, entries: entries(4, 5, 2) }),
    )
    const reopened = await reopen()
    expect(reopened.stored.entries).toEqual([...entries(1, 3, 1), ...entries(4, 5, 2)])
    await reopened.persist(write({ entries: entries(6, 7, 2) }))
    const reopenedTwice = await reopen()
    expect(reopenedTwice.stored.entries).toEqual([...entries(1, 3, 1), ...entries(4, 7, 2)])
    await reopenedTwice[Symbol.asyncDispose]()
  })

  it('starts from the newest snapshot and the entries that follow it', async () => {
    const { storage, reopen } = await open()
    await storage.persist(write({ entries: entries(1, 9, 1) }))
    const snapshot = { index: 6n, term: 1n, voters: ['1/a'] }
    await storage.saveSnapshot(snapshot, Buffer.from('state at six'))
    await storage.compact(4n)
    const reopened = await reopen()
    expect(reopened.stored.snapshot).toEqual(snapshot)
    expect(reopened.stored.entries).toEqual(entries(7, 9, 1))
    expect(String(await reopened.loadSnapshot(6n))).toBe('state at six')
    await reopened.persist(write({ entries: entries(10, 10, 1) }))
    const reopenedTwice = await reopen()
    expect(reopenedTwice.stored.entries).toEqual(entries(7, 10, 1))
    await reopenedTwice[Symbol.asyncDispose]()
  })

  it('receives a snapshot in chunks and discards the log that it replaces', async () => {
    const source = await open()
    const snapshot = { index: 20n, term: 3n, voters: ['1/a', '2/b'] }
    const state = Buffer.from('x'.repeat(1_000))
    await source.storage.saveSnapshot(snapshot, state)
    const { storage, reopen } = await open()
    await storage.persist(write({ entries: entries(1, 30, 2) }))
    for (let offset = 0, isLast = false; !isLast;) {
      const chunk = await source.storage.readSnapshot(20n, offset, 300)
      await storage.receive(snapshot, offset, chunk?.data as Buffer)
      offset += chunk?.data.length as number
      isLast = chunk?.isLast as boolean
    }
    expect(await storage.finishReceived(snapshot)).toEqual(state)
    // Crash before the old log is deleted. Its entries are divergent and must not reappear.
    const reopened = await reopen()
    expect(reopened.stored.snapshot).toEqual(snapshot)
    expect(reopened.stored.entries).toEqual([])
    await reopened.persist(write({ reset: snapshot, entries: entries(21, 22, 3) }))
    const reopenedTwice = await reopen()
    expect(reopenedTwice.stored.entries).toEqual(entries(21, 22, 3))
    await reopenedTwice[Symbol.asyncDispose]()
    await source.storage[Symbol.asyncDispose]()
  })

  it('returns undefined for a missing snapshot', async () => {
    const { storage } = await open()
    expect(await storage.readSnapshot(5n, 0, 100)).toBeUndefined()
    expect(await storage.loadSnapshot(5n)).toBeUndefined()
    await storage[Symbol.asyncDispose]()
  })
}
