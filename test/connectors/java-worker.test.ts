// Follows JAVA-CONNECTORS.md with Kafka's distributed worker and Debezium.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { eventually } from '../support/eventually.ts'
import { root } from '../support/sources.ts'
import { ConnectCluster, longTimeouts } from './connect-cluster.ts'
import { installDebezium } from './relational/debezium.ts'
import { createPostgresDatabase } from './relational/test-database.ts'
import { installPostgres, startPostgres } from './servers/postgres.ts'
import { host, responds, Server, smallJvm } from './servers/server.ts'

const guide = await readFile(join(root, 'docs/guides/JAVA-CONNECTORS.md'), 'utf8')
const blockOf = (language: string) => guide.split(`\`\`\`${language}\n`)[1]?.split('```')[0] ?? ''

async function startWorker(bootstrap: string) {
  const libraries = await installDebezium()
  return Server.create('java-worker', {}, async (server) => {
    const url = `http://${host}:${await server.reservePort()}`
    const file = join(server.directory, 'worker.properties')
    // A later entry replaces an earlier one. The plugin is on the class path.
    const local = [`bootstrap.servers=${bootstrap}`, `listeners=${url}`, 'plugin.path=.']
    await writeFile(
      file,
      [blockOf('properties'), ...local, 'plugin.discovery=service_load'].join('\n'),
    )
    const main = 'org.apache.kafka.connect.cli.ConnectDistributed'
    await server.launch({
      commands: [['java', ...smallJvm, '-cp', `${libraries}/*`, main, file]],
      isReady: () => responds(`${url}/health`),
    })
    return { url }
  })
}

beforeAll(() => Promise.all([installDebezium(), installPostgres()]))

it("runs Kafka's worker, and continues from Debezium's offsets", async () => {
  await using postgres = await startPostgres()
  await using cluster = await ConnectCluster.start({ settings: longTimeouts })
  await using java = await startWorker(cluster.brokers.bootstrap)
  await using db = await createPostgresDatabase(postgres.connection)
  await db.sql('CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)')
  const { name, config: example } = JSON.parse(blockOf('json'))
  const connection = Object.entries(db.dialect.sourceConfig).filter(([key]) =>
    key.startsWith('database.'),
  )
  const config = { ...example, ...Object.fromEntries(connection) }
  const path = `/connectors/${name}`
  const succeed = (line: string, body?: unknown, worker = cluster.worker) =>
    eventually(line, async () => {
      const response = await cluster.call(line, body, worker)
      return response.status < 300 ? response : undefined
    })
  const inJava = (line: string, body?: unknown) => succeed(line, body, java as never)
  const eventsUpTo = (last: number) =>
    eventually(
      `row ${last}`,
      async () => {
        const events = (await cluster.records('shop.public.t')).map(({ value }) => {
          const { op, after } = JSON.parse(String(value)).payload
          return `${op}${after.id}`
        })
        return events.at(-1)?.endsWith(`${last}`) ? events : undefined
      },
      120_000,
    )

  await inJava('POST /connectors', { name, config })
  await eventsUpTo(1)
  await db.sql('INSERT INTO t VALUES (2)')
  expect(await eventsUpTo(2)).toEqual(['r1', 'c2'])

  await inJava(`PUT ${path}/stop`)
  await eventually('Debezium has stopped', async () => {
    const { body } = await inJava(`GET ${path}/status`)
    return body.tasks.length === 0 || undefined
  })
  await db.sql('INSERT INTO t VALUES (3)')
  const { body: offsets } = await inJava(`GET ${path}/offsets`)
  await succeed('POST /connectors', { name, config, initial_state: 'STOPPED' })
  await succeed(`PATCH ${path}/offsets`, offsets)
  await succeed(`PUT ${path}/resume`)
  // The last transaction may be repeated, but not the snapshot.
  expect((await eventsUpTo(3)).join()).toMatch(/^r1,c2,(c2,)?c3$/)
})
