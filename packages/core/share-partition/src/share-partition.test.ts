import { isError } from '@naru/model'
import { describe, expect, it } from 'vitest'
import { type AcknowledgeType, parseAcknowledgements } from './acknowledgements.ts'
import type { RecordRun } from './log-read.ts'
import type { DeliverySettings } from './settings.ts'
import { SharePartition } from './share-partition.ts'
import type { DeliveredRange } from './snapshot.ts'
import { defaultSettings, StoredPartition } from './stored-partition.contract.ts'

const run = (first: number, last = first, fields: Partial<RecordRun> = {}): RecordRun => ({
  firstOffset: BigInt(first),
  lastOffset: BigInt(last),
  ...fields,
})
const keyed = (...keys: (number | null)[]) => keys.map((keyHash, at) => run(at, at, { keyHash }))
const format = (ranges: readonly DeliveredRange[]) =>
  ranges.map((range) => `${range.firstOffset}-${range.lastOffset}#${range.deliveryCount}`).join(' ')

/** A share-partition and its log. Acquisitions are written `first-last#deliveryCount`. */
class Queue {
  partition: SharePartition
  runs: RecordRun[]
  logEndOffset: bigint
  nowMs = 0

  constructor(runs: RecordRun[], settings: Partial<DeliverySettings> = {}) {
    this.runs = runs
    this.logEndOffset = (runs.at(-1)?.lastOffset ?? -1n) + 1n
    this.partition = new SharePartition(0n, { ...defaultSettings, ...settings })
  }

  get time() {
    return { nowMs: this.nowMs, timestampMs: 1_000 + this.nowMs }
  }

  fetch(memberId: string, maxRecords = 500, isRecordLimit = true): string {
    const fromOffset = this.partition.nextRead(this.time)?.offset
    if (fromOffset === undefined) return ''
    const runs = this.runs.filter(({ lastOffset }) => lastOffset >= fromOffset)
    const read = { fromOffset, endOffset: this.logEndOffset, runs }
    return format(this.partition.acquire({ memberId, maxRecords, isRecordLimit }, read, this.time))
  }

  acknowledge(memberId: string, type: AcknowledgeType, first: number, last = first) {
    return this.partition.acknowledge(memberId, [{ ...run(first, last), type }], this.time)?.name
  }

  wait(ms: number): void {
    this.nowMs += ms
    this.partition.expire(this.time)
  }

  failOver(endOffset?: bigint): void {
    const stored = new StoredPartition()
    stored.write(this.partition)
    this.partition = stored.load(this.partition.settings, this.time, { endOffset })
  }
}

describe('acquisition', () => {
  it('rounds up to a batch, unless the mode is record_limit', () => {
    const queue = new Queue([run(0, 9), run(10, 19)])
    expect(queue.fetch('a', 3)).toBe('0-2#1')
    expect(queue.fetch('b', 3, false)).toBe('3-9#1')
  })

  it('rounds up to the end of a batch whose records have different delivery counts', () => {
    const queue = new Queue([run(0, 4)], { maxRecordLocks: 3 })
    expect(queue.fetch('a', 5, false)).toBe('0-4#1')
    queue.acknowledge('a', 'release', 1, 4)
    queue.failOver()
    expect(queue.fetch('b', 5, false)).toBe('0-0#1 1-4#2')
  })

  it('gives the records that a crashed member had prefetched their only attempt alone', () => {
    const queue = new Queue([run(0, 4)], { deliveryCountLimit: 1 })
    const request = { memberId: 'a', maxRecords: 5, isRecordLimit: true, isPrefetch: true }
    queue.partition.acquire(
      request,
      { fromOffset: 0n, endOffset: 5n, runs: queue.runs },
      queue.time,
    )
    queue.partition.releaseMember('a', queue.time)
    expect([queue.fetch('b'), queue.fetch('b')]).toEqual(['0-0#1', ''])
    queue.partition.releaseMember('b', queue.time)
    expect(queue.fetch('c')).toBe('1-1#1')
  })

  it('keeps the version when a fetch finds nothing', () => {
    const queue = new Queue([run(0, 9)])
    queue.fetch('a')
    const { version } = queue.partition
    expect(queue.fetch('b')).toBe('')
    queue.partition.advanceLogStart(0n)
    expect(queue.partition.version).toBe(version)
  })

  it('does not exceed the lock limit after releases (kafka#20253)', () => {
    const queue = new Queue([run(0, 9), run(10, 19)], { maxRecordLocks: 10 })
    expect(queue.fetch('a')).toBe('0-9#1')
    expect(queue.fetch('b')).toBe('')
    queue.acknowledge('a', 'release', 2, 4)
    expect(queue.fetch('b')).toBe('2-4#2')
    expect(queue.partition.acquiredCount).toBe(10)
  })

  it.each([
    ['records', '10-18#1'],
    ['offsets', ''],
  ] as const)('with a window of %s, a slow record is followed by "%s"', (windowType, expected) => {
    const queue = new Queue([run(0, 9), run(10, 19)], { maxRecordLocks: 10, windowType })
    queue.fetch('a')
    queue.acknowledge('a', 'accept', 1, 9)
    expect(queue.fetch('b')).toBe(expected)
  })

  it('isolates a poison record from its batch (kafka#20837)', () => {
    const queue = new Queue([run(0, 7)])
    const attempts = Array.from({ length: 4 }, () => {
      const acquired = queue.fetch('a', 8)
      queue.partition.releaseMember('a', queue.time)
      return acquired
    })
    expect(attempts).toEqual(['0-7#1', '0-7#2', '0-7#3', '0-3#4'])
    expect(queue.fetch('a', 8, false)).toBe('0-0#5')
    queue.partition.releaseMember('a', queue.time)
    expect(queue.fetch('a', 8, false)).toBe('1-1#5')
    expect(queue.partition.counters.archived).toBe(1)
  })

  it('does not count a cancelled acquisition', () => {
    const queue = new Queue([run(0, 3)])
    queue.fetch('a')
    queue.partition.cancel('a', [{ ...run(0, 3), deliveryCount: 1 }])
    expect(queue.fetch('b')).toBe('0-3#1')
  })

  it('stores the waiting records of a huge batch as one range', () => {
    const queue = new Queue([run(0, 999_999)])
    queue.fetch('a', 1)
    expect(queue.partition.takeChanges().snapshot.ranges).toHaveLength(2)
    expect(queue.partition.unfinishedCount).toBe(200)
  })
})

describe('offsets without records', () => {
  it('passes a released batch that compaction has removed (kafka#19010)', () => {
    const queue = new Queue([run(0, 4), run(5, 9)])
    queue.fetch('a')
    queue.acknowledge('a', 'release', 0, 4)
    queue.acknowledge('a', 'accept', 5, 9)
    queue.runs.shift()
    expect(queue.fetch('a')).toBe('')
    expect(queue.partition.startOffset).toBe(10n)
    expect(queue.partition.counters.deleted).toBe(5)
  })

  it('passes markers and aborted or empty batches, also at the end of the log', () => {
    const queue = new Queue([run(2, 3), run(7, 7)])
    queue.logEndOffset = 12n
    expect(queue.fetch('a')).toBe('2-3#1 7-7#1')
    queue.acknowledge('a', 'accept', 2, 3)
    queue.acknowledge('a', 'accept', 7)
    expect(queue.partition.startOffset).toBe(12n)
  })

  it('passes deleted records, but lets their holders acknowledge them', () => {
    const queue = new Queue([run(0, 9), run(10, 19)])
    queue.fetch('a', 2)
    queue.partition.advanceLogStart(15n)
    expect(queue.acknowledge('a', 'accept', 0)).toBeUndefined()
    queue.acknowledge('a', 'release', 1)
    queue.partition.advanceLogStart(15n)
    expect(queue.partition.counters).toMatchObject({ accepted: 1, deleted: 14 })
    expect(queue.fetch('b')).toBe('15-19#1')
  })

  it('delivers the new records at truncated offsets', () => {
    const queue = new Queue([run(0, 9)])
    queue.fetch('a')
    queue.acknowledge('a', 'accept', 0, 9)
    queue.failOver(6n)
    expect(queue.fetch('a')).toBe('6-9#1')
  })
})

describe('acknowledgements', () => {
  it('applies none if the member does not hold one of the records', () => {
    const queue = new Queue([run(0, 9)])
    queue.fetch('a', 5)
    queue.fetch('b', 5)
    expect(queue.acknowledge('a', 'accept', 0, 5)).toBe('INVALID_RECORD_STATE')
    expect(queue.partition.acquiredCount).toBe(10)
  })

  it('expires a lock unless it is renewed', () => {
    const queue = new Queue([run(0, 1)])
    queue.fetch('a')
    queue.wait(99)
    queue.acknowledge('a', 'renew', 1)
    queue.wait(1)
    expect(queue.acknowledge('a', 'accept', 0)).toBe('INVALID_RECORD_STATE')
    expect(queue.fetch('b')).toBe('0-0#2')
    expect(queue.partition.nextDeadlineMs(queue.time)).toBe(199)
  })

  it('releases all records of a closed session, and only those (kafka#21050)', () => {
    const queue = new Queue([run(0, 9)])
    for (const memberId of ['a', 'b', 'a']) queue.fetch(memberId, 3)
    queue.partition.releaseMember('a', queue.time)
    expect(queue.fetch('c')).toBe('0-2#2 6-8#2 9-9#1')
  })

  it('archives a record that ends every session that gets it (kafka#21092)', () => {
    const queue = new Queue([run(0)], { deliveryCountLimit: 3 })
    while (queue.fetch('a') !== '') queue.partition.releaseMember('a', queue.time)
    expect(queue.partition.counters).toMatchObject({ delivered: 3, archived: 1 })
  })

  it.each<[string, (queue: Queue) => unknown]>([
    ['their session has ended', (queue) => queue.partition.releaseMember('a', queue.time)],
    ['their locks have expired', (queue) => queue.wait(100)],
  ])('gives records their last attempts one at a time after %s', (_, crash) => {
    const queue = new Queue([run(0, 3)], { deliveryCountLimit: 2 })
    queue.fetch('a', 3)
    crash(queue)
    expect([queue.fetch('a'), queue.fetch('a'), queue.fetch('b')]).toEqual(['0-0#2', '3-3#1', ''])
    queue.acknowledge('a', 'accept', 0)
    expect([queue.fetch('a'), queue.fetch('a')]).toEqual(['1-1#2', ''])
    crash(queue)
    expect(queue.partition.counters.archived).toBe(1)
    expect(queue.fetch('b')).toBe('2-2#2')
  })

  it('keeps a last attempt apart from an abandoned record that has more attempts left', () => {
    const queue = new Queue([run(0), run(1)], { deliveryCountLimit: 3 })
    for (const maxRecords of [1, 2]) {
      queue.fetch('a', maxRecords)
      queue.partition.releaseMember('a', queue.time)
    }
    expect([queue.fetch('a'), queue.fetch('a')]).toEqual(['0-0#3', ''])
    queue.acknowledge('a', 'accept', 0)
    expect(queue.fetch('a')).toBe('1-1#2')
  })

  it('lets the last attempts of released records overlap', () => {
    const queue = new Queue([run(0, 1)], { deliveryCountLimit: 2 })
    queue.fetch('a')
    queue.acknowledge('a', 'release', 0, 1)
    expect([queue.fetch('a'), queue.fetch('a')]).toEqual(['0-0#2', '1-1#2'])
  })

  it.each<[string, (queue: Queue) => unknown]>([
    ['an accept', (queue) => queue.acknowledge('a', 'accept', 0)],
    ['a release', (queue) => queue.acknowledge('a', 'release', 0)],
    ['an expiry', (queue) => queue.wait(100)],
  ])('gives parked fetches something to read after %s (kafka#19612)', (_, change) => {
    const queue = new Queue([run(0, 1)], { maxRecordLocks: 1 })
    queue.fetch('a')
    const { version } = queue.partition
    expect(queue.partition.nextRead(queue.time)).toBeUndefined()
    change(queue)
    expect(queue.partition.version).toBeGreaterThan(version)
    expect(queue.fetch('b')).not.toBe('')
  })

  it('merges the types of single offsets into ranges', () => {
    const batches = [
      { ...run(0, 2), acknowledgeTypes: [1, 2, 2] },
      { ...run(3, 5), acknowledgeTypes: [2] },
    ]
    expect(parseAcknowledgements(batches)).toEqual([
      { ...run(0), type: 'accept' },
      { ...run(1, 5), type: 'release' },
    ])
  })

  it.each([
    ['overlapping offsets', run(1, 2), [1]],
    ['reversed offsets', run(5, 4), [1]],
    ['no types', run(5, 5), []],
    ['too few types', run(5, 7), [1, 1]],
    ['an unknown type', run(5, 5), [5]],
    ['a negative type', run(5, 5), [-1]],
  ])('refuses a batch with %s', (_, bounds, acknowledgeTypes) => {
    const first = { ...run(0, 2), acknowledgeTypes: [1] }
    const parsed = parseAcknowledgements([first, { ...bounds, acknowledgeTypes }])
    expect(isError(parsed) && parsed.name).toBe('INVALID_REQUEST')
  })
})

describe('failover', () => {
  it('delivers the records between the finished ones (kafka#18696)', () => {
    const queue = new Queue([run(0, 9)])
    queue.fetch('a')
    queue.acknowledge('a', 'accept', 3, 5)
    queue.acknowledge('a', 'release', 8)
    queue.failOver()
    expect(queue.fetch('b')).toBe('0-2#1 6-7#1 8-8#2 9-9#1')
  })

  it('keeps a rejected record until its dead letter is written (kafka#22502)', () => {
    const queue = new Queue([run(0, 1)], { hasDeadLetterQueue: true })
    queue.fetch('a')
    queue.acknowledge('a', 'reject', 0)
    queue.failOver()
    expect(queue.fetch('b')).toBe('1-1#1')
    expect(queue.partition.deadLetters(1)[0]).toMatchObject({ deadLetterCause: 'rejected' })
    queue.partition.archive([run(0, 1)])
    expect(queue.partition.startOffset).toBe(1n)
  })
})

describe('waiting records', () => {
  it('doubles the backoff up to its maximum, across failovers', () => {
    const queue = new Queue([run(0)], { retryBackoffMs: 10, retryBackoffMaxMs: 30 })
    queue.fetch('a')
    for (const [index, backoffMs] of [10, 20, 30, 30].entries()) {
      queue.acknowledge('a', 'release', 0)
      queue.failOver()
      queue.wait(backoffMs - 1)
      expect(queue.fetch('a')).toBe('')
      queue.wait(1 + backoffMs / 4)
      expect(queue.fetch('a')).toBe(`0-0#${index + 2}`)
    }
  })

  it('delivers a delayed record at its time, after later ones', () => {
    const queue = new Queue([run(0, 0, { deliverAtMs: 1_050 }), run(1)])
    expect(queue.fetch('a')).toBe('1-1#1')
    expect(queue.partition.nextDeadlineMs(queue.time)).toBe(50)
    queue.wait(50)
    expect(queue.fetch('a')).toBe('0-0#1')
  })

  it('holds a record back through the retry, failover and dead letter of its predecessor', () => {
    const queue = new Queue(keyed(7, 7, 8, null, null), {
      isOrderedByKey: true,
      hasDeadLetterQueue: true,
    })
    expect(queue.fetch('a')).toBe('0-0#1 2-4#1')
    queue.acknowledge('a', 'accept', 2, 4)
    queue.acknowledge('a', 'release', 0)
    queue.failOver()
    expect(queue.fetch('b')).toBe('0-0#2')
    queue.acknowledge('b', 'reject', 0)
    expect(queue.fetch('b')).toBe('')
    queue.partition.archive([run(0)])
    expect(queue.fetch('b')).toBe('1-1#1')
  })
})

describe('an acknowledgement before the start offset', () => {
  it.each(['accept', 'reject'] as const)('fails after a lost lock and a %s by another', (type) => {
    const queue = new Queue([run(0, 1)])
    queue.fetch('a')
    queue.wait(100)
    queue.fetch('b')
    queue.acknowledge('b', type, 0, 1)
    expect(queue.acknowledge('a', 'accept', 0, 1)).toBe('INVALID_RECORD_STATE')
  })

  it('fails if the lock of the last attempt has just expired', () => {
    const queue = new Queue([run(0)], { deliveryCountLimit: 1 })
    queue.fetch('a')
    queue.nowMs += 100
    expect(queue.acknowledge('a', 'accept', 0)).toBe('INVALID_RECORD_STATE')
  })

  it('succeeds if it repeats what the member has acknowledged', () => {
    const queue = new Queue([run(0, 2)])
    queue.fetch('a')
    queue.acknowledge('a', 'accept', 1)
    queue.acknowledge('a', 'accept', 0)
    expect(queue.acknowledge('a', 'reject', 0)).toBe('INVALID_RECORD_STATE')
    expect(queue.acknowledge('a', 'accept', 0, 2)).toBeUndefined()
  })
})

it('a read from before a deletion does not make the key of a deleted record unknown again', () => {
  const queue = new Queue([run(0), run(1, 1, { keyHash: 7 })])
  const { partition } = queue
  queue.fetch('a', 1)
  partition.advanceLogStart(1n)
  partition.settings = { ...partition.settings, isOrderedByKey: true }
  const read = { fromOffset: 0n, endOffset: 2n, runs: queue.runs }
  const request = { memberId: 'b', maxRecords: 1, isRecordLimit: true }
  expect(format(partition.acquire(request, read, queue.time))).toBe('1-1#1')
})

it.each([0, 1])('a fetch stops before a last attempt, with %i other locks in its page', (held) => {
  const queue = new Queue([run(0, 5)], { deliveryCountLimit: 2 })
  if (held > 0) queue.fetch('a', held)
  const read = { fromOffset: 0n, endOffset: 6n, runs: queue.runs }
  const prefetch = { memberId: 'b', maxRecords: 1, isRecordLimit: true, isPrefetch: true }
  queue.partition.acquire(prefetch, read, queue.time)
  queue.fetch('b', 1)
  queue.partition.releaseMember('b', queue.time)
  expect(queue.fetch('c')).toBe(`${held}-${held}#1`)
})

it("a key's backlog congests the window, also between an acknowledgement and the next fetch", () => {
  const queue = new Queue(keyed(...Array<number>(300).fill(1), 2), { isOrderedByKey: true })
  const { partition } = queue
  expect(partition.isCongested).toBe(false)
  for (let offset = 0; offset < 200; offset++) {
    const acquired = queue.fetch('a')
    expect(acquired).toContain(`${offset}-${offset}#1`)
    queue.acknowledge('a', 'accept', offset)
    expect(partition.isWindowFull).toBe(false)
    if (partition.endOffset <= 300n) expect(partition.isCongested).toBe(true)
  }
  expect(partition.isCongested).toBe(false)
})
