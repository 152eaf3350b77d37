import { DecodeError, SharedLimit } from '@naru/base'
import { isError, kafkaErrors, type Result } from '@naru/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { StoredSnapshot, UnfinishedRange } from '../snapshot.ts'
import { ShareCoordinator, type StateLoad, type StoredProgress } from './share-coordinator.ts'
import { decodeSnapshot, encodeSnapshot, summarizeSnapshot } from './snapshot-codec.ts'
import { type ShareState, shareStateRecordCodec } from './state-record.ts'

const key = { groupId: 'g', topicId: 'orders', partition: 0 }
const lineage = [{ epoch: 1, startOffset: 0n }]
const at = (endOffset: bigint) => encodeSnapshot({ endOffset, ranges: [], lineage })

/** A coordinator on a log that commits at once. */
class Harness {
  readonly memory: SharedLimit
  log: { key: Buffer; value: Buffer | null }[] = []
  core: ShareCoordinator
  #endOffset = 0n

  constructor(capacity = 1 << 20) {
    this.memory = new SharedLimit({ subject: 'bytes', capacity })
    this.core = new ShareCoordinator(0n, this.memory)
  }

  run<T>(command: (respond: (result: Result<T>) => void) => void): Result<T> {
    const results: Result<T>[] = []
    command((result) => results.push(result))
    expect(results, 'responses before the commit').toEqual([])
    const { records, responses } = this.core.drain()
    this.log.push(...records.map((record) => shareStateRecordCodec.encode(record)))
    this.#endOffset += BigInt(records.length)
    for (const respond of responses) respond()
    return results[0] as Result<T>
  }

  load(changes: Partial<StateLoad> = {}): ShareState {
    const request = { ...key, leaderEpoch: 3, partitionCount: 2, principal: 'User:a', ...changes }
    return this.run<ShareState>((respond) => this.core.load(request, respond)) as ShareState
  }

  write({ stateEpoch }: ShareState, sequence: bigint, snapshot: Buffer) {
    const request = { ...key, stateEpoch, sequence, snapshot }
    return this.run<boolean>((respond) => this.core.write(request, respond))
  }

  get version(): bigint {
    return this.run<bigint>((respond) => this.core.readVersion(respond)) as bigint
  }

  reset(startOffset: bigint, partitions = [0], version = this.version) {
    const offsets = partitions.map((partition) => ({
      ...key,
      partition,
      startOffset,
      lineage,
      partitionCount: 2,
    }))
    const request = { groupId: 'g', principal: 'User:a', offsets, version }
    return this.run<undefined>((respond) => this.core.reset(request, respond))
  }

  delete(topicIds?: Set<string>, version = this.version) {
    const request = { groupId: 'g', version }
    return this.run<undefined>((respond) => this.core.delete(request, topicIds, respond))
  }

  describe() {
    return this.run<StoredProgress[]>((respond) => this.core.describe('g', respond))
  }

  /** Compacts the log, including its tombstones, and loads a new coordinator from it. */
  failOver(): void {
    const latest = new Map(this.log.map((record) => [record.key.toString('hex'), record]))
    this.log = [...latest.values()].filter(({ value }) => value !== null)
    this.core.close()
    expect(this.memory.used).toBe(0)
    this.core = new ShareCoordinator(this.#endOffset, this.memory)
    for (const record of this.log)
      this.core.replay(shareStateRecordCodec.decode(record.key, record.value)!)
  }
}

const fenced = { name: 'FENCED_STATE_EPOCH' }

describe('fencing', () => {
  it('a load fences earlier loads, and those of earlier leaders are rejected', () => {
    const harness = new Harness()
    const first = harness.load()
    const second = harness.load({ leaderEpoch: 4 })
    harness.failOver()
    expect(harness.write(first, 1n, at(5n))).toMatchObject(fenced)
    expect(harness.load()).toMatchObject({ name: 'FENCED_LEADER_EPOCH' })
    expect(harness.write(second, 1n, at(6n))).toBe(false)
    expect(harness.load({ leaderEpoch: 7 })).toMatchObject({
      snapshot: at(6n),
      snapshotLeaderEpoch: 4,
    })
  })

  it('a delayed write does not replace a later one, also after a failover', () => {
    const harness = new Harness()
    const state = harness.load()
    harness.write(state, 2n, at(20n))
    harness.failOver()
    expect(harness.write(state, 1n, at(10n))).toBe(false)
    expect(harness.describe()).toMatchObject([{ endOffset: 20n }])
  })

  it('a reset ends the right to write, and keeps earlier leaders fenced', () => {
    const harness = new Harness()
    const state = harness.load()
    harness.reset(7n)
    expect(harness.write(state, 1n, at(10n))).toMatchObject(fenced)
    expect(harness.load({ leaderEpoch: 2 })).toMatchObject({ name: 'FENCED_LEADER_EPOCH' })
    expect(harness.load()).toMatchObject({ snapshot: at(7n), snapshotLeaderEpoch: -1 })
  })

  it('no state epoch recurs after deletions, compaction and failovers', async () => {
    const steps = fc.constantFrom('load', 'delete', 'reset', 'failOver')
    const property = fc.property(fc.array(steps, { size: 'medium' }), (sequence) => {
      const harness = new Harness()
      const loads: ShareState[] = []
      let current: ShareState | undefined
      for (const step of sequence) {
        if (step === 'load') loads.push(harness.load())
        else if (step === 'reset') harness.reset(0n)
        else harness[step]()
        if (step !== 'failOver') current = step === 'load' ? loads.at(-1) : undefined
        const writable = loads.filter((state) => !isError(harness.write(state, 0n, at(1n))))
        expect(writable).toEqual(current ? [current] : [])
      }
    })
    await fc.assert(property, { numRuns: 50 })
  })

  it('a delayed reset or deletion is refused once the state has changed', async () => {
    const steps = fc.constantFrom('load', 'write', 'delete', 'reset', 'failOver')
    const property = fc.property(fc.array(steps, { minLength: 1 }), (sequence) => {
      const harness = new Harness()
      const state = harness.load()
      const { version, log } = harness
      const { length } = log
      let hasChanged = false
      for (const step of sequence) {
        if (step === 'write') harness.write(state, 1n, at(5n))
        else if (step === 'reset') harness.reset(0n)
        else harness[step]()
        hasChanged ||= harness.log.length !== length
      }
      const before = harness.describe()
      expect(isError(harness.reset(9n, [0], version))).toBe(hasChanged)
      expect(harness.delete(undefined, version)).toMatchObject(fenced)
      if (hasChanged) expect(harness.describe()).toEqual(before)
    })
    await fc.assert(property)
  })

  it('the changes of another group do not hold up a reset', () => {
    const harness = new Harness()
    const { version } = harness
    harness.load({ groupId: 'other' })
    expect(harness.reset(9n, [0], version)).toBeUndefined()
  })

  it('a failed commit is reported instead of the result', () => {
    const { core } = new Harness()
    const results: unknown[] = []
    core.describe('g', (result) => results.push(result))
    for (const respond of core.drain().responses) respond(kafkaErrors.NOT_COORDINATOR)
    expect(results).toEqual([kafkaErrors.NOT_COORDINATOR])
  })
})

it('a group remembers the partition count at which it first read a topic', () => {
  const harness = new Harness()
  harness.load()
  harness.failOver()
  const added = { partition: 2, partitionCount: 3 }
  expect(harness.load(added).initialPartitionCount).toBe(2)
  expect(harness.load({ ...added, groupId: 'later' }).initialPartitionCount).toBe(3)
  harness.delete(new Set(['other']))
  expect(harness.load(added).initialPartitionCount).toBe(2)
  harness.delete(new Set(['orders']))
  expect(harness.load(added).initialPartitionCount).toBe(3)
})

it('a write is fenced if the coordinator has lost one that it had confirmed', () => {
  const harness = new Harness()
  const load = { ...key, leaderEpoch: 0, partitionCount: 1, principal: 'a' }
  const { stateEpoch } = harness.run<ShareState>((respond) =>
    harness.core.load(load, respond),
  ) as ShareState
  const write = { ...key, stateEpoch, sequence: 2n, confirmedSequence: 1n, snapshot: at(5n) }
  const result = harness.run<boolean>((respond) => harness.core.write(write, respond))
  expect(isError(result, kafkaErrors.FENCED_STATE_EPOCH)).toBe(true)
})

it('pages are checkpointed apart from their group, and are neither idle nor evicted', () => {
  const { core } = new Harness()
  const { idOf, summarize } = shareStateRecordCodec
  const [first, far] = [0n, 1n << 20n].map((offset) => ({ key, offset, page: 'page' }))
  expect(new Set([key.groupId, idOf(first!), idOf(far!)]).size).toBe(3)
  expect(summarize([first!], 1)).toEqual({ idleSinceMs: undefined, summary: [] })
  core.replay(first!)
  expect([core.isIdle(idOf(first!)), core.isIdle(idOf(far!))]).toEqual([false, true])
  core.replay({ ...first!, page: null })
  expect([core.isIdle(idOf(first!)), core.groupIds()]).toEqual([true, []])
})

describe('memory', () => {
  const fill = (harness: Harness, principal: string) => {
    let count = 0
    while (!isError(harness.load({ groupId: principal, partition: count, principal }))) count++
    return count
  }

  it('one principal cannot use up the limit of another, also after a failover', () => {
    const harness = new Harness(100_000)
    const count = fill(harness, 'User:a')
    expect(harness.memory.used).toBeLessThan(50_000)
    harness.failOver()
    expect(fill(harness, 'User:a')).toBe(count)
    expect(harness.reset(0n, [0, 1])).toMatchObject({ name: 'GROUP_MAX_SIZE_REACHED' })
    expect(harness.describe()).toEqual([])
    expect(fill(harness, 'User:b')).toBeGreaterThan(count / 2)
  })

  it('writes succeed beyond the limit, and report it until the state has shrunk', () => {
    const harness = new Harness(10_000)
    const state = harness.load()
    expect(harness.write(state, 1n, Buffer.alloc(20_000))).toBe(true)
    expect(harness.load({ partition: 1 })).toMatchObject({ name: 'GROUP_MAX_SIZE_REACHED' })
    expect(harness.write(state, 2n, at(9n))).toBe(false)
    harness.delete()
    expect(harness.memory.used).toBe(0)
  })
})

describe('snapshot encoding', () => {
  type Step = Omit<UnfinishedRange, 'firstOffset' | 'lastOffset'> & { gap: bigint; size: bigint }

  function snapshotOf(steps: readonly Step[]): StoredSnapshot {
    let endOffset = 0n
    const ranges = steps.map(({ gap, size, ...rest }) => {
      const firstOffset = endOffset + gap
      endOffset = firstOffset + size
      return { firstOffset, lastOffset: endOffset - 1n, ...rest }
    })
    return { endOffset: endOffset + 3n, ranges, lineage }
  }

  it('preserves any snapshot', async () => {
    const step = fc.record({
      gap: fc.oneof(fc.constant(0n), fc.bigInt(0n, 2n ** 56n)),
      size: fc.bigInt(1n, 60_000n),
      deliveryCount: fc.nat(100),
      notBeforeMs: fc.oneof(fc.constant(0), fc.maxSafeNat()),
      deadLetterCause: fc.constantFrom(undefined, 'rejected', 'deliveryCountExceeded'),
    })
    await fc.assert(
      fc.property(fc.array(step), fc.bigInt(0n, 200n), (steps, deletedCount) => {
        const snapshot = { ...snapshotOf(steps), deletedCount: deletedCount || undefined }
        const bytes = encodeSnapshot(snapshot)
        expect(decodeSnapshot(bytes)).toEqual(snapshot)
        expect(summarizeSnapshot(bytes)).toEqual({
          deletedCount,
          startOffset: steps[0]?.gap ?? 3n,
          endOffset: snapshot.endOffset,
          unfinishedCount: steps.reduce((sum, { size }) => sum + Number(size), 0),
          archivingCount: steps.reduce(
            (sum, { size, deadLetterCause }) => sum + (deadLetterCause ? Number(size) : 0),
            0,
          ),
        })
      }),
    )
  })

  it('fits 58,000 scattered ranges with delays of up to a year into the smallest segment', () => {
    const steps = Array.from({ length: 58_000 }, (_, index) => ({
      gap: 1_000_000n,
      size: 1n,
      deliveryCount: 9,
      notBeforeMs: 1.8e12 + (index % 2) * 365 * 86_400_000,
      deadLetterCause: undefined,
    }))
    expect(encodeSnapshot(snapshotOf(steps)).length).toBeLessThan(700_000)
  })

  it('keeps its stored format, and rejects later versions', () => {
    const range = { firstOffset: 5n, lastOffset: 6n, deliveryCount: 2, notBeforeMs: 100 }
    const snapshot = encodeSnapshot({
      endOffset: 10n,
      ranges: [{ ...range, deadLetterCause: 'rejected' }],
      lineage,
    })
    const epochs = { stateEpoch: 1n, sequence: 2n, leaderEpoch: 3, snapshotLeaderEpoch: -1 }
    const state = { ...epochs, initialPartitionCount: 4, owner: 'a', snapshot }
    const record = shareStateRecordCodec.encode({ key, state })
    expect(record.key.toString('hex')).toBe('03e80167066f726465727300')
    expect(record.value?.toString('hex')).toBe('00000204060108016101140a0404010214000215c801')
    expect(() => decodeSnapshot(Buffer.from([2, 0, 0, 0]))).toThrow(DecodeError)
    expect(() => shareStateRecordCodec.decode(record.key, Buffer.from([0, 1]))).toThrow(/version/)
  })

  it('reads version 0, whose lineage is the epoch of its writer', () => {
    const range = { firstOffset: 5n, lastOffset: 6n, deliveryCount: 2, notBeforeMs: 100 }
    expect(decodeSnapshot(Buffer.from('00140a04000215c801', 'hex'), 3)).toEqual({
      endOffset: 10n,
      ranges: [{ ...range, deadLetterCause: 'rejected' }],
      lineage: [{ epoch: 3, startOffset: 10n }],
    })
  })
})
