import { once } from 'node:events'
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { KafkaStreams, type KStream, StreamsBuilder, type StreamsOptions } from '@naru/streams'
import { expect, it, onTestFinished, vi } from 'vitest'
import { describeOnNaruAndKafka, uniqueName } from '../support/naru-and-kafka.ts'

type Definition = (input: KStream<string, number>, builder: StreamsBuilder) => unknown

const keys = [...'abcdefgh']
const count: Definition = (input) => input.groupByKey().count({ store: 'counts' })

function expectCounts(streams: KafkaStreams, expected: number) {
  const read = () => Array.fromAsync(streams.store('counts').range(), (it) => [it.key, it.value])
  return expect.poll(read, { timeout: 60_000 }).toEqual(keys.map((key) => [key, expected]))
}

/** Flips a bit in a file of LevelDB. */
function damage(stateDir: string, extension: 'log' | 'ldb'): void {
  const [path] = globSync(`${stateDir}/*/0/*.${extension}`)
  const bytes = readFileSync(path!)
  bytes[bytes.length >> 2]! ^= 1
  writeFileSync(path!, bytes, { flag: 'r+' })
}

describeOnNaruAndKafka((broker) => {
  async function application() {
    const id = uniqueName('app')
    const stateDir = mkdtempSync(join(tmpdir(), 'naru-streams-'))
    onTestFinished(() => rmSync(stateDir, { recursive: true }))
    await broker.client.admin.createTopic(id, { partitions: 2 })
    const producer = broker.client.producer()
    return {
      id,
      stateDir,
      send: (topic = id) => producer.sendAll(keys.map((key) => ({ topic, key, value: '1' }))),
      async start(define: Definition, options?: Partial<StreamsOptions>) {
        const builder = new StreamsBuilder()
        define(builder.stream(id), builder)
        const own = { applicationId: id, bootstrap: broker.bootstrap, stateDir }
        const streams = new KafkaStreams(builder.build(), {
          ...own,
          logger: silentLogger,
          ...options,
        })
        onTestFinished(() => streams.close())
        await streams.start()
        return streams
      },
    }
  }

  it.each(['exactly_once', 'at_least_once'] as const)(
    'rebuilds local state that is damaged while it is stopped or running, under %s',
    async (processingGuarantee) => {
      const app = await application()
      const warn = vi.fn()
      const options = { processingGuarantee, logger: { ...silentLogger, warn } }
      await app.send()
      {
        await using streams = await app.start(count, options)
        await expectCounts(streams, 1)
      }
      damage(app.stateDir, 'log')
      await app.send()
      {
        await using streams = await app.start(count, options)
        await expectCounts(streams, 2)
      }
      const streams = await app.start(count, options)
      damage(app.stateDir, 'ldb')
      await once(streams, 'recovery')
      await app.send()
      await expectCounts(streams, 3)
      expect(warn.mock.calls.map(([event]) => event)).toEqual(
        Array(2).fill('streams-state-damaged'),
      )
    },
  )

  it('rebuilds a damaged global table, unless its topic has lost records', async () => {
    const app = await application()
    const topic = `${app.id}-global`
    await broker.client.admin.createTopic(topic, { partitions: 1 })
    await app.send(topic)
    const define: Definition = (input, builder) => {
      input.foreach(() => {})
      builder.globalTable(topic, { store: 'counts' })
    }
    for (let run = 0; run < 2; run++) {
      {
        await using streams = await app.start(define)
        await expectCounts(streams, 1)
      }
      damage(app.stateDir, 'log')
    }
    await broker.client.admin.deleteRecords(topic, new Map([[0, 1n]]))
    await expect(app.start(define)).rejects.toThrow(`${topic} of store counts has lost its first`)
  })

  it('stops at a damaged store without a changelog, until its directory is deleted', async () => {
    const app = await application()
    const define: Definition = (input) =>
      input.groupByKey().count({ store: 'counts', logging: false })
    await (await app.start(define)).close()
    damage(app.stateDir, 'log')
    for (let run = 0; run < 2; run++)
      await expect(app.start(define)).rejects.toThrow('store counts has no changelog')
    rmSync(join(app.stateDir, app.id), { recursive: true })
    await app.send()
    await expectCounts(await app.start(define), 1)
  })
})
