// Compares docs/reference/STORED-FILES.md with a real broker, and damages each of its files.
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '@naru/base'
import { resolveConfig } from '@naru/broker'
import { startBroker } from '@naru/broker/node'
import { SeededRandom } from '@naru/fakes'
import { nodeFileSystem } from '@naru/platform'
import { apis } from '@naru/protocol'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { BrokerDriver } from '../support/broker-driver.ts'
import { snapshotTree } from '../support/file-tree.ts'
import { batch, listOffsets } from '../support/requests.ts'
import { root, sourceFiles } from '../support/sources.ts'

const page = fs.readFileSync(join(root, 'docs/reference/STORED-FILES.md'), 'utf8')
const scratch = fs.mkdtempSync(join(tmpdir(), 'naru-files-'))
const data = join(scratch, 'data')
const template = join(scratch, 'template')
const segment = `orders-0/${'0'.repeat(20)}.log`
let files: string[]

/** The files without which a sole broker may refuse to start. */
const required = /^(meta\.properties|__cluster_metadata\/(hard-state|MANIFEST.*|\d+\.\w+))$/
/** The files without which a sole replica is offline, and the events that say so. */
const offlineEvents: Record<string, string> = {
  'naru-checkpoint': 'checkpoint-lost',
  'orders-0/partition.metadata': 'log-unidentified',
}

async function withBroker(use: (client: BrokerDriver, events: string[]) => Promise<void>) {
  const settings = {
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'naru.journal.file.bytes': String(1 << 20),
    'log.dirs': data,
  }
  const events: string[] = []
  const record = (event: string) => void events.push(event)
  const logger = { ...silentLogger, warn: record, error: record, child: () => logger }
  await using broker = await startBroker({
    config: resolveConfig(
      Object.entries(settings).map(([name, value]) => ({ name, value, where: 'test' })),
    ),
    logger,
    onFatal: (error) => {
      throw error
    },
  })
  await using client = new BrokerDriver(`127.0.0.1:${broker.listeners[0]?.port}`)
  await use(client, events)
}

/** Renews the file ids in the stamps, so that the copy counts as the original. */
async function resetData(): Promise<void> {
  fs.rmSync(data, { recursive: true })
  fs.cpSync(template, data, { recursive: true })
  for (const name of files.filter((file) => file.endsWith('naru-generation'))) {
    const path = join(data, name)
    const [stamp] = fs.readFileSync(path, 'utf8').split(' ')
    fs.writeFileSync(path, `${stamp} ${await nodeFileSystem.fileId(path)}\n`)
  }
}

async function expectAllRecords(client: BrokerDriver): Promise<void> {
  await client.waitForTopic('orders', 1)
  for (const [timestamp, expected] of [
    [-2, 0n],
    [1, 0n],
    [-1, 4n],
  ] as const) {
    const request = listOffsets('orders', [{ partitionIndex: 0, timestamp: BigInt(timestamp) }])
    const { topics } = await client.requestRaw(apis.listOffsets, 7, request)
    expect(topics[0]?.partitions[0]?.offset).toBe(expected)
  }
}

beforeAll(async () => {
  await withBroker(async (client) => {
    await client.createTopic('orders', { numPartitions: 1 })
    for (let i = 0; i < 4; i++) await client.write('orders', batch(['x'.repeat(5_000)]))
  })
  // The second start moves the Raft entries into a table.
  await withBroker(expectAllRecords)
  files = Object.entries(snapshotTree(data)).flatMap(([name, hash]) => (hash ? name : []))
  fs.cpSync(data, template, { recursive: true, filter: (path) => !path.endsWith('naru-ballast') })
})

afterAll(() => fs.rmSync(scratch, { recursive: true }))

it('documents every file that a broker has written', () => {
  const firstColumn = page.match(/^\| [^|]+/gm)!.join()
  const patterns = [...firstColumn.matchAll(/`(.+?)`/g)].map(([, name]) => {
    const source = name!.replaceAll('.', '\\.').replaceAll('*', '.*').replace(/\bN\b/g, '\\d+')
    return new RegExp(`^${source.replace(/^LOG/, '[^/]+-\\d+')}$`)
  })
  expect(files.filter((name) => !patterns.some((pattern) => pattern.test(name)))).toEqual([])
})

it('links every module that creates files, however rarely', () => {
  const creation = /\b(replaceFile|copyFile|writeFile|new Level)\(|\.open\(.*, '(create|write)'\)/
  const unlinked = sourceFiles()
    .filter(({ path, isTest }) => path.startsWith('packages/server/') && !isTest)
    .filter(
      ({ path, text }) => creation.test(text.replaceAll('#writeFile', '')) && !page.includes(path),
    )
  expect(unlinked.map(({ path }) => path)).toEqual([])
})

function flipBit(path: string): void {
  const content = fs.readFileSync(path)
  const random = new SeededRandom(1)
  if (content.length > 0) content[random.below(content.length)]! ^= 1 << random.below(8)
  fs.writeFileSync(path, content)
}

it.each<[string, (path: string) => void]>([
  ['missing', (path) => fs.rmSync(path)],
  ['emptied', (path) => fs.truncateSync(path)],
  ['junk', (path) => fs.writeFileSync(path, 'junk\n')],
  ['off by one bit', flipBit],
])(
  'keeps all records, and serves them or reports why not, whichever file is %s',
  async (_, damage) => {
    for (const name of files) {
      if (name === segment || /(naru-ballast|LOCK|LOG|LOG\.old)$/.test(name)) continue
      await resetData()
      damage(join(data, name))
      const hasIntactCopy = name === 'naru-checkpoint' && damage === flipBit
      const event = hasIntactCopy ? undefined : offlineEvents[name]
      const failure = await withBroker(async (client, events) => {
        if (event === undefined) await expectAllRecords(client)
        else expect(events).toContain(event)
      }).catch((error: Error & { hint?: string }) => error)
      if (!required.test(name) || !failure?.hint) expect.soft(failure, name).toBeUndefined()
      expect(fs.readFileSync(join(data, segment), 'hex'), name).toBe(
        fs.readFileSync(join(template, segment), 'hex'),
      )
    }
  },
)
