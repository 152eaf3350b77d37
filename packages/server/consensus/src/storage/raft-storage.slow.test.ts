// The storage contract for both implementations, and corruption of real files (R12).
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { SeededRandom } from '@naru/fakes'
import { damagesOf } from '@naru/log/testing'
import { nodeFileSystem } from '@naru/platform'
import { afterEach, describe, expect, it } from 'vitest'
import { LevelRaftStorage } from './level-raft-storage.ts'
import { MemoryDisk, MemoryRaftStorage } from './memory-raft-storage.ts'
import { entries, raftStorageContract, write } from './raft-storage.contract.ts'

const directories: string[] = []

afterEach(() => {
  for (const directory of directories.splice(0)) rmSync(directory, { recursive: true, force: true })
})

function openLevelStorage(directory: string): Promise<LevelRaftStorage> {
  return LevelRaftStorage.open({ directory, fileSystem: nodeFileSystem, logger: silentLogger })
}

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'raft-storage-'))
  directories.push(directory)
  return directory
}

describe('MemoryRaftStorage', () => {
  raftStorageContract(async () => {
    const disk = new MemoryDisk()
    return { storage: new MemoryRaftStorage(disk), reopen: async () => new MemoryRaftStorage(disk) }
  })
})

describe('LevelRaftStorage', () => {
  raftStorageContract(async () => {
    const directory = newDirectory()
    let storage = await openLevelStorage(directory)
    const reopen = async () => {
      await storage[Symbol.asyncDispose]()
      storage = await openLevelStorage(directory)
      return storage
    }
    return { storage, reopen }
  })
})

describe('corruption on disk', () => {
  /** A closed storage with 40 entries of term 3, one per write. */
  async function createPopulated(): Promise<string> {
    const directory = newDirectory()
    const storage = await openLevelStorage(directory)
    await storage.persist(write({ hardState: { term: 3n, vote: '1/a' } }))
    for (let index = 1; index <= 40; index++) {
      await storage.persist(write({ entries: entries(index, index, 3) }))
    }
    await storage[Symbol.asyncDispose]()
    return directory
  }

  function levelLog(directory: string): string {
    const logs = readdirSync(directory).filter((name) => name.endsWith('.log'))
    const largest = logs.sort(
      (a, b) => statSync(join(directory, b)).size - statSync(join(directory, a)).size,
    )[0]
    return join(directory, largest as string)
  }

  /** A torn write is never followed by its witness. */
  function removeWitness(directory: string): void {
    truncateSync(join(directory, 'hard-state'), 8192)
  }

  function flipBit(path: string, position: number): void {
    const bytes = readFileSync(path)
    bytes[position] = (bytes[position] as number) ^ 0x10
    writeFileSync(path, bytes)
  }

  it.each(Array.from({ length: 12 }, (_, offset) => offset))(
    'detects a bit flip at byte %i of a mid-log record, which LevelDB ignores',
    async (offset) => {
      const directory = await createPopulated()
      const log = levelLog(directory)
      flipBit(log, Math.floor(statSync(log).size / 2) + offset)
      const storage = await openLevelStorage(directory)
      expect(storage.stored).toMatchObject({ isRecovering: true, recoveryEpoch: 1 })
      expect(storage.stored.hardState).toEqual({ term: 3n, vote: '1/a' })
      const { length } = storage.stored.entries
      expect(length).toBeLessThan(40)
      expect(storage.stored.entries).toEqual(entries(1, length, 3))
      await storage[Symbol.asyncDispose]()
      // The recovering flag survives restarts until the lost entries are recovered.
      const reopened = await openLevelStorage(directory)
      expect(reopened.stored).toMatchObject({ isRecovering: true, recoveryEpoch: 1 })
      await reopened.markRecovered()
      await reopened[Symbol.asyncDispose]()
      const reopenedTwice = await openLevelStorage(directory)
      expect(reopenedTwice.stored).toMatchObject({ isRecovering: false, recoveryEpoch: 1 })
      await reopenedTwice[Symbol.asyncDispose]()
    },
  )

  it.each([1, 2])(
    'never forgets an entry or a vote silently, whichever file is damaged (seed %i)',
    async (seed) => {
      const random = new SeededRandom(seed)
      const template = await createPopulated()
      const hardState = { term: 4n, vote: '2/b' }
      const snapshot = { index: 9n, term: 3n, voters: ['1/a', '2/b'] }
      {
        await using storage = await openLevelStorage(template)
        await storage.saveSnapshot(snapshot, Buffer.from('state'))
        await storage.compact(9n)
        await storage.persist(write({ hardState }))
        await storage.persist(write({ entries: entries(41, 45, 3) }))
      }
      const names = readdirSync(template).filter((name) => !/^(LO|snapshots)/.test(name))
      for (const name of [...names, 'snapshots/snapshot-9-3']) {
        for (const [damage, content] of damagesOf(readFileSync(join(template, name)), random)) {
          const label = `${name}: ${damage}`
          const directory = newDirectory()
          cpSync(template, directory, { recursive: true })
          if (content === undefined) rmSync(join(directory, name))
          else writeFileSync(join(directory, name), content)
          await using storage = await openLevelStorage(directory).catch((error) => {
            expect({ name, code: error.code }, label).toEqual({
              name: 'hard-state',
              code: 'METADATA_CORRUPT',
            })
            return undefined
          })
          if (storage === undefined) continue
          const { stored } = storage
          expect(stored.hardState, label).toEqual(hardState)
          if (name === 'CURRENT' || !stored.isRecovering)
            expect(stored, label).toMatchObject({
              snapshot,
              entries: entries(10, 45, 3),
              isRecovering: false,
            })
        }
      }
    },
  )

  it('keeps a vote whose slot is damaged', async () => {
    const directory = await createPopulated()
    flipBit(join(directory, 'hard-state'), 4096 + 30)
    await using storage = await openLevelStorage(directory)
    expect(storage.stored.hardState).toEqual({ term: 3n, vote: '1/a' })
  })

  it('accepts a copy whose log was copied before its hard state', async () => {
    const directory = await createPopulated()
    const log = levelLog(directory)
    truncateSync(log, statSync(log).size - 5)
    const options = { directory, fileSystem: nodeFileSystem, logger: silentLogger, isCopy: true }
    await using storage = await LevelRaftStorage.open(options)
    expect(storage.stored).toMatchObject({ isRecovering: false, entries: entries(1, 39, 3) })
  })

  it('treats a truncated tail as an unacknowledged torn write', async () => {
    const directory = await createPopulated()
    const log = levelLog(directory)
    writeFileSync(log, readFileSync(log).subarray(0, statSync(log).size - 5))
    removeWitness(directory)
    const storage = await openLevelStorage(directory)
    expect(storage.stored.isRecovering).toBe(false)
    expect(storage.stored.entries).toEqual(entries(1, 39, 3))
    await storage[Symbol.asyncDispose]()
  })

  it('falls back to the older hard state slot when the newer one is torn', async () => {
    const directory = newDirectory()
    const storage = await openLevelStorage(directory)
    for (const term of [1n, 2n, 3n]) {
      await storage.persist(write({ hardState: { term, vote: '1/a' } }))
    }
    await storage[Symbol.asyncDispose]()
    // The third write went to the second slot. Simulate a write torn by power loss.
    flipBit(join(directory, 'hard-state'), 4096 + 30)
    removeWitness(directory)
    const reopened = await openLevelStorage(directory)
    expect(reopened.stored.hardState.term).toBe(2n)
    await reopened[Symbol.asyncDispose]()
  })

  it('fails to open when all hard state slots are corrupt', async () => {
    const directory = await createPopulated()
    for (const position of [30, 4096 + 30, 8192 + 30])
      flipBit(join(directory, 'hard-state'), position)
    await expect(openLevelStorage(directory)).rejects.toMatchObject({ code: 'METADATA_CORRUPT' })
  })

  it('falls back to the previous snapshot when the latest is corrupt', async () => {
    const directory = newDirectory()
    const storage = await openLevelStorage(directory)
    await storage.persist(write({ entries: entries(1, 9, 1) }))
    for (const index of [3n, 6n]) {
      await storage.saveSnapshot({ index, term: 1n, voters: [] }, Buffer.from(`state ${index}`))
    }
    await storage[Symbol.asyncDispose]()
    const file = join(directory, 'snapshots', 'snapshot-6-1')
    flipBit(file, statSync(file).size - 2)
    const reopened = await openLevelStorage(directory)
    expect(reopened.stored.snapshot?.index).toBe(3n)
    expect(reopened.stored.entries).toEqual(entries(4, 9, 1))
    await reopened[Symbol.asyncDispose]()
  })

  it('detects the loss of the entire LevelDB store from the flushed index', async () => {
    const directory = newDirectory()
    const storage = await openLevelStorage(directory)
    await storage.persist(
      write({ hardState: { term: 1n, vote: undefined }, entries: entries(1, 1_500, 1) }),
    )
    await storage[Symbol.asyncDispose]()
    for (const name of readdirSync(directory)) {
      if (!/^(hard-state|snapshots)$/.test(name)) rmSync(join(directory, name))
    }
    const reopened = await openLevelStorage(directory)
    expect(reopened.stored).toMatchObject({ isRecovering: true, entries: [] })
    await reopened[Symbol.asyncDispose]()
  })
})
