import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { backUpMetadata, remoteLogIdOf } from '@naru/metadata'
import { claim, emptyManifest, manifestCodec } from '@naru/remote-log'
import { expect, it } from 'vitest'
import { TestBroker } from '../testing/test-broker.ts'
import { RemoteLogDeleter } from './remote-log-deleter.ts'

const segment = `${'0'.repeat(19)}5-1-${'a'.repeat(16)}.segment`

function setUp(seed = 1, brokerCount = 1) {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(seed))
  store.faults = { ...store.faults, pageSize: 2 }
  const broker = new TestBroker(clock, store)
  const { image } = broker.cluster
  const topicId = broker.createTopic('orders', { 'remote.storage.enable': 'true' })
  const prefix = `logs/${remoteLogIdOf(image, topicId)}/`
  const write = (directory: string, ownerEpoch = 0) => {
    const empty = emptyManifest({ startOffset: 0n, endOffset: 0n })
    store.write(
      `${directory}manifest`,
      manifestCodec.encode(claim(empty, { ownerEpoch, leaderEpoch: 1 })),
    )
    store.write(`${directory}${segment}`, Buffer.of(1))
  }
  for (const partition of [0, 1, 10]) write(`${prefix}${partition}/`)
  const backUp = () => backUpMetadata(image, broker.ports.topicDefault)
  const deleters = Array.from({ length: brokerCount }, () => new RemoteLogDeleter(broker.ports))
  const run = (durationMs: number, backup = backUp()) => {
    const endMs = clock.monotonic() + durationMs
    const repeat = async (deleter: RemoteLogDeleter) => {
      for (; clock.monotonic() < endMs; await clock.sleep(100)) await deleter.runOnce(backup)
    }
    return clock.drive(Promise.all(deleters.map(repeat)))
  }
  return { clock, store, broker, image, prefix, write, backUp, run }
}

it.each([1, 2, 3, 4, 5])(
  'marks all manifests first and removes them last, on two brokers with faults (seed %i)',
  async (seed) => {
    const { store, broker, image, prefix, write, run } = setUp(seed, 2)
    store.faults = { ...store.faults, failBeforeChance: 0.03, failAfterChance: 0.03 }
    const foreign = [`${prefix}0/notes.txt`, `${prefix}other/${segment}`, `${prefix}readme`]
    for (const key of foreign) store.write(key, Buffer.of(1))
    write('logs/unknown/0/')
    const ours = () => store.keys(prefix).filter((key) => !foreign.includes(key))
    const violations: string[] = []
    store.onChange = ({ key, after }) => {
      const isLive = (it: string) =>
        it.endsWith('manifest') && !manifestCodec.decode(store.read(it) as Buffer).isDeleted
      const isEarly = key.endsWith('manifest')
        ? ours().some((it) => it.endsWith('.segment'))
        : ours().some(isLive)
      if (after === undefined && isEarly) violations.push(key)
    }
    broker.eraseTopic('orders')
    await run(600_000)
    expect(violations).toEqual([])
    expect(store.keys()).toEqual(
      [...foreign, `logs/unknown/0/${segment}`, 'logs/unknown/0/manifest'].sort(),
    )
    expect(image.deletedRemoteLogs.size).toBe(0)
  },
)

it('confirms only after the prefix has stayed empty, and removes a late upload', async () => {
  const { store, broker, image, prefix, run } = setUp()
  broker.eraseTopic('orders')
  await run(9_000)
  expect(store.keys()).toEqual([])
  store.write(`${prefix}1/${segment}`, Buffer.of(1))
  await run(9_000)
  expect(store.keys()).toEqual([])
  expect(image.deletedRemoteLogs.size).toBe(1)
  await run(5_000)
  expect(image.deletedRemoteLogs.size).toBe(0)
})

it('deletes no object while a restored cluster has one of the manifests', async () => {
  const { store, broker, image, prefix, write, run } = setUp()
  write(`${prefix}1/`, 1)
  const keys = store.keys()
  broker.eraseTopic('orders')
  await run(30_000)
  expect(store.keys()).toEqual(keys)
  expect(image.deletedRemoteLogs.size).toBe(1)
})

it('deletes only what the backup of the metadata has given up, and no unknown backup', async () => {
  const { store, broker, write, backUp, run } = setUp()
  write(`backups/topics/${broker.createTopic('prices', { 'cleanup.policy': 'compact' })}/0/`)
  write('backups/topics/unknown/0/')
  const [keys, outdated] = [store.keys(), backUp()]
  broker.eraseTopic('orders')
  broker.deleteTopic('prices')
  await run(1_000, outdated)
  expect(store.keys()).toEqual(keys)
  await run(1_000)
  expect(store.keys()).toEqual(keys.filter((key) => key.includes('unknown')))
})

it('keeps the backup of a topic that is newer than its backup of the metadata', async () => {
  const { store, broker, write, backUp, run } = setUp()
  const outdated = backUp()
  write(`backups/topics/${broker.createTopic('prices', { 'cleanup.policy': 'compact' })}/0/`)
  const keys = store.keys()
  broker.deleteTopic('prices')
  await run(1_000, outdated)
  expect(store.keys()).toEqual(keys)
})

it('sends no request for a retained topic, and deletes it once the backup has its expiry', async () => {
  const { clock, store, broker, prefix, run } = setUp()
  const { cluster } = broker
  const requested: string[] = []
  store.fault = ({ key }) => void requested.push(key)
  cluster.nowMs = clock.now()
  broker.deleteTopic('orders')
  const { index } = cluster
  await clock.drive(clock.sleep(86_400_000 - 31_000))
  await run(30_000)
  expect(cluster.index).toBe(index)
  cluster.nowMs += 86_400_000
  await run(5_000)
  expect(requested.filter((key) => key.startsWith(prefix))).toEqual([])
  await run(5_000)
  expect(store.keys()).toEqual([])
})

it('keeps a retained topic beyond its expiry while the clock is not confirmed', async () => {
  const { clock, store, broker, prefix, run } = setUp()
  broker.cluster.nowMs = clock.now()
  broker.deleteTopic('orders')
  broker.isClockConfirmed = false
  broker.cluster.nowMs += 2 * 86_400_000
  await clock.drive(clock.sleep(2 * 86_400_000))
  for (let pass = 0; pass < 2; pass++) await run(5_000)
  expect(store.keys(prefix)).not.toEqual([])
  broker.isClockConfirmed = true
  for (let pass = 0; pass < 2; pass++) await run(5_000)
  expect(store.keys(prefix)).toEqual([])
})
