/**
 * Share consumers written with third-party clients. Each takes the bootstrap servers, a group and a
 * topic, prints `VALUE DELIVERY_COUNT` for each delivery, and closes when its input does. It
 * rejects values that start with `reject`, releases those that start with `release` on their first
 * delivery, and accepts the others.
 */
import { join } from 'node:path'
import type { Command } from '../../faults/clients/client-process.ts'
import { isPrepared } from '../../support/example-programs.ts'
import { hasJavaTools, javaOptions } from '../../support/java-tools.ts'
import { hasPythonClients, python } from '../../support/python-clients.ts'
import { run } from '../../support/run.ts'

export interface ShareWorker {
  readonly name: string
  readonly isAvailable: boolean
  /** Builds the program into `directory`, if it needs that. */
  prepare(directory: string): Promise<Command>
}

const sourceOf = (name: string) => join(import.meta.dirname, name)

export const shareWorkers: readonly ShareWorker[] = [
  {
    name: 'java',
    isAvailable: hasJavaTools(),
    prepare: async () => ['java', ...javaOptions(), sourceOf('ShareWorker.java')],
  },
  {
    name: 'librdkafka',
    isAvailable: await hasPythonClients(),
    prepare: async () => [python, sourceOf('share-worker.py')],
  },
  {
    name: 'franz-go',
    isAvailable: isPrepared('go'),
    async prepare(directory) {
      const program = join(directory, 'franz-go')
      await run('go', ['-C', sourceOf('franz-go'), 'build', '-o', program], { timeoutMs: 900_000 })
      return [program]
    },
  },
]
