import { silentLogger } from '@naru/base'
import { SeededRandom, SimulatedClock, type SimulatedFile } from '@naru/fakes'
import {
  batchAt,
  batchForTimestamp,
  describeSegments,
  expiredOffset,
  type OffsetRange,
  recordDamage,
  segmentOf,
} from '@naru/log'
import {
  decodeMarker,
  encodeBatch,
  isControl,
  isTransactional,
  readBatchHeader,
} from '@naru/records'
import { BrokerOperations } from '@naru/rpc/operations'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { LocalReplica } from '../partitions/local-replica.ts'
import { readStableRecords } from '../records/readable-records.ts'
import { TestLog } from '../testing/test-log.ts'
import { serveIntactBatches } from './intact-batches.ts'
import type { LossPlan } from './losses.ts'
import { ReplicaRepairs } from './replica-repairs.ts'
import { Scrubber } from './scrubber.ts'

const batchBytes = 70
const nodeIds = [0, 1, 2]
const pace = { delayMs: 0, intervalMs: 1e9, bytesPerSecond: 1e9, minPauseMs: 1 }

/** Three replicas of one log, each with its repairs. */
async function setup(
  fill: (test: TestLog, nodeId: number) => Promise<unknown> = appendSix,
  isr = nodeIds,
) {
  const clock = new SimulatedClock()
  const down = new Set<number>()
  const submitted: object[] = []
  const state = { replicas: nodeIds, isr, elr: [], directories: [], leaderEpoch: 0 }
  const metadata = {
    image: { brokers: new Map(), topicsById: { get: () => ({ partitions: [state] }) } },
    membership: { hasValidLease: true, brokerEpoch: 1n },
    submit: async (command: object) => submitted.push(command),
  } as never
  const all: BrokerOperations[] = []
  const nodes: { repairs: ReplicaRepairs; replica: LocalReplica }[] = []
  const callPeer = async (id: number, call: { operation: string; payload: Buffer }) =>
    down.has(id) ? undefined : all[id]?.dispatch(call.operation, call.payload)
  const open = async (nodeId: number) => {
    const test = await TestLog.open(clock)
    await fill(test, nodeId)
    const replica = replicaOf(test, nodeId)
    const operations = new BrokerOperations({ nodeId, clock, peers: { callPeer } })
    all.push(operations)
    serveIntactBatches(operations, () => replica)
    const repairs = new ReplicaRepairs({
      nodeId,
      metadata,
      operations,
      clock,
      logger: silentLogger,
    })
    test.log.damage.onFound = (range) => repairs.add(replica, range)
    replica.deleteRecords = async (offset) => {
      for (const { replica } of nodes)
        await replica.directory.advanceStartOffset(replica.log, offset)
      return offset
    }
    nodes.push({ repairs, replica })
    return test
  }
  const logs = [await open(0), await open(1), await open(2)] as const
  // The tests' logs were loaded before they had an owner.
  for (const { repairs, replica } of nodes)
    for (const range of replica.log.damage.ranges) repairs.add(replica, range)
  const planLosses = (minOffset = 0n) =>
    clock.drive(nodes[0]!.repairs.planLosses(nodes[0]!.replica, minOffset))
  const giveUp = (plan: LossPlan, ids = nodeIds) =>
    clock.drive(Promise.all(ids.map((id) => nodes[id]!.repairs.giveUp(nodes[id]!.replica, plan))))
  return { logs, down, submitted, planLosses, giveUp }
}

function replicaOf({ log, directory, state }: TestLog, nodeId: number): LocalReplica {
  return {
    topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
    partition: 0,
    log,
    directory,
    state,
    config: {},
    isOnline: true,
    leader: nodeId === 0 ? { leaderEpoch: 0 } : undefined,
    epochOf: (offset: bigint) => state.epochOf(offset) ?? -1,
    onRepairAttempted() {},
  } as unknown as LocalReplica
}

async function appendSix(test: TestLog): Promise<void> {
  for (const key of 'abcabc') await test.append(key, 1_000n)
}

function fileOf({ disk, log }: TestLog, offset = 0n): SimulatedFile {
  return disk.file(segmentOf(log, offset).path) as SimulatedFile
}

/** Runs one pass, and gives the repairs time to succeed or to give up. */
async function scrub(test: TestLog): Promise<void> {
  const options = { random: new SeededRandom(1), logger: silentLogger, pace }
  using scrubber = new Scrubber({ ...test, ...options, replicaOf: () => undefined })
  void scrubber.run()
  await test.advance(30_000)
}

it('repairs a flipped bit in any byte of the first, a middle and the last batch', async () => {
  const [damaged, intact] = (await setup()).logs
  for (const index of [0, 3, 5]) {
    for (let byte = 0; byte < batchBytes; byte++) {
      fileOf(damaged).flipBit(index * batchBytes + byte, byte % 8)
      await scrub(damaged)
      expect(fileOf(damaged).cached.equals(fileOf(intact).cached), `${index}, ${byte}`).toBe(true)
    }
  }
  expect(damaged.log.damage.ranges).toEqual([])
})

it('reports the progress of a scrub, and when it last ended', async () => {
  const [test] = (await setup()).logs
  const slow = { delayMs: 1_000, intervalMs: 1e9, bytesPerSecond: 1e9, minPauseMs: 1_000 }
  const options = { random: new SeededRandom(1), logger: silentLogger, pace: slow }
  using scrubber = new Scrubber({ ...test, ...options, replicaOf: () => undefined })
  void scrubber.run()
  expect(scrubber.progress).toMatchObject({ scrubbedBytes: 0, passRatio: 0 })
  await test.advance(1_500)
  const { scrubbedBytes } = scrubber.progress
  expect(scrubbedBytes).toBeGreaterThan(0)
  const passRatio = scrubbedBytes / (6 * batchBytes)
  expect(scrubber.progress).toMatchObject({ passRatio, completedAtMs: undefined })
  await test.advance(30_000)
  expect(scrubber.progress).toEqual({
    directory: test.directory.path,
    scrubbedBytes: 6 * batchBytes,
    passRatio: 1,
    completedAtMs: expect.any(Number),
  })
})

it('combines the intact batches of replicas that are all damaged', async () => {
  const { logs } = await setup()
  const original = Buffer.from(fileOf(logs[0]).cached)
  for (const [nodeId, batches] of [[1, 2, 3], [2], [1, 3]].entries())
    for (const index of batches) fileOf(logs[nodeId] as TestLog).flipBit(index * batchBytes + 65)
  for (const test of logs) await scrub(test)
  for (const test of logs) expect(fileOf(test).cached).toEqual(original)
})

it.each([0, 140, 150])('restores a closed segment that was cut to %i bytes', async (sizeBytes) => {
  const { logs } = await setup(async (test, nodeId) => {
    await appendSix(test)
    test.log.roll()
    await appendSix(test)
    await test.restart()
    if (nodeId === 0) fileOf(test).truncateDurably(sizeBytes)
    await test.restart()
  })
  await scrub(logs[0])
  expect(fileOf(logs[0]).cached).toEqual(fileOf(logs[1]).cached)
  expect(await logs[0].clock.drive(batchAt(logs[0].log, 5n))).toHaveLength(batchBytes)
})

it('repairs a batch that only one intact batch separates from deleted damage', async () => {
  const [damaged, intact] = (await setup()).logs
  await damaged.clock.drive(damaged.directory.advanceStartOffset(damaged.log, 2n))
  fileOf(damaged).flipBit(batchBytes + 65)
  fileOf(damaged).flipBit(3 * batchBytes)
  await scrub(damaged)
  const retained = (test: TestLog) => fileOf(test).cached.subarray(2 * batchBytes)
  expect(retained(damaged)).toEqual(retained(intact))
})

it('overwrites what the disk cannot read', async () => {
  const [damaged, intact] = (await setup()).logs
  let isBad = true
  damaged.disk.fault = (operation, path) => {
    if (!path.endsWith('.log')) return undefined
    if (operation === 'write') isBad = false
    return isBad && operation === 'read' ? 'EIO' : undefined
  }
  await scrub(damaged)
  expect(isBad).toBe(false)
  expect(fileOf(damaged).cached).toEqual(fileOf(intact).cached)
})

describe('a wrong leader epoch', () => {
  const epochByte = 13

  it('is repaired, and not copied, in a batch that DeleteRecords has split', async () => {
    const { logs } = await setup(async (test) => {
      const record = { key: null, value: null, headers: [], timestamp: 1n }
      await test.write(encodeBatch([record, record], { baseOffset: 0n, leaderEpoch: 0 }))
      await appendSix(test)
      await test.clock.drive(test.directory.advanceStartOffset(test.log, 1n))
      test.state.epochs.truncateStart(1n)
    })
    fileOf(logs[0]).flipBit(65)
    fileOf(logs[1]).flipBit(epochByte)
    for (const test of logs) await scrub(test)
    for (const test of logs) expect(fileOf(test).cached).toEqual(fileOf(logs[2]).cached)
  })

  it('in a deleted batch has the next batch fetched only once', async () => {
    const [test] = (await setup()).logs
    const { log, directory, clock } = test
    await clock.drive(directory.advanceStartOffset(log, 2n))
    fileOf(test).flipBit(batchBytes + epochByte)
    await clock.drive(directory.replay(log))
    await test.advance(30_000)
    await clock.drive(directory.replay(log))
    expect(log.damage).toMatchObject({ foundCount: 1, isStateIncomplete: false })
  })
})

describe('damage without an intact copy', () => {
  it.each([
    { local: [1, 2, 3], peer: [1] },
    { local: [1, 2, 3], peer: [0, 1] },
    { local: [0, 1, 2, 3, 4, 5], peer: [1, 3] },
    { local: [0, 1, 2, 3, 4, 5], peer: [0, 2, 5] },
  ])('does not block the rest of $local if the peer lacks $peer', async ({ local, peer }) => {
    const { logs, down } = await setup()
    const [{ log, clock }, , absent] = logs
    down.add(0).add(2)
    for (const [nodeId, batches] of [local, peer].entries())
      for (const index of batches)
        for (const byte of nodeId === 0 ? [7, 11, 65] : [65])
          fileOf(logs[nodeId]!).flipBit(index * batchBytes + byte, 5)
    await scrub(logs[0])
    for (const index of local.toReversed()) {
      const read = clock.drive(batchAt(log, BigInt(index)))
      if (peer.includes(index)) await expect(read).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
      else expect(await read).toEqual(await clock.drive(batchAt(absent.log, BigInt(index))))
    }
    down.clear()
    await absent.advance(30_000)
    expect(fileOf(logs[0]).cached).toEqual(fileOf(absent).cached)
  })

  it('does not hide later damage to the next batch', async () => {
    const { logs } = await setup()
    for (const test of logs) fileOf(test).flipBit(batchBytes + 65)
    await scrub(logs[0])
    fileOf(logs[0]).flipBit(2 * batchBytes + 65)
    await scrub(logs[0])
    expect(fileOf(logs[0]).cached).toEqual(fileOf(logs[1]).cached)
  })

  it('does not block the rest of a closed segment that has lost its end', async () => {
    const { logs, down } = await setup(async (test, nodeId) => {
      await appendSix(test)
      test.log.roll()
      await appendSix(test)
      await test.restart(async () => {
        if (nodeId === 0) fileOf(test).truncateDurably(100)
        if (nodeId === 1) fileOf(test).flipBit(batchBytes + 65)
      })
    })
    down.add(2)
    await scrub(logs[0])
    expect(logs[0].log.damage.ranges).toMatchObject([{ baseOffset: 1n, endOffset: 2n }])
    down.clear()
    await logs[0].advance(30_000)
    expect(fileOf(logs[0]).cached).toEqual(fileOf(logs[2]).cached)
  })

  it('is not filled with the records of another leader epoch, and ends with its deletion', async () => {
    const { logs } = await setup(async (test, leaderEpoch) => {
      for (const key of 'abc') await test.append(key, 1n, { leaderEpoch })
    })
    const [{ log, directory, clock }] = logs
    fileOf(logs[0]).flipBit(batchBytes + 65)
    await scrub(logs[0])
    expect(log.damage.isUnrepairable).toBe(true)
    await expect(clock.drive(batchAt(log, 1n))).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
    const appended = await logs[0].append('d', 1n)
    expect(await clock.drive(batchAt(log, 3n))).toEqual(appended)
    await clock.drive(directory.advanceStartOffset(log, 2n))
    expect(log.damage.ranges).toEqual([])
  })

  it('makes a leader resign if its followers can never get past it', async () => {
    const { logs, submitted } = await setup(async (test, nodeId) => {
      for (const key of nodeId === 0 ? 'abc' : 'a') await test.append(key, 1n)
    })
    fileOf(logs[0]).flipBit(batchBytes + 65)
    await scrub(logs[0])
    expect(submitted[0]).toMatchObject({ type: 'reportLostReplicas', replicas: [{ lost: 'end' }] })
  })
})

describe('giving up a loss', () => {
  const done = [undefined, undefined, undefined]
  const batchOf = ({ clock, log }: TestLog, offset: bigint) =>
    clock.drive(batchAt(log, offset)) as Promise<Buffer>
  const offsetsIn = ({ baseOffset, endOffset }: OffsetRange) =>
    Array.from({ length: Number(endOffset - baseOffset) }, (_, n) => Number(baseOffset) + n)

  it('removes exactly the batches that are damaged on every replica', async () => {
    const offsets = [0, 1, 2, 3, 4, 5]
    const damage = fc.subarray(offsets, { minLength: 2 })
    const property = fc.property(fc.tuple(damage, damage, damage), async (damaged) => {
      const { logs, planLosses, giveUp } = await setup(async (test) => {
        for (const offset of offsets) await test.append('k', 1n, { leaderEpoch: offset >> 1 })
        await test.append('k', 1n, { leaderEpoch: 2 })
      })
      const original = Buffer.from(fileOf(logs[0]).cached)
      for (const [nodeId, test] of logs.entries())
        for (const index of damaged[nodeId]!) fileOf(test).flipBit(index * batchBytes + 65)
      await scrub(logs[0])
      const lost = offsets.filter((offset) => damaged.every((it) => it.includes(offset)))
      const plan = (await planLosses()) as LossPlan
      expect(plan.losses.flatMap(offsetsIn)).toEqual(lost)
      expect(await giveUp(plan)).toEqual(done)
      for (const test of logs) {
        await scrub(test)
        await test.restart()
      }
      for (const test of logs) {
        for (const offset of offsets) {
          const batch = await batchOf(test, BigInt(offset))
          const stored = original.subarray(offset * batchBytes, (offset + 1) * batchBytes)
          if (!lost.includes(offset)) expect(batch).toEqual(stored)
          else
            expect(readBatchHeader(batch)).toMatchObject({
              recordCount: 0,
              leaderEpoch: offset >> 1,
            })
        }
      }
    })
    await fc.assert(property, { numRuns: 20 })
  })

  /** The batch at offset 1 is damaged on every replica. */
  async function setupWithLoss(fill?: (test: TestLog) => Promise<unknown>) {
    const cluster = await setup(fill)
    for (const test of cluster.logs) fileOf(test).flipBit(batchBytes + 65)
    await scrub(cluster.logs[0])
    return cluster
  }

  it('is refused while a replica is unavailable', async () => {
    const { down, planLosses } = await setupWithLoss()
    down.add(2)
    expect(await planLosses()).toMatchObject({
      message: expect.stringContaining('offset 1 of orders-0: broker 2 may have it'),
    })
  })

  it('is refused for records that were never committed', async () => {
    const { logs, planLosses } = await setup(async (test, nodeId) => {
      for (const key of nodeId === 0 ? 'abc' : 'a') await test.append(key, 1n)
    })
    fileOf(logs[0]).flipBit(batchBytes + 65)
    await scrub(logs[0])
    expect(await planLosses()).toMatchObject({
      message: expect.stringContaining('never committed'),
    })
  })

  it('spares the offsets that the object store has', async () => {
    expect(await (await setupWithLoss()).planLosses(2n)).toMatchObject({ losses: [] })
  })

  it('changes nothing if the segment has lost more since the plan', async () => {
    const { logs, planLosses, giveUp } = await setupWithLoss()
    const plan = (await planLosses()) as LossPlan
    for (const test of logs) fileOf(test).flipBit(4 * batchBytes + 65)
    for (const error of await giveUp(plan)) expect(error?.message).toContain('4 is lost too')
    expect(logs[0].log.damage.ranges).toHaveLength(2)
  })

  it('passes over damage to deleted records', async () => {
    const { logs, planLosses, giveUp } = await setup()
    for (const test of logs) {
      await test.clock.drive(test.directory.advanceStartOffset(test.log, 4n))
      for (const index of [0, 3, 4]) fileOf(test).flipBit(index * batchBytes + 65)
    }
    await scrub(logs[0])
    const plan = (await planLosses()) as LossPlan
    expect(plan.losses).toEqual([{ baseOffset: 4n, endOffset: 5n }])
    expect(await giveUp(plan)).toEqual(done)
    expect(await batchOf(logs[1], 5n)).toHaveLength(batchBytes)
  })

  it('finds damage that no read has met since a restart', async () => {
    const { logs, planLosses } = await setup()
    for (const test of logs) fileOf(test).flipBit(batchBytes + 65)
    expect(await planLosses()).toMatchObject({ losses: [{ baseOffset: 1n, endOffset: 2n }] })
  })

  it('lets a producer whose last batch is lost continue on a new replica', async () => {
    const producer = (producerId: bigint, baseSequence: number) => {
      return { producerId, producerEpoch: 3, baseSequence }
    }
    const { logs, planLosses, giveUp } = await setup(async (test) => {
      for (const baseSequence of [0, 1])
        for (const id of [8n, 7n]) await test.append('k', 1n, producer(id, baseSequence))
      for (const key of 'ab') await test.append(key, 1n)
    })
    for (const test of logs)
      for (const index of [2, 3, 4]) fileOf(test).flipBit(index * batchBytes + 65)
    expect(await giveUp((await planLosses()) as LossPlan)).toEqual(done)
    const newReplica = await TestLog.open(logs[0].clock)
    while (newReplica.log.logEndOffset < logs[0].log.logEndOffset)
      await newReplica.write(await batchOf(logs[0], newReplica.log.logEndOffset))
    expect((await readCommitted(newReplica)).visible).toEqual([0, 1, 5])
    const record = { key: null, value: null, headers: [], timestamp: 1n }
    for (const id of [7n, 8n]) {
      const check = (sequence: number) =>
        newReplica.state.producers.check(
          readBatchHeader(encodeBatch([record], producer(id, sequence))),
        )
      expect(check(2)).toEqual({ kind: 'append', isFirst: false })
      expect(check(3)).toMatchObject({ name: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
    }
  })

  /** The offsets that a `read_committed` consumer gets, and the last stable offset. */
  async function readCommitted(test: TestLog) {
    const { log, state, clock } = test
    const { aborted } = await clock.drive(state.aborted.overlapping(0n, log.logEndOffset))
    const [visible, aborting] = [[] as number[], new Set<bigint>()]
    const stableOffset = test.lastStableOffset()
    for (let offset = 0n; offset < stableOffset; offset++) {
      for (const it of aborted) if (it.firstOffset === offset) aborting.add(it.producerId)
      const batch = await batchOf(test, offset)
      const header = readBatchHeader(batch)
      const { attributes, producerId, recordCount } = header
      if (isControl(attributes)) {
        if (decodeMarker(batch, header)?.isCommit === false) aborting.delete(producerId)
      } else if (recordCount > 0 && !(isTransactional(attributes) && aborting.has(producerId)))
        visible.push(Number(offset))
    }
    return { visible, stableOffset }
  }

  it('never changes the outcome of a transaction, on an old replica or a new one', async () => {
    const step = fc.record({
      producerId: fc.constantFrom(1n, 2n),
      kind: fc.constantFrom('write', 'write', 'commit', 'abort'),
      isLost: fc.constantFrom(false, false, true),
      rolls: fc.constantFrom(false, false, true),
    })
    const scenario = fc.record({
      random: fc.array(step, { minLength: 4, maxLength: 14 }),
      // A replica that has replayed its damaged log knows nothing of the lost markers.
      replayed: fc.subarray(nodeIds),
      // The last replica may miss the plan, or be a new one that has copied up to the first loss.
      last: fc.constantFrom('ordinary', 'interrupted', 'behind'),
    })
    const property = fc.property(scenario, async ({ random, replayed, last }) => {
      const ends = [1n, 2n].map((producerId, n) => {
        return { producerId, kind: 'commit', isLost: random[n]!.isLost, rolls: false }
      })
      const history = [...random, ...ends]
      const { logs, planLosses, giveUp } = await setup(
        async (test, nodeId) => {
          const positions = new Map<bigint, number>()
          for (const [offset, { producerId, kind, isLost, rolls }] of history.entries()) {
            if (isLost && nodeId === 2 && last === 'behind') return
            if (isLost) positions.set(BigInt(offset), test.log.activeSegment.sizeBytes + 65)
            const producer = {
              producerId,
              producerEpoch: 0,
              baseSequence: 0,
              isTransactional: true,
            }
            if (kind === 'write') await test.append('k', 1n, producer)
            else await test.appendMarker(producerId, kind === 'commit')
            if (rolls) test.log.roll()
          }
          await test.append('last', 1n)
          for (const [offset, position] of positions) fileOf(test, offset).flipBit(position)
          if (!replayed.includes(nodeId)) return
          for (const segment of test.log.segments)
            await test.clock.drive(recordDamage(test.log, segment))
          await test.clock.drive(test.directory.replay(test.log))
        },
        last === 'behind' ? [0, 1] : nodeIds,
      )
      const plan = (await planLosses()) as LossPlan
      const informed = last === 'interrupted' ? [0, 1] : nodeIds
      expect(await giveUp(plan, informed)).toEqual(done.slice(0, informed.length))
      if (last === 'interrupted') await scrub(logs[2])
      const isCommitted = (offset: number) =>
        history.find(
          ({ producerId, kind }, n) =>
            n > offset && kind !== 'write' && producerId === history[offset]!.producerId,
        )?.kind === 'commit'
      const committed = [...history.keys()].filter(
        (offset) =>
          history[offset]!.kind === 'write' && !history[offset]!.isLost && isCommitted(offset),
      )
      const abandoned = plan.abandoned.flatMap(offsetsIn)
      const kept = committed.filter((offset) => !abandoned.includes(offset))
      if (!replayed.includes(0)) expect(abandoned).toEqual([])
      const newReplica = await TestLog.open(logs[0].clock)
      for (const test of [...logs, newReplica]) {
        const { log, clock, directory } = test
        if (log.damage.needsReplay) await clock.drive(directory.replay(log))
        while (log.logEndOffset < logs[0].log.logEndOffset)
          await test.write(await batchOf(logs[0], log.logEndOffset))
        const expected = { visible: [...kept, history.length], stableOffset: log.logEndOffset }
        expect(await readCommitted(test)).toEqual(expected)
        await test.restart()
        expect(await readCommitted(test)).toEqual(expected)
      }
    })
    await fc.assert(property, { numRuns: 80 })
  })

  const inTransaction = { producerId: 1n, producerEpoch: 0, baseSequence: 0, isTransactional: true }

  it('restores the marker of a transaction whose records are in the object store', async () => {
    const { logs, planLosses } = await setup(async (test) => {
      await test.append('k', 1n, inTransaction)
      test.log.roll()
      await test.appendMarker(1n, true)
      await test.append('last', 1n)
    })
    for (const test of logs) fileOf(test, 1n).flipBit(65)
    expect(await planLosses(1n)).toMatchObject({
      markers: [{ offset: 1n, producerId: 1n, isCommit: true }],
    })
  })

  it('keeps the sequence numbers of the intact batches that it gives up', async () => {
    const { logs, planLosses, giveUp } = await setup(async (test) => {
      await test.append('k', 1n, inTransaction)
      await test.appendMarker(1n, false)
      await test.append('last', 1n)
      fileOf(test).flipBit(batchBytes + 65)
      await test.clock.drive(test.directory.replay(test.log))
    })
    expect(await giveUp((await planLosses()) as LossPlan)).toEqual(done)
    expect(readBatchHeader(await batchOf(logs[0], 0n))).toMatchObject({
      recordCount: 0,
      producerId: 1n,
      baseSequence: 0,
    })
  })
})

describe('first segments that were removed', () => {
  /** Segments of two records, of which each replica loses as many as `counts` says. */
  const setupWithoutFirst = (counts: readonly number[]) =>
    setup(async (test, nodeId) => {
      for (let offset = 0n; offset < 8n; offset++) {
        await test.append('k', offset)
        if (offset % 2n === 1n) test.log.roll()
      }
      const paths = test.log.segments.slice(0, counts[nodeId]).map(({ path }) => path)
      await test.restart(async () => {
        for (const path of paths) await test.disk.remove(path)
      })
    })

  it.each([
    { counts: [2, 2, 2], start: 4n },
    { counts: [3, 1, 2], start: 2n },
    { counts: [2, 2, 0], start: 0n },
  ])('move the log start to $start if the replicas lack $counts', async ({ counts, start }) => {
    const [test] = (await setupWithoutFirst(counts)).logs
    await test.advance(30_000)
    expect(test.log.logStartOffset).toBe(start)
    expect(await test.clock.drive(batchAt(test.log, start))).toHaveLength(batchBytes)
  })

  it('do not move it until every replica has responded', async () => {
    const { logs, down } = await setupWithoutFirst([2, 2, 2])
    down.add(2)
    await logs[0].advance(30_000)
    expect(logs[0].log.logStartOffset).toBe(0n)
    down.clear()
    await logs[0].advance(30_000)
    expect(logs[0].log.logStartOffset).toBe(4n)
  })
})

it('never serves an aborted transaction whose marker a replay has skipped', async () => {
  const { logs, down, submitted } = await setup(async (test) => {
    for (const baseSequence of [0, 1]) {
      const producer = { producerId: 7n, producerEpoch: 0, baseSequence, isTransactional: true }
      await test.append('k', 1n, producer)
      await test.appendMarker(7n, baseSequence === 1)
    }
  })
  const [{ log, directory, clock, state }] = logs
  const request = { offset: 0n, upTo: 4n, maxBytes: 1_000, minOneBatch: true }
  const read = () => clock.drive(readStableRecords(log, state.aborted, request))
  down.add(1).add(2)
  fileOf(logs[0]).flipBit(batchBytes + 65)
  await clock.drive(directory.replay(log))
  log.roll()
  await expect(read()).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
  down.clear()
  await logs[0].advance(30_000)
  expect(submitted[0]).toMatchObject({ type: 'assignReplicaDirectory' })
  await clock.drive(directory.replay(log))
  expect((await read()).abortedTransactions).toMatchObject([{ firstOffset: 0n, lastOffset: 1n }])
})

describe('a deleted segment', () => {
  /** Segments of two records, whose timestamps are their offsets. Replica 0 loses `files`. */
  const setupWithout = (files: RegExp) =>
    setup(async (test, nodeId) => {
      for (let offset = 0n; offset < 8n; offset++) {
        await test.append('k', offset)
        if (offset % 2n === 1n) test.log.roll()
      }
      await test.restart(async () => {
        for (const name of await test.disk.list(test.log.path))
          if (nodeId === 0 && files.test(name)) await test.disk.remove(`${test.log.path}/${name}`)
      })
    })

  it('is not mistaken by compaction for records that it has dropped', async () => {
    const { logs, down } = await setupWithout(/2\.log$/)
    down.add(1).add(2)
    await expect(logs[0].clean()).rejects.toThrow()
    expect(logs[0].log.damage.ranges).toMatchObject([{ baseOffset: 2n, endOffset: 4n }])
  })

  it.each([/2\.log$/, /[24]\./, /0\.log$/, /[02]\./, /\.log$/])(
    'returns with its timestamps after the loss of %s',
    async (files) => {
      const [damaged, intact] = (await setupWithout(files)).logs
      const byTimestamp = ({ clock, log }: TestLog, timestamp: bigint) =>
        clock.drive(batchForTimestamp(log, { timestamp, from: 0n, upTo: 8n }))
      // Retention reads or rebuilds the indexes before the repair.
      await damaged.clock.drive(describeSegments(damaged.log))
      for (const step of [() => scrub(damaged), () => damaged.restart()]) {
        await step()
        for (let timestamp = 0n; timestamp < 8n; timestamp++)
          expect(await byTimestamp(damaged, timestamp)).toEqual(
            await byTimestamp(intact, timestamp),
          )
      }
    },
  )

  it('neither expires with its predecessor nor is skipped by a timestamp lookup', async () => {
    const { logs, down } = await setupWithout(/2\./)
    const [{ log, clock }] = logs
    down.add(1).add(2)
    const segments = await clock.drive(describeSegments(log, { removalAgeMs: 0 }))
    expect(segments.map((it) => it.largestTimestampMs).slice(0, 3)).toEqual([5, 5, 7])
    const lookup = batchForTimestamp(log, { timestamp: 2n, from: 0n, upTo: 8n })
    await expect(clock.drive(lookup)).rejects.toMatchObject({ code: 'LOG_CORRUPT' })
  })

  it('is fetched only once there is space above the disk reserve', async () => {
    const [damaged] = (await setupWithout(/2\.log$/)).logs
    const reserve = { availableBytes: batchBytes, admit: () => true }
    Object.assign(damaged.directory, { reserve })
    await scrub(damaged)
    expect(damaged.log.damage.ranges).toHaveLength(1)
    reserve.availableBytes = 2 * batchBytes
    await damaged.advance(30_000)
    expect(damaged.log.damage.ranges).toEqual([])
  })

  it('is reported if it was the first and has no copy, and expires with the next', async () => {
    const { logs, down } = await setupWithout(/0\./)
    const [{ log, clock }] = logs
    down.add(1).add(2)
    await scrub(logs[0])
    expect(log.damage.isUnrepairable).toBe(true)
    const segments = await clock.drive(describeSegments(log, { removalAgeMs: 0 }))
    const expiredAt = (nowMs: number) =>
      expiredOffset(segments, { retentionMs: 0, retentionBytes: -1 }, { nowMs, highWatermark: 8n })
    expect([3, 4].map(expiredAt)).toEqual([0n, 4n])
  })
})

describe('replicas that have compacted differently', () => {
  const recordCounts = async ({ clock, log }: TestLog) => {
    const counts: number[] = []
    for (let offset = 0n; offset < 6n; offset++)
      counts.push(readBatchHeader((await clock.drive(batchAt(log, offset))) as Buffer).recordCount)
    return counts
  }

  it('repair from a peer that is ahead by adopting all that precedes the damage', async () => {
    const [damaged, ahead, other] = (await setup()).logs
    ahead.log.roll()
    await ahead.clean()
    for (const test of [damaged, other]) fileOf(test).flipBit(batchBytes + 65)
    await scrub(damaged)
    expect(await recordCounts(damaged)).toEqual([0, 0, 1, 1, 1, 1])
  })

  it('have a peer that is behind compact first, so that no record returns', async () => {
    const [damaged, behind] = (await setup()).logs
    damaged.log.roll()
    await damaged.clean()
    fileOf(damaged).flipBit(30)
    await scrub(damaged)
    expect(damaged.log.damage.ranges).toHaveLength(1)
    await behind.clean({ minDirtyRatio: 1 })
    await damaged.advance(30_000)
    expect(await recordCounts(damaged)).toEqual([0, 0, 0, 1, 1, 1])
  })
})
