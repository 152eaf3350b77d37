import { ObjectStoreError } from '@naru/base'
import { isError, kafkaErrors } from '@naru/model'
import { encodeBatch, endOffsetOf } from '@naru/records'
import {
  addPage,
  append,
  claim,
  type Extent,
  emptyManifest,
  manifestCodec,
  newObjectName,
  pageCodec,
  SegmentBuilder,
  segmentsToPage,
} from '@naru/remote-log'
import type { LocalReplica } from '@naru/replicas'
import { expect, it } from 'vitest'
import { PartitionObjects } from '../partition-objects.ts'
import { remoteLogStatus } from '../status/remote-log-status.ts'
import { verifyRemoteLog } from '../status/verification.ts'
import { manifestKey, prefix, soleLeader, TestPartition } from '../testing/test-partition.ts'

const pageSize = 64
const minuteMs = 60_000

/** A remote log of one-minute segments with one record each, which ends now, and has no leader. */
class Backlog extends TestPartition {
  readonly batches: Buffer[] = []
  readonly segments: Extent[] = []

  /** The segment at `abortedOffset` has an aborted transaction whose marker is gone. */
  constructor(count: number, abortedOffset = -1n) {
    super()
    this.settings = { ...this.settings, pageSize, segmentBytes: 1 << 20, sweepIntervalMs: 1e9 }
    const random = { bytes: (length: number) => Buffer.alloc(length) }
    const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
    let manifest = claim(empty, { ownerEpoch: 0, leaderEpoch: 0 })
    for (let baseOffset = 0n; baseOffset < count; baseOffset++) {
      const timestamp = BigInt(this.clock.now() - (count - Number(baseOffset)) * minuteMs)
      const record = { key: null, value: Buffer.from(`${baseOffset}`), headers: [], timestamp }
      const builder = new SegmentBuilder(baseOffset)
      this.batches.push(encodeBatch([record], { baseOffset, leaderEpoch: 0 }))
      builder.addChunk(this.batches.at(-1) as Buffer)
      const { endOffset } = builder
      const name = newObjectName(manifest, { kind: 'segment', endOffset }, random)
      const aborted = [{ producerId: 1n, firstOffset: baseOffset, lastOffset: endOffset }]
      const segment = builder.build(name, baseOffset === abortedOffset ? aborted : [], 0)
      this.store.write(prefix + name, Buffer.concat(segment.parts))
      this.segments.push(segment.extent)
      manifest = append(manifest, [segment])
      const extents = segmentsToPage(manifest, pageSize)
      if (extents === undefined) continue
      const page = newObjectName(manifest, { ...(extents.at(-1) as Extent), kind: 'page' }, random)
      this.store.write(prefix + page, pageCodec.encode({ name: page, extents }))
      manifest = addPage(manifest, page, extents)
    }
    this.store.write(manifestKey, manifestCodec.encode(manifest))
  }

  /** The leader restarts its log at the end of the remote one. */
  elect(configs: object = {}): Promise<LocalReplica> {
    return this.lead(1, { 'segment.bytes': 1 << 20, ...configs }, { electionCause: 'operator' })
  }

  verify() {
    const objects = new PartitionObjects(this.store.connect(), 'id', 0)
    return verifyRemoteLog(objects, { isDeep: true, signal: new AbortController().signal })
  }

  /** Throws the first error that a consumer would get. */
  async read({ remoteLog }: LocalReplica): Promise<Buffer> {
    const upTo = BigInt(this.batches.length)
    const parts: Buffer[] = []
    for (let offset = 0n; offset < upTo;) {
      const read = await remoteLog?.reader.read({ offset, upTo, maxBytes: 1, minOneBatch: true })
      if (read === undefined || isError(read)) throw new Error(read?.message)
      parts.push(read)
      offset = endOffsetOf(read) as bigint
    }
    return Buffer.concat(parts)
  }

  countRequests(): Record<string, number> {
    const counts: Record<string, number> = {}
    this.store.fault = ({ method }) => {
      counts[method] = (counts[method] ?? 0) + 1
    }
    return counts
  }
}

it.each([300, 1_500])('merges %i old segments with a few writes for each page', async (count) => {
  const test = new Backlog(count)
  const requests = test.countRequests()
  const replica = await test.elect()
  await test.run(replica, 10_000)
  const { put = 0, replace = 0, getRange = 0, list } = requests
  expect(put + replace).toBeLessThan((3 * count) / pageSize + 10)
  expect(getRange).toBeLessThan(1.1 * count)
  expect(list).toBeUndefined()
  expect(test.store.keys(prefix).length).toBeLessThan(20)
  expect(await test.clock.drive(test.verify())).toMatchObject({ findings: [] })
  expect(await test.clock.drive(test.read(replica))).toEqual(Buffer.concat(test.batches))
  const afterElection = test.countRequests()
  replica.applyAssignment({ ...soleLeader, leaderEpoch: 2 })
  await test.run(replica, 1_000)
  expect(afterElection).toEqual({ get: 1 })
})

it.each([1, 2, 3])('lets a consumer and a verification miss nothing (seed %i)', async (seed) => {
  const test = new Backlog(300)
  test.store.faults = { ...test.store.faults, delayMs: 10 * seed }
  const replica = await test.elect()
  while (replica.remoteLog?.range === undefined) await test.run(replica, 10)
  const [read, verified] = await test.clock.drive(Promise.all([test.read(replica), test.verify()]))
  expect(test.store.keys(prefix).length).toBeLessThan(150)
  expect(read).toEqual(Buffer.concat(test.batches))
  expect(verified).toMatchObject({ missing: 0, corrupt: 0 })
  expect(verified.sizeBytes).toBeGreaterThanOrEqual(read.length)
})

it.each(['missing', 'corrupt'])('reports a %s segment, and merges the others', async (state) => {
  const test = new Backlog(300)
  const { name } = test.segments[100] as Extent
  const bytes = Buffer.from(test.store.read(prefix + name) as Buffer)
  if (state === 'missing') test.store.remove(prefix + name)
  else test.store.write(prefix + name, bytes.fill(9, 30, 31))
  const replica = await test.elect()
  await test.run(replica, 10_000)
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state })
  expect(test.store.keys(prefix).length).toBeLessThan(30)
  const { findings } = await test.clock.drive(test.verify())
  expect(findings).toMatchObject([{ kind: state, key: prefix + name }])
})

it('keeps the boundary at which the marker of an aborted transaction is gone', async () => {
  const test = new Backlog(40, 19n)
  await test.run(await test.elect(), 5_000)
  expect(test.manifest.extents.map(({ endOffset }) => endOffset)).toEqual([1n, 20n, 40n])
})

it.each([
  [{ 'segment.ms': 20 * minuteMs }, [1n, 21n, 41n, 61n]],
  [{ 'segment.bytes': 30 * 70 }, [1n, 31n, 61n]],
  [{ 'retention.ms': 64 * minuteMs }, [1n, 2n, 3n, 4n, 5n, 6n, 38n, 61n]],
])('with %j, leaves segments that end at %s', async (configs, expected) => {
  const test = new Backlog(61)
  await test.run(await test.elect(configs), 5_000)
  expect(test.manifest.extents.map(({ endOffset }) => endOffset)).toEqual(expected)
})

it('keeps the time at which the merged records were first uploaded', async () => {
  const test = new Backlog(40)
  await test.run(await test.elect(), 5_000)
  expect(test.manifest.extents.map(({ uploadedMs }) => uploadedMs)).toEqual([0n, 0n])
})

it('merges nothing while uploads are disabled', async () => {
  const test = new Backlog(40)
  await test.run(await test.elect({ 'remote.log.copy.disable': true }), 5_000)
  expect(test.manifest.extents).toHaveLength(40)
})

it('uploads and deletes while a merge cannot download', async () => {
  const test = new Backlog(40)
  test.store.fault = ({ method, key }) =>
    method === 'getRange' ? new ObjectStoreError('UNAVAILABLE', key) : undefined
  const replica = await test.elect({ 'naru.remote.upload.interval.ms': 100 })
  await test.run(replica, 1_000)
  await test.write(replica, 1)
  expect(await test.clock.drive(replica.deleteRecords(3n))).toBe(3n)
  expect(test.manifest).toMatchObject({ startOffset: 3n, endOffset: 41n })
  expect(await remoteLogStatus(replica, {})).toMatchObject({ state: 'ok' })
  test.store.fault = undefined
  await test.run(replica, 20_000)
  expect(test.manifest.extents).toHaveLength(2)
})

it('abandons a merge whose records are deleted during its download', async () => {
  const test = new Backlog(40)
  test.store.faults = { ...test.store.faults, delayMs: 5 }
  const downloading = Promise.withResolvers<void>()
  test.store.fault = ({ method }) => {
    if (method === 'getRange') downloading.resolve()
    return method === 'delete' ? new ObjectStoreError('UNAVAILABLE', method) : undefined
  }
  const replica = await test.elect()
  const deletion = downloading.promise.then(() => replica.deleteRecords(10n))
  expect(isError(await test.clock.drive(deletion), kafkaErrors.KAFKA_STORAGE_ERROR)).toBe(false)
  await test.run(replica, 1_000)
  expect(test.manifest.extents[0]).toMatchObject({ baseOffset: 10n, endOffset: 11n })
})
