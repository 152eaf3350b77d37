// What the offline quorum commands leave on disk, if they are interrupted or repeated.
import { cpSync, globSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { FileSystem } from '@naru/base'
import { describeRecovery, type OfflineOptions, recoverQuorum, rejoinQuorum } from '@naru/broker'
import { resolveHostConfig, runOffline } from '@naru/broker/node'
import { connect } from '@naru/client'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerProcess } from '../support/broker-process.ts'
import { snapshotTree } from '../support/file-tree.ts'

const recover = (options: OfflineOptions) => recoverQuorum({ ...options, intactIds: [] })
const describe = (options: OfflineOptions) => describeRecovery({ ...options, intactIds: [] })
const crash = new Error('crash')
let broker: BrokerProcess

async function offline<T>(path: string, command: (options: OfflineOptions) => Promise<T>) {
  const config = await resolveHostConfig([{ name: 'log.dirs', value: path, where: 'test' }])
  return runOffline(config, command)
}

/** The files of the metadata log, and its finished copy before that is renamed. */
const guardedPath = /\/__cluster_metadata(\/|\.[^/]*\.tmp$)/

/** Fails the `count`th modification of a guarded path, and every later one. */
function crashingAt(count: number, real: FileSystem): FileSystem {
  let remaining = count
  const guard = <T extends object>(target: T, names: readonly string[], path?: string): T =>
    new Proxy(target, {
      get: (_, name: string) => {
        const method = Reflect.get(target, name)
        if (typeof method !== 'function') return method
        return async (...args: [string]) => {
          const isGuarded = names.includes(name) && guardedPath.test(path ?? args[0])
          if (isGuarded && --remaining <= 0) throw crash
          const result = await method.apply(target, args)
          return name === 'open' ? guard(result, ['write'], args[0]) : result
        }
      },
    })
  const guarded = guard(real, ['rename', 'remove'])
  // Segments are read synchronously.
  const open: FileSystem['open'] = (path, mode) =>
    (mode === 'read' ? real : guarded).open(path, mode)
  return new Proxy(guarded, {
    get: (_, name) => (name === 'open' ? open : Reflect.get(guarded, name)),
  })
}

/** Yields a copy of the broker's directory after a crash of `command` at each of its steps. */
async function* crashes(command: typeof recover, prepare = (_path: string) => {}) {
  const path = join(broker.directory, 'copy')
  for (let count = 1; ; count++) {
    rmSync(path, { recursive: true, force: true })
    // The journal and the ballast are large, and the commands ignore them.
    const filter = (source: string) => !/journal|ballast/.test(source)
    cpSync(broker.dataDirectory, path, { recursive: true, filter })
    prepare(path)
    const outcome = await offline(path, (options) =>
      command({ ...options, fileSystem: crashingAt(count, options.fileSystem) }),
    ).catch((error: unknown) => error)
    if (outcome !== crash)
      return void expect([count > 5, outcome]).toEqual([true, expect.any(String)])
    yield path
  }
}

/** Writes a record, and returns the leader epochs and producer ids of the partition. */
async function writeAndStop() {
  await using client = await connect(broker.bootstrap)
  {
    await using producer = client.producer()
    await producer.send({ topic: 'orders', value: 'x' })
  }
  const records = await Array.fromAsync(
    client.consume('orders', { from: 'earliest', untilEnd: true }),
  )
  const producers = await client.admin.transactions.describeProducers({
    topic: 'orders',
    partition: 0,
  })
  const [{ leaderEpoch = -1 } = {}] = await client.admin.partitions.list(['orders'])
  await broker.stop()
  return { records: records.length, producers: producers.length, leaderEpoch }
}

beforeAll(async () => {
  broker = await BrokerProcess.start()
  await using client = await connect(broker.bootstrap)
  await client.admin.createTopic('orders', { partitions: 1 })
  await writeAndStop()
})
afterAll(() => broker[Symbol.asyncDispose]())

it('an interrupted recovery keeps the metadata, and can be repeated', async () => {
  const { partitions, lastIndex } = await offline(broker.dataDirectory, describe)
  expect(partitions).toEqual([{ topic: 'orders', partition: 0, outcome: 'in-sync', endOffset: 1n }])
  for await (const path of crashes(recover)) {
    const interrupted = await offline(path, describe)
    expect(interrupted.partitions).toEqual(partitions)
    const backups = globSync(`${path}/__cluster_metadata.before-recover.*[0-9]`)
    if (backups.length === 0) expect(interrupted.lastIndex).toBe(lastIndex)
    await offline(path, recover)
    const recovered = await offline(path, describe)
    expect(recovered).toMatchObject({ partitions, isIncomplete: false })
    expect(recovered.lastIndex).toBeGreaterThan(lastIndex)
  }
})

it('an interrupted rejoin keeps a copy and the partition logs, and can be repeated', async () => {
  const logOf = (path: string) => snapshotTree(join(path, '__cluster_metadata'))
  const original = logOf(broker.dataDirectory)
  const logs = Object.keys(original).filter((name) => /^\d+\.log$/.test(name))
  const fence = (path: string) => writeFileSync(join(path, '__cluster_metadata/superseded'), '1\n')
  await expect(offline(broker.dataDirectory, rejoinQuorum)).rejects.toThrow('no running broker')
  for await (const path of crashes(rejoinQuorum, fence)) {
    await offline(path, rejoinQuorum)
    expect(Object.keys(logOf(path)).filter((name) => /superseded|\.(log|ldb)$/.test(name))).toEqual(
      [],
    )
    const [backup = ''] = globSync(`${path}/__cluster_metadata.before-rejoin.*[0-9]`).sort()
    for (const name of logs) expect(snapshotTree(backup)[name]).toBe(original[name])
    const partition = snapshotTree(join(broker.dataDirectory, 'orders-0'))
    expect(snapshotTree(join(path, 'orders-0'))).toEqual(partition)
  }
})

it('reuses no epoch or producer id that only the partition logs know', async () => {
  const backup = await offline(broker.dataDirectory, recover)
  await broker.restart()
  await expect(offline(broker.dataDirectory, describe)).rejects.toThrow('locked')
  const first = await writeAndStop()

  const log = join(broker.dataDirectory, '__cluster_metadata')
  rmSync(log, { recursive: true })
  renameSync(backup, log)
  await offline(broker.dataDirectory, recover)
  await broker.restart()
  const second = await writeAndStop()
  expect(second).toMatchObject({ records: 3, producers: 3 })
  expect(second.leaderEpoch).toBeGreaterThan(first.leaderEpoch + 1_000_000)
})

it('a restored metadata log reuses no producer id of the partition logs', async () => {
  const log = join(broker.dataDirectory, '__cluster_metadata')
  const backup = join(broker.directory, 'backup')
  cpSync(log, backup, { recursive: true })
  await broker.restart()
  const { records, producers } = await writeAndStop()

  rmSync(log, { recursive: true })
  renameSync(backup, log)
  await broker.restart()
  expect(await writeAndStop()).toMatchObject({ records: records + 1, producers: producers + 1 })
})
