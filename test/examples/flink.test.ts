import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '@naru/client'
import { startCluster } from '@naru/testing'
import { expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { flinkLibraries, hasJavaTools, quickJvm } from '../support/java-tools.ts'
import { run } from '../support/run.ts'
import { root } from '../support/sources.ts'

const timeoutMs = 120_000
/** Each poll reads the whole output, and would compete with Flink for the CPU. */
const pollDelayMs = 300

/** Runs the example until it is disposed, which kills it. */
function startJob(classpath: string, args: readonly string[]) {
  const options = ['-Xmx512M', ...quickJvm, '-cp', classpath]
  const quiet = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
  const child = spawn('java', [...options, quiet, 'RunningCounts', ...args], { stdio: 'inherit' })
  const exited = once(child, 'exit')
  return {
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await exited
    },
  }
}

it.skipIf(!hasJavaTools())(
  "Flink's Kafka source and sink count exactly once, although Flink is killed in a transaction",
  async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'naru-flink-'))
    const classpath = `${flinkLibraries}/*:${directory.path}`
    const source = join(root, 'examples/flink/RunningCounts.java')
    await run('javac', ['-proc:none', '-cp', classpath, '-d', directory.path, source], {
      timeoutMs,
    })
    await using cluster = await startCluster()
    await using client = await connect(cluster.bootstrap)
    await using producer = client.producer()
    for (const topic of ['words', 'word-counts'])
      await client.admin.createTopic(topic, { partitions: 3 })
    const expected: string[] = []
    const counts = new Map<string, number>()
    const sendWords = async () => {
      const words = Array.from({ length: 50 }, (_, index) => `word${(index * index) % 13}`)
      for (const word of words) {
        counts.set(word, (counts.get(word) ?? 0) + 1)
        expected.push(`${word} ${counts.get(word)}`)
      }
      await Promise.all(words.map((value) => producer.send({ topic: 'words', value })))
    }
    const output = async (isolationLevel: 'read_committed' | 'read_uncommitted') => {
      const options = { isolationLevel, from: 'earliest', untilEnd: true } as const
      const batches = await Array.fromAsync(client.consumeBatches('word-counts', options))
      return batches.flatMap(({ records }) => records.map(({ value }) => String(value)))
    }
    const args = [cluster.bootstrap, join(directory.path, 'checkpoints')]
    {
      await using _ = startJob(classpath, args)
      const isInTransaction = async () => {
        await sendWords()
        await delay(pollDelayMs)
        const [all, committed] = [await output('read_uncommitted'), await output('read_committed')]
        return (committed.length > 0 && all.length > committed.length) || undefined
      }
      await eventually('a commit, and an open transaction', isInTransaction, timeoutMs)
    }
    await sendWords()
    await using _ = startJob(classpath, args)
    const isComplete = async () => {
      await delay(pollDelayMs)
      return new Set(await output('read_committed')).size >= expected.length || undefined
    }
    await eventually('every count', isComplete, timeoutMs)
    expect((await output('read_committed')).sort()).toEqual(expected.sort())
  },
  4 * timeoutMs,
)
