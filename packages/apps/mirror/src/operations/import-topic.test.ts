import type { Client } from '@naru/client'
import { batchApi } from '@naru/client/internal'
import { mirrorOriginConfig, mirrorStateConfig } from '@naru/model'
import { baseOffsetAt, batchesOf, encodeBatch, endOffsetOf, recordsOf } from '@naru/records'
import { expect, it } from 'vitest'
import { importTopic } from './import-topic.ts'

type Configs = Record<string, string | undefined>

const record = { key: null, value: null, headers: [], timestamp: 7n }

/** One topic with one partition. `onChange` runs after each change, and may lose its response. */
class Target {
  configs: Configs | undefined
  startOffset = 0n
  log = Buffer.alloc(0)
  onChange = () => {}

  get offsets(): bigint[] {
    const records = [...batchesOf(this.log)].flatMap((batch) => recordsOf(batch))
    return records.map(({ offset }) => offset).filter((offset) => offset >= this.startOffset)
  }

  import(offsets: readonly bigint[], origin = 'a'): Promise<void> {
    async function* read(from: bigint) {
      for (const baseOffset of offsets.filter((offset) => offset >= from))
        yield encodeBatch([record], { baseOffset })
    }
    const partitions = [{ startOffset: 3n, endOffset: 8n, read }]
    const topic = {
      origin,
      replicationFactor: 1,
      configs: { 'cleanup.policy': 'delete' },
      partitions,
    }
    return importTopic(this.#client, 'orders', topic, { validateOnly: false, onProgress() {} })
  }

  get #client(): Client {
    const configure = (configs: Configs) => {
      this.configs = { ...this.configs, ...configs }
      this.onChange()
    }
    const admin = {
      findTopic: async () => this.configs,
      describeTopicConfigs: async () =>
        Object.entries(this.configs ?? {}).map(([name, value]) => ({ name, value })),
      createTopic: async (_: string, { configs }: { configs: Configs }) => {
        if (this.configs !== undefined) throw new Error('exists')
        configure(configs)
      },
      alterTopicConfigs: async (_: string, configs: Configs) => configure(configs),
      deleteRecords: async (_: string, offsets: Map<number, bigint>) => {
        this.startOffset = offsets.get(0) as bigint
        this.onChange()
      },
    }
    const writeMirrored = async (_: object, batches: Buffer) => {
      expect(this.configs?.[mirrorStateConfig]).toBe('mirroring')
      expect(baseOffsetAt(batches, 0)).toBe(endOffsetOf(this.log) ?? 0n)
      this.log = Buffer.concat([this.log, batches])
      this.onChange()
    }
    const offsets = async () => new Map([[0, endOffsetOf(this.log) ?? 0n]])
    return { admin, offsets, [batchApi]: { writeMirrored } } as unknown as Client
  }
}

it('keeps a topic read-only after an interruption at any step, until a rerun completes it', async () => {
  const offsets = [2n, 3n, 4n, 5n, 6n, 7n]
  for (let failing = 1, isWritable = false; !isWritable; failing++) {
    const target = new Target()
    let changes = 0
    target.onChange = () => {
      if (++changes === failing) throw new Error('interrupted')
    }
    await expect(target.import(offsets)).rejects.toThrow('interrupted')
    await expect(target.import(offsets, 'another')).rejects.toThrow('exists')
    isWritable = target.configs?.[mirrorStateConfig] === undefined
    if (!isWritable) await target.import(offsets)
    expect(target.offsets, `change ${failing}`).toEqual(offsets.slice(1))
    expect(target.configs).toEqual({ 'cleanup.policy': 'delete' })
  }
})

it('starts a partition after the records that the source has deleted meanwhile', async () => {
  const target = new Target()
  await target.import([3n, 4n, 6n, 7n])
  expect(target.offsets).toEqual([6n, 7n])
})

it.each([
  { [mirrorStateConfig]: 'mirroring' },
  { [mirrorStateConfig]: 'none', [mirrorOriginConfig]: 'a' },
])('does not write to an existing topic with %o', async (configs) => {
  const target = new Target()
  target.configs = configs
  await expect(target.import([3n])).rejects.toThrow('exists')
})
