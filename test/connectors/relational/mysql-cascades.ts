/** The actions of foreign keys, which MySQL and MariaDB do not log. */
import type { ConnectRecord } from '@naru/connect-api'
import type { SourceDriver } from '@naru/connect-api/testing'
import { stringifyJson } from '@naru/data'
import { SeededRandom } from '@naru/fakes'
import { tableVersionOf } from '@naru/relational'
import { expect, it } from 'vitest'
import { eventOf, range, readSnapshot, type Struct, type TestDatabase } from './test-database.ts'

const both = 'ON DELETE CASCADE ON UPDATE CASCADE'
const code = 'varchar(9) CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci'

/** `shops` and `orders` are not captured. */
const schema = `
  CREATE TABLE shops (code ${code} PRIMARY KEY);
  CREATE TABLE orders (id bigint PRIMARY KEY, shop ${code}, doc json,
    FOREIGN KEY (shop) REFERENCES shops (code) ${both});
  CREATE TABLE c_tree (id int PRIMARY KEY, up int, shop ${code},
    FOREIGN KEY (up) REFERENCES c_tree (id) ON DELETE CASCADE,
    FOREIGN KEY (shop) REFERENCES shops (code) ON DELETE SET NULL ON UPDATE CASCADE);
  CREATE TABLE c_items (ord bigint, n int, node int, note text, PRIMARY KEY (ord, n),
    FOREIGN KEY (ord) REFERENCES orders (id) ${both},
    FOREIGN KEY (node) REFERENCES c_tree (id) ON DELETE SET NULL ON UPDATE SET NULL);
  CREATE TABLE c_parts (id int PRIMARY KEY, ord bigint, n int,
    FOREIGN KEY (ord, n) REFERENCES c_items (ord, n) ${both});
  CREATE TABLE c_marker (id int PRIMARY KEY)`
const captured = ['c_tree', 'c_items', 'c_parts']

/** Some of these violate a key, and change nothing. */
function statementsOf(random: SeededRandom, count: number): string[] {
  const shop = () => `'${random.pick(['a', 'A', 'b', 'B ', 'é', 'E', 'ü'])}'`
  const id = () => random.below(6)
  const item = () => `${id()}, ${random.below(2)}`
  const several = (table: string, row: () => string) =>
    `INSERT IGNORE INTO ${table} VALUES ${range(5).map(() => `(${row()})`)}`
  const inserts = [
    () => several('shops', shop),
    () => several('orders', () => `${id()}, ${shop()}, '{}'`),
    () => several('c_tree', () => `${id()}, ${random.pick([id(), id(), 'NULL'])}, ${shop()}`),
    () => several('c_items', () => `${item()}, ${random.pick([id(), 'NULL'])}, 'n${id()}'`),
    () => several('c_parts', () => `${random.below(30)}, ${item()}`),
  ]
  const changes = [
    () => `DELETE FROM shops WHERE code = ${shop()}`,
    () => `UPDATE shops SET code = ${shop()} WHERE code = ${shop()}`,
    () => `DELETE FROM orders WHERE id IN (${id()}, ${id()})`,
    () => `UPDATE orders SET id = id - 1 WHERE id > ${id()} ORDER BY id`,
    () => `REPLACE INTO orders VALUES (${id()}, ${shop()}, '[]')`,
    () => `DELETE FROM c_tree WHERE id IN (${id()}, ${id()})`,
    () => `UPDATE c_tree SET id = ${id()} WHERE id = ${id()}`,
    () => `UPDATE c_items SET n = 1 - n, note = 'moved' WHERE ord = ${id()}`,
    () => `DELETE FROM c_items WHERE node = ${id()}`,
  ]
  return range(count).map(() => random.pick(random.chance(0.6) ? inserts : changes)())
}

const textOf = (rows: Iterable<Struct>) => [...rows].map((row) => `${Object.values(row)}`).sort()

/** A copy that obeys the table versions, of a source whose user may only read. */
async function start(db: TestDatabase) {
  const user = `${db.name}_reader`
  await db.sql(`${schema}; CREATE USER ${user} IDENTIFIED BY 'secret';
    GRANT SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${user}`)
  const source: SourceDriver = db.source({
    'table.include.list': '.*\\.c_.*',
    'database.user': user,
    'database.password': 'secret',
  })
  const copies = new Map<string, { replaced: number; rows: Map<string, Struct> }>()
  const seen: ConnectRecord[] = []
  /** The table of each reload that replaces its rows. */
  const reloads: string[] = []
  const apply = (records: readonly ConnectRecord[] = []) => {
    for (const record of records) {
      const { replaced = 0, cleared } = tableVersionOf(record.headers) ?? {}
      expect(cleared).toBe(0)
      const old = copies.get(record.topic)
      const copy = old?.replaced === replaced ? old : { replaced, rows: new Map() }
      if (copy !== old && replaced > 0) reloads.push(record.topic.replace(/.*\./, ''))
      copies.set(record.topic, copy)
      const [key, after] = [stringifyJson(record.key.value), eventOf(record)?.after]
      if (after) copy.rows.set(key, after)
      else copy.rows.delete(key)
      seen.push(record)
    }
  }
  const rowsOf = (table: string) => copies.get(db.topic(table))?.rows ?? new Map()
  let markers = 0
  return {
    source,
    reloads,
    async write(seed: number, count: number) {
      for (const statement of statementsOf(new SeededRandom(seed), count)) {
        await db.sql(statement).catch((error) => expect(error.sqlState).toBe('23000'))
      }
    },
    snapshot: async () => apply(await readSnapshot(source)),
    /** Reads the log to its end. */
    async catchUp() {
      await db.sql(`INSERT INTO c_marker VALUES (${++markers})`)
      while (rowsOf('c_marker').size < markers) apply((await source.next())?.records)
    },
    /** Reads until no reload is left. */
    async settle() {
      const isDue = (name: string) => source.offset({ server: 'cdc', table: `${db.name}.${name}` })
      do {
        apply((await source.next())?.records)
        await source.commit()
      } while (
        source.offset({ server: 'cdc' })?.['cascades'] ||
        captured.some((name) => isDue(name)?.['due'])
      )
    },
    /** Checks the copies, and returns the events since the last call. */
    async check() {
      for (const table of captured) {
        const expected = textOf(await db.sql(`SELECT * FROM ${table}`))
        expect(textOf(rowsOf(table).values()), table).toEqual(expected)
      }
      return seen.splice(0).flatMap((record) => eventOf(record) ?? [])
    },
  }
}

/** From 9.6 on, MySQL logs the rows that actions change. */
export function loggedCascadeScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('needs no reload for logged actions, even from while it was stopped', async () => {
    await using db = await createDatabase()
    const { source, reloads, write, snapshot, catchUp, settle, check } = await start(db)
    await write(0, 40)
    await snapshot()
    for (const seed of range(8)) {
      await write(seed, 25)
      await catchUp()
      await check()
      await source.commit()
      if (seed % 2 === 0) await source.stop()
    }
    await settle()
    await check()
    expect(reloads).toEqual([])
  })
}

export function cascadeScenarios(createDatabase: () => Promise<TestDatabase>): void {
  it('sends the changes that foreign keys make, without a reload', async () => {
    await using db = await createDatabase()
    const { write, snapshot, catchUp, check } = await start(db)
    await write(0, 40)
    await snapshot()
    await catchUp()
    await check()
    const ops = new Set<string>()
    for (const seed of range(12)) {
      await write(seed, 25)
      await catchUp()
      for (const { op, source } of await check()) if (source['table'] === 'c_parts') ops.add(op)
    }
    expect([...ops].sort()).toEqual(['c', 'd', 'u'])

    await db.sql(`SET foreign_key_checks = 0; DELETE FROM orders; SET foreign_key_checks = 1`)
    await catchUp()
    expect(await check()).toHaveLength(1)
  })

  it('needs no reload for the actions during its snapshot', async () => {
    await using db = await createDatabase()
    const { source, reloads, write, snapshot, catchUp, settle, check } = await start(db)
    await write(0, 40)
    await source.next()
    await write(1, 60)
    await snapshot()
    await catchUp()
    await settle()
    await check()
    expect(reloads).toEqual([])
  })

  it('reloads a child once for the actions from while it was stopped', async () => {
    await using db = await createDatabase()
    const { source, reloads, write, snapshot, catchUp, settle, check } = await start(db)
    await write(0, 40)
    await snapshot()
    await check()
    const whileStopped = async (change: () => Promise<unknown>) => {
      await source.commit()
      await source.stop()
      await change()
      await catchUp()
      // The offset is now past the actions.
      await source.commit()
      await source.stop()
      await settle()
      await check()
      return reloads.splice(0)
    }
    expect((await whileStopped(() => write(1, 60))).sort()).toEqual(captured.toSorted())
    expect(await whileStopped(() => db.sql("UPDATE orders SET doc = '1'"))).toEqual([])
    const dropKey = `DELETE FROM c_parts; INSERT IGNORE INTO orders (id) VALUES (9);
      INSERT INTO c_items (ord, n) VALUES (9, 0); INSERT INTO c_parts VALUES (1, 9, 0);
      DELETE FROM c_items; ALTER TABLE c_parts DROP FOREIGN KEY c_parts_ibfk_1`
    expect(await whileStopped(() => db.sql(dropKey))).toEqual(['c_parts'])
  })

  it('marks a child without a key as changed without events', async () => {
    await using db = await createDatabase()
    await db.sql(`CREATE TABLE p (id int PRIMARY KEY); INSERT INTO p VALUES (1), (2);
      CREATE TABLE c (p int, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)`)
    const source = db.source()
    await readSnapshot(source)
    await db.sql('DELETE FROM p WHERE id = 1')
    const state = () => source.offset({ server: 'cdc', table: `${db.name}.c` })
    while (state()?.['rewritten'] === 0) await source.next()
    expect(state()).toMatchObject({ cleared: 0, reloaded: 0 })
  })
}
