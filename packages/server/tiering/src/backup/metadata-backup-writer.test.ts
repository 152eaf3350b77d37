import { SeededRandom, SimulatedClock, SimulatedObjectStore } from '@naru/fakes'
import { imageRecords, restoreImage } from '@naru/metadata'
import { kafkaErrors } from '@naru/model'
import * as fc from 'fast-check'
import { expect, it, vi } from 'vitest'
import { verifyMetadataBackup } from '../status/verify-backups.ts'
import { TestBroker } from '../testing/test-broker.ts'
import { MetadataBackupWriter } from './metadata-backup-writer.ts'
import { metadataKey, storedMetadataCodec } from './stored-metadata.ts'

function setUp() {
  const clock = new SimulatedClock()
  const store = new SimulatedObjectStore(clock, new SeededRandom(1))
  const broker = new TestBroker(clock, store)
  const { cluster, ports } = broker
  cluster.runOrThrow({ type: 'bindRemoteStore', storeId: 's', backupStamp: 0n })
  /** Runs the writer of a broker that has just started. */
  const backUp = async () => {
    const writer = new MetadataBackupWriter(ports)
    await clock.drive(writer.runOnce())
    return writer
  }
  /** Returns a function that rolls the metadata back to its current state. */
  const copy = () => {
    const [records, index] = [imageRecords(cluster.image), cluster.index]
    return () => {
      restoreImage(cluster.image, records)
      cluster.index = index
    }
  }
  const stored = () => storedMetadataCodec.decode(store.read(metadataKey) as Buffer)
  return { clock, store, broker, cluster, ports, backUp, copy, stored }
}

it('keeps a backup with lost changes, however far the restored metadata advances', async () => {
  const count = (min: number) => fc.integer({ min, max: 4 })
  const property = fc.property(count(0), count(1), count(0), async (kept, lost, later) => {
    const { clock, broker, ports, backUp, copy, stored } = setUp()
    const change = async (prefix: string, times: number) => {
      for (let index = 0; index < times; index++) {
        broker.createTopic(`${prefix}-${index}`)
        await backUp()
      }
    }
    await change('kept', kept)
    const restore = copy()
    await change('lost', lost)
    const latest = stored()
    restore()
    await change('later', later)
    broker.cluster.index += 100n
    expect((await backUp()).status.failure?.code).toBe('FENCED')
    expect(broker.aheadReports).toBeGreaterThan(0)
    expect(await clock.drive(verifyMetadataBackup(ports.bucket, ports.metadata))).toMatchObject({
      corrupt: 1,
    })
    expect(stored()).toEqual(latest)
  })
  await fc.assert(property, { numRuns: 30 })
})

it('keeps the backup when a longer copy of an abandoned history is restored', async () => {
  const { clock, store, broker, backUp, copy, stored } = setUp()
  const restoreFirst = copy()
  for (const name of ['a', 'b', 'c']) {
    broker.createTopic(name)
    await backUp()
  }
  const restoreAbandoned = copy()
  await clock.drive(clock.sleep(1_000))
  restoreFirst()
  store.remove(metadataKey)
  broker.createTopic('current')
  await backUp()
  restoreAbandoned()
  expect((await backUp()).status.failure?.code).toBe('FENCED')
  expect(broker.aheadReports).toBe(1)
  expect(stored().backup.topics).toMatchObject([{ name: 'current' }])
})

it('reports no divergence on a broker that lags behind the writer', async () => {
  const { clock, broker, ports, backUp, copy, stored } = setUp()
  const fallBehind = copy()
  broker.createTopic('orders', { 'remote.storage.enable': 'true' })
  await backUp()
  const catchUp = copy()
  fallBehind()
  const isCurrent = vi.spyOn(ports.metadata, 'isCurrent').mockResolvedValue(false)
  expect((await backUp()).status.failure?.code).toBe('FENCED')
  await expect(clock.drive(verifyMetadataBackup(ports.bucket, ports.metadata))).rejects.toThrow(
    'without a controller',
  )
  isCurrent.mockImplementation(async () => {
    catchUp()
    return true
  })
  expect(await clock.drive(verifyMetadataBackup(ports.bucket, ports.metadata))).toMatchObject({
    findings: [],
  })
  fallBehind()
  expect((await backUp()).status.failure?.code).toBe('FENCED')
  expect(stored().backup.topics).toHaveLength(1)
  expect(broker.aheadReports).toBe(0)
})

it('reports no failure if two brokers write the same backup at once', async () => {
  const { ports, backUp } = setUp()
  const { submit } = ports.metadata
  // The other broker writes between the read and the write of this one.
  vi.spyOn(ports.metadata, 'submit').mockImplementationOnce(async (command) => {
    await new MetadataBackupWriter(ports).runOnce()
    return submit(command)
  })
  expect((await backUp()).status.failure).toBeUndefined()
})

it('backs up changes without a controller, and announces the backup later', async () => {
  const { broker, ports, backUp, stored } = setUp()
  await backUp()
  const submit = vi.spyOn(ports.metadata, 'submit').mockResolvedValue(kafkaErrors.REQUEST_TIMED_OUT)
  for (const name of ['a', 'b']) {
    broker.createTopic(name)
    await backUp()
  }
  expect(stored()).toMatchObject({ backup: { topics: [{}, {}] } })
  expect(-stored().stamp).toBeGreaterThan(ports.metadata.image.backupStamp)
  submit.mockRestore()
  await backUp()
  expect(stored().stamp).toBe(ports.metadata.image.backupStamp)
})
