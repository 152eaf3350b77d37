import { SeededRandom } from '@naru/fakes'
import {
  batchAt,
  batchForTimestamp,
  describeSegments,
  offsetOfMaxTimestamp,
  replaceFile,
  segmentOf,
} from '@naru/log'
import { damagesOf } from '@naru/log/testing'
import { baseOffsetAt } from '@naru/records'
import { describe, expect, it } from 'vitest'
import { readStableRecords } from '../records/readable-records.ts'
import { TestLog } from '../testing/test-log.ts'

const epochFile = 'leader-epoch-checkpoint'
const firstSegment = '0'.repeat(20)
type Files = Map<string, Buffer | undefined>

/** A log with idempotent and transactional producers, several epochs and unordered timestamps. */
async function generate(random: SeededRandom): Promise<{ test: TestLog; files: Files }> {
  const test = await TestLog.open()
  const sequences = [0, 0, 0, 0]
  let leaderEpoch = 0
  for (let step = 0; step < 130; step++) {
    const producer = random.below(sequences.length)
    const producerId = BigInt(producer)
    const isTransactional = producer > 0
    if (random.chance(0.05)) leaderEpoch++
    const baseSequence = sequences[producer]!++
    const options = { producerId, producerEpoch: 0, baseSequence, isTransactional, leaderEpoch }
    await test.append('k', BigInt(1_000 + 10 * step + random.below(60)), options)
    if (isTransactional && random.chance(0.6))
      await test.appendMarker(producerId, random.chance(0.2))
  }
  return { test, files: await filesOf(test) }
}

async function filesOf(test: TestLog): Promise<Files> {
  const { disk, log } = test
  const files: Files = new Map()
  await test.restart(async () => {
    for (const name of (await disk.list(log.path)).sort())
      files.set(name, await disk.readFile(`${log.path}/${name}`))
  })
  return files
}

async function restartWith(
  test: TestLog,
  files: Files,
  changes: Record<string, Buffer | undefined>,
) {
  const { disk, log } = test
  await test.restart(async () => {
    for (const [name, content] of new Map([...files, ...Object.entries(changes)])) {
      const path = `${log.path}/${name}`
      if (content === undefined) await disk.remove(path)
      else if (!disk.file(path)?.cached.equals(content)) await replaceFile(disk, path, content)
    }
    test.fileEvents.length = 0
  })
}

/** Everything that retention, consumers, producers and followers can learn from the log. */
async function resultsOf(test: TestLog) {
  const { log, state } = test
  const { logStartOffset: from, logEndOffset: upTo } = log
  const segments = await describeSegments(log)
  const lookups = []
  for (let timestamp = 1_000n; timestamp < 2_400n; timestamp += 90n) {
    const batch = await batchForTimestamp(log, { timestamp, from, upTo })
    lookups.push(batch && baseOffsetAt(batch, 0))
  }
  const reads = []
  for (let offset = from; offset < upTo; offset += 13n) {
    const request = { offset, upTo, maxBytes: 1_100, minOneBatch: true }
    const { records, abortedTransactions } = await readStableRecords(log, state.aborted, request)
    reads.push({ records: records.toString('hex'), abortedTransactions })
  }
  return {
    offsets: [from, upTo, test.lastStableOffset(), await offsetOfMaxTimestamp(log)],
    producers: new Map([...state.producers.entries()].map((entry) => [entry.producerId, entry])),
    epochs: [...state.epochs.entries],
    damage: log.damage.ranges,
    segments,
    lookups,
    reads,
  }
}

const datesOf = async ({ clock, log }: TestLog, removalAgeMs = 0) =>
  (await clock.drive(describeSegments(log, { removalAgeMs }))).map((s) => s.largestTimestampMs)

describe.each([1, 2])('the log of seed %i', (seed) => {
  it.each(['.index', '.timeindex', '.snapshot', '.aborted', epochFile])(
    'behaves like its undamaged twin after any damage to %s',
    async (kind) => {
      const random = new SeededRandom(seed)
      const { test, files } = await generate(random)
      const expected = await test.clock.drive(resultsOf(test))
      expect(test.fileEvents).toEqual([])
      const names = [...files.keys()].filter((name) => name.endsWith(kind))
      for (const name of new Set([
        random.pick(names.slice(0, -1).concat(names[0]!)),
        names.at(-1)!,
      ])) {
        const other = files.get(names.find((candidate) => candidate !== name) ?? '')
        for (const [damage, content] of damagesOf(files.get(name)!, random, other)) {
          const label = `${name}: ${damage}`
          // An earlier snapshot is read only if the later ones are gone.
          const later = kind === '.snapshot' ? names.filter((candidate) => candidate > name) : []
          const removed = Object.fromEntries(later.map((file) => [file, undefined]))
          await restartWith(test, files, { ...removed, [name]: content })
          expect(await test.clock.drive(resultsOf(test)), label).toEqual(expected)
          expect(test.fileEvents, label).toContain(
            `derived-file-${content ? 'damaged' : 'missing'} ${name}`,
          )
          await restartWith(test, new Map(), {})
          expect(await test.clock.drive(resultsOf(test)), label).toEqual(expected)
          expect(test.fileEvents, `${label}, after the rebuild`).toEqual([])
        }
      }
    },
  )
})

describe('a log without checksums', () => {
  async function generateBaseline(random: SeededRandom) {
    const { test, files } = await generate(random)
    const epochs = files.get(epochFile)!
    return { test, files: files.set(epochFile, epochs.subarray(0, epochs.indexOf('naru_'))) }
  }

  it('behaves as before, and rebuilds nothing', async () => {
    const { test, files } = await generateBaseline(new SeededRandom(3))
    const expected = await test.clock.drive(resultsOf(test))
    await restartWith(test, files, {})
    await datesOf(test)
    expect(await test.clock.drive(resultsOf(test))).toEqual(expected)
    expect(test.fileEvents).toEqual([])
  })

  it('reads no sealed segment that is too young to expire', async () => {
    const { test, files } = await generateBaseline(new SeededRandom(3))
    const expected = await datesOf(test)
    await restartWith(test, files, {})
    for (const { path } of test.log.segments.slice(0, -1))
      await test.clock.drive(test.disk.remove(path))
    expect(await datesOf(test, test.clock.now())).toEqual(expected)
  })

  it('finds offsets by timestamp whichever entry of a time index is wrong', async () => {
    const { test, files } = await generateBaseline(new SeededRandom(4))
    const expected = await test.clock.drive(resultsOf(test))
    const name = `${firstSegment}.timeindex`
    for (let position = 0; position < files.get(name)!.length; position += 12) {
      const content = Buffer.from(files.get(name)!)
      content[position + 6]! ^= 4
      await restartWith(test, files, { [name]: content })
      expect((await test.clock.drive(resultsOf(test))).lookups).toEqual(expected.lookups)
    }
  })

  it('never expires a segment on the word of a damaged time index', async () => {
    const random = new SeededRandom(4)
    const { test, files } = await generateBaseline(random)
    const [expected] = await datesOf(test)
    const [name, other] = [...files.keys()].filter((file) => file.endsWith('.timeindex'))
    for (const [damage, content] of damagesOf(files.get(name!)!, random, files.get(other!))) {
      await restartWith(test, files, { [name!]: content })
      expect((await datesOf(test))[0], damage).toBeGreaterThanOrEqual(expected!)
    }
  })
})

it.each([`${firstSegment}.timeindex`, epochFile])(
  'dates a segment by its last write if the rebuild of %s meets a corrupt batch',
  async (name) => {
    const { test, files } = await generate(new SeededRandom(5))
    const segment = files.get(`${firstSegment}.log`)!
    segment[segment.length - 1]! ^= 1
    const writtenMs = Math.floor(test.clock.now())
    await restartWith(test, files, { [name]: undefined })
    expect((await datesOf(test))[0]).toBeGreaterThanOrEqual(writtenMs)
    await test.restart()
    expect((await datesOf(test))[0]).toBeGreaterThanOrEqual(writtenMs)
  },
)

it('does not date a segment by a flipped timestamp in the replayed tail', async () => {
  const test = await TestLog.open()
  const { log, disk, clock, directory } = test
  await test.append('k', 1_025n)
  disk.file(log.activeSegment.path)?.flipBit(41, 2)
  await clock.drive(directory.replay(log))
  expect(log.damage.ranges).toHaveLength(1)
  expect((await datesOf(test))[0]).toBeGreaterThanOrEqual(1_025)
})

it('keeps the flipped leader epoch of a deleted batch out of the epoch cache', async () => {
  const test = await TestLog.open()
  const { log, disk, clock, directory, state } = test
  for (const key of 'abcd') await test.append(key, 1n)
  await clock.drive(directory.advanceStartOffset(log, 3n))
  await test.restart(async () => {
    disk.file(log.activeSegment.path)?.flipBit(15, 3)
    await disk.remove(`${log.path}/${epochFile}`)
  })
  expect(state.epochOf(3n)).toBe(0)
})

it('reports the loss of the only snapshot that covers deleted segments', async () => {
  const { test } = await generate(new SeededRandom(6))
  test.log.roll()
  await test.clock.drive(test.directory.advanceStartOffset(test.log, test.log.logEndOffset))
  const name = `${String(test.log.logEndOffset).padStart(20, '0')}.snapshot`
  await restartWith(test, new Map(), { [name]: undefined })
  expect(test.fileEvents).toEqual([`producer-state-lost ${name}`])
})

describe('the checkpoint', () => {
  const path = '/data/naru-checkpoint'

  it('keeps deleted records deleted if one copy is damaged, and is rewritten', async () => {
    const { test } = await generate(new SeededRandom(7))
    await test.clock.drive(test.directory.advanceStartOffset(test.log, 3n))
    await test.restart(async () => test.disk.file(path)?.flipBit(40))
    await test.restart()
    expect([test.log.logStartOffset, test.log.isCorrupt]).toEqual([3n, false])
    expect(test.fileEvents).toEqual([`checkpoint-damaged ${path}`])
  })

  it.each([0, 1, 2, 3, 4, 5])('takes no intact batch with it if batch %i is bad', async (bad) => {
    // The base offset, length, leader epoch, magic and a record.
    for (const byte of [7, 10, 12, 16, 65]) {
      const test = await TestLog.open()
      const batches: Buffer[] = []
      for (const key of 'abcdef') {
        if (key === 'd') test.log.roll()
        batches.push(await test.append(key, 1n))
      }
      await test.restart(async () => {
        const segment = test.disk.file(segmentOf(test.log, BigInt(bad)).path)
        segment?.flipBit((bad % 3) * batches[0]!.length + byte, 7)
        await test.disk.remove(path)
      })
      expect(test.log.logEndOffset).toBeLessThanOrEqual(6n)
      for (const [offset, batch] of batches.entries())
        if (offset !== bad)
          expect(await test.clock.drive(batchAt(test.log, BigInt(offset)))).toEqual(batch)
    }
  })
})
