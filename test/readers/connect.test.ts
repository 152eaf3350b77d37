import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Gap } from '@naru/client'
import { afterAll, expect } from 'vitest'
import { eventually } from '../support/eventually.ts'
import type { LogLine } from '../support/server-process.ts'
import { callJson, ServiceProcess } from '../support/service-process.ts'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

const directory = mkdtempSync(join(tmpdir(), 'naru-sink-'))
const settings = [
  `file.allowed.paths=${directory}`,
  'offset.storage.partitions=1',
  'offset.flush.interval.ms=500',
]
let starting: Promise<ServiceProcess> | undefined

afterAll(async () => {
  await (await starting)?.terminate('SIGKILL')
  rmSync(directory, { recursive: true })
})

function gapOf({ topic, partition, kind, offset, nextOffset }: LogLine): Gap {
  return {
    topic,
    partition,
    kind,
    offset: BigInt(`${offset}`),
    nextOffset: BigInt(`${nextOffset}`),
  } as Gap
}

const fileSink: ReaderKind = {
  name: 'a Connect sink',
  start: 'earliest',
  atGap: 'stops at deletions',
  missingTopic: 'waits',
  hasPatterns: true,
  async open({ bootstrap, client }, { name, topic, pattern }) {
    starting ??= ServiceProcess.start('connect', bootstrap, settings)
    const worker = await starting
    const earlierGaps = worker.events('sink-gap').length
    const file = join(directory, name)
    writeFileSync(file, '')
    const created = await callJson(worker, `PUT /connectors/${name}/config`, {
      'connector.class': 'FileStreamSink',
      'key.converter': 'StringConverter',
      'value.converter': 'StringConverter',
      file,
      ...(pattern === undefined ? { topics: topic } : { 'topics.regex': pattern }),
    })
    expect(created).toMatchObject({ name })
    const waitForMembers = (count: number) =>
      eventually(
        `sink ${name} has ${count} members`,
        async () => {
          const group = await client.admin.groups.describe(`connect-${name}`).catch(() => undefined)
          return (group?.members.length ?? 0) === count || undefined
        },
        60_000,
      )
    await waitForMembers(1)
    return {
      ids: () =>
        readFileSync(file, 'utf8')
          .split('\n')
          .slice(0, -1)
          .map((line) => JSON.parse(line).id),
      gaps: () =>
        worker
          .events('sink-gap')
          .slice(earlierGaps)
          .map(gapOf)
          .filter((gap) => gap.topic === topic),
      async [Symbol.asyncDispose]() {
        await fetch(`${worker.url}/connectors/${name}`, { method: 'DELETE' })
        await waitForMembers(0)
      },
    }
  },
}

describeReaders([fileSink])
