import { hashedFileName } from '@naru/base'
import * as fc from 'fast-check'
import { expect, it } from 'vitest'
import { basename } from '../paths.ts'
import { config, LogEnvironment, topicId } from '../testing/log-environment.ts'
import { LogModel } from '../testing/log-model.ts'
import { findMovedLogs } from './moved-logs.ts'
import { readLogEnd } from './segment-files.ts'

const hashedPath = `/data/${hashedFileName('ORDERS-0')}`

async function start(names: readonly string[], { seed = 1, foldsCase = true } = {}) {
  const env = new LogEnvironment(seed, { foldsCase })
  await env.open()
  await fill(env, names)
  return env
}

/** Creates the logs concurrently, and appends to each. */
async function fill(env: LogEnvironment, names: readonly string[]): Promise<void> {
  for (const name of names) env.create(name, 'ack', 0)
  await env.settle()
  for (const name of names) env.append(name, { records: [{ key: 'k', value: name }] })
  await env.waitForConfirmation()
}

async function expectIntactAfter(env: LogEnvironment, fault: 'crash' | 'losePower'): Promise<void> {
  env[fault]()
  await env.open()
  expect(await env.audit()).toEqual([])
}

/** Copies the files of the log `ORDERS-0` of `source`. */
function copyLog(source: LogEnvironment, target: LogEnvironment, to: string): void {
  const from = `${source.log('ORDERS-0').path}/`
  for (const path of source.disk.paths().filter((each) => each.startsWith(from)))
    target.disk.install(`${to}/${basename(path)}`, source.disk.file(path)?.cached ?? '')
}

const straysOf = ({ disk }: LogEnvironment) =>
  disk.paths().filter((path) => path.endsWith('-stray/partition.metadata'))

const steps = fc.array(
  fc.record({
    name: fc.constantFrom('orders-0', 'ORDERS-0', 'Orders-0'),
    action: fc.constantFrom('append', 'append', 'delete'),
    diskSteps: fc.nat(20),
    fault: fc.option(fc.constantFrom('crash', 'losePower'), { freq: 2 }),
  }),
  { minLength: 15, maxLength: 25 },
)

it.each([true, false])(
  'keeps logs that differ in case apart through deletions and crashes (foldsCase: %s)',
  async (foldsCase) => {
    const property = fc.property(fc.nat(), steps, async (seed, script) => {
      const env = await start([], { seed, foldsCase })
      for (const { name, action, diskSteps, fault } of script) {
        if (!env.models.has(name)) env.create(name, 'ack')
        else if (env.isLive(name)) env[action](name)
        await env.run(diskSteps)
        if (fault !== null) await expectIntactAfter(env, fault)
        if (!foldsCase) expect(env.disk.paths().join()).not.toContain('~')
      }
      await expectIntactAfter(env, 'losePower')
      expect(straysOf(env)).toEqual([])
    })
    await fc.assert(property, { numRuns: 10 })
  },
)

it('does not reuse the empty directory that a crash left under another spelling', async () => {
  const env = await start([])
  await env.clock.drive(env.disk.makeDirectory('/data/orders-0'))
  await fill(env, ['ORDERS-0', 'orders-0'])
  await expectIntactAfter(env, 'losePower')
  expect(env.log('orders-0').path).toBe('/data/orders-0')
  expect(env.log('ORDERS-0').path).toBe(hashedPath)
})

it('returns no records of another spelling to a late read of a deleted log', async () => {
  const env = await start(['orders-0'])
  await env.idle()
  const log = env.log('orders-0')
  await log.storage.openFiles.closeAll()
  const { path } = log.activeSegment
  env.disk.delay = (operation, target) => (operation === 'open' && target === path ? 5_000 : 0)
  const reading = log.read({
    offset: 0n,
    maxBytes: 1 << 20,
    upTo: log.logEndOffset,
    minOneBatch: true,
  })
  env.delete('orders-0')
  await env.settle()
  await fill(env, ['ORDERS-0'])
  expect(await env.clock.drive(reading)).toHaveLength(0)
})

it('does not append to a file of another spelling that a late read left open', async () => {
  const env = await start(['orders-0'])
  const { storage, activeSegment } = env.log('orders-0')
  env.delete('orders-0')
  await env.settle()
  await fill(env, ['ORDERS-0'])
  const lease = await env.clock.drive(storage.openSegment(activeSegment, { create: false }))
  lease.release()
  env.delete('ORDERS-0')
  await env.settle()
  await fill(env, ['orders-0'])
  await env.close()
  await expectIntactAfter(env, 'crash')
})

it('fits the directories of the longest names into 255 bytes', async () => {
  const names = ['ab-0', 'aB-0', 'AB-0', 'ab-100000'].map((end) => 'x'.repeat(247) + end)
  const env = await start(names)
  await expectIntactAfter(env, 'losePower')
  expect(names.map((name) => basename(env.log(name).path).length)).toEqual([251, 255, 255, 255])
})

it('moves a log to a disk on which another spelling is being created', async () => {
  const source = await start([])
  source.create('ORDERS-0', 'ack', 7)
  await source.settle()
  const log = source.log('ORDERS-0')
  const env = await start([])
  const future = await env.clock.drive(env.directory.createFuture(log, topicId))
  const control = { signal: new AbortController().signal, acquire: async (bytes: number) => bytes }
  let isSealed = false
  const sealing = future.seal(log, control).finally(() => {
    isSealed = true
  })
  while (!isSealed) await Promise.all([source.run(1), env.run(1)])
  const sealed = await sealing
  env.create('orders-0')
  await env.clock.drive(env.directory.promoteFuture(future, sealed))
  await env.settle()
  env.models.set('ORDERS-0', Object.assign(new LogModel(7), { state: 'live' }))
  await expectIntactAfter(env, 'losePower')
  expect(env.log('ORDERS-0').path).toBe(hashedPath)
})

it('quarantines a foreign log in the hashed directory although the plain name is free', async () => {
  const env = await start([])
  copyLog(await start(['ORDERS-0'], { seed: 2 }), env, hashedPath)
  await fill(env, ['ORDERS-0'])
  await expectIntactAfter(env, 'losePower')
  expect(straysOf(env)).toHaveLength(1)
})

it('refuses to hide records in a hashed directory that lost its identity', async () => {
  const env = await start([])
  env.disk.install(`${hashedPath}/00000000000000000000.log`, 'records')
  const request = { name: 'ORDERS-0', topicId, firstOffset: 0n, flushMode: 'ack', config } as const
  await expect(env.clock.drive(env.directory.createLog(request))).rejects.toMatchObject({
    code: 'LOG_UNIDENTIFIED',
  })
})

it('loads the checkpointed log if both directories of a name hold one', async () => {
  const env = await start(['ORDERS-0'])
  await env.close()
  copyLog(await start(['ORDERS-0'], { seed: 2 }), env, hashedPath)
  await expectIntactAfter(env, 'crash')
  expect(env.log('ORDERS-0').path).toBe('/data/ORDERS-0')
})

it('recognizes a hashed directory without opening the log directory', async () => {
  const env = await start(['orders-0', 'ORDERS-0'])
  await env.close()
  expect(await env.clock.drive(readLogEnd(env.disk, hashedPath))).toMatchObject({
    name: 'ORDERS-0',
    endOffset: env.log('ORDERS-0').logEndOffset,
  })
  const to = `/other/${basename(hashedPath)}`
  copyLog(env, env, to)
  env.disk.lose(hashedPath)
  const moved = await env.clock.drive(findMovedLogs(env.disk, ['/data', '/other']))
  expect(moved).toEqual([{ from: hashedPath, to }])
})
