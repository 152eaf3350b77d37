import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Gap, GapError } from '@naru/client'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '@naru/streams'
import { afterAll } from 'vitest'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

const stateDir = mkdtempSync(join(tmpdir(), 'naru-streams-'))
afterAll(() => rmSync(stateDir, { recursive: true }))

function application(
  name: string,
  atGap: ReaderKind['atGap'],
  options: Partial<StreamsOptions> = {},
): ReaderKind {
  return {
    name,
    start: 'earliest',
    atGap,
    missingTopic: 'rejects',
    hasPatterns: false,
    async open({ bootstrap }, { name: applicationId, topic }) {
      const ids: string[] = []
      const gaps: Gap[] = []
      const onError = (error: unknown) => {
        const { cause } = error as Error
        if (!(cause instanceof GapError)) throw error
        gaps.push(cause)
        return 'continue' as const
      }
      const builder = new StreamsBuilder()
      builder.stream<string, { id: string }>(topic).foreach((_, value) => void ids.push(value.id))
      const streams = new KafkaStreams(builder.build(), {
        applicationId,
        bootstrap,
        stateDir,
        ...(atGap === 'continues' && { onError }),
        ...options,
      })
      await streams.on('error', onError).start().catch(onError)
      return { ids: () => ids, gaps: () => gaps, [Symbol.asyncDispose]: () => streams.close() }
    },
  }
}

describeReaders([
  application('Streams', 'stops'),
  application('Streams, at least once and skipping failures', 'continues', {
    processingGuarantee: 'at_least_once',
  }),
])
