import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Readable } from 'node:stream'
import type { Client } from '@naru/client'
import { afterAll, expect, it } from 'vitest'
import { ServiceProcess } from '../support/service-process.ts'
import { executeSql, fromEarliest, postJson, setSkip } from '../support/sql-client.ts'
import { gapsIn } from './gap-messages.ts'
import type { ReaderKind } from './reader.ts'
import { describeReaders } from './situations.ts'

const directory = mkdtempSync(join(tmpdir(), 'naru-sql-'))
const settings = [`ksql.streams.state.dir=${directory}`, 'ksql.query.threads=1']
/** The id of the paused query of each subscription, at whose offsets the next one starts. */
const predecessors = new Map<string, string>()
let starting: Promise<ServiceProcess> | undefined
let queryCount = 0

afterAll(async () => {
  await (await starting)?.terminate('SIGKILL')
  rmSync(directory, { recursive: true })
})

function valuesOf(client: Client, topic: string): Promise<string[]> {
  const records = client.consume(topic, { from: 'earliest', untilEnd: true })
  return Array.fromAsync(records, ({ value }) => String(value))
}

const persistentQuery: ReaderKind = {
  name: 'a persistent query',
  start: 'earliest',
  atGap: 'continues',
  missingTopic: 'rejects',
  hasPatterns: false,
  async open({ bootstrap, client }, { name, topic }) {
    starting ??= ServiceProcess.start('sql', bootstrap, settings)
    const server = await starting
    const sink = `COPY${++queryCount}`
    const predecessor = predecessors.get(name)
    const start = predecessor === undefined ? '' : `, START_FROM='${predecessor}'`
    const [, { commandStatus }] = await executeSql(
      server,
      `CREATE STREAM IF NOT EXISTS ${topic} (k STRING KEY, id STRING) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='JSON');
       ${setSkip}
       CREATE STREAM ${sink} WITH (PARTITIONS=1${start}) AS SELECT * FROM ${topic};`,
    )
    const { queryId } = commandStatus
    if (predecessor !== undefined) await executeSql(server, `TERMINATE ${predecessor};`)
    predecessors.set(name, queryId)
    return {
      ids: async () => (await valuesOf(client, sink)).map((value) => JSON.parse(value).ID),
      async gaps() {
        const log = await valuesOf(client, 'default_ksql_processing_log')
        return gapsIn(log.filter((entry) => entry.includes(queryId)).join('\n'), topic)
      },
      [Symbol.asyncDispose]: () => executeSql(server, `PAUSE ${queryId};`),
    }
  },
}

const environment = describeReaders([persistentQuery])

it('ends a push query with state at a gap', async () => {
  const { bootstrap, client } = environment()
  starting ??= ServiceProcess.start('sql', bootstrap, settings)
  const server = await starting
  const topic = 'clicks'
  await executeSql(
    server,
    `CREATE STREAM clicks (k STRING KEY, id STRING) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='JSON', PARTITIONS=1);`,
  )
  await client.producer().send({ topic, key: 'k', value: '{}' })
  const sql = 'SELECT k, COUNT(*) FROM clicks GROUP BY k EMIT CHANGES;'
  const response = await postJson(server, '/query-stream', { sql, properties: fromEarliest })
  const lines = createInterface({ input: Readable.from(response.body!) })
  let last = ''
  for await (last of lines) {
    if (last !== '["k",1]') continue
    await client.admin.deleteTopic(topic)
    await client.admin.createTopic(topic, { partitions: 1 })
  }
  expect(last).toContain('Topic clicks was deleted and recreated')
})
