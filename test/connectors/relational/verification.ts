/** `naru connect verify`, from one database to another. */
import type { TableReport } from '@naru/connect'
import { expect } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { naru, startNaruOnTerminal } from '../../support/naru.ts'
import { ConnectCluster, longTimeouts } from '../connect-cluster.ts'
import type { Config, TestDatabase } from './test-database.ts'

export interface VerifiedTypes {
  readonly sourceClass: string
  readonly sourceConfig?: Config
  /** Creates the table `types`, with an integer `id`, and a row 1 without nulls. */
  readonly setUp: string
  /** By column of the copy, the expression of a slightly different value. */
  readonly damage: Readonly<Record<string, string>>
  /** A table `keyed` with the key `(s, b, at)` and `n`, and an expression for each key column. */
  readonly keyed: { readonly table: string; bytes(hex: string): string }
}

interface ServerStatements {
  readonly analyze: string
  readonly lock: string
  readonly unlock: string
  /** The `id` of each connection to the database, and whether it is `waiting` for a table. */
  readonly connections: string
}

const postgresStatements: ServerStatements = {
  analyze: 'ANALYZE types',
  lock: 'BEGIN; LOCK types',
  unlock: 'COMMIT',
  connections: `SELECT pid AS id, wait_event = 'relation' AS waiting FROM pg_stat_activity
    WHERE datname = current_database() AND backend_type = 'client backend'`,
}

const mysqlStatements: ServerStatements = {
  analyze: 'ANALYZE TABLE types',
  lock: 'LOCK TABLES types WRITE',
  unlock: 'UNLOCK TABLES',
  connections: `SELECT ID AS id, STATE LIKE 'Waiting for table%' AS waiting
    FROM information_schema.PROCESSLIST WHERE DB = DATABASE()`,
}

export async function checkVerification(
  source: TestDatabase,
  target: TestDatabase,
  { sourceClass, sourceConfig, setUp, damage, keyed }: VerifiedTypes,
): Promise<void> {
  await using cluster = await ConnectCluster.start({ settings: longTimeouts })
  const row = (s: string, n = 0) =>
    `('${s}', ${keyed.bytes('00ff')}, '2026-01-02 03:04:05.5', ${n})`
  await source.sql(`${setUp}; ${keyed.table}; CREATE TABLE idle (id int PRIMARY KEY);
    INSERT INTO keyed VALUES ${['a', 'b', "c''", 'busy'].map((s) => row(s))}`)
  await cluster.put('source', {
    ...source.dialect.sourceConfig,
    ...sourceConfig,
    'connector.class': sourceClass,
    'topic.creation.default.partitions': '3',
  })
  await cluster.put('copy', {
    ...target.dialect.sinkConfig,
    'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
    topics: ['idle', 'keyed', 'types'].map((table) => source.topic(table)).join(),
    'consumer.override.metadata.max.age.ms': '200',
    'table.name.format': `\${source.table}`,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
    'schema.evolution': 'basic',
  })
  const options = { env: { CONNECT_URL: cluster.worker.url }, timeoutMs: 120_000 }
  const run = (...args: string[]) => naru(['connect', 'verify', 'copy', ...args], options)
  const verify = async (...args: string[]) => {
    const { code, stdout } = await run('--json', ...args)
    const { items } = JSON.parse(stdout) as { items?: TableReport[] }
    const lines = items?.flatMap(({ copy, result, reason, differences }) => [
      `${copy} ${reason ?? result}`,
      ...differences
        .map(({ key, kind, columns }) =>
          `${Object.values(key)} ${kind} ${columns.toSorted()}`.trim(),
        )
        .sort(),
    ])
    return [code, ...(lines ?? [stdout])]
  }
  const writing = new AbortController()
  const writer = (async () => {
    const sql = await source.session()
    while (!writing.signal.aborted) {
      await sql("UPDATE keyed SET n = 1 - n WHERE s = 'busy'")
      await new Promise((resolve) => setTimeout(resolve, 50))
    }
  })()
  await using cleanup = new AsyncDisposableStack()
  cleanup.defer(() => writer)
  cleanup.defer(() => writing.abort())
  const idle = `${source.dialect.namespace}.idle`
  expect(await run(idle)).toMatchObject({ code: 0 })
  await target.sql('DROP TABLE idle')
  expect(await run(idle)).toMatchObject({
    code: 10,
    stdout: expect.stringContaining('idle: not in the copy: id\n'),
  })
  expect(await verify(idle, '--repair')).toEqual([0, 'idle repaired'])
  expect(await verify()).toEqual([0, 'idle equal', 'keyed equal', 'types equal'])

  const assignments = Object.entries(damage).map(([column, value]) => `${column} = ${value}`)
  await target.sql(`UPDATE types SET ${assignments} WHERE id = 1; DELETE FROM keyed WHERE s = 'a';
    UPDATE keyed SET n = NULL WHERE s = 'c'''; INSERT INTO keyed VALUES ${row('B')}`)
  const columns = Object.keys(damage).map((column) => column.replaceAll('"', ''))
  const findings = (result: string) => [
    'idle equal',
    `keyed ${result}`,
    'B,00ff,2026-01-02 03:04:05.5 extra',
    'a,00ff,2026-01-02 03:04:05.5 missing',
    "c',00ff,2026-01-02 03:04:05.5 changed n",
    `types ${result}`,
    `1 changed ${columns.sort()}`,
  ]
  expect(await verify()).toEqual([10, ...findings('different')])
  expect(await verify('--repair')).toEqual([0, ...findings('repaired')])
  const kept = await target.sql('SELECT s FROM keyed')
  expect(kept.map(({ s }) => s).sort()).toEqual(['a', 'b', 'busy', "c'"])

  const types = `${source.dialect.namespace}.types`
  const [first, second] = Object.keys(damage)
  const statements = sourceClass === 'PostgresSource' ? postgresStatements : mysqlStatements
  const locker = await target.session()
  /** Starts a verification, and resolves when its read of the copy waits for a lock. */
  async function startBlocked() {
    await locker(statements.lock)
    const command = startNaruOnTerminal(['connect', 'verify', 'copy', types], options)
    const { id } = await eventually('the scan waits', async () =>
      (await target.sql(statements.connections)).find(({ waiting }) => waiting),
    )
    return { ...command, id }
  }

  await source.sql(statements.analyze)
  const interrupted = await startBlocked()
  await interrupted.until(`% ${types}: comparing checksums`)
  interrupted.child.stdin.write('\x03')
  expect((await interrupted.exited).code).toBe(130)
  // MySQL does not notice a closed connection while its read waits for a lock.
  if (statements === mysqlStatements) await locker(statements.unlock)
  await eventually('the worker closes its connection', async () => {
    const connections = await target.sql(statements.connections)
    return connections.every(({ id }) => id !== interrupted.id) || undefined
  })
  await locker(statements.unlock)

  const migrated = await startBlocked()
  await source.sql(`ALTER TABLE types DROP ${second}, ADD added int NOT NULL DEFAULT 7`)
  await locker(statements.unlock)
  expect(await migrated.exited).toMatchObject({ code: 0 })
  expect(await verify(types)).toEqual([0, 'types equal'])

  const altered = await startBlocked()
  await locker(`ALTER TABLE types DROP ${first}; ${statements.unlock}`)
  const { code, stdout } = await altered.exited
  expect(stdout).toContain(`${types}: id=1 changed (${first})`)
  expect(stdout).toContain(`${types}: not in the copy: ${first}`)
  expect(code).toBe(10)

  const headers = { 'content-type': 'application/json' }
  const start = () =>
    fetch(`${cluster.worker.url}/connectors/copy/verify`, { method: 'POST', headers, body: '{}' })
  const responses = await Promise.all(Array.from({ length: 5 }, start))
  expect(responses.map(({ status }) => status).sort()).toEqual([200, 200, 200, 200, 429])
  await Promise.all(responses.map(({ body }) => body?.cancel()))

  await cluster.call('PUT /connectors/copy/pause')
  expect(await verify(types)).toEqual([4, 'types Connector copy is paused'])
}
