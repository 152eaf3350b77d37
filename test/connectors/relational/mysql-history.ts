/** A server whose binlog is not the one that the source has read. */
import type { SourceDriver } from '@naru/connect-api/testing'
import { expect, it } from 'vitest'
import { eventually } from '../../support/eventually.ts'
import { insertIds, range, readSnapshot, summarize, type TestDatabase } from './test-database.ts'

const partition = { server: 'cdc' }
/** Otherwise, a snapshot without GTIDs starts a file that the new history lacks. */
const locking = { 'snapshot.locking.mode': 'minimal' }

export async function disableGtids(db: TestDatabase): Promise<AsyncDisposable> {
  const setModes = async (...modes: string[]) =>
    void (await db.sql(modes.map((name) => `SET GLOBAL gtid_mode = ${name}`).join(';')))
  await setModes('ON_PERMISSIVE', 'OFF_PERMISSIVE', 'OFF')
  return { [Symbol.asyncDispose]: () => setModes('OFF_PERMISSIVE', 'ON_PERMISSIVE', 'ON') }
}

export async function readAndStop(source: SourceDriver, count: number): Promise<string[]> {
  const records = await source.read(count)
  await source.commit()
  await source.stop()
  return summarize(records)
}

export function historyScenarios(
  createDatabase: () => Promise<TestDatabase>,
  kind: 'GTIDs' | 'files' | 'MariaDB',
): void {
  /** Each row is a transaction of the same size, so a new history has the same positions. */
  async function setUp() {
    const resources = new AsyncDisposableStack()
    const db = resources.use(await createDatabase())
    if (kind === 'files') resources.use(await disableGtids(db))
    const second = async () => (await db.sql('SELECT UNIX_TIMESTAMP() AS now'))[0]?.['now']
    const reset = async () => {
      // Headers, and MariaDB's transactions, have whole seconds.
      const start = await second()
      await eventually('the next second', async () => (await second()) !== start || undefined)
      await db.sql(kind === 'MariaDB' ? 'RESET MASTER' : 'RESET BINARY LOGS AND GTIDS')
    }
    const insert = (ids: readonly number[]) =>
      db.sql(ids.map((id) => insertIds('t', [id])).join(';'))
    await db.sql('CREATE TABLE t (id int PRIMARY KEY)')
    await reset()
    await insert([1])
    return Object.assign(resources, { db, reset, insert })
  }

  it.each(['its snapshot', 'a change'])(
    'reports a reset binlog that has outgrown the offset of %s',
    async (last) => {
      await using test = await setUp()
      const { db, reset, insert } = test
      const source = db.source(locking)
      await readSnapshot(source)
      if (last === 'a change') {
        await insert([2])
        expect(await readAndStop(source, 1)).toEqual(['c2'])
      }
      await source.stop()
      await reset()
      await insert(range(3, 10))
      await expect(source.read(1)).rejects.toThrow('is not the one that was read')
      const recovering = db.source({ 'snapshot.mode': 'when_needed' })
      recovering.setOffset(partition, source.offset(partition) ?? null)
      expect(summarize(await readSnapshot(recovering))).toContain('r10')
    },
  )

  it.each(['nothing', 'another file', 'a longer file'])(
    'reports a reset while it reads, which is followed by %s',
    async (rest) => {
      await using test = await setUp()
      const { db, reset, insert } = test
      const source = db.source(locking)
      await readSnapshot(source)
      await insert([2, 3])
      await source.read(2)
      await source.commit()
      await reset()
      await insert(range(rest === 'a longer file' ? 9 : 1, 10))
      if (rest === 'another file') await db.sql(`FLUSH BINARY LOGS; ${insertIds('t', [20])}`)
      const failure = async (): Promise<Error> => {
        const error = await source.read(1).then(
          (records) => new Error(`read ${summarize(records)}`),
          (cause) => cause,
        )
        await source.stop()
        return error.name === 'RetriableError' ? failure() : error
      }
      expect(await failure()).toMatchObject({ hint: expect.stringContaining('when_needed') })
    },
  )

  it('names a repeated snapshot in its offset until the log has reached it', async () => {
    await using test = await setUp()
    const { db, insert } = test
    const source = db.source({ ...locking, 'snapshot.mode': 'always' })
    await readSnapshot(source)
    await source.stop()
    await insert([2])
    expect(summarize(await readSnapshot(source))).toEqual(['r1', 'r2'])
    await source.stop()
    const following = db.source()
    following.setOffset(partition, source.offset(partition) ?? null)
    expect(following.offset(partition)).toHaveProperty('snapshot_at')
    await insert([3])
    expect(await readAndStop(following, 2)).toEqual(['c2', 'c3'])
    expect(following.offset(partition)).not.toHaveProperty('snapshot_at')
  })

  it.runIf(kind === 'MariaDB')(
    'reports a failover to a server with the same positions',
    async () => {
      await using test = await setUp()
      const source = test.db.source()
      await readSnapshot(source)
      await source.stop()
      await test.db.sql('SET GLOBAL server_id = 2')
      test.defer(async () => void (await test.db.sql('SET GLOBAL server_id = 1')))
      await expect(source.read(1)).rejects.toThrow('belongs to server 1, but this server is 2')
    },
  )

  it('continues an offset without a mark, as Debezium stores it, and then marks it', async () => {
    await using test = await setUp()
    const { db, insert } = test
    const source = db.source(locking)
    await readSnapshot(source)
    await source.stop()
    const { mark: _, origin, ...position } = source.offset(partition) ?? {}
    await insert([2])
    for (const rest of [
      { origin: origin ?? null },
      { ts_sec: 1, server_id: 1, row: 1, event: 2 },
    ]) {
      source.setOffset(partition, { ...position, ...rest })
      expect(await readAndStop(source, 1)).toEqual(['c2'])
      expect(source.offset(partition)).toHaveProperty('mark')
    }
    await insert([3])
    expect(await readAndStop(source, 1)).toEqual(['c3'])
  })
}
