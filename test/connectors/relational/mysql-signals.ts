import { expect, it } from 'vitest'
import { type SignalDialect, withSignals } from './signal-scenarios.ts'
import { insertIds, range, readSnapshot, summarize, type TestDatabase } from './test-database.ts'

export const mysqlSignalDialect: SignalDialect = {
  config: {},
  keys: [
    ['varchar(5) CHARACTER SET latin1', ["'a'", "'B'", "'a''\\\\?'", "'é'", "''"]],
    ['bigint', ['9007199254740992', '9007199254740993', '10']],
    ['datetime(6)', ["'2024-01-01 00:00:00.000001'", "'2024-01-01 00:00:00.000002'"]],
    ['varbinary(2)', ["x'00'", "x'ff'", "x'80'"]],
    ["enum('z', 'm', 'a')", ["'z'", "'m'", "'a'"]],
    ['float', ['0.1', '0.10000001']],
  ],
}

export function mysqlSignals(createDatabase: () => Promise<TestDatabase>): void {
  it('reads chunks without GTIDs, with or without a signal table', async () => {
    await using db = await createDatabase()
    const setGtidMode = (...modes: string[]) =>
      db.sql(modes.map((name) => `SET GLOBAL gtid_mode = ${name}`).join(';'))
    await setGtidMode('ON_PERMISSIVE', 'OFF_PERMISSIVE', 'OFF')
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(async () => void (await setGtidMode('OFF_PERMISSIVE', 'ON_PERMISSIVE', 'ON')))
    const tables = `CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', range(3))}`
    const { execute, complete } = await withSignals(db, tables)
    await execute('t')
    await db.sql('FLUSH BINARY LOGS')
    expect(summarize(await complete())).toEqual(['r1', 'r2', 'r3'])
    expect(await db.sql("SELECT 1 FROM signals WHERE type LIKE 'snapshot-window-%'")).toHaveLength(
      4,
    )
    const unsignaled = db.source({ 'table.include.list': '.*\\.t', 'database.server.id': '999' })
    await readSnapshot(unsignaled)
    await db.sql('ALTER TABLE t ADD n int AS (id); FLUSH BINARY LOGS')
    expect(summarize(await unsignaled.read(3))).toEqual(['r1', 'r2', 'r3'])
  })
}
