/** The workloads that pass through a service. */
import { appendFile, open, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '@naru/client'
import type { ServiceName } from '@naru/launcher/services'
import { idAt } from './ledger.ts'
import {
  createTopic,
  type Environment,
  follow,
  followCounts,
  loginOf,
  type Workload,
} from './workload.ts'

export const serviceWorkloads = [restProxy, connectors, sql, mirrors, webConsole]

/** Returns a function that sends a request such as `GET /subjects`, and parses the response. */
function apiOf(environment: Environment, service: ServiceName) {
  const { authorization } = loginOf(environment)
  return async (line: string, body?: object, type = 'application/json') => {
    const [method, path] = line.split(' ') as [string, string]
    const response = await fetch(environment.urls[service] + path, {
      method,
      headers: { authorization, 'content-type': type },
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(90_000),
    })
    const text = await response.text()
    if (!response.ok) throw new Error(`${line} returned ${response.status}: ${text}`)
    return text === '' ? undefined : JSON.parse(text)
  }
}

/** Writes and reads Avro, so both directions use the registry. */
async function restProxy(environment: Environment): Promise<Workload[]> {
  const call = apiOf(environment, 'rest')
  await createTopic(environment.client, 'rest')
  const write: Workload['write'] = async (ids) => {
    const body = { value_schema: '"int"', records: ids.map((value) => ({ value })) }
    const { offsets } = await call('POST /topics/rest', body, 'application/vnd.kafka.avro.v2+json')
    for (const { error } of offsets) if (error !== null) throw new Error(error)
  }
  // Automatic commits could skip the records of a response that a kill cuts off.
  const settings = {
    format: 'avro',
    'auto.offset.reset': 'earliest',
    'auto.commit.enable': 'false',
  }
  const read: Workload['read'] = async (ledger, signal) => {
    const { instance_id: id } = await call('POST /consumers/rest', settings)
    const instance = `/consumers/rest/instances/${id}`
    try {
      await call(`POST ${instance}/subscription`, { topics: ['rest'] })
      while (!signal.aborted) {
        const records = await call(`GET ${instance}/records`)
        for (const { value } of records) ledger.deliver(value)
        if (records.length > 0) await call(`POST ${instance}/offsets`)
        await delay(1000)
      }
    } finally {
      await call(`DELETE ${instance}`).catch(() => {})
    }
  }
  return [{ name: 'REST proxy and registry', guarantee: 'at-least-once', write, read }]
}

/** A source reads one file into a topic, and a sink writes that topic to another file. */
async function connectors(environment: Environment): Promise<Workload[]> {
  const call = apiOf(environment, 'connect')
  const input = join(environment.directory, 'files', 'input')
  const output = join(environment.directory, 'files', 'output')
  await Promise.all([writeFile(input, ''), writeFile(output, '')])
  await createTopic(environment.client, 'lines', { partitions: 1 })
  const converters = { 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' }
  const source = { 'connector.class': 'FileStreamSource', file: input, topic: 'lines' }
  const sink = { 'connector.class': 'FileStreamSink', file: output, topics: 'lines' }
  await call('PUT /connectors/source/config', { ...converters, ...source })
  await call('PUT /connectors/sink/config', { ...converters, ...sink })
  let position = 0
  const read: Workload['read'] = async (ledger) => {
    await using file = await open(output)
    const { buffer, bytesRead } = await file.read({ position })
    const lines = buffer.toString('latin1', 0, bytesRead).split('\n').slice(0, -1)
    for (const line of lines) {
      ledger.deliver(Number(line))
      position += line.length + 1
    }
  }
  const write: Workload['write'] = (ids) => appendFile(input, `${ids.join('\n')}\n`)
  return [{ name: 'Connect', guarantee: 'at-least-once', write, read }]
}

async function sql(environment: Environment): Promise<Workload[]> {
  const { client } = environment
  const call = apiOf(environment, 'sql')
  const create = async (name: string, query: string) => {
    const { write } = await createTopic(client, `sql-${name}-input`)
    const ksql = `
      CREATE STREAM ${name}_input (k STRING KEY, id INT)
        WITH (KAFKA_TOPIC = 'sql-${name}-input', VALUE_FORMAT = 'DELIMITED');
      ${query};`
    await call('POST /ksql', { ksql, streamsProperties: { 'auto.offset.reset': 'earliest' } })
    return { guarantee: 'exactly-once', write } as const
  }
  const countsOf = (name: string) => `SELECT k, COUNT(*) AS n FROM ${name}_input GROUP BY k`
  const copied = await create(
    'copied',
    "CREATE STREAM copies WITH (KAFKA_TOPIC = 'sql-copies') AS SELECT k, id FROM copied_input",
  )
  const counted = await create(
    'counted',
    `CREATE TABLE counts WITH (KAFKA_TOPIC = 'sql-counts') AS ${countsOf('counted')}`,
  )
  const pulled = await create('pulled', `CREATE TABLE pulled_counts AS ${countsOf('pulled')}`)
  const pull: Workload['read'] = async (ledger, signal) => {
    const [, ...rows] = await call('POST /query', { ksql: 'SELECT k, n FROM pulled_counts;' })
    for (const { row } of rows)
      if (row) ledger.advanceTo(idAt(Number(row.columns[0]), row.columns[1]))
    await delay(4000, undefined, { signal })
  }
  return [
    { name: 'SQL stream', ...copied, read: follow(client, 'sql-copies') },
    { name: 'SQL table', ...counted, read: followCounts(client, 'sql-counts') },
    { name: 'SQL pull query', ...pulled, read: pull },
  ]
}

async function mirrors(environment: Environment): Promise<Workload[]> {
  const { client, sourceBootstrap, resources } = environment
  const call = apiOf(environment, 'mirror')
  const source = resources.use(await connect(sourceBootstrap))
  const create = async (mode: string, copy: string): Promise<Workload> => {
    const topic = `mirror-${mode}`
    const { write } = await createTopic(source, topic, { compression: 'zstd' })
    await call('POST /mirrors', { name: mode, mode, source: sourceBootstrap, topics: [topic] })
    return { name: `${mode} mirror`, guarantee: 'exactly-once', write, read: follow(client, copy) }
  }
  return [
    await create('preserve', 'mirror-preserve'),
    await create('prefixed', 'prefixed.mirror-prefixed'),
  ]
}

/** Writes through the console, while its overview pages are polled as by an open browser. */
async function webConsole(environment: Environment): Promise<Workload[]> {
  const call = apiOf(environment, 'console')
  const { read } = await createTopic(environment.client, 'console')
  const write: Workload['write'] = ([id]) =>
    call('POST /api/topics/console/records', { key: null, value: { text: String(id) } })
  const serve: Workload['read'] = async (_, signal) => {
    for (const page of ['cluster', 'topics', 'groups', 'flow']) await call(`GET /api/${page}`)
    await delay(10_000, undefined, { signal })
  }
  const pace = { records: 1, intervalMs: 2000 }
  return [{ name: 'console', guarantee: 'at-least-once', pace, write, read, serve }]
}
