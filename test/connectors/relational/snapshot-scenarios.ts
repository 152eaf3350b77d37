/** What a snapshot means for the application's statements. */
import { expect, it } from 'vitest'
import {
  eventOf,
  insertIds,
  range,
  readSnapshot,
  summarize,
  type TestDatabase,
} from './test-database.ts'

export function snapshotScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('lets a migration pass a stalled snapshot, and then reloads the remaining tables', async () => {
    await using db = await createDatabase()
    // The first table does not fit into the buffers of a socket.
    await db.sql(`CREATE TABLE a (id int PRIMARY KEY, padding text); ${insertIds('a', range(2000))};
      UPDATE a SET padding = repeat('x', 8000);
      CREATE TABLE b (id int PRIMARY KEY); ${insertIds('b', [2001])}`)
    const source = db.source({ 'max.batch.size': '10' })
    const missing = new Set<unknown>(range(2001))
    const read = async () => {
      for (const record of await source.read(1)) missing.delete(eventOf(record)?.after?.['id'])
    }
    await read()
    await db.sql('ALTER TABLE b ADD COLUMN n int')
    while (missing.size > 0) await read()
  })

  it('starts a snapshot again that a migration has interrupted, under exactly-once', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE t (id int PRIMARY KEY); ${insertIds('t', [1])}`)
    const source = db.source({}, { exactlyOnce: true })
    await source.next()
    await db.sql('ALTER TABLE t ADD COLUMN n int')
    await expect(readSnapshot(source)).rejects.toMatchObject({ name: 'RetriableError' })
    await source.stop()
    expect(summarize(await readSnapshot(source))).toEqual(['r1'])
  })
}
