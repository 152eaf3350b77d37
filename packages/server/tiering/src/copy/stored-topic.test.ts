import { ObjectStoreError } from '@naru/base'
import { SeededRandom, SimulatedObjectStore } from '@naru/fakes'
import { replay } from '@naru/metadata'
import {
  assignOffset,
  batchesOf,
  encodeBatch,
  encodeMarker,
  readBatchHeader,
  recordsOf,
} from '@naru/records'
import { append, clear, newObjectName, SegmentBuilder } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { expiredLog, setUpSource, share } from '../testing/source-cluster.ts'
import { offsetsOf, StoredLog } from '../testing/stored-log.ts'
import { openStoredTopic } from './stored-topic.ts'

const range = (startOffset: bigint, endOffset: bigint) => offsetsOf([{ startOffset, endOffset }])

async function setUpTopic() {
  const cluster = await setUpSource()
  const { clock, source } = cluster
  const random = new SeededRandom(4)
  const open = (name = 'orders', overrides = {}, selector = {}) => {
    const scratch = new SimulatedObjectStore(clock, random).connect()
    return clock.drive(
      openStoredTopic({ source, scratch, clock, random }, { name, ...selector }, overrides),
    )
  }
  /** Like an import, continues after the last of `batches`, and keeps what it has on a failure. */
  const resume = async (batches: Buffer[] = [], name = 'orders', partition = 1) => {
    const { partitions } = await open(name)
    const last = batches.at(-1)
    const chunks = partitions[partition]?.read(last ? readBatchHeader(last).lastOffset + 1n : 0n)
    const copy = async () => {
      for await (const chunk of chunks ?? []) batches.push(...batchesOf(chunk))
    }
    await clock.drive(copy())
    return batches.flatMap((batch) => recordsOf(batch)).map(({ offset }) => offset)
  }
  return { ...cluster, open, resume }
}

/** A log with one segment. */
function logOf(batches: Buffer[], aborted: Parameters<SegmentBuilder['build']>[1] = []): StoredLog {
  const log = new StoredLog(0)
  const builder = new SegmentBuilder(0n)
  builder.addChunk(Buffer.concat(batches))
  const { endOffset } = builder
  const name = newObjectName(log.manifest, { kind: 'segment', endOffset }, log.random)
  const { parts, ...segment } = builder.build(name, aborted, 0)
  log.store.write(log.objects.keyOf(name), Buffer.concat(parts))
  log.write(append(clear(log.manifest, 0n), [segment]))
  return log
}

it('counts the records that are past the retention which the restored topic gets', async () => {
  const { clock, open } = await setUpTopic()
  await clock.drive(clock.sleep(2_000))
  const isExpired = async (overrides: object) =>
    (await open('orders', overrides)).partitions.some(({ expiredCount }) => expiredCount > 0n)
  expect(await isExpired({ 'retention.ms': '-1' })).toBe(false)
  expect(await isExpired({ 'retention.ms': '1s', 'retention.bytes': '-1' })).toBe(true)
})

it('has the configs, and the partitions that were added since the backup of the metadata', async () => {
  const { store, open, logPrefix } = await setUpTopic()
  for (const key of store.keys(logPrefix)) store.remove(key)
  expect(await open()).toMatchObject({
    replicationFactor: 3,
    configs: { 'remote.storage.enable': 'true', 'retention.ms': '604800000' },
    partitions: [
      { endOffset: 3n, isIncomplete: false },
      { endOffset: 0n, isIncomplete: true },
      { endOffset: 1n, isIncomplete: false },
    ],
  })
  await expect(open('plain')).rejects.toThrow('neither tiered nor compacted')
  await expect(open('order')).rejects.toThrow('has no topic order')
})

it('omits the records whose deletion only the backup of the metadata has', async () => {
  const { old, backUp, open, resume, logPrefix } = await setUpTopic()
  const remoteLogId = logPrefix.split('/')[1] as string
  const deletion = { remoteLogId, partition: 0, startOffset: 3n, leaderEpoch: 9 }
  replay(old.cluster.image, { type: 'remoteStartOffset', ...deletion })
  old.createTopic('other')
  await backUp()
  expect((await open()).partitions[0]).toMatchObject({ startOffset: 3n, endOffset: 3n })
  expect(await resume([], 'orders', 0)).toEqual([])
})

it('yields each record once after an outage from any request on, and a rerun', async () => {
  for (let failing = 1, isInterrupted = true; isInterrupted; failing++) {
    const { store, resume, remoteLogId } = await setUpTopic()
    for (const offset of [21n, 24n]) share(store, remoteLogId, offset)
    let requests = 0
    store.fault = () =>
      ++requests >= failing ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
    const batches: Buffer[] = []
    isInterrupted = await resume(batches).then(() => false, Boolean)
    store.fault = undefined
    expect(await resume(batches), `request ${failing}`).toEqual(range(0n, 27n))
  }
})

it('skips only expired records if the source folds and expires at any request', async () => {
  for (let changing = 1, requests = 1; changing <= requests; changing++) {
    const { store, resume, publish, remoteLogId } = await setUpTopic()
    const [first] = [21n, 24n].map((offset) => share(store, remoteLogId, offset))
    requests = 0
    store.fault = () => {
      if (++requests !== changing) return undefined
      const log = expiredLog(8, 13n)
      log.write({ ...log.manifest, sequence: 100n })
      publish(log)
      store.remove(first as string)
      return undefined
    }
    const offsets = await resume()
    const early = offsets.filter((offset) => offset < 13n)
    expect(offsets, `request ${changing}`).toEqual([
      ...early.keys().map(BigInt),
      ...range(13n, 27n),
    ])
  }
})

it('has no producers, markers or aborted records, even if the log ends in a transaction', async () => {
  const { resume, publish } = await setUpTopic()
  const record = { key: null, value: null, headers: [], timestamp: 7n }
  const producer = { producerId: 5n, producerEpoch: 0 }
  const batchAt = (baseOffset: bigint) =>
    encodeBatch([record], {
      ...producer,
      baseOffset,
      baseSequence: 0,
      isTransactional: true,
      leaderEpoch: 0,
    })
  const abort = encodeMarker({ ...producer, isCommit: false, coordinatorEpoch: 0 }, 7n)
  assignOffset(abort, 0, { baseOffset: 1n, leaderEpoch: 0 })
  publish(
    logOf([batchAt(0n), abort, batchAt(2n)], [{ producerId: 5n, firstOffset: 0n, lastOffset: 1n }]),
  )
  const batches: Buffer[] = []
  expect(await resume(batches)).toEqual([2n])
  const plain = { producerId: -1n, attributes: 0 }
  expect(batches.map((it) => readBatchHeader(it))).toMatchObject([
    plain,
    plain,
    { ...plain, maxTimestamp: 7n },
  ])
})

it('stops at a lost segment, and reports records beyond a lost shared object', async () => {
  const { store, open, resume, publish, remoteLogId } = await setUpTopic()
  share(store, remoteLogId, 24n)
  expect((await open()).partitions[1]).toMatchObject({ endOffset: 21n, isIncomplete: true })
  for (const harm of ['remove', 1] as const) {
    const log = new StoredLog(7)
    log.harm(log.segments[1] as StoredLog['segments'][0], harm)
    publish(log)
    await expect(resume()).rejects.toThrow(/is (missing|corrupt).* Put back an intact copy/)
  }
})

it('has the records of a compacted topic that are only in a shared object', async () => {
  const { store, resume, publish, pricesPrefix } = await setUpTopic()
  publish(new StoredLog(2), pricesPrefix)
  share(store, pricesPrefix.split('/')[2] as string, 6n, { partition: 0, isBackup: true })
  expect(await resume([], 'prices', 0)).toEqual(range(0n, 9n))
})

it('never continues a backup from one that has been rewritten', async () => {
  const { store, open, resume, publish, pricesPrefix } = await setUpTopic()
  publish(new StoredLog(2), pricesPrefix)
  const { origin } = await open('prices')
  publish(new StoredLog(3), pricesPrefix)
  expect((await open('prices')).origin).toBe(origin)
  const record = { key: null, value: null, headers: [], timestamp: 7n }
  const rewritten = logOf([encodeBatch(Array(9).fill(record), { leaderEpoch: 0 })])
  store.fault = ({ key }) => {
    if (key.endsWith('.segment')) publish(rewritten, pricesPrefix)
    return undefined
  }
  await expect(resume([], 'prices', 0)).rejects.toThrow('were replaced while they were read')
  expect((await open('prices')).origin).not.toBe(origin)
})

it('reads a deleted topic from its recorded start to the end of its shared objects', async () => {
  const { store, old, backUp, remoteLogId, resume } = await setUpTopic()
  share(store, remoteLogId, 21n)
  const deletion = { remoteLogId, partition: 1, startOffset: 6n, leaderEpoch: 99 }
  replay(old.cluster.image, { type: 'remoteStartOffset', ...deletion })
  old.deleteTopic('orders')
  await backUp()
  expect(await resume()).toEqual(range(6n, 24n))
})

it('asks which topic is meant if a name has been reused', async () => {
  const { old, backUp, open } = await setUpTopic()
  const topicId = old.cluster.image.topics.get('orders')?.topicId
  old.deleteTopic('orders')
  const laterId = old.createTopic('orders', { 'remote.storage.enable': 'true' })
  await backUp()
  await expect(open()).rejects.toThrow(`--id ${laterId} (not deleted)`)
  expect(await open('orders', {}, { topicId })).toMatchObject({
    replicationFactor: 3,
    partitions: [{ endOffset: 3n }, { endOffset: 21n }],
  })
})

it('waits until the backup of the metadata has a deletion', async () => {
  const { clock, old, writer, open } = await setUpTopic()
  old.deleteTopic('orders')
  await expect(open('orders', {}, { isDeleted: true })).rejects.toThrow('does not list')
  void clock.sleep(3_000).then(() => writer.runOnce())
  expect((await open('orders', {}, { isDeleted: true })).origin).toMatch(/retained$/)
})

it('does not take a deleted topic whose objects are gone for an empty one', async () => {
  const { store, old, backUp, open } = await setUpTopic()
  old.deleteTopic('orders')
  await backUp()
  for (const key of store.keys('logs/')) store.remove(key)
  await expect(open()).rejects.toThrow('no objects of the deleted topic orders')
})
