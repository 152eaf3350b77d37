/**
 * A librdkafka group consumer that is never restarted, so that a hang fails the run. It uses the
 * Python binding: kcat's librdkafka is too old to drop brokers that a Metadata response omits.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '../../support/eventually.ts'
import { run } from '../../support/run.ts'
import { root } from '../../support/sources.ts'
import { ClientProcess } from './client-process.ts'
import type { Topic } from './kcat-reader.ts'

const version = '2.16.2'
const environment = join(root, 'node_modules', '.cache', `confluent-kafka-${version}`)
export const python = join(environment, 'bin', 'python')

/** Installs the binding on first use. False without Python's venv module, which CI must have. */
export async function hasLibrdkafka(): Promise<boolean> {
  if (await canImport(python, 'confluent_kafka')) return true
  if (process.env['CI'] !== 'true' && !(await canImport('python3', 'ensurepip'))) return false
  const options = { timeoutMs: 300_000 }
  await run('python3', ['-m', 'venv', '--clear', environment], options)
  await run(python, ['-m', 'pip', 'install', `confluent-kafka==${version}`], options)
  return true
}

/** Global setup: installs the binding before test files can race to do so. */
export async function setup(): Promise<void> {
  await hasLibrdkafka()
}

function canImport(interpreter: string, module: string): Promise<boolean> {
  return run(interpreter, ['-c', `import ${module}`]).then(
    () => true,
    () => false,
  )
}

export class LibrdkafkaConsumer {
  readonly #process: ClientProcess
  readonly #logFile: string
  /** The first unconsumed offset of each partition. It does not advance past a skipped record. */
  readonly #positions: number[]

  constructor({ bootstrap, name, partitions }: Topic, logFile: string) {
    this.#logFile = logFile
    this.#positions = Array(partitions).fill(0)
    const script = join(import.meta.dirname, 'librdkafka-consumer.py')
    this.#process = new ClientProcess([python, script, bootstrap, name], logFile, (line) => {
      const [partition, offset] = line.split(' ').map(Number) as [number, number]
      if (this.#positions[partition] === offset) this.#positions[partition] = offset + 1
    })
  }

  /** Resolves once every record below `endOffsets`, indexed by partition, has been consumed. */
  async catchUp(endOffsets: readonly number[], timeoutMs: number): Promise<void> {
    const isCaughtUp = () =>
      endOffsets.every((end, partition) => (this.#positions[partition] ?? 0) >= end) || undefined
    try {
      await eventually('librdkafka catches up', isCaughtUp, timeoutMs)
    } catch (cause) {
      const message = `librdkafka is stuck at offsets ${this.#positions}, expected ${endOffsets}`
      const stderr = readFileSync(this.#logFile, 'utf8').slice(-4_000)
      throw new Error(`${message}\n${stderr}`, { cause })
    }
  }

  kill(): Promise<void> {
    return this.#process.kill()
  }
}
