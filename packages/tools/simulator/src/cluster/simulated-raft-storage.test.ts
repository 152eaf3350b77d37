// Runs the RaftStorage contract against the simulated storage, and tests its crash model.
import { FileSystemError } from '@naru/base'
import { entries, raftStorageContract, write } from '@naru/consensus/testing'
import { SeededRandom, SimulatedClock, SimulatedProcess } from '@naru/fakes'
import { expect, it } from 'vitest'
import { RaftDisk } from './raft-disk.ts'
import { SimulatedRaftStorage } from './simulated-raft-storage.ts'

const random = new SeededRandom(1)

class Machine {
  readonly clock = new SimulatedClock()
  readonly disk = new RaftDisk('1/a')
  process = new SimulatedProcess(this.clock)
  isFailing = false

  open(): Promise<SimulatedRaftStorage> {
    return SimulatedRaftStorage.open(this.disk, {
      process: this.process,
      delayMs: () => 1,
      fails: () => this.isFailing,
      onPersist() {},
      onReceived() {},
      onSnapshot() {},
    })
  }

  crash(isPowerLost: boolean): void {
    this.process.kill()
    this.disk.interrupt(random, { isPowerLost })
    this.process = new SimulatedProcess(this.clock)
  }

  async restart(isPowerLost = false): Promise<SimulatedRaftStorage> {
    this.crash(isPowerLost)
    return this.clock.drive(this.open())
  }
}

/** Wraps the storage so that each call advances virtual time until it settles. */
function withAutoAdvance(machine: Machine, storage: SimulatedRaftStorage): SimulatedRaftStorage {
  return new Proxy(storage, {
    get(target, name) {
      const value = Reflect.get(target, name, target) as unknown
      if (typeof value !== 'function') return value
      return (...args: unknown[]) => machine.clock.drive(value.apply(target, args))
    },
  })
}

raftStorageContract(async () => {
  const machine = new Machine()
  return {
    storage: withAutoAdvance(machine, await machine.clock.drive(machine.open())),
    reopen: async () => withAutoAdvance(machine, await machine.restart()),
  }
})

it('crash applies a prefix of an in-flight write, never entries without their term', async () => {
  const seen = new Set<string>()
  for (let round = 0; round < 60; round++) {
    const machine = new Machine()
    const storage = await machine.clock.drive(machine.open())
    const hardState = { term: 3n, vote: '1/a' }
    void storage.persist(write({ hardState, entries: entries(1, 2, 3) }))
    const { stored } = await machine.restart(round % 2 === 0)
    seen.add(`${stored.hardState.term} ${stored.entries.length}`)
  }
  expect([...seen].sort()).toEqual(['0 0', '3 0', '3 2'])
})

it('reports corruption across restarts until recovery completes', async () => {
  const machine = new Machine()
  const storage = await machine.clock.drive(machine.open())
  const hardState = { term: 1n, vote: undefined }
  await machine.clock.drive(storage.persist(write({ hardState, entries: entries(1, 9, 1) })))
  machine.crash(false)
  machine.disk.corrupt(3)
  const second = await machine.clock.drive(machine.open())
  expect(second.stored).toMatchObject({ isRecovering: true, recoveryEpoch: 1 })
  expect(second.stored.entries).toEqual(entries(1, 5, 1))
  const third = await machine.restart()
  expect(third.stored).toMatchObject({ isRecovering: true, recoveryEpoch: 1 })
  await machine.clock.drive(third.markRecovered())
  const fourth = await machine.restart()
  expect(fourth.stored).toMatchObject({ isRecovering: false, recoveryEpoch: 1 })
})

it('power loss can undo a compaction', async () => {
  const firstIndexes = new Set<bigint | undefined>()
  for (let round = 0; round < 20; round++) {
    const machine = new Machine()
    const storage = await machine.clock.drive(machine.open())
    const hardState = { term: 1n, vote: undefined }
    await machine.clock.drive(storage.persist(write({ hardState, entries: entries(1, 9, 1) })))
    const snapshot = { index: 7n, term: 1n, voters: ['1/a'] }
    await machine.clock.drive(storage.saveSnapshot(snapshot, Buffer.from('state')))
    await machine.clock.drive(storage.compact(5n))
    machine.crash(true)
    firstIndexes.add(machine.disk.entries[0]?.index)
    const { stored } = await machine.clock.drive(machine.open())
    expect(stored.entries).toEqual(entries(8, 9, 1))
  }
  expect([...firstIndexes].sort()).toEqual([1n, 6n])
})

it('rejects a write with FileSystemError when the disk fails', async () => {
  const machine = new Machine()
  const storage = await machine.clock.drive(machine.open())
  machine.isFailing = true
  const failing = storage.persist(write({ entries: [] }))
  await expect(machine.clock.drive(failing)).rejects.toBeInstanceOf(FileSystemError)
})
