import { batchesOf, endOffsetOf, isControl, readBatchHeader } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { readStableRecords } from '../records/readable-records.ts'
import { TestLog } from '../testing/test-log.ts'

const write = (test: TestLog, producerId: bigint, key = 'k') =>
  test.append(key, 1n, { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })

/** Writes `count` aborted transactions of one record, and returns their first offsets. */
async function writeAborts(test: TestLog, count: number): Promise<number[]> {
  const offsets: number[] = []
  while (offsets.length < count) {
    offsets.push(Number(test.log.logEndOffset))
    await write(test, 1n)
    await test.appendMarker(1n, false)
  }
  return offsets
}

/** The offsets of all stable records, markers and aborted transactions. */
async function read(test: TestLog) {
  const offsets = { records: [] as number[], markers: [] as number[] }
  const aborted = new Set<number>()
  const upTo = test.lastStableOffset()
  for (let offset = test.log.logStartOffset; offset < upTo;) {
    const request = { offset, upTo, maxBytes: 1_000, minOneBatch: true }
    const result = await test.clock.drive(readStableRecords(test.log, test.state.aborted, request))
    for (const { firstOffset } of result.abortedTransactions) aborted.add(Number(firstOffset))
    for (const batch of batchesOf(result.records)) {
      const { attributes, baseOffset, recordCount } = readBatchHeader(batch)
      if (recordCount > 0)
        offsets[isControl(attributes) ? 'markers' : 'records'].push(Number(baseOffset))
    }
    offset = endOffsetOf(result.records)!
  }
  return { ...offsets, aborted: [...aborted] }
}

async function pagesOf({ clock, disk, log }: TestLog): Promise<string[]> {
  await clock.drive(log.storage.waitForIdle(log))
  const names = await clock.drive(disk.list(log.path))
  return names.filter((name) => name.endsWith('.aborted')).map((name) => `${log.path}/${name}`)
}

describe('abort index', () => {
  it('moves entries out of the snapshot, and finds a transaction that spans pages', async () => {
    const test = await TestLog.open()
    await write(test, 2n)
    const offsets = await writeAborts(test, 70)
    await test.appendMarker(2n, false)
    offsets.push(...(await writeAborts(test, 10)))
    await test.restart()
    expect((await read(test)).aborted).toEqual([0, ...offsets])
    expect(await pagesOf(test)).toHaveLength(5)
    expect(test.state.aborted.capture().length).toBeLessThan(120)
    const limited = await test.clock.drive(test.state.aborted.overlapping(0n, 999n, 2))
    expect(limited.to).toBe(5n)
    expect(limited.aborted.map(({ firstOffset }) => firstOffset)).toEqual([1n, 3n, 0n])
  })

  it('reopens a transaction whose marker is truncated', async () => {
    const test = await TestLog.open()
    const offsets = await writeAborts(test, 70)
    await test.clock.drive(test.directory.truncate(test.log, 63n))
    expect(test.lastStableOffset()).toBe(62n)
    await test.appendMarker(1n, true)
    await test.restart()
    expect((await read(test)).aborted).toEqual(offsets.slice(0, 31))
    expect(await pagesOf(test)).toHaveLength(1)
  })

  it('shrinks when records are deleted', async () => {
    const test = await TestLog.open()
    const offsets = await writeAborts(test, 70)
    await test.clock.drive(test.directory.advanceStartOffset(test.log, 100n))
    expect(await pagesOf(test)).toHaveLength(1)
    await test.restart()
    expect((await read(test)).aborted).toEqual(offsets.slice(50))
  })

  it('rebuilds a corrupt page when it is read', async () => {
    const test = await TestLog.open()
    const offsets = await writeAborts(test, 70)
    test.disk.file((await pagesOf(test))[2]!)!.cached.fill(9, 10, 11)
    expect((await read(test)).aborted).toEqual(offsets)
    await test.restart()
    expect((await read(test)).aborted).toEqual(offsets)
  })
})

describe('last stable offset', () => {
  it('is held by open and unreplicated transactions after a restart', async () => {
    const test = await TestLog.open()
    await write(test, 1n)
    await write(test, 2n)
    await test.appendMarker(1n, true)
    await write(test, 1n)
    await test.restart()
    expect([2n, 3n, 4n].map((end) => test.lastStableOffset(end))).toEqual([0n, 1n, 1n])
  })

  it('is held by an open transaction until all its records are deleted', async () => {
    const test = await TestLog.open()
    await write(test, 1n)
    await write(test, 1n)
    await test.append('k', 1n)
    await test.clock.drive(test.directory.advanceStartOffset(test.log, 1n))
    expect(test.lastStableOffset()).toBe(1n)
    await test.clock.drive(test.directory.advanceStartOffset(test.log, 2n))
    expect(test.lastStableOffset()).toBe(3n)
  })
})

describe('compaction', () => {
  async function compact(test: TestLog, passes: number) {
    for (let pass = 0; pass < passes; pass++) {
      await test.append('dirty', 1n)
      test.log.roll()
      await test.clean({ deleteRetentionMs: 10_000 })
    }
    const { records, markers } = await read(test)
    return { records: records.slice(0, -1), markers }
  }

  it('replaces a committed value with neither an open nor an aborted one', async () => {
    const test = await TestLog.open()
    await write(test, 1n)
    await test.appendMarker(1n, true)
    await write(test, 1n)
    await compact(test, 1)
    await test.appendMarker(1n, false)
    await writeAborts(test, 40)
    expect((await compact(test, 1)).records).toEqual([0])
    expect(test.state.aborted.isEmpty).toBe(true)
    expect(await pagesOf(test)).toEqual([])
  })

  it('stays below the limit that a checkpoint has set', async () => {
    const test = await TestLog.open()
    await test.append('k', 1n)
    await test.append('k', 1n)
    test.log.compactionLimit = 1n
    expect((await compact(test, 1)).records).toEqual([0, 1])
    test.log.compactionLimit = undefined
    expect((await compact(test, 1)).records).toEqual([1])
  })

  it('expires the markers of removed transactions while all replicas are in sync', async () => {
    const test = await TestLog.open()
    for (const isCommit of [true, false, true]) {
      await write(test, 1n)
      await test.appendMarker(1n, isCommit)
    }
    // The only record of this producer's epoch.
    await test.appendMarker(2n, false, 5)
    expect(await compact(test, 3)).toEqual({ records: [4], markers: [1, 3, 5, 6] })
    await test.advance(10_000)
    test.hasLaggingReplica = true
    expect((await compact(test, 1)).markers).toEqual([1, 3, 5, 6])
    test.hasLaggingReplica = false
    expect(await compact(test, 1)).toEqual({ records: [4], markers: [5, 6] })
    await test.restart()
    expect((await read(test)).aborted).toEqual([])
  })
})
