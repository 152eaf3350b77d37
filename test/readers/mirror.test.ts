// The table of situations for the mirror. Its application reads the copy on the target cluster.
import { type Logger, silentLogger } from '@naru/base'
import { type Client, connect, type Gap } from '@naru/client'
import { mirrorWorker } from '@naru/mirror'
import { startService } from '@naru/service-kit'
import { type Cluster, startCluster } from '@naru/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { fastCoordinators } from '../support/mirrors.ts'
import { callJson } from '../support/service-process.ts'
import type { Environment, ReaderKind } from './reader.ts'
import { Situation } from './situation.ts'
import { describeReaders } from './situations.ts'

let cluster: Cluster
let target: Client
let worker: Awaited<ReturnType<typeof startService>>
let openReaders = 0
type Warning = Partial<Record<'mirror' | 'partition' | 'reason', string>>
const warnings: Warning[] = []
const logger: Logger = {
  ...silentLogger,
  warn: (event, fields) => {
    if (/^mirror-(offsets-skipped|partition-failed)$/.test(event)) warnings.push({ ...fields })
  },
  child: () => logger,
}

beforeAll(async () => {
  cluster = await startCluster({ config: fastCoordinators })
  target = await connect(cluster.bootstrap)
})

afterAll(async () => {
  await target?.close()
  await cluster?.[Symbol.asyncDispose]()
})

/** A worker runs all mirrors of its target, so the open readers share one. */
async function useWorker(): Promise<AsyncDisposable> {
  const addresses = { 'bootstrap.servers': cluster.bootstrap, listeners: 'http://127.0.0.1:0' }
  if (openReaders++ === 0) worker = await startService(mirrorWorker, { config: addresses, logger })
  return {
    async [Symbol.asyncDispose]() {
      if (--openReaders === 0) await worker[Symbol.asyncDispose]()
    },
  }
}

function gapsIn({ reason = '', partition: name = '' }: Warning): Gap[] {
  const [topic = '', index] = name.split(':')
  const at = { topic, partition: Number(index) }
  // A partition that resumes after its source has grown again finds that the last batch differs.
  const [, last] = /truncated: its batch at offset (\d+) differs/.exec(reason) ?? []
  if (last !== undefined)
    return [{ ...at, kind: 'truncated', offset: BigInt(last) + 1n, nextOffset: BigInt(last) }]
  const match =
    /(deleted|truncated|recreated)(?:; any records)?(?: from)? offsets? (\d+)(?: to (\d+))?/.exec(
      reason,
    )
  if (match === null) return []
  const [, kind, from = '', to = '0'] = match
  const nextOffset = BigInt(to) + (kind === 'deleted' ? 1n : 0n)
  return [{ ...at, kind: kind as Gap['kind'], offset: BigInt(from), nextOffset }]
}

async function idsIn(topic: string): Promise<string[]> {
  if (!(await target.admin.findTopic(topic))) return []
  // The mirror repeats the source's deletions, which may overtake this read.
  const records = target.consume(topic, { from: 'earliest', untilEnd: true, onGap() {} })
  return Array.fromAsync(records, ({ value }) => JSON.parse(String(value)).id)
}

function mirror(mode: 'preserve' | 'prefixed'): ReaderKind {
  return {
    name: `a mirror in the mode ${mode}`,
    start: 'earliest',
    atGap: 'continues after deletions',
    missingTopic: 'waits',
    hasPatterns: true,
    async open({ bootstrap: source }, { name, topic, pattern }) {
      const copy = mode === 'preserve' ? topic : `${name}.${topic}`
      const earlier = { ids: await idsIn(copy), warnings: warnings.length }
      await using stack = new AsyncDisposableStack()
      stack.use(await useWorker())
      // A copied quota would throttle the test's reads of the target.
      const request = { name, source, mode, topics: [pattern ? `${topic}*` : topic], include: [] }
      const { error_code: code, message } = await callJson(worker, 'POST /mirrors', request)
      if (code !== undefined && code !== 409) throw new Error(message)
      return Object.assign(stack.move(), {
        async ids() {
          const ids = await idsIn(copy)
          // Only the first occurrence is from an earlier start, so that a duplicate shows.
          return ids.filter((id, index) => !earlier.ids.includes(id) || ids.indexOf(id) < index)
        },
        gaps: () =>
          warnings
            .slice(earlier.warnings)
            .filter(({ mirror }) => mirror === name)
            .flatMap(gapsIn),
      })
    },
  }
}

const kinds = [mirror('preserve'), mirror('prefixed')]

describe.each(kinds)('$name', (kind) => {
  it('reports records that were deleted before its first copy, but not before its start', async () => {
    await using situation = new Situation(environmentOf(), kind)
    const { admin, topic } = situation
    await situation.createTopic()
    await situation.write(['old'])
    await admin.deleteRecords(topic, new Map([[0, 1n]]))
    await situation.open()
    await situation.write(['first'])
    await situation.expectRead(['first'])
    await situation.stop()
    await admin.createPartitions(topic, 2)
    await situation.write(['deleted', 'a'], { partition: 1 })
    await admin.deleteRecords(topic, new Map([[1, 1n]]))
    await situation.open()
    const gap = { topic, partition: 1, kind: 'deleted', offset: 0n, nextOffset: 1n } as const
    await situation.expectRead(['a'], [gap])
  })

  it('resumes and verifies its copy after a restart under an exhausted quota', async () => {
    await using situation = new Situation(environmentOf(), kind)
    const { topic } = situation
    await situation.begin()
    await situation.stop()
    await situation.write(['a'])
    await using _quota = await exhaustQuota(environmentOf(), kind)
    await situation.open()
    const name = `r${topic.slice(1)}`
    const verified = await callJson(worker, `POST /mirrors/${name}/verify`, { topics: [] })
    expect(verified).toMatchObject([{ error: null }])
    await situation.expectRead(['a'])
    expect(warnings.filter(({ mirror }) => mirror === name)).toEqual([])
  })
})

// Last, because the table leaves a broker down.
const environmentOf = describeReaders(kinds, { concurrent: false })

/** Runs up a debt of 18 s for all clients. A broker empties fetches while it exceeds 10 s. */
async function exhaustQuota(environment: Environment, kind: ReaderKind): Promise<AsyncDisposable> {
  const ballast = new Situation(environment, kind)
  await ballast.createTopic()
  await ballast.write(['large'], { padding: 950_000 })
  const limit = (rate: number | null) =>
    ballast.admin.quotas.alter({ user: 'ANONYMOUS' }, { consumer_byte_rate: rate })
  await limit(50_000)
  await using client = await connect(environment.bootstrap)
  await client.fetch({ topic: ballast.topic, partition: 0, offset: 0n })
  return { [Symbol.asyncDispose]: async () => void (await limit(null)) }
}
