// The table of situations for the Python and Go libraries, through their examples.
import { once } from 'node:events'
import type { GapKind } from '@naru/client'
import { describe } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { isPrepared, type Language, startExample } from '../support/example-programs.ts'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

const loggedGap = /gap in (\S+)\/(\d+) \((\w+)\) from offset (\d+) to (\d+)\D/g

function consumer(language: Language): ReaderKind {
  return {
    name: `a group in ${language}`,
    start: 'earliest',
    atGap: 'continues',
    missingTopic: 'rejects',
    hasPatterns: false,
    async open({ grpc, client }, { name, topic }) {
      await using resources = new AsyncDisposableStack()
      const child = startExample(language, ['consume', topic, name], grpc)
      const closed = once(child, 'close')
      resources.defer(async () => {
        child.kill('SIGINT')
        await closed
      })
      const output = { stdout: '', stderr: '' }
      for (const stream of ['stdout', 'stderr'] as const)
        child[stream].on('data', (chunk) => {
          output[stream] += chunk
        })
      await eventually(`a member of ${name}`, async () => {
        if (child.stderr.closed) throw new Error(output.stderr)
        return (await client.admin.groups.describe(name).catch(() => undefined))?.members[0]
      })
      return Object.assign(resources.move(), {
        ids: () => [...output.stdout.matchAll(/"id": *"([^"]*)"/g)].map(([, id = '']) => id),
        gaps: () =>
          [...output.stderr.matchAll(loggedGap)].map(
            ([, of = '', partition, kind, from = '', to = '']) => ({
              topic: of,
              partition: Number(partition),
              kind: kind as GapKind,
              offset: BigInt(from),
              nextOffset: BigInt(to),
            }),
          ),
      })
    },
  }
}

const kinds = (['python', 'go'] as const).filter(isPrepared).map(consumer)
describe.skipIf(kinds.length === 0)('libraries', () => {
  describeReaders(kinds)
})
