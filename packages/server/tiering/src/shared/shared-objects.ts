/**
 * Reads the objects below `shared/`. Functions reject with ObjectStoreError and RemoteLogError.
 * Rule S4 is in docs/internals/TIERED-STORAGE.md.
 */
import { copyBytes, DecodeError, type ObjectStore } from '@naru/base'
import {
  findIndexFault,
  isRunIntact,
  type LoadedRun,
  parseSharedKey,
  type SharedObject,
  type StoredRun,
  sharedIndexCodec,
  sharedRoot,
} from '@naru/remote-log'
import { RemoteLogError } from '../errors.ts'
import { listObjects } from '../list-objects.ts'

/** Lists the objects in the order of their stamps. Ignores foreign ones. */
export async function listSharedObjects(store: ObjectStore): Promise<SharedObject[]> {
  const found: SharedObject[] = []
  for await (const listing of listObjects(store, sharedRoot))
    found.push(...listing.flatMap(({ key }) => parseSharedKey(key) ?? []))
  return found.sort((a, b) => Number(a.stamp - b.stamp))
}

/** An object that has vanished has no runs: it is deleted once no manifest needs them (S4). */
export async function readIndex(
  store: ObjectStore,
  object: SharedObject,
): Promise<readonly StoredRun[]> {
  const bytes = await store.getRange(object.key, { position: 0, length: object.indexBytes })
  if (bytes === undefined) return []
  try {
    const index = sharedIndexCodec.decode(bytes)
    const fault = findIndexFault(object, index)
    if (fault !== undefined) throw new DecodeError(fault)
    return index.runs
  } catch (error) {
    throw error instanceof DecodeError ? corruptObject(store, object, error.message) : error
  }
}

/** Downloads `runs` in one request. The result has an error in place of each damaged one. */
export async function loadRuns(
  store: ObjectStore,
  object: SharedObject,
  runs: readonly StoredRun[],
): Promise<(LoadedRun | RemoteLogError | undefined)[]> {
  const start = runs.reduce((lowest, run) => Math.min(lowest, run.position), 2 ** 31)
  const end = runs.reduce((highest, run) => Math.max(highest, run.position + run.sizeBytes), 0)
  const range = { position: object.indexBytes + start, length: end - start }
  const bytes = await store.getRange(object.key, range)
  return runs.map((run) => {
    if (bytes === undefined) return undefined
    const position = run.position - start
    // A copy, so that one small run does not retain the whole download.
    const batches = copyBytes(bytes.subarray(position, position + run.sizeBytes))
    if (isRunIntact(run, batches)) return { run, batches }
    return corruptObject(store, object, 'The checksum of a run does not match')
  })
}

export function corruptObject(
  { location }: ObjectStore,
  { key }: SharedObject,
  reason: string,
): RemoteLogError {
  const remedy = 'Put back an intact copy, or delete it to give up the records that only it has'
  return new RemoteLogError('CORRUPT', `Object ${location}/${key} is corrupt. ${reason}. ${remedy}`)
}
