// Services on a cluster whose partitions went back to different points.
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect, serdes } from '@naru/client'
import { KafkaStreams, resetApplication, StreamsBuilder } from '@naru/streams'
import { expect, it } from 'vitest'
import { naru } from '../support/naru.ts'
import { startCluster } from '../support/reported-cluster.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'

const poll = <T>(read: () => T) => expect.poll(read, { timeout: 60_000, interval: 200 })

it('Streams and Connect continue after a recovery that has lost nothing of theirs, and stop otherwise', async () => {
  await using cluster = await startCluster({
    size: 1,
    settings: { 'transaction.state.log.num.partitions': '1', 'offsets.topic.num.partitions': '1' },
  })
  const broker = cluster.broker(1)
  const { bootstrap, directory } = cluster
  const open = () => connect(bootstrap, { retryTimeoutMs: 60_000 })
  const read = async (topic: string) => {
    await using client = await open()
    const options = { from: 'earliest', untilEnd: true, isolationLevel: 'read_committed' } as const
    return await Array.fromAsync(client.consume(topic, options), ({ value }) => String(value))
  }
  const fileOf = (name: string) => join(directory, `${name}.txt`)
  const names = ['kept', 'lost']
  const write = (count: number) => {
    for (const name of names) writeFileSync(fileOf(name), 'a\n'.repeat(count))
  }

  /** Counts the lines that a source has read. */
  function counter(name: string) {
    const builder = new StreamsBuilder()
    builder
      .stream(name, { valueSerde: serdes.string })
      .groupBy((_, line) => line)
      .count({ store: 'counts' })
      .toStream()
      .mapValues((count) => String(count))
      .to(`${name}-counts`, { valueSerde: serdes.string })
    return new KafkaStreams(builder.build(), {
      applicationId: name,
      bootstrap,
      stateDir: join(directory, 'state'),
      processingGuarantee: 'exactly_once',
    })
  }
  const countOf = async (name: string) => (await read(`${name}-counts`)).at(-1)
  const startWorker = () =>
    ServiceProcess.start('connect', bootstrap, [
      `file.allowed.paths=${directory}`,
      'exactly.once.source.support=enabled',
      'offset.storage.partitions=2',
      'offset.flush.interval.ms=200',
      'scheduled.rebalance.max.delay.ms=0',
    ])
  const copied = () => readFileSync(fileOf('copy'), 'utf8')

  {
    await using client = await open()
    for (const name of names.flatMap((it) => [it, `${it}-counts`]))
      await client.admin.createTopic(name, {
        partitions: 1,
        configs: { 'unclean.leader.election.enable': 'true' },
      })
    write(2)
    await using worker = await startWorker()
    const put = (name: string, config: object) =>
      callJson(worker, `PUT /connectors/${name}/config`, {
        ...config,
        file: fileOf(name),
        'value.converter': 'StringConverter',
      })
    for (const topic of names) await put(topic, { 'connector.class': 'FileStreamSource', topic })
    await put('copy', { 'connector.class': 'FileStreamSink', topics: 'lost' })
    for (const name of names) {
      await using streams = counter(name)
      await streams.start()
      await poll(() => countOf(name)).toBe('2')
    }
    await poll(copied).toBe('a\na\n')
    await worker.terminate('SIGTERM')
    await client.admin.groups.commit(
      'plain',
      names.map((topic) => ({ topic, partition: 0, offset: 2n, leaderEpoch: -1, metadata: '' })),
    )
  }

  // The topic `lost` comes back empty, and new records take its offsets.
  await broker.stop()
  rmSync(join(broker.dataDirectory, 'lost-0'), { recursive: true })
  const config = join(broker.directory, 'server.properties')
  async function recover(): Promise<void> {
    expect(await naru(['quorum', 'recover', '-c', config, '--yes'])).toMatchObject({ code: 0 })
    await broker.start()
  }
  await recover()
  {
    await using client = await open()
    await client.producer().sendAll([...'bbbbb'].map((value) => ({ topic: 'lost', value })))
  }
  // A second recovery, which loses nothing, must not hide the first.
  await broker.stop()
  await recover()
  await using client = await open()
  write(3)
  // A group without leader epochs would otherwise skip the first two of them.
  const positions = await client.admin.groups.offsets('plain')
  expect(Object.fromEntries(positions.map((it) => [it.topic, it.offset]))).toEqual({
    kept: 2n,
    lost: 0n,
  })

  await using worker = await startWorker()
  const traceOf = async (name: string) =>
    (await callJson(worker, `GET /connectors/${name}/status`)).tasks[0]?.trace
  await using kept = counter('kept')
  await kept.start()
  await poll(() => countOf('kept')).toBe('3')
  expect(await read('kept')).toEqual([...'aaa'])
  await poll(() => traceOf('lost')).toMatch(
    /lost:0 was written up to offset \d, but restored only up to offset 0/,
  )
  await poll(() => traceOf('copy')).toMatch(
    /lost:0 was read up to offset \d, but restored only up to offset 0/,
  )
  await expect(counter('lost').start()).rejects.toThrow(
    /lost:0 was read .* naru streams reset lost$/,
  )

  for (const name of ['lost', 'copy']) {
    for (const [path, method] of Object.entries({ stop: 'PUT', offsets: 'DELETE', resume: 'PUT' }))
      expect((await fetch(`${worker.url}/connectors/${name}/${path}`, { method })).ok).toBe(true)
  }
  await poll(copied).toBe([...'aabbbbbaaa', ''].join('\n'))
  await resetApplication(client, 'lost')
  await using again = counter('lost')
  await again.start()
  await poll(() => again.store('counts').get('a')).toBe(3)
})
