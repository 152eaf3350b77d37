// Property tests of RaftLog against reference models of the log and the disk.
import { max, min } from '@naru/base'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type Entry, entryBytes, type Snapshot } from './entry.ts'
import { RaftLog } from './raft-log.ts'
import { entriesAfter } from './stored-log.ts'
import { entriesOf } from './testing/test-replica.ts'

/** Disk model: a write applies the reset, then overwrites the log from its first entry. */
class DiskModel {
  entries: Entry[] = []
  snapshot: Snapshot = { index: 0n, term: 0n, voters: [] }
  isResetDue = false
  #writing: { isReset: boolean; entries: readonly Entry[] } | undefined

  get isWriting(): boolean {
    return this.#writing !== undefined
  }

  begin(entries: readonly Entry[]): void {
    this.#writing = { isReset: this.isResetDue, entries }
    this.isResetDue = false
  }

  end(): void {
    const { isReset = false, entries = [] } = this.#writing ?? {}
    this.#writing = undefined
    const first = entries[0]?.index
    const retained = this.entries.filter(({ index }) => first === undefined || index < first)
    this.entries = [...(isReset ? [] : retained), ...entries]
  }
}

/** Drives a RaftLog alongside a map from index to term. */
class LogModel {
  readonly log = new RaftLog({ index: 0n, term: 0n }, [])
  readonly disk = new DiskModel()
  base = { index: 0n, term: 0n }
  terms = new Map<bigint, bigint>()
  last = 0n
  commit = 0n
  applied = 0n
  /** The last index submitted to the disk, possibly still in flight. */
  submitted = 0n
  term = 1n

  lastTerm(): bigint {
    return this.terms.get(this.last) ?? this.base.term
  }

  append(terms: readonly bigint[]): void {
    const entries = entriesOf(terms, this.last)
    this.log.append(entries)
    for (const { index, term } of entries) this.terms.set(index, term)
    this.last += BigInt(terms.length)
  }

  /**
   * An append from a higher-term leader that replaces the last `differing` entries with `more` new
   * ones.
   */
  merge(differing: number, more: number): void {
    this.term++
    const matchIndex = max(this.commit, this.last - BigInt(differing))
    const from = max(this.commit, matchIndex - 2n)
    const common: Entry[] = []
    for (let index = from + 1n; index <= matchIndex; index++) {
      common.push({ index, term: this.terms.get(index) as bigint, kind: 'noop' })
    }
    const newEntries = entriesOf(
      Array.from({ length: more }, () => this.term),
      matchIndex,
    )
    const truncatedFrom = this.log.merge([...common, ...newEntries])
    expect(truncatedFrom).toBe(more > 0 && matchIndex < this.last ? matchIndex + 1n : undefined)
    if (more === 0) return
    this.submitted = min(this.submitted, matchIndex)
    for (let index = matchIndex + 1n; index <= this.last; index++) this.terms.delete(index)
    for (const { index, term } of newEntries) this.terms.set(index, term)
    this.last = matchIndex + BigInt(more)
  }

  commitTo(ahead: number): void {
    const index = min(this.last, this.commit + BigInt(ahead))
    expect(this.log.commitTo(index)).toBe(index > this.commit)
    this.commit = index
  }

  beginWrite(): void {
    if (this.disk.isWriting) return
    this.disk.begin(this.log.takeUnsaved())
    this.submitted = this.last
    expect(this.log.hasUnsaved).toBe(false)
  }

  endWrite(): void {
    if (!this.disk.isWriting) return
    this.disk.end()
    this.log.markSaved()
  }

  take(maxBytes: number): void {
    for (const entry of this.log.takeCommitted(maxBytes)) {
      this.applied++
      expect(entry.index).toBe(this.applied)
      expect(entry.term).toBe(this.terms.get(entry.index))
    }
    expect(this.applied).toBeLessThanOrEqual(this.commit)
    expect(this.applied).toBeLessThanOrEqual(max(this.disk.snapshot.index, this.log.durableIndex))
  }

  compact(back: number): void {
    const index = max(this.base.index, min(this.submitted, this.applied - BigInt(back)))
    const term = index === this.base.index ? this.base.term : (this.terms.get(index) as bigint)
    // A snapshot of the applied entries precedes compaction.
    if (this.applied > this.disk.snapshot.index) {
      const appliedTerm = this.terms.get(this.applied) as bigint
      this.disk.snapshot = { index: this.applied, term: appliedTerm, voters: [] }
    }
    this.log.compact(this.applied - BigInt(back))
    for (let item = this.base.index; item <= index; item++) this.terms.delete(item)
    this.base = { index, term }
  }

  restore(ahead: number): void {
    const index = this.commit + BigInt(ahead)
    this.disk.snapshot = { index, term: ++this.term, voters: [] }
    this.log.restore(this.disk.snapshot)
    this.disk.isResetDue = true
    this.terms.clear()
    this.base = { index, term: this.term }
    this.last = index
    this.submitted = index
    this.commit = index
    this.applied = index
  }

  /** Installs a snapshot that matches the log. */
  cover(ahead: number): void {
    const index = min(this.last, this.commit + BigInt(ahead))
    if (index <= this.commit) return
    this.disk.snapshot = { index, term: this.terms.get(index) as bigint, voters: [] }
    this.log.fastForward(index)
    this.commit = index
    this.applied = index
  }

  /** Checks that a restart would recover every entry reported as durable. */
  checkDisk(): void {
    const { snapshot, entries } = this.disk
    const actual = new RaftLog(snapshot, entriesAfter(snapshot, entries))
    const { durableIndex } = this.log
    expect(actual.lastIndex).toBeGreaterThanOrEqual(durableIndex)
    expect(durableIndex).toBeGreaterThanOrEqual(snapshot.index)
    for (let index = max(snapshot.index, this.base.index) + 1n; index <= durableIndex; index++) {
      expect(actual.termAt(index), `entry ${index}`).toBe(this.terms.get(index))
    }
    if (!this.disk.isWriting && !this.log.hasUnsaved && !this.disk.isResetDue) {
      expect(durableIndex).toBe(this.last)
    }
  }

  checkLog(): void {
    const { log, base, last } = this
    expect(log).toMatchObject({ baseIndex: base.index, lastIndex: last, commitIndex: this.commit })
    expect(log.applyingIndex).toBe(this.applied)
    expect(log.lastTerm).toBe(this.lastTerm())
    expect(log.termAt(base.index)).toBe(base.term)
    expect(log.termAt(base.index - 1n)).toBeUndefined()
    expect(log.termAt(last + 1n)).toBeUndefined()
    for (let index = base.index + 1n; index <= last; index++) {
      expect(log.termAt(index)).toBe(this.terms.get(index))
      expect(log.entryAt(index)?.index).toBe(index)
    }
  }
}

const operationOf = (name: string, maxCount: number, minCount = 0) =>
  fc.record({ type: fc.constant(name), count: fc.integer({ min: minCount, max: maxCount }) })
const operations = fc.array(
  fc.oneof(
    { weight: 4, arbitrary: operationOf('append', 3) },
    {
      weight: 4,
      arbitrary: fc.record({ type: fc.constant('merge'), count: fc.nat(5), more: fc.nat(3) }),
    },
    { weight: 3, arbitrary: operationOf('commit', 4) },
    { weight: 5, arbitrary: operationOf('begin', 0) },
    { weight: 4, arbitrary: operationOf('end', 0) },
    { weight: 3, arbitrary: operationOf('take', 200, 1) },
    { weight: 1, arbitrary: operationOf('compact', 3) },
    { weight: 1, arbitrary: operationOf('restore', 4, 1) },
    { weight: 2, arbitrary: operationOf('cover', 4, 1) },
  ),
  { maxLength: 100 },
)

type Operation = typeof operations extends fc.Arbitrary<(infer T)[]> ? T : never

function run(model: LogModel, operation: Operation): void {
  const { type, count } = operation
  if (type === 'append') model.append(Array.from({ length: count }, () => model.term))
  else if ('more' in operation) model.merge(count, operation.more)
  else if (type === 'commit') model.commitTo(count)
  else if (type === 'begin') model.beginWrite()
  else if (type === 'end') model.endWrite()
  else if (type === 'take') model.take(count)
  else if (type === 'compact') model.compact(count)
  else if (type === 'restore') model.restore(count)
  else model.cover(count)
}

describe('RaftLog against the reference model', () => {
  it('matches the model and reports only recoverable entries as durable', async () => {
    await fc.assert(
      fc.property(operations, (list) => {
        const model = new LogModel()
        for (const operation of list) {
          run(model, operation)
          model.checkLog()
          model.checkDisk()
        }
      }),
      { numRuns: 300 },
    )
  })

  it('returns every committed entry once and in order after all writes complete', async () => {
    await fc.assert(
      fc.property(operations, (list) => {
        const model = new LogModel()
        for (const operation of list) run(model, operation)
        model.commitTo(1_000)
        for (let round = 0; round < 2; round++) {
          model.endWrite()
          model.beginWrite()
        }
        model.endWrite()
        for (let index = model.applied; index < model.last; index++) model.take(1)
        expect(model.applied).toBe(model.last)
        expect(model.log.durableIndex).toBe(model.last)
        expect(model.log.takeCommitted(1_000)).toEqual([])
      }),
    )
  })
})

describe('RaftLog with a snapshot that covers unwritten entries', () => {
  it('retains them until they are written, so that the stored log has no gap', () => {
    const log = new RaftLog({ index: 0n, term: 0n }, entriesOf([1n]))
    log.append(entriesOf([1n, 1n, 1n], 1n))
    log.fastForward(3n)
    log.compact(2n)
    expect(log.takeUnsaved().map(({ index }) => index)).toEqual([2n, 3n, 4n])
    log.compact(2n)
    expect(log.baseIndex).toBe(2n)
  })
})

describe('RaftLog with a write in flight', () => {
  /** Entries 1 to 3 of term 1, of which 2 and 3 are being written. */
  function writing(): RaftLog {
    const log = new RaftLog({ index: 0n, term: 0n }, entriesOf([1n]))
    log.append(entriesOf([1n, 1n], 1n))
    expect(log.takeUnsaved().map(({ index }) => index)).toEqual([2n, 3n])
    expect(log.durableIndex).toBe(1n)
    return log
  }

  it('does not mark overwritten entries as durable', () => {
    const log = writing()
    log.merge(entriesOf([2n, 2n], 2n))
    log.markSaved()
    expect(log.durableIndex).toBe(2n)
    expect(log.takeUnsaved().map(({ index, term }) => [index, term])).toEqual([
      [3n, 2n],
      [4n, 2n],
    ])
    log.markSaved()
    expect(log.durableIndex).toBe(4n)
  })

  it('does not mark entries overwritten twice as durable', () => {
    const log = writing()
    log.merge(entriesOf([2n, 2n, 2n], 1n))
    log.merge(entriesOf([3n], 3n))
    log.markSaved()
    expect(log.durableIndex).toBe(1n)
    expect(log.takeUnsaved().map(({ term }) => term)).toEqual([2n, 2n, 3n])
  })

  it('ignores the write after a divergent snapshot is restored', () => {
    const log = writing()
    log.restore({ index: 2n, term: 5n, voters: [] })
    log.markSaved()
    expect(log).toMatchObject({ durableIndex: 2n, lastIndex: 2n })
  })

  it('treats a matching snapshot as durable before and after the write completes', () => {
    const log = writing()
    log.append(entriesOf([1n], 3n))
    log.fastForward(4n)
    expect(log.durableIndex).toBe(4n)
    log.markSaved()
    expect(log).toMatchObject({ durableIndex: 4n, commitIndex: 4n, applyingIndex: 4n })
    expect(log.takeUnsaved().map(({ index }) => index)).toEqual([4n])
  })
})

describe('RaftLog queries', () => {
  const terms = fc.array(fc.nat(3), { maxLength: 12 }).map((list) => {
    let term = 1n
    return list.map((step) => (term += BigInt(step === 3 ? 1 : 0)))
  })
  const logOf = (list: readonly bigint[], after = 0n) =>
    new RaftLog({ index: after, term: 1n }, entriesOf(list, after))

  it('lastAtOrBelow returns the last index that could match the given index and term', async () => {
    await fc.assert(
      fc.property(terms, fc.nat(15), fc.bigInt(0n, 6n), (list, rawIndex, term) => {
        const log = logOf(list, 2n)
        const index = BigInt(rawIndex)
        const actual = log.lastAtOrBelow(index, term)
        const candidates = list
          .map((item, position) => ({ index: BigInt(position + 3), term: item }))
          .filter((item) => item.index <= index && item.term <= term)
        expect(actual).toBe(candidates.at(-1)?.index ?? 2n)
      }),
    )
  })

  it('isUpToDate compares the last term, then the last index (Raft §5.4.1)', async () => {
    await fc.assert(
      fc.property(terms, terms, (localTerms, leaderTerms) => {
        const [log, other] = [logOf(localTerms), logOf(leaderTerms)]
        const isAhead =
          log.lastTerm > other.lastTerm ||
          (log.lastTerm === other.lastTerm && log.lastIndex > other.lastIndex)
        expect(log.isUpToDate(other.lastIndex, other.lastTerm)).toBe(!isAhead)
      }),
    )
  })

  it('slice returns consecutive entries within the byte limit, and at least one', async () => {
    const sizes = fc.array(fc.nat(50), { minLength: 1, maxLength: 10 })
    await fc.assert(
      fc.property(sizes, fc.nat(9), fc.nat(300), (list, skipped, maxBytes) => {
        const log = new RaftLog({ index: 0n, term: 0n }, [])
        const entries = list.map(
          (size, position): Entry => ({
            index: BigInt(position + 1),
            term: 1n,
            kind: 'data',
            payload: Buffer.alloc(size),
          }),
        )
        log.append(entries)
        const rest = entries.slice(skipped)
        const sliced = log.slice(BigInt(skipped + 1), maxBytes)
        expect(sliced).toEqual(rest.slice(0, sliced.length))
        const bytes = (subset: readonly Entry[]) =>
          subset.reduce((sum, entry) => sum + entryBytes(entry), 0)
        if (sliced.length > 1) expect(bytes(sliced)).toBeLessThanOrEqual(maxBytes)
        const hasMore = sliced.length < rest.length
        if (hasMore) expect(bytes(rest.slice(0, sliced.length + 1))).toBeGreaterThan(maxBytes)
        if (rest.length > 0) expect(sliced.length).toBeGreaterThan(0)
      }),
    )
  })
})

describe('RaftLog assertions', () => {
  const log = () => {
    const raftLog = new RaftLog({ index: 2n, term: 1n }, entriesOf([1n, 2n, 2n], 2n))
    raftLog.commitTo(4n)
    return raftLog
  }

  it.each([
    ['a gap', (raftLog: RaftLog) => raftLog.append(entriesOf([2n], 6n)), 'leaves a gap'],
    [
      'a decreasing term',
      (raftLog: RaftLog) => raftLog.append(entriesOf([1n], 5n)),
      'must be >= 2',
    ],
    [
      'overwriting a committed entry',
      (raftLog: RaftLog) => raftLog.merge(entriesOf([9n], 3n)),
      'conflicts with a committed',
    ],
    ['a commit beyond the end', (raftLog: RaftLog) => raftLog.commitTo(6n), 'the log ends at 5'],
    ['compacting unapplied entries', (raftLog: RaftLog) => raftLog.compact(3n), 'was applied'],
    [
      'an old snapshot',
      (raftLog: RaftLog) => raftLog.restore({ index: 4n, term: 2n, voters: [] }),
      'must be > commit index',
    ],
    [
      'completing a write that never started',
      (raftLog: RaftLog) => raftLog.markSaved(),
      'No write',
    ],
    [
      'two writes at once',
      (raftLog: RaftLog) => [raftLog.takeUnsaved(), raftLog.takeUnsaved()],
      'already in flight',
    ],
  ])('detect %s', (_, use, message) => {
    expect(() => use(log())).toThrow(message)
  })

  it('detect a stored log with a gap', () => {
    expect(() => new RaftLog({ index: 2n, term: 1n }, entriesOf([1n], 3n))).toThrow('has a gap')
  })
})

it('retains only the payloads of loaded, appended and merged entries', () => {
  const payload = Buffer.alloc(1_000).subarray(0, 3)
  const at = (index: bigint): Entry[] => [{ index, term: 1n, kind: 'data', payload }]
  const log = new RaftLog({ index: 0n, term: 0n }, at(1n))
  log.append(at(2n))
  log.merge(at(3n))
  const retainedBytes = (entry: Entry) => entry.kind === 'data' && entry.payload.buffer.byteLength
  expect(log.slice(1n, Infinity).map(retainedBytes)).toEqual([3, 3, 3])
})
