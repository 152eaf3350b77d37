import { ObjectStoreError } from '@naru/base'
import { SeededRandom, type SimulatedObjectStore } from '@naru/fakes'
import { buildSharedObject, SegmentBuilder } from '@naru/remote-log'
import { setUp } from './lost-cluster.ts'
import { batchAt, epochAt, StoredLog } from './stored-log.ts'

/** A cluster whose `orders:1` has the offsets 0 to 20, and a read-only client of its store. */
export async function setUpSource() {
  const cluster = await setUp(true)
  const { store } = cluster
  const denied = () => Promise.reject(new ObjectStoreError('MISCONFIGURED', 'Access denied'))
  const source = { ...store.connect(), put: denied, replace: denied, delete: denied }
  const logPrefix = `${cluster.logPrefix}1/`
  /** Gives a partition the objects of `log`, in place of its own. */
  const publish = (log: StoredLog, prefix = logPrefix) => {
    for (const key of store.keys(prefix)) store.remove(key)
    for (const key of log.store.keys())
      store.write(key.replace(log.objects.keyOf(''), prefix), log.store.read(key) as Buffer)
  }
  publish(new StoredLog(7))
  return { ...cluster, source, publish, logPrefix, remoteLogId: logPrefix.split('/')[1] as string }
}

/** A log whose objects below `startOffset` are deleted. */
export function expiredLog(segmentCount: number, startOffset: bigint): StoredLog {
  const log = new StoredLog(segmentCount, startOffset)
  for (const { name, endOffset } of [...log.segments, ...new StoredLog(segmentCount).pages])
    if (endOffset <= startOffset) log.store.remove(log.objects.keyOf(name))
  return log
}

/** Writes a shared object with three records of a partition. Returns its key. */
export function share(
  store: SimulatedObjectStore,
  id: string,
  baseOffset: bigint,
  { partition = 1, isBackup = false } = {},
): string {
  const builder = new SegmentBuilder(baseOffset)
  for (let count = 0; count < 3; count++) builder.addChunk(batchAt(builder.endOffset))
  const { batches, ...contents } = builder.toRun()
  const epochs = { leaderEpoch: 99, previousEpoch: epochAt(baseOffset - 1n) }
  const run = { ...contents, ...epochs, id, partition, isBackup, baseOffset, aborted: [] }
  const header = { uploadedMs: Number(baseOffset), lifetimeMs: 1, ownerEpoch: 0, stamp: baseOffset }
  const { object, bytes } = buildSharedObject(header, [{ run, batches }], new SeededRandom(1))
  store.write(object.key, bytes)
  return object.key
}
