import { ObjectStoreError } from '@naru/base'
import { offsetsTopic } from '@naru/model'
import { advanceStart, type Extent } from '@naru/remote-log'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { setUp } from '../testing/lost-cluster.ts'
import { share } from '../testing/source-cluster.ts'
import { harms, offsetsOf, StoredLog } from '../testing/stored-log.ts'
import { damagedRanges, intactPrefix } from './intact-prefix.ts'

const { signal } = new AbortController()

async function check({ clock, objects, manifest }: StoredLog) {
  const prefix = await clock.drive(intactPrefix(objects, manifest, signal))
  return { ...prefix, damaged: await clock.drive(damagedRanges(objects, prefix, signal)) }
}

it('ends a log at its last intact record, and reports the missing ones before it', async () => {
  const harmOrNone = fc.option(fc.constantFrom(...harms), { freq: 3 })
  const plan = fc.array(harmOrNone, { minLength: 1, maxLength: 9 })
  await fc.assert(
    fc.property(plan, fc.bigInt(0n, 2n), async (damage, startOffset) => {
      const log = new StoredLog(damage.length, startOffset)
      for (const [index, harm] of damage.entries())
        if (harm !== null) log.harm(log.segments[index] as Extent, harm)
      const offsets = offsetsOf([log.manifest])
      const endOffset = (offsets.findLast((it) => !log.destroyed.has(it)) ?? startOffset - 1n) + 1n
      const lostEndOffset = endOffset < log.manifest.endOffset ? log.manifest.endOffset : 0n
      const result = await check(log)
      const { sequence } = log.manifest
      expect(result).toMatchObject({ startOffset, endOffset, lostEndOffset, sequence })
      const holes = offsets.filter((it) => it < endOffset && log.destroyed.has(it))
      const resized = holes.filter((it) => /remove|truncate/.test(`${damage[Number(it / 3n)]}`))
      expect(offsetsOf(result.damaged)).toEqual(expect.arrayContaining(resized))
      expect(holes).toEqual(expect.arrayContaining(offsetsOf(result.damaged)))
    }),
  )
})

it('does not cut off a lost page, whose segments may be intact', async () => {
  const log = new StoredLog(6)
  const { name } = log.pages[0] as Extent
  log.store.remove(log.objects.keyOf(name))
  for (const segment of log.segments.slice(4)) log.harm(segment, 'remove')
  expect(await check(log)).toMatchObject({
    endOffset: 12n,
    losses: [{ name, isMissing: true }],
    damaged: [{ startOffset: 6n, endOffset: 12n }],
  })
})

it('takes no segment for lost that a running leader has expired', async () => {
  const log = new StoredLog(3)
  const { manifest } = log
  log.write(advanceStart(manifest, 9n))
  for (const segment of log.segments) log.harm(segment, 'remove')
  expect(await log.clock.drive(intactPrefix(log.objects, manifest, signal))).toEqual(manifest)
})

it('takes no segment for lost that only the listing omits', async () => {
  const log = new StoredLog(3)
  log.objects.store.list = async () => ({ objects: [], isTruncated: false })
  expect(await check(log)).toMatchObject({ endOffset: 9n, losses: [] })
})

it('fails instead of cutting while the store fails', async () => {
  const log = new StoredLog(3)
  log.store.fault = ({ key }) =>
    key.endsWith('.segment') ? new ObjectStoreError('UNAVAILABLE', 'down') : undefined
  await expect(check(log)).rejects.toThrow('down')
})

it('a restore reports a lost tail, also when it is rerun, and moves groups back', async () => {
  const { store, newCluster, logPrefix, positions } = await setUp()
  store.remove(store.keys(`${logPrefix}0/`)[0] as string)
  const partitions = [{ endOffset: 0n, lostEndOffset: 3n }, {}, { lostEndOffset: 0n }]
  const expected = { report: { topics: [{ partitions }, {}, {}] } }
  const { restore } = newCluster('new')
  expect(await restore(true)).toMatchObject(expected)
  store.fault = ({ method, key }) =>
    method === 'replace' && key.startsWith('backups/restores/')
      ? new ObjectStoreError('UNAVAILABLE', 'down')
      : undefined
  await restore()
  store.fault = undefined
  await restore()
  expect(await restore(true)).toMatchObject(expected)
  expect((await positions()).slice(4)).toEqual(['ahead:0', 'rewound:0', 'gone:undefined'])
})

it('a restore ends a backup before a lost shared object, and reports that', async () => {
  const { store, old, newCluster, positions } = await setUp()
  const { topicId = '' } = old.cluster.image.topics.get(offsetsTopic) ?? {}
  share(store, topicId, 24n, { partition: 0, isBackup: true })
  const reportOf = (endOffset: bigint) => {
    const partitions = [{ endOffset, lostEndOffset: 27n }, {}]
    return { report: { topics: [{}, {}, { partitions }] } }
  }
  const { restore } = newCluster('new')
  expect(await restore(true)).toMatchObject(reportOf(4n))
  await restore()
  expect((await positions()).slice(4)).toEqual(['ahead:3', 'gone:undefined'])
  expect(await restore(true)).toMatchObject(reportOf(6n))
})
