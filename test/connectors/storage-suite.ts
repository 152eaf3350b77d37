/** The tests that the S3 and HDFS sinks share. */
import { randomBytes } from 'node:crypto'
import type { RawConfig, SinkConnector } from '@naru/connect-api'
import { SinkDriver } from '@naru/connect-api/testing'
import type { FileStore } from '@naru/storage-sink'
import { expect, it } from 'vitest'
import { checkSinkContract, type Restartable } from './contract.ts'

export interface StorageFixture {
  readonly connector: SinkConnector
  /** How to reach the server. */
  readonly config: RawConfig
  readonly store: FileStore
  /** The visible files under a directory, by path. */
  files(directory: string): Promise<Map<string, Buffer>>
  readonly server: Restartable
}

const recordsOf = (...ids: number[]) =>
  ids.map((id) => ({ value: { schema: null, value: { id } } }))

export function testStorageSink(fixture: () => StorageFixture): void {
  const sinkOf = (directory: string, config: RawConfig) => {
    const base = { ...fixture().config, 'topics.dir': directory, 'format.class': 'json' }
    return new SinkDriver(fixture().connector, { ...base, ...config })
  }
  const idsIn = async (directory: string) => {
    const text = [...(await fixture().files(directory)).values()].join('')
    return text.split('\n').flatMap((line) => (line === '' ? [] : (JSON.parse(line).id as number)))
  }

  it('lets exactly one writer create a file', async () => {
    const { store } = fixture()
    const contents = ['a', 'b', 'c', 'd'].map((text) => Buffer.from(text))
    const created = await Promise.all(contents.map((data) => store.createIfAbsent('once/f', data)))
    expect(contents.filter((_, index) => created[index])).toEqual([await store.read('once/f')])
  })

  it('publishes an upload idempotently, and notices a lost one', async () => {
    const { store } = fixture()
    const stage = async (path: string) => {
      const upload = await store.upload(path, `${path}.tmp`)
      await upload.write(Buffer.from('data'))
      return { upload, file: { path, handle: upload.handle() } }
    }
    const { file } = await stage('publish/kept')
    expect(await Promise.all([store.publish(file), store.publish(file)])).toEqual([true, true])
    expect(await store.publish(file)).toBe(true)
    expect(String(await store.read(file.path))).toBe('data')
    const lost = await stage('publish/lost')
    await lost.upload.abort()
    expect(await store.publish(lost.file)).toBe(false)
  })

  it('keeps a file of several parts invisible until it is committed', async () => {
    await using sink = sinkOf('parts', { 'format.class': 'bytes', 'flush.size': '10' })
    const values = Array.from({ length: 10 }, () => randomBytes(1 << 20))
    const records = values.map((value) => ({ value: { schema: null, value } }))
    await sink.put(records.slice(0, 9))
    expect((await fixture().files('parts')).size).toBe(0)
    await sink.stop()
    await sink.put(records.slice(9))
    const [file] = (await fixture().files('parts')).values()
    const expected = Buffer.concat(values.flatMap((value) => [value, Buffer.from('\n')]))
    expect(file?.equals(expected)).toBe(true)
  })

  it('fences a zombie that groups the same records differently', async () => {
    await using zombie = sinkOf('zombie', { 'flush.size': '3' })
    await using successor = sinkOf('zombie', { 'flush.size': '2' })
    await zombie.put(recordsOf(0))
    await successor.put(recordsOf(0))
    await expect(zombie.put(recordsOf(1, 2))).rejects.toThrow('Another task has committed')
    await successor.put(recordsOf(1, 2, 3))
    expect(await idsIn('zombie')).toEqual([0, 1, 2, 3])
  })

  it('writes each record once while tasks race for a partition', async () => {
    const ids = Array.from({ length: 24 }, (_, id) => id)
    const race = async (flushSize: number) => {
      await using sink = sinkOf('race', { 'flush.size': String(flushSize) })
      await sink.put(recordsOf(...ids)).catch((error) => {
        if (error.name !== 'RetriableError') throw error
      })
    }
    for (let round = 0; round < 3; round++) await Promise.all([2, 3, 4, 6].map(race))
    await race(1)
    expect((await idsIn('race')).sort((a, b) => a - b)).toEqual(ids)
  })

  it('writes field values that need escaping', async () => {
    const config = { 'flush.size': '1', 'partitioner.class': 'field', 'partition.field.name': 'k' }
    await using sink = sinkOf('escaped', config)
    await sink.put([{ value: { schema: null, value: { k: 'a/b:c é+&;?' } } }])
    expect([...(await fixture().files('escaped')).keys()]).toEqual([
      expect.stringContaining('escaped/test/k=a%2Fb%3Ac é+&;%3F/test+0+0000000000'),
    ])
  })

  it.concurrent('delivers exactly once under faults, with wall-clock partitioning and rotation', async () => {
    const { connector, config, server } = fixture()
    await checkSinkContract({
      config: {
        ...config,
        'connector.class': connector.aliases![0]!,
        'topics.dir': 'contract',
        'store.kafka.keys': 'false',
        'format.class': 'json',
        'flush.size': '100000',
        'rotate.schedule.interval.ms': '1000',
        'partitioner.class': 'io.confluent.connect.storage.partitioner.TimeBasedPartitioner',
        'partition.duration.ms': '2000',
        'path.format': "'time'=HH-mm-ss",
      },
      guarantee: 'exactly-once',
      read: () => idsIn('contract'),
      server,
    })
  })
}
