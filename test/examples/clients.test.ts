// Runs the programs in examples/ as a user would. They produce and consume sequence numbers while
// each broker is killed and restarted.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect } from '@naru/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { fromConda } from '../connectors/servers/install.ts'
import { eventually } from '../support/eventually.ts'
import {
  exampleEnvironment,
  isPrepared,
  languages,
  startExample,
} from '../support/example-programs.ts'
import { ExampleWorkload } from '../support/example-workload.ts'
import { createReplicated, waitForFullIsr } from '../support/replicated-topic.ts'
import { isExtended } from '../support/run-length.ts'
import { root } from '../support/sources.ts'
import { TestCluster } from '../support/test-cluster.ts'

const partitions = 3
/** Required progress before, during and after each broker outage. */
const minProgress = 10

const installed = languages.filter(isPrepared)
const missing = languages.filter((language) => !installed.includes(language))
if (missing.length > 0) process.stderr.write(`Skipped: ${missing.join(', ')}: not installed\n`)

let cluster: TestCluster
let brokers: string
const runs: ExampleWorkload[] = []

beforeAll(async () => {
  cluster = await TestCluster.prepare()
  brokers = (await cluster.enableGrpc()).join()
  await cluster.startAll()
})

afterAll(async () => {
  await Promise.all(runs.map((run) => run[Symbol.asyncDispose]()))
  await cluster[Symbol.asyncDispose]()
})

/** Resolves when the example of every language has produced and consumed more records. */
async function waitForProgress(): Promise<void> {
  const baselines = runs.map(({ written, read }) => [written.length, read.size] as const)
  await eventually('all examples make progress', () => {
    const failure = runs.find((run) => run.failure !== '')?.failure
    if (failure !== undefined) throw new Error(failure)
    const isSatisfied = runs.every(({ written, read }, index) => {
      const [writtenBefore, readBefore] = baselines[index] as (typeof baselines)[number]
      return written.length >= writtenBefore + minProgress && read.size >= readBefore + minProgress
    })
    return isSatisfied || undefined
  })
}

describe('while each broker is killed and restarted', () => {
  beforeAll(async () => {
    await Promise.all(
      installed.map((language) => createReplicated(cluster, `from-${language}`, partitions)),
    )
    runs.push(...installed.map((language) => new ExampleWorkload(language, brokers)))
    await waitForProgress()
    // Every broker leads a partition of each topic; one is the group coordinator, and one serves
    // the member's stream.
    for (const broker of cluster.brokers) {
      // The kill must meet records in flight.
      for (const run of runs) run.isPaced = false
      await waitForProgress()
      await broker.kill()
      for (const run of runs) run.isPaced = !isExtended
      await waitForProgress()
      await broker.start()
      for (const { topic } of runs) await waitForFullIsr(cluster, topic)
      await waitForFullIsr(cluster, '__consumer_offsets')
    }
    await waitForProgress()
  })

  it.each(installed)('%s produces each number exactly once and in order', async (language) => {
    const run = runs[installed.indexOf(language)] as ExampleWorkload
    expect(await run.stopWriting()).toBe(0)
    const stored = await numbersIn(run.topic)
    expect(run.written.map((position) => stored.get(position))).toEqual([...run.written.keys()])
    expect(stored.size).toBe(run.written.length)
    expect(outOfOrder(stored)).toEqual([])
  })

  it.each(installed)('%s consumes every number in order', async (language) => {
    const { topic, read, written } = runs[installed.indexOf(language)] as ExampleWorkload
    await eventually('all records are consumed', () => read.size >= written.length || undefined)
    expect(new Map([...read].sort())).toEqual(new Map([...(await numbersIn(topic))].sort()))
    expect(outOfOrder(read)).toEqual([])
  })
})

it.skipIf(!isPrepared('go'))('the latency example produces each record once', async () => {
  await createReplicated(cluster, 'timed', partitions)
  const { stdout } = startExample('go', ['latency', 'timed', '100', '1'], brokers)
  expect(await text(stdout)).toMatch(/^100 writes: p50 \d+\.\d\d ms, /)
  // Plus one warm-up record per partition.
  expect((await numbersIn('timed')).size).toBe(100 + partitions)
})

describe('documentation snippets', () => {
  let grpcurl: string

  beforeAll(async () => {
    grpcurl = await fromConda('grpcurl=1.9.3')
  })

  /** Concatenates the code blocks of a page and substitutes the test cluster's addresses. */
  const codeOf = (page: string, language: string) => {
    const content = readFileSync(join(root, page), 'utf8')
    const blocks = [...content.matchAll(new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``, 'g'))]
    const addresses = brokers.split(',')
    return blocks
      .map(([, code = '']) => code)
      .join('\n')
      .replace(/localhost:919(\d)/g, (_, last) => addresses[Number(last) - 2] as string)
  }
  // With a socket as its input, bash may read ~/.bashrc, which can put another Python first.
  const bash = (code: string) =>
    execFileSync('bash', ['--norc', '-ec', code], {
      env: exampleEnvironment(brokers),
      encoding: 'utf8',
    })

  it.skipIf(!isPrepared('python'))('the first program of docs/guides/GRPC.md', () => {
    const output = bash(`python - <<'END'\n${codeOf('docs/guides/GRPC.md', 'python')}\nEND`)
    expect(output).toMatch(/^\d+ b'hello'$/m)
  })

  it('the commands of examples/grpcurl', () => {
    const output = bash(
      `PATH='${grpcurl}/bin':$PATH\n${codeOf('examples/grpcurl/README.md', 'sh')}`,
    )
    expect(output).toContain('naru.v1.ProducerService')
    // Produced once, consumed twice.
    expect(output.split('"value": "aGVsbG8="')).toHaveLength(3)
  })
})

/** The topic's values, keyed by `topic/partition@offset`. */
async function numbersIn(topic: string): Promise<Map<string, number>> {
  await using client = await connect(cluster.bootstrap)
  const numbers = new Map<string, number>()
  for await (const record of client.consume(topic, { from: 'earliest', untilEnd: true })) {
    numbers.set(`${topic}/${record.partition}@${record.offset}`, Number(record.value))
  }
  return numbers
}

/** Returns the positions whose number is lower than its predecessor in the partition. */
function outOfOrder(numbers: ReadonlyMap<string, number>): string[] {
  const last = new Map<string, number>()
  return [...numbers].flatMap(([position, number]) => {
    const [partition = ''] = position.split('@')
    const isOutOfOrder = number < (last.get(partition) ?? -1)
    last.set(partition, number)
    return isOutOfOrder ? [position] : []
  })
}
