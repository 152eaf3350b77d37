/**
 * Idempotent producers written with third-party clients. Each takes the bootstrap servers, a topic
 * and a mode. For each line of its input, it sends a record with that key and schema id 1 to
 * partitions 0 to 2. It exits if a send fails. A transaction has the keys from one that ends in 0
 * to one that ends in 9.
 */
import { join } from 'node:path'
import { isInstalled } from '../../support/installed.ts'
import { hasJavaTools, javaOptions, libraries, quickJdkTool } from '../../support/java-tools.ts'
import { hasPythonClients, python } from '../../support/python-clients.ts'
import { run } from '../../support/run.ts'
import type { Command } from '../clients/client-process.ts'

/** Short timeouts are 1 s, so that requests time out while a follower lags. */
export const modes = ['defaults', 'short-timeouts', 'transactional'] as const

export interface WriterProgram {
  readonly client: string
  readonly isAvailable: boolean
  /** Builds the program into `directory`, if it needs that. */
  prepare(directory: string): Promise<Command>
}

const sourceOf = (name: string) => join(import.meta.dirname, name)
const go = (...args: string[]) =>
  run('go', ['-C', sourceOf('franz-go'), ...args], { timeoutMs: 900_000 })

/** An old Go toolchain cannot parse go.mod. */
async function hasGo(): Promise<boolean> {
  return isInstalled('go') && (await go('list', '-m').then(Boolean, () => false))
}

export const writerPrograms: readonly WriterProgram[] = [
  {
    client: 'java',
    isAvailable: hasJavaTools(),
    async prepare(directory) {
      const options = [...quickJdkTool, '-proc:none', '-cp', `${libraries}/*`, '-d', directory]
      await run('javac', [...options, sourceOf('Writer.java')], { timeoutMs: 300_000 })
      return ['java', ...javaOptions([directory]), 'Writer']
    },
  },
  {
    client: 'librdkafka',
    isAvailable: await hasPythonClients(),
    prepare: async () => [python, sourceOf('writer.py')],
  },
  {
    client: 'franz-go',
    isAvailable: await hasGo(),
    async prepare(directory) {
      const program = join(directory, 'franz-go')
      await go('build', '-o', program)
      return [program]
    },
  },
]
