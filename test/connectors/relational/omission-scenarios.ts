/** Tables that a PostgreSQL publication has only in part, or no longer. */
import { expect, it } from 'vitest'
import type { Harness } from './copy-harness.ts'

const create = (table: string) =>
  `CREATE TABLE ${table} (id int PRIMARY KEY); INSERT INTO ${table} SELECT generate_series(1, 5)`

export function omissionScenarios({ startSource, expectSetAside, setAsideIn }: Harness) {
  it('a table whose changes the publication omits is set aside, in its sink too', async () => {
    await using copy = await startSource(
      'Postgres',
      `${create('t')}; CREATE SCHEMA s; ${create('s.u')};
    CREATE PUBLICATION own FOR TABLE t, TABLES IN SCHEMA s`,
      { 'publication.name': 'own' },
    )
    const { source, target } = copy
    await copy.startSink()
    await copy.expectEqual('t')
    await source.sql('ALTER PUBLICATION own DROP TABLES IN SCHEMA s')
    await expectSetAside(target.name, 'u')
    await source.sql("ALTER PUBLICATION own SET (publish = 'insert, update')")
    await source.sql('DELETE FROM t WHERE id > 2')
    await expectSetAside(target.name, 't', 'u')
    expect(await setAsideIn(target.name)).toHaveProperty(
      't.reason',
      `In source ${source.name}: Publication own omits every delete of public.t`,
    )
    await source.sql("ALTER PUBLICATION own SET (publish = 'insert, update, delete')")
    await expectSetAside(target.name, 'u')
    await copy.expectEqual('t')
  })
}
